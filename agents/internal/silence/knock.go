package silence

import (
	"context"
	"net"

	"systole/agents/internal/ocferr"
)

// Probe asks whether a server at a "tcp" or "unix" address attends to its connections, whatever its protocol. The kernel accepts
// connections even for a frozen server, but only a working one reacts when the client hangs up. There is no request to log or to
// pass on to an application.
func Probe(ctx context.Context, network, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if stream, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = stream.CloseWrite()
	}
	_, _ = conn.Read(make([]byte, 1)) // a greeting, the end and a reset are all reactions
	return ctx.Err()
}

// ProbeAndAsk is the monitor of a server whose pages are optional: a [Server.Ping] by [Probe], unless the address is "", and then
// the pages that the administrator has configured.
func (s Server) ProbeAndAsk(ctx context.Context, network, address string, pages Question) error {
	return ocferr.Worst(
		func() error { return s.probeAddress(ctx, network, address) },
		func() error { return s.Page(ctx, Most(ctx), pages) },
	)
}

// probeAddress is a check that nobody has chosen. It therefore does not mind a closed port, and leaves probes alone.
func (s Server) probeAddress(ctx context.Context, network, address string) error {
	if address == "" || s.Op.IsProbe() {
		return nil
	}
	return s.Ping(ctx, Most(ctx), func(ctx context.Context) error {
		if err := Probe(ctx, network, address); Unanswered(err) {
			return err
		}
		return nil
	})
}
