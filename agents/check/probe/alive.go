package probe

import (
	"context"
	"net"
	"net/netip"
)

// Alive asks whether a server attends to its connections, whatever its protocol. The kernel accepts connections even for a
// frozen server, but only a working one reacts when the client hangs up. There is no request to log or to pass on to an application.
func Alive(ctx context.Context, server netip.AddrPort) error {
	conn, err := new(net.Dialer).DialTCP(ctx, "tcp", netip.AddrPort{}, server)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_ = conn.CloseWrite()
	_, _ = conn.Read(make([]byte, 1)) // a greeting, the end and a reset are all reactions
	return ctx.Err()
}
