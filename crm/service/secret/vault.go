// Package secret stores the resource parameters that must not be in the CIB, such as passwords. The CIB has the
// reference "lrm://" instead. Every node has the value, and inserts it when it calls the agent ([Server.Agents]).
//
// [Vault] holds the secrets and their file, which is encrypted with the cluster key. [Server] replicates changes between the
// nodes over TLS. No value is ever logged, printed by %v, or part of an error.
package secret

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/consensus/transport"
	"systole/crm/service/cluster"
)

// Vault is this node's copy of all secrets, backed by an encrypted file. It is safe for concurrent use. Use one Vault per file.
type Vault struct {
	path string

	mu     sync.Mutex // guards the rest, and the order of writes
	keys   [][]byte   // the cluster keys; the first one encrypts, and all of them decrypt
	all    set
	mirror io.Writer // gets every change; may be nil
}

// The file is magic | salt | nonce | AES-256-GCM(JSON list of entries).
const (
	magic     = "systole secrets 1\n"
	saltSize  = 16
	nonceSize = 12
	purpose   = "secrets"
)

// errSealed means that none of the keys decrypts the file.
var errSealed = errors.New("it was not encrypted with any of this cluster's keys")

// Open reads the vault in dir, using the cluster's keys. If the file is unusable, Open renames it and returns an empty
// vault. discarded then has the reason, and the secrets must be pulled from other nodes.
func Open(dir string, keys [][]byte) (v *Vault, discarded error, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("cannot open the secrets: %w", err)
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("cannot open the secrets: %w", err)
	}
	v = &Vault{path: filepath.Join(dir, "vault"), keys: keys, all: set{}}
	b, err := os.ReadFile(v.path)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot open the secrets: %w", err)
	}
	entries, err := unseal(b, keys)
	if err == nil {
		v.all, _, err = v.all.merge(entries)
	}
	if err != nil {
		aside := unusedName(v.path + ".unreadable") // an earlier such file may have secrets that this one lacks
		if err := os.Rename(v.path, aside); err != nil {
			return nil, nil, fmt.Errorf("cannot open the secrets: %w", err)
		}
		return v, fmt.Errorf("%s cannot be used (%w): it was renamed to %s, and the secrets will be fetched from the other nodes", v.path, err, aside), nil
	}
	return v, nil, nil
}

// unusedName returns path, with a number appended if that file exists.
func unusedName(path string) string {
	name := path
	for n := 2; ; n++ {
		if _, err := os.Lstat(name); err != nil {
			return name
		}
		name = fmt.Sprintf("%s.%d", path, n)
	}
}

// Read is like [Open], but changes nothing on the disk. The vault is empty if its file cannot be used.
func Read(dir string, keys [][]byte) *Vault {
	b, _ := os.ReadFile(filepath.Join(dir, "vault"))
	entries, _ := unseal(b, keys)
	all, _, _ := set{}.merge(entries)
	return &Vault{all: all}
}

// Get returns the value of a secret.
func (v *Vault) Get(k Key) (cluster.Secret, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	e, ok := v.all[k]
	return e.Value, ok && !e.Deleted
}

// put stores a change that was made on this node, and returns it as a new entry.
func (v *Vault) put(k Key, value cluster.Secret, deleted bool, writer string, now time.Time) (Entry, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	e := Entry{Key: k, Value: value, Deleted: deleted, Version: v.all.next(now), Writer: writer}
	_, err := v.mergeAndSave([]Entry{e})
	return e, err
}

// take stores those of another node's entries that are newer.
func (v *Vault) take(entries []Entry) (changed bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mergeAndSave(entries)
}

// mergeAndSave merges entries into the vault, and writes the file. The caller holds v.mu.
func (v *Vault) mergeAndSave(entries []Entry) (changed bool, err error) {
	all, changed, err := v.all.merge(entries)
	if err != nil || !changed {
		return false, err
	}
	if err := v.write(all); err != nil {
		return false, err
	}
	v.all = all
	if v.mirror != nil {
		return true, json.NewEncoder(v.mirror).Encode(entries)
	}
	return true, nil
}

// Mirror writes all secrets to w in plain text, and then every change. The reader is the deputy, a helper process that stops
// the resources if the daemon dies. w must be in memory, and must never block.
func (v *Vault) Mirror(w io.Writer) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mirror = w
	return json.NewEncoder(w).Encode(v.all.list())
}

