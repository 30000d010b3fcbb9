package control

import (
	"context"
	"errors"
	"net/netip"
	"time"
)

// quiesceTimeout bounds how long the stop of an address waits for its directors.
const quiesceTimeout = time.Second

// Quiesced has the directors of this machine take no new connections until the
// handshakes under way with an address have ended, a moment at most: the address
// is about to leave. A connection whose handshake it cuts short is in nobody's
// table, and the next director would answer it by a reset. What cannot be reached
// directs nothing that matters here; the address leaves in any case.
func Quiesced(ctx context.Context, dir string, address netip.Addr) { QuiesceAll(ctx, dir, address) }

// QuiesceAll is [Quiesced] with a result. held says that there is nothing to wait for: an entrance has let the requests
// finish, and no standby takes over the rest.
func QuiesceAll(ctx context.Context, dir string, address netip.Addr) (held bool) {
	for _, resource := range Resources(dir) {
		ctx, cancel := context.WithTimeout(ctx, quiesceTimeout)
		st, _ := Ask(ctx, Socket(dir, resource), Request{Do: Quiesce, Address: address}) // no answer, no director
		held = held || st.Holding && len(st.Daemons) == 0
		cancel()
	}
	return held
}

// AskAll sends a request to every director of this machine.
func AskAll(ctx context.Context, dir string, r Request) error {
	var errs []error
	for _, resource := range Resources(dir) {
		_, err := Ask(ctx, Socket(dir, resource), r)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
