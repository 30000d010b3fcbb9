package probe

import (
	"context"
	"net/netip"

	"systole/agents/internal/silence"
)

// Alive asks whether a server attends to its connections, whatever its protocol. It sends no request.
func Alive(ctx context.Context, server netip.AddrPort) error {
	return silence.Knock(ctx, "tcp", server.String())
}

func (q *question) alive(ctx context.Context) (answer, error) {
	if err := Alive(ctx, q.server); err != nil {
		return answer{}, err
	}
	return says("the server reacts")
}
