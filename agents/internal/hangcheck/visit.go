package hangcheck

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrBusy means that a server has not answered, but was seen to serve other clients.
var ErrBusy = errors.New("it is busy with other clients")

// Visit sends one request to the server at a local HOST:PORT, for a caller that is no monitor and keeps its own history. It
// returns the request's result, [ErrBusy], or an error that says what the silent server is doing.
func Visit(ctx context.Context, address string, length time.Duration, ask Question) error {
	r := round{Server: Server{Address: address}, about: page, length: length}
	r.sampler.Server = r.Server
	switch err := r.await(ctx, ask); {
	case !errors.Is(err, errSilent):
		return err
	case r.seen.finding() == serving:
		return ErrBusy
	}
	return fmt.Errorf("no answer within %v, and %s", length, r.seen.finding().describe(r.seen.backend))
}
