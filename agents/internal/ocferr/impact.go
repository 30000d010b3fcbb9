package ocferr

import (
	"errors"
	"slices"

	"systole/resources"
)

// This file attaches a severity, the [resources.Impact], to a warning.

type withImpact struct {
	error
	impact resources.Impact
}

func (w withImpact) Unwrap() error { return w.error }

// WithImpact gives an error an impact, in place of any that it has. Its code stays.
func WithImpact(impact resources.Impact, err error) error { return withImpact{err, impact} }

// Impact returns the impact that [WithImpact] has set; "" for any other error.
func Impact(err error) resources.Impact {
	w, _ := errors.AsType[withImpact](err)
	return w.impact
}

// Outage marks an error as meaning that the service cannot serve any client.
func Outage(err error) error { return WithImpact(resources.ImpactOutage, err) }

// Advisef returns a warning that needs an administrator, but does not endanger a failover.
func Advisef(format string, args ...any) error {
	return WithImpact(resources.ImpactAdvisory, NeedsAdminf(format, args...))
}

func mostSevere(impacts []resources.Impact) resources.Impact {
	switch {
	case slices.Contains(impacts, resources.ImpactOutage):
		return resources.ImpactOutage
	case slices.Contains(impacts, ""): // an ordinary warning, which ranks between an outage and an advisory
		return ""
	}
	return resources.ImpactAdvisory
}
