package cluster

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/consensus/transport"
)

// Files in a cluster directory. Each is replaced as a whole.
const (
	fileIdentity    = "identity.json"
	fileTrust       = "trust.json"
	fileNode        = "node.pem"    // certificate and key, so that they always agree
	fileCAKey       = "ca.key"      // on voters
	fileTokens      = "tokens.json" // on nodes that issued some
	fileIssued      = "issued.json" // names of all certificates
	fileFirstCIB    = "first-cib.xml"
	fileFirstEvents = "first-events.json"
	fileFormer      = "former-keys.json" // old cluster keys, until the secrets are re-encrypted
	dirSecrets      = "secrets"
	fileMembers     = "members.json"
	fileLinks       = "links.json"
	fileFormPeer    = "form-peer"  // the address of the machine that Form has invited
	fileFormToken   = "form-token" // the join token that Form has received
	fileLeft        = "left"       // says when this node left its last cluster
	fileAudit       = "audit.log"  // appended to
)

// ErrNoCluster means that the cluster directory contains no cluster.
var ErrNoCluster = errors.New("this node is not in a cluster yet: run \"crm cluster init\" to create a cluster, or \"crm cluster join HOST\" to join an existing one (you need a token from a node in that cluster)")

// Identity says which node of which cluster this is.
type Identity struct {
	Cluster   string    `json:"cluster"`    // its name, for people
	ClusterID string    `json:"cluster_id"` // 32 hex digits made by init
	Node      string    `json:"node"`
	ID        string    `json:"id"`   // 16 hex digits made for this join
	Addr      string    `json:"addr"` // as others reach it
	Witness   bool      `json:"witness,omitempty"`
	Joined    time.Time `json:"joined"`
	// Bootstrap marks the node that init or restore has created. It starts the cluster alone, with the CIB of [Dir.FirstCIB].
	Bootstrap bool `json:"bootstrap,omitempty"`
}

// Dir is a member's cluster directory (the setting cluster-dir), which holds its identity, keys and peers. The directory has
// mode 0700, and every file 0600. A Dir is safe for concurrent use. A process must open only one.
type Dir struct {
	path string

	mu       sync.Mutex // guards the rest, and the order of writes
	identity Identity
	trust    Trust
	former   []Secret // old cluster keys that may still encrypt the secrets; see formerkeys.go
	cert     tls.Certificate
	ca       *authority    // nil if this node does not have the CA key
	tokens   []tokenRecord // the join tokens that this node has issued
	members  []Member
	links    Addresses
	certs    certificates // the certificates that any node has issued
	ignored  []error      // damaged files that the node can do without
}

// OpenDir reads and checks the directory of a node. Its errors say which file
// is wrong and what to do; [ErrNoCluster] when there is no cluster in it.
func OpenDir(path string) (*Dir, error) {
	d := &Dir{path: path}
	if _, err := os.Lstat(d.file(fileIdentity)); errors.Is(err, fs.ErrNotExist) {
		if b, err := os.ReadFile(d.file(fileLeft)); err == nil {
			return nil, fmt.Errorf("%w (%s)", ErrNoCluster, b)
		}
		return nil, fmt.Errorf("%s: %w", path, ErrNoCluster)
	}
	if err := checkPrivate(path); err != nil {
		return nil, err
	}
	steps := []func() error{
		d.readIdentity, d.readTrust, d.readCertificate, d.readCAKey,
		func() error { return readOptional(d, fileFormer, &d.former, "secrets may have to be fetched again") },
		func() error {
			return readOptional(d, fileTokens, &d.tokens, "unused join tokens are no longer valid")
		},
		func() error { return d.readJSON(fileMembers, &d.members) },
		func() error {
			return readOptional(d, fileLinks, &d.links, `check the links in "crm cluster status"`)
		},
		func() error { return readOptional(d, fileIssued, &d.certs, "it is fetched from the other nodes") },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// OpenDamagedDir reads the identity and the keys as far as it can, for a node whose daemon may be unable to start.
func OpenDamagedDir(path string) *Dir {
	d := &Dir{path: path}
	_, _, _ = d.readIdentity(), d.readTrust(), d.readJSON(fileFormer, &d.former)
	return d
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// StorePath returns where the raft store of this node lives.
func (d *Dir) StorePath() string { return d.file("raft") }

// EventsPath returns the file with this node's history of events.
func (d *Dir) EventsPath() string { return filepath.Join(d.StorePath(), "events") }

// SecretsPath returns the directory of the secrets (crm/service/secret) within the cluster directory at path.
func SecretsPath(path string) string { return filepath.Join(path, dirSecrets) }

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// checkPrivate fails if anybody but the owner has access to path.
func checkPrivate(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if open := info.Mode().Perm() & 0o077; open != 0 {
		want := os.FileMode(0o600)
		if info.IsDir() {
			want = 0o700
		}
		return fmt.Errorf("%s contains secrets but is readable by other users (mode %04o): run chmod %o %s", path, info.Mode().Perm(), want, path)
	}
	return nil
}

// read returns a file's content, or nil for a missing file that is not required. It refuses a file that others can read.
func (d *Dir) read(name string, required bool) ([]byte, error) {
	path := d.file(name)
	b, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !required:
		return nil, nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is missing: %s", path, d.remedy(name))
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("no permission to read %s: run the command as the file's owner (root)", path)
	case err != nil:
		return nil, err
	}
	return b, checkPrivate(path)
}

// damagedError returns the error for a file that cannot be parsed, with its remedy.
func (d *Dir) damagedError(name string, err error) error {
	return fmt.Errorf("%s is damaged (%w): %s", d.file(name), err, d.remedy(name))
}

// remedy returns the least drastic way to replace a file that the node needs.
func (d *Dir) remedy(name string) string {
	switch name {
	case fileTrust, fileMembers:
		return "restore the file, or copy it from another node"
	case fileFirstCIB:
		return fmt.Sprintf(`move %s out of the way, and create or restore the cluster again`, d.path)
	}
	return fmt.Sprintf(`restore the file, or run "crm cluster remove" for this node on another one, `+
		`move %s out of the way, and join again`, d.path)
}

// Ignored returns an error for each damaged optional file that was read so far.
func (d *Dir) Ignored() []error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.ignored)
}

