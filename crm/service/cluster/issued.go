package cluster

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// certificates are what the cluster has issued, by node name: the newest of each.
// Every node learns of all with the trust, so that status shows also a machine
// that joined and never started, and that one can be shut out.
type certificates map[string]certificate

type certificate struct {
	Generation uint64 `json:"generation"` // of the trust when it was issued
	CA         []byte `json:"ca"`         // fingerprint of who signed it
}

// merged has the newer certificate of each name, and none that trust refuses.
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
		until, removed := t.Revoked[name]
		return removed && m.Generation <= until || !trusted[string(m.CA)]
	})
	return out
}

// issued are the valid certificates this node knows of.
func (d *Dir) issued() certificates {
	d.mu.Lock()
	defer d.mu.Unlock()
	return certificates{}.merged(d.certs, d.trust)
}

// recordIssued remembers certificates that were issued, here or elsewhere.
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

// sign issues a certificate to a node and remembers that, before anybody has it.
func (s *Server) sign(ca *authority, request []byte, node string, now time.Time) ([]byte, error) {
	generation := s.o.Dir.Trust().Generation
	der, err := ca.issue(request, node, generation, now)
	if err != nil {
		return nil, err
	}
	f := transport.FingerprintOf(ca.cert)
	return der, s.o.Dir.recordIssued(certificates{node: {generation, f[:]}})
}

// nonMembers are the nodes that have a valid certificate and are no members.
func (s *Server) nonMembers(members []Member) []string {
	names := slices.Sorted(maps.Keys(s.o.Dir.issued()))
	return slices.DeleteFunc(names, func(name string) bool {
		_, member := find(members, name)
		return member
	})
}

// MembersOnly keeps from next whoever has a certificate and is not in the
// configuration: secrets, and wishes of people, are for members.
func (s *Server) MembersOnly(next http.Handler) http.Handler {
	refused := api.Endpoint(maxPeerBody, func(ctx context.Context, _ any) (struct{}, error) {
		return struct{}{}, refuse(api.CodePrivilege, "node %s is not in the cluster yet: start systoled there", requestingNode(ctx))
	})
	return withPeer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		members, err := s.knownMembers(r.Context())
		if m, ok := find(members, requestingNode(r.Context())); err != nil || !ok || m.RaftID == "" {
			refused.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	}))
}
