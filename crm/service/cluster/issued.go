package cluster

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"systole/crm/consensus/transport"
)

// certificates maps each node name to the newest certificate issued for it. All nodes exchange this list, so that the
// status also shows a machine that has joined but never started, and its certificate can be revoked.
type certificates map[string]certificate

type certificate struct {
	Generation uint64 `json:"generation"` // the generation of the [Trust] when the certificate was issued
	CA         []byte `json:"ca"`         // the fingerprint of the CA that signed it
}

// merged returns the union of c and more, with the newer entry for each name, and without those that t rejects.
func (c certificates) merged(more certificates, t Trust) certificates {
	out := maps.Clone(c)
	if out == nil {
		out = certificates{}
	}
	for name, m := range more {
		if CheckName(name) == nil && (out[name].CA == nil || m.Generation > out[name].Generation) {
			out[name] = m
		}
	}
	trusted := map[string]bool{}
	if cas, err := t.certificates(); err == nil {
		for _, ca := range cas {
			f := transport.FingerprintOf(ca)
			trusted[string(f[:])] = true
		}
	}
	maps.DeleteFunc(out, func(name string, m certificate) bool {
		revokedAt, removed := t.Revoked[name]
		revoked := removed && m.Generation <= revokedAt
		return revoked || !trusted[string(m.CA)]
	})
	return out
}

// issued returns the valid certificates this node knows of.
func (d *Dir) issued() certificates {
	d.mu.Lock()
	defer d.mu.Unlock()
	return certificates{}.merged(d.certs, d.trust)
}

// recordIssued merges certificates that were issued on any node into the list on disk.
func (d *Dir) recordIssued(more certificates) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.certs.merged(more, d.trust)
	if maps.EqualFunc(next, d.certs, func(a, b certificate) bool { return a.Generation == b.Generation && bytes.Equal(a.CA, b.CA) }) {
		return nil
	}
	if err := d.writeJSON(fileIssued, next); err != nil {
		return err
	}
	d.certs = next
	return nil
}

// sign issues a certificate to a node, and records it on disk before it is handed out.
func (s *Server) sign(ca *authority, request []byte, node string, now time.Time) ([]byte, error) {
	generation := s.o.Dir.Trust().Generation
	der, err := ca.issue(request, node, generation, now)
	if err != nil {
		return nil, err
	}
	f := transport.FingerprintOf(ca.cert)
	return der, s.o.Dir.recordIssued(certificates{node: {generation, f[:]}})
}

// nonMembers returns the nodes that have a valid certificate but are not members.
func (s *Server) nonMembers(members []Member) []string {
	names := slices.Sorted(maps.Keys(s.o.Dir.issued()))
	return slices.DeleteFunc(names, func(name string) bool {
		_, member := find(members, name)
		return member
	})
}

// isMember reports whether a node has entered the cluster. It is false if the members are not known.
func (s *Server) isMember(ctx context.Context, node string) bool {
	members, err := s.knownMembers(ctx)
	m, found := find(members, node)
	return err == nil && found && m.RaftID != ""
}
