package source

import (
	"context"
	"errors"
	"time"

	"systole/crm/api"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/problem"
	"systole/crm/status"
)

// Failover returns what would happen to each service if its node failed, given the open problems. For a file it is
// computed here. It is empty for a daemon of an earlier release, whose failover rules differ.
func (s *Source) Failover(ctx context.Context, open []problem.Problem) (forecast.Forecast, error) {
	if s.client != nil {
		f, err := s.client.Failover(ctx, false)
		if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeSoftware {
			return forecast.Forecast{}, nil
		}
		return f.Given(open), WithExitCode(err)
	}
	c, err := s.ReadLocal(ctx)
	if err != nil {
		return forecast.Forecast{}, err
	}
	return forecastOf(status.Unpack(c.Root(), time.Now())).Given(open), nil
}

func forecastOf(s *status.Status) forecast.Forecast {
	return forecast.Make(forecast.Facts{Status: s, Devices: fencing.Ways})
}
