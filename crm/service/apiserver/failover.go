package apiserver

import (
	"context"
	"slices"

	"systole/crm/control/forecast"
	"systole/crm/service/acl"
	"systole/crm/view/verdict"
)

// This file serves the verdict and the failover forecast.

// Health returns the verdict on the cluster.
func Health(ctx context.Context, b Backend) (verdict.Verdict, error) {
	f, err := failover(ctx, b, false)
	return verdict.Of(f), err
}

// Forecaster is a [Backend] that makes forecasts. If plain is true, the forecast ignores open problems and has no Conditions.
type Forecaster interface {
	Failover(ctx context.Context, plain bool) (forecast.Forecast, error)
}

func failover(ctx context.Context, b Backend, plain bool) (forecast.Forecast, error) {
	f, ok := b.(Forecaster)
	if !ok {
		open, err := b.Problems(ctx)
		return forecast.Forecast{}.Given(open), err
	}
	return f.Failover(ctx, plain)
}

// Failover implements Forecaster. A user sees the services whose forecast names nothing that the access lists hide.
func (l aclBackend) Failover(ctx context.Context, plain bool) (forecast.Forecast, error) {
	fetch := func() (forecast.Forecast, error) { return failover(ctx, l.Backend, plain) }
	return withACL(ctx, l, nil, fetch, func(s *acl.Sight, f forecast.Forecast) (forecast.Forecast, error) {
		hidden := hiddenResources(s)
		isHidden := func(name string) bool { return hidden[name] || s.Blot(name) != name }
		visible := forecast.Forecast{Problems: visibleProblems(s, hidden, f.Problems)}
		for _, service := range f.Services {
			service.Fencing = slices.DeleteFunc(slices.Clone(service.Fencing), func(w forecast.Way) bool {
				return slices.ContainsFunc(w.Devices, func(d forecast.Device) bool { return isHidden(d.ID) || slices.ContainsFunc(d.Nodes, isHidden) })
			})
			names := slices.Concat([]string{service.Name, service.PartOf, service.Node, service.To, service.Cause.Subject, service.Cause.Node}, service.Resources, service.Needs)
			if !slices.ContainsFunc(names, isHidden) {
				visible.Services = append(visible.Services, service)
			}
		}
		for _, c := range f.Conditions {
			if !isHidden(c.Service) {
				visible.Conditions = append(visible.Conditions, redactConditions(s, hidden, c))
			}
		}
		return visible, nil
	})
}

func redactConditions(s *acl.Sight, hidden map[string]bool, c forecast.Conditions) forecast.Conditions {
	texts := []*string{&c.Serving.Evidence, &c.Serving.Node, &c.Ready.Evidence, &c.Ready.Node}
	c.Notes = slices.Clone(c.Notes)
	for i := range c.Notes {
		texts = append(texts, &c.Notes[i])
	}
	for _, text := range texts {
		*text = redactText(s, hidden, *text)
	}
	return c
}
