package control

import (
	"context"
	"errors"
)

// AskAll sends a request to every director of this machine.
func AskAll(ctx context.Context, dir string, r Request) error {
	var errs []error
	for _, resource := range Resources(dir) {
		_, err := Ask(ctx, Socket(dir, resource), r)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
