package ocferr

import (
	"cmp"
	"errors"
	"strings"

	"systole/resources"
)

// This file turns the result of a monitor into a warning: the code Degraded, which the cluster shows but does not act on.

// MayWarn reports whether a result is that of a recurring monitor that has found the service running.
func MayWarn(op resources.Op, res resources.Result) bool {
	return op.Action == resources.ActionMonitor && !op.IsProbe() && !res.Failed(op)
}

// Warn adds a warning, which may be nil, to a result for which [MayWarn] is true. It returns other results unchanged.
func Warn(op resources.Op, res resources.Result, warning error) resources.Result {
	if warning == nil || !MayWarn(op, res) {
		return res
	}
	impacts := []resources.Impact{Impact(warning)}
	if res.Code != res.Code.Plain() { // res is already a warning
		impacts = append(impacts, res.Impact)
	}
	res.Impact = mostSevere(impacts)
	res.Reason = strings.TrimPrefix(res.Reason+"; "+warning.Error(), "; ")
	res.NeedsPerson = res.NeedsPerson || needsPerson(warning)
	res.Busy = cmp.Or(res.Busy, Busy(warning))
	res.Advice = cmp.Or(res.Advice, advice(warning))
	switch res.Code {
	case resources.OK:
		res.Code = resources.Degraded
	case resources.RunningPromoted:
		res.Code = resources.DegradedPromoted
	}
	return res
}

// Warnings joins errors into one Degraded warning, so that none hides another. It returns nil if all are nil.
func Warnings(errs ...error) error {
	var reasons []string
	var impacts []resources.Impact
	for _, err := range errs {
		if err != nil {
			reasons = append(reasons, err.Error())
			impacts = append(impacts, Impact(err))
		}
	}
	if reasons == nil {
		return nil
	}
	all := Errorf(resources.Degraded, "%s", strings.Join(reasons, ". Also, "))
	all = WithImpact(mostSevere(impacts), all)
	all = WithAdvice(advice(errors.Join(errs...)), all)
	if degree := Busy(errors.Join(errs...)); degree != "" {
		all = busy{all, degree}
	}
	if needsPerson(errors.Join(errs...)) {
		return NeedsAdminf("%w", all)
	}
	return all
}

// lasting marks a warning that will not clear by itself.
type lasting struct{ error }

func (l lasting) Unwrap() error { return l.error }

// NeedsAdminf returns a Degraded warning that lasts until an administrator acts.
func NeedsAdminf(format string, args ...any) error {
	return lasting{Errorf(resources.Degraded, format, args...)}
}

func needsPerson(err error) bool {
	_, ok := errors.AsType[lasting](err)
	return ok
}

// busy marks the warning of a server that does not answer in time.
type busy struct {
	error
	degree resources.Busy
}

func (b busy) Unwrap() error { return b.error }

func Busyf(degree resources.Busy, format string, args ...any) error {
	return busy{Errorf(resources.Degraded, format, args...), degree}
}

// Busy returns the degree of a warning from [Busyf]; "" for any other error.
func Busy(err error) resources.Busy {
	b, _ := errors.AsType[busy](err)
	return b.degree
}

// NextStart wraps the reason why a running service could not be started again as a warning. It returns nil for nil.
func NextStart(blocker error) error {
	if blocker == nil {
		return nil
	}
	return NeedsAdminf("the next start would fail: %w", blocker)
}

// Worst runs checks until one fails or finds the server busy. If none does, it returns the first warning among their errors.
func Worst(checks ...func() error) (warning error) {
	for _, check := range checks {
		err := check()
		if err != nil && !Is(err, resources.Degraded) || Busy(err) != "" {
			return err
		}
		if warning == nil {
			warning = err
		}
	}
	return warning
}