func (d *Dir) ignore(name string, err error, effect string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err = fmt.Errorf("%s is damaged (%w): %s; you can delete the file", d.file(name), err, effect)
	d.ignored = append(d.ignored, err)
}

// readOptional decodes a JSON file that may be missing. A damaged file counts as missing, and is listed in [Dir.Ignored].
func readOptional[T any](d *Dir, name string, into *T, effect string) error {
	b, err := d.read(name, false)
	if err != nil || b == nil {
		return err
	}
	if err := json.Unmarshal(b, into); err != nil {
		*into = *new(T)
		d.ignore(name, err, effect)
	}
	return nil
}

func (d *Dir) readJSON(name string, into any) error {
	b, err := d.read(name, false)
	if err != nil || b == nil {
		return err
	}
	if err := json.Unmarshal(b, into); err != nil {
		return d.damagedError(name, err)
	}
	return nil
}

func (d *Dir) readIdentity() error {
	b, err := d.read(fileIdentity, true)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &d.identity); err != nil {
		return d.damagedError(fileIdentity, err)
	}
	if err := CheckName(d.identity.Node); err != nil {
		return d.damagedError(fileIdentity, err)
	}
	if d.identity.Addr == "" || d.identity.ClusterID == "" {
		return d.damagedError(fileIdentity, errors.New("it is incomplete"))
	}
	return nil
}

func (d *Dir) readTrust() error {
	b, err := d.read(fileTrust, true)
	if err != nil {
		return err
	}
	if d.trust, err = parseTrust(b); err != nil {
		return d.damagedError(fileTrust, err)
	}
	if d.trust.ClusterID != d.identity.ClusterID {
		return d.damagedError(fileTrust, errors.New("the file and identity.json belong to different clusters"))
	}
	return nil
}

func (d *Dir) readCertificate() error {
	b, err := d.read(fileNode, true)
	if err != nil {
		return err
	}
	block, rest := pem.Decode(b)
	if block == nil || block.Type != pemCertificate {
		return d.damagedError(fileNode, errNotPEM)
	}
	key, err := decodeKey(rest)
	if err != nil {
		return d.damagedError(fileNode, errNotPEM) // the parser's error may quote the key
	}
	cert, err := nodeCertificate(block.Bytes, key)
	if err != nil {
		return d.damagedError(fileNode, err)
	}
	if name, _, err := transport.NodeOf(cert.Leaf); err != nil || name != d.identity.Node {
		return d.damagedError(fileNode, fmt.Errorf("it was issued for %q, but this node is %s", cert.Leaf.Subject.CommonName, d.identity.Node))
	}
	d.cert = cert
	return nil
}

func nodeCertificate(der []byte, key *ecdsa.PrivateKey) (tls.Certificate, error) {
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return tls.Certificate{}, err
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return tls.Certificate{}, errors.New("the certificate and the key do not match")
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

func (d *Dir) readCAKey() error {
	b, err := d.read(fileCAKey, false)
	if err != nil || b == nil {
		return err
	}
	if d.ca, err = caFrom(d.trust, b); err != nil {
		d.ignore(fileCAKey, err, "it is fetched from another voter")
	}
	return nil
}

// caFrom pairs a CA key with its certificate in t. It returns nil if t no longer contains that CA.
func caFrom(t Trust, keyPEM []byte) (*authority, error) {
	key, err := decodeKey(keyPEM)
	if err != nil {
		return nil, errNotPEM
	}
	all, err := t.certificates()
	if err != nil {
		return nil, err
	}
	for _, cert := range all {
		if key.PublicKey.Equal(cert.PublicKey) {
			return &authority{cert, key}, nil
		}
	}
	return nil, nil
}

// write replaces a file, durably.
func (d *Dir) write(name string, content []byte) error {
	if err := renameio.WriteFile(d.file(name), content, 0o600); err != nil {
		return withDiskFullHint(fmt.Errorf("cannot write %s: %w", d.file(name), err))
	}
	return d.sync()
}

// sync makes the directory's own entries durable.
func (d *Dir) sync() error {
	f, err := os.Open(d.path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func withDiskFullHint(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: free some space on that file system", err)
	}
	return err
}

func (d *Dir) writeJSON(name string, v any) error {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", d.file(name), err)
	}
	return d.write(name, append(b, '\n'))
}
