package hangcheck

import (
	"context"
	"net"

	"systole/agents/internal/ocferr"
)

// Probe checks that a server at a "tcp" or "unix" address handles connections, whatever its protocol. The kernel
// accepts connections even for a frozen server, but only a working one reacts when the client hangs up. There is no
// request to log or to pass on to an application.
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

// ProbeAndAsk runs a [Probe] through [Server.Ping], unless the address is "", and then requests the configured pages.
func (s Server) ProbeAndAsk(ctx context.Context, network, address string, pages Question) error {
	return ocferr.Worst(
		func() error { return s.probeAddress(ctx, network, address) },
		func() error { return s.Page(ctx, LongRound(ctx), pages) },
	)
}

// probeAddress runs a [Probe], except in a resource's initial one-off monitor. The user did not ask for this check, so only
// silence fails it, and a closed port does not.
func (s Server) probeAddress(ctx context.Context, network, address string) error {
	if address == "" || s.Op.IsProbe() {
		return nil
	}
	return s.Ping(ctx, LongRound(ctx), func(ctx context.Context) error {
		if err := Probe(ctx, network, address); Unanswered(err) {
			return err
		}
		return nil
	})
}
