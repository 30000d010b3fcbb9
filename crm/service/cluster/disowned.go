package cluster

import (
	"context"
	"errors"

	"systole/crm/consensus/transport"
)

// Nodes that a recovery has declared lost may boot again with their old files. Together they are a majority of the old cluster: they
// would fence the survivor and start the services a second time. So a node that another one refuses at its start talks to nobody.

// probeMembership asks all nodes once whether they still accept this one.
func (s *Server) probeMembership(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	s.eachPeer(ctx, s.o.Dir.Members(), func(ctx context.Context, m Member) {
		if err := s.callPeer(ctx, m.Name, verbHello, struct{}{}, nil); errors.Is(err, transport.ErrDisowned) && !s.disowned.Swap(true) {
			s.o.Log.Error("this node is no longer a member of the cluster, and cannot rejoin with its old data: stop systoled, empty the cluster directory, and join again",
				"peer", m.Name, "err", errors.Join(err, s.reload()))
		}
	})
}

// credentials are those of the directory; a disowned node refuses all others.
func (s *Server) credentials() transport.Credentials {
	c := s.o.Dir.Credentials()
	c.Apart = s.disowned.Load()
	return c
}