// Mirrored returns a read-only vault with what [Vault.Mirror] has written. It ignores an incomplete last change, which the
// writer cannot have used before it died.
func Mirrored(r io.Reader) *Vault {
	var all []Entry
	for changes := json.NewDecoder(r); ; {
		var entries []Entry
		if changes.Decode(&entries) != nil {
			break
		}
		all = append(all, entries...)
	}
	v := &Vault{}
	v.all, _, _ = v.all.merge(all) // cannot fail, because the writer has validated each entry
	return v
}

// Repair writes the file again if it no longer has the secrets that are in memory, so that the next daemon finds them.
func (v *Vault) Repair() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(Read(filepath.Dir(v.path), v.keys).all) == len(v.all) {
		return nil
	}
	return v.write(v.all)
}

func (v *Vault) write(all set) error {
	b, err := seal(all.list(), v.keys[0])
	if err == nil {
		err = renameio.WriteFile(v.path, b, 0o600)
	}
	if err == nil {
		err = syncDir(filepath.Dir(v.path)) // else a power cut could bring back a file whose key is gone
	}
	if err != nil {
		return fmt.Errorf("cannot save the secrets: %w", err)
	}
	return nil
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Rekey uses new cluster keys: the file is sealed again with the first of them.
func (v *Vault) Rekey(keys [][]byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.keys = keys
	if len(v.all) == 0 {
		return nil
	}
	return v.write(v.all)
}

// Export returns all secrets in plain text, for a backup, and their number.
func (v *Vault) Export() (plain cluster.Secret, count int, err error) {
	entries := slices.DeleteFunc(v.snapshot().list(), func(e Entry) bool { return e.Deleted })
	if plain, err = json.Marshal(entries); err != nil {
		return nil, 0, fmt.Errorf("cannot export the secrets: %w", err)
	}
	return plain, len(entries), nil
}

// Import puts what [Vault.Export] gave into the vault of a cluster directory.
func Import(clusterDir string, plain cluster.Secret, keys [][]byte) error {
	var entries []Entry
	if json.Unmarshal(plain, &entries) != nil { // the decoder's error is dropped, because it could quote a secret
		return errors.New("cannot read the secrets, because they were written by a different release of Systole")
	}
	v, _, err := Open(Dir(clusterDir), keys)
	if err != nil {
		return err
	}
	_, err = v.take(entries)
	return err
}

// Dir returns where a cluster directory has its vault.
func Dir(clusterDir string) string { return cluster.SecretsPath(clusterDir) }

func (v *Vault) snapshot() set {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.all // never changed in place
}

// seal encrypts the entries with key, in the format of the vault's file.
func seal(entries []Entry, key []byte) ([]byte, error) {
	text, err := json.Marshal(entries)
	if err != nil {
		return nil, err
	}
	head := make([]byte, len(magic)+saltSize, len(magic)+saltSize+nonceSize+len(text)+16)
	copy(head, magic)
	rand.Read(head[len(magic):]) // never fails
	nonce := make([]byte, nonceSize)
	rand.Read(nonce)
	sealed := aead(key, head[len(magic):]).Seal(nil, nonce, text, head)
	return append(append(head, nonce...), sealed...), nil
}

// unseal decrypts the vault's file with the first of the keys that fits.
func unseal(b []byte, keys [][]byte) (entries []Entry, err error) {
	if len(b) < len(magic)+saltSize+nonceSize || string(b[:len(magic)]) != magic {
		return nil, errors.New("it is damaged")
	}
	head, rest := b[:len(magic)+saltSize], b[len(magic)+saltSize:]
	for _, k := range keys {
		text, err := aead(k, head[len(magic):]).Open(nil, rest[:nonceSize], rest[nonceSize:], head)
		if err != nil {
			continue
		}
		if json.Unmarshal(text, &entries) != nil { // the decoder's error is dropped, because it could quote a secret
			return nil, errors.New("it was written by a different release")
		}
		return entries, nil
	}
	return nil, errSealed
}

func aead(clusterKey, salt []byte) cipher.AEAD {
	block, err := aes.NewCipher(transport.DeriveKey(clusterKey, salt, purpose))
	if err != nil {
		panic("secret: aes refuses 32 bytes: " + err.Error())
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic("secret: gcm refuses aes: " + err.Error())
	}
	return gcm
}
