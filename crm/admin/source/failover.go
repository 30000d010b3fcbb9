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

// Failover predicts what would happen to each service if its node failed, given the cluster's open problems. The daemon computes
// the forecast; for a file, this process does. It is empty if the daemon is of an earlier release, whose failover rules differ.
func (s *Source) Failover(ctx context.Context, open []problem.Problem) (forecast.Forecast, error) {
	if s.client != nil {
		f, err := s.client.Failover(ctx, false)
		if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeSoftware { // the daemon does not know the request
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
