// Package ocferr attaches OCF codes to errors, so that an agent's functions return plain errors, and [Result] converts them.
package ocferr

import (
	"context"
	"errors"
	"fmt"

	"systole/resources"
)

// Error is an error with the OCF code it means.
type Error struct {
	Code resources.Code
	error
}

func (e Error) Unwrap() error { return e.error }

func With(code resources.Code, err error) error { return Error{code, err} }

// Errorf is fmt.Errorf with a code.
func Errorf(code resources.Code, format string, args ...any) error {
	return Error{code, fmt.Errorf(format, args...)}
}

type advised struct {
	error
	advice resources.Advice
}

func (a advised) Unwrap() error { return a.error }

// WithAdvice says what would repair a failure. The error's code and text stay.
func WithAdvice(advice resources.Advice, err error) error { return advised{err, advice} }

func advice(err error) resources.Advice {
	a, _ := errors.AsType[advised](err)
	return a.advice
}

// Unsupported returns the error of an agent that is asked for an action that it does not implement.
func Unsupported(agent string, action resources.Action) error {
	return Errorf(resources.ErrUnimplemented, "the %s agent does not support the action %q", agent, action)
}

// Is reports whether the error has the code.
func Is(err error, code resources.Code) bool {
	e, ok := errors.AsType[Error](err)
	return ok && e.Code == code
}

// Result converts an error into a result: success for nil, and otherwise the error's code or ErrGeneric. If ctx has
// ended, an error counts as a timeout.
func Result(ctx context.Context, err error) resources.Result {
	if err == nil {
		return resources.Result{}
	}
	res := resources.Result{Code: resources.ErrGeneric, Reason: err.Error(), Wrong: resources.WrongParams(err),
		NeedsPerson: needsPerson(err), Busy: Busy(err), Impact: Impact(err), Advice: advice(err)}
	if e, ok := errors.AsType[Error](err); ok {
		res.Code = e.Code
	}
	if ctx.Err() != nil {
		res.Status = resources.StatusTimeout
	}
	return res
}

func InvalidParameters(err error) resources.Result {
	return Result(context.Background(), With(resources.ErrConfigured, err))
}

// ResultIfInstalled is like [Result], but takes ErrInstalled to mean that the service cannot be running here, as when its storage
// is not mounted. A stop then succeeds, and a probe finds nothing.
func ResultIfInstalled(op resources.Op, err error) resources.Result {
	if Is(err, resources.ErrInstalled) {
		if op.Action == resources.ActionStop {
			return resources.Result{Reason: err.Error()}
		}
		if op.IsProbe() {
			return resources.Result{Code: resources.NotRunning, Reason: err.Error()}
		}
	}
	return Result(context.Background(), err)
}
