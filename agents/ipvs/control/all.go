package control

import (
	"context"
	"errors"
)

// AskAll sends a request to every director (load balancer process) that has a control socket in dir.
// It goes on after an error, and returns all errors.
func AskAll(ctx context.Context, dir string, r Request) error {
	var errs []error
	for _, resource := range Resources(dir) {
		_, err := Ask(ctx, Socket(dir, resource), r)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
