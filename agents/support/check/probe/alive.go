package probe

import (
	"context"
	"net/netip"

	"systole/agents/internal/hangcheck"
)

// Alive checks that a server reacts when a connection is opened and closed, whatever its protocol. It sends no request.
func Alive(ctx context.Context, server netip.AddrPort) error {
	return hangcheck.Probe(ctx, "tcp", server.String())
}

func (q *request) alive(ctx context.Context) (success, error) {
	if err := Alive(ctx, q.server); err != nil {
		return success{}, err
	}
	return passed("the server reacts")
}
