package hangcheck

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrBusy means that a server has not answered, but was seen to serve other clients.
var ErrBusy = errors.New("it is busy with other clients")

// ErrOverflow is the answer of a proxy whose backends are dead, or whose queue for them is too long.
var ErrOverflow = errors.New("HTTP status 503")

// Visit sends one request to the server at a local HOST:PORT, and samples the server's threads and sockets while it
// waits for the answer. Unlike a monitor's check, it remembers nothing: the caller keeps its own history.
//
// It returns the result of ask. Without an answer in time, it returns [ErrBusy], or an error that says what the server
// is doing. It also returns ErrBusy if ask has failed with [ErrOverflow] after a wait in which the server's backends had work.
func Visit(ctx context.Context, address string, timeout time.Duration, ask Question) error {
	r := round{Server: Server{Address: address}, about: page, length: timeout}
	r.sampler.Server = r.Server
	switch err := r.await(ctx, ask); {
	case errors.Is(err, ErrOverflow) && r.seen.samples > 1 && r.seen.shown[serving] > 0 && 2*r.seen.shown[onServer] > r.seen.samples:
		return ErrBusy
	case !errors.Is(err, errSilent): // ask has returned, or ctx has ended
		return err
	case r.seen.finding() == serving:
		return ErrBusy
	}
	return fmt.Errorf("no answer within %v, and %s", timeout, r.seen.finding().describe(r.seen.backend))
}
