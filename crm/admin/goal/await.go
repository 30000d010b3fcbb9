package goal

import (
	"context"
	"errors"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// This file waits until the cluster has carried out a change, and then checks the result against the command's goals
// (see [Goal]).

// Await waits until the cluster is idle, and returns its CIB. before is the root of the CIB before the change.
//
// The error has exit status 113 if a goal was missed, or if the change has broken something else (see [regressions]).
// The CIB is returned with that error, but is nil after any other.
func Await(ctx context.Context, src *source.Source, before *cib.Element, goals ...Goal) (*cib.CIB, error) {
	if err := Idle(ctx, src); err != nil {
		return nil, err
	}
	after, err := src.Read(ctx)
	if err != nil {
		return nil, err
	}
	now := status.Unpack(after.Root(), time.Now())
	missed := missedGoals(now, goals)
	if missed == nil {
		missed = regressions(status.Unpack(before, now.Now), now)
	}
	return after, unsatisfied(missed)
}

func missedGoals(now *status.Status, goals []Goal) (missed []string) {
	for _, check := range goals {
		missed = append(missed, check(now)...)
	}
	return missed
}

// unsatisfied returns an error with exit status 113 that lists what was missed, or nil if nothing was.
func unsatisfied(missed []string) error {
	if missed == nil {
		return nil
	}
	return exit.With(exit.Unsatisfied, errors.New(strings.Join(missed, "\n")))
}

// Idle waits until the running cluster has nothing more to do.
func Idle(ctx context.Context, src *source.Source) error {
	client, err := src.Client()
	if err != nil {
		return err
	}
	s, err := client.Settle(ctx, 0)
	switch {
	case err != nil:
		return source.WithExitCode(err)
	case !s.Settled:
		return exit.Errorf(exit.Timeout, "the cluster is still busy with %s", strings.Join(s.Pending, ", "))
	}
	return nil
}
