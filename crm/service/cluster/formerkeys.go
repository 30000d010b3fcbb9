package cluster

import (
	"bytes"
	"slices"
)

// This file keeps old cluster keys until the resource secrets are re-encrypted. The secrets and the keys are in separate files,
// which cannot change atomically. So a key that a rotation drops is first saved as a former key, which is used only to decrypt
// the secrets, and is deleted after their re-encryption.

// saveFormerKeys saves the current keys that next no longer has. The caller holds d.mu.
func (d *Dir) saveFormerKeys(next Trust) error {
	former := slices.Clone(d.former)
	for _, k := range d.trust.Keys {
		if !slices.ContainsFunc(slices.Concat(next.Keys, former), func(kept Secret) bool { return bytes.Equal(kept, k) }) {
			former = append(former, k)
		}
	}
	if len(former) == len(d.former) {
		return nil
	}
	if err := d.writeJSON(fileFormer, former); err != nil {
		return err
	}
	d.former = former
	return nil
}

// VaultKeys returns all keys that the secrets may be encrypted with, the current one first.
func (d *Dir) VaultKeys() (keys [][]byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, k := range slices.Concat(d.trust.Keys, d.former) {
		keys = append(keys, k)
	}
	return keys
}

// Reseal calls rekey to re-encrypt the secrets durably with the current key, and then deletes the former keys, if there are any.
func (d *Dir) Reseal(rekey func(keys [][]byte) error) error {
	keys := d.Credentials().Keys
	d.mu.Lock()
	due := len(d.former) > 0
	d.mu.Unlock()
	if !due {
		return nil
	}
	if err := rekey(keys); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !bytes.Equal(keys[0], d.trust.Keys[0]) {
		return nil // the key has changed again, and that change calls Reseal too
	}
	d.former = nil
	return d.remove(fileFormer)
}
