package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Step is one named part of an operation.
type Step struct {
	Name string
	Do   func(context.Context) error
	// Undo takes the step back, and may be nil. It must also work if Do has failed halfway.
	Undo func(context.Context) error
}

// Undoing says what has become of the steps after a failure.
type Undoing struct {
	// Tried is the number of steps whose Undo was called. Errors has one error for each that has failed.
	Tried  int
	Errors []error
}

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// Final marks the error of a step after which nothing may be undone. It returns nil for nil.
func Final(err error) error {
	if err == nil {
		return nil
	}
	return finalError{err}
}

// Run carries out steps in order, and returns the error of the first that fails. It then undoes that step and those before it,
// last first and even if ctx is done, unless the error is [Final]. From here on, a job outlasts its command.
func Run(ctx context.Context, steps ...Step) (u Undoing, _ error) {
	detach(ctx)
	for i, step := range steps {
		Announce(ctx, step.Name)
		err := step.Do(ctx)
		if final, isFinal := errors.AsType[finalError](err); isFinal {
			return u, final.error
		} else if err == nil {
			continue
		}
		for _, done := range slices.Backward(steps[:i+1]) {
			if done.Undo == nil {
				continue
			}
			Announce(ctx, "undo: "+done.Name)
			u.Tried++
			if undoErr := done.Undo(context.WithoutCancel(ctx)); undoErr != nil {
				u.Errors = append(u.Errors, fmt.Errorf("could not undo %q: %w", done.Name, undoErr))
			}
		}
		return u, err
	}
	return u, nil
}

// Announce puts the name of the current step into the record, if ctx belongs to an operation.
func Announce(ctx context.Context, step string) {
	if t := turnOf(ctx); t != nil {
		t.renew(ctx, new(fmt.Sprintf("%.200s", step)))
	}
}
