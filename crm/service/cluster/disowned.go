package cluster

import (
	"context"
	"errors"

	"systole/crm/consensus/transport"
)

// This file isolates a node that "crm cluster recover" has declared lost. Such nodes may boot with their old files, and form a
// majority of the old cluster: they would fence the survivor and start the services a second time. So at startup a node asks
// whether the others still accept it. If any of them does not, the node is "disowned", and refuses all connections.

// probeMembership asks all nodes once whether they still accept this one, and sets disowned if any does not.
func (s *Server) probeMembership(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	s.eachPeer(ctx, s.o.Dir.Members(), func(ctx context.Context, m Member) {
		if _, err := askPeer(ctx, s, m.Name, helloRoute, struct{}{}); errors.Is(err, transport.ErrDisowned) && !s.disowned.Swap(true) {
			s.o.Log.Error("this node is no longer a member of the cluster, and cannot rejoin with its old data: stop systoled, move the contents of the cluster directory elsewhere, and join again",
				"peer", m.Name, "err", errors.Join(err, s.reload()))
		}
	})
}

// credentials returns the directory's credentials. On a disowned node, they reject all other nodes.
func (s *Server) credentials() transport.Credentials {
	c := s.o.Dir.Credentials()
	c.Apart = s.disowned.Load() // Apart makes the transport refuse every peer
	return c
}
