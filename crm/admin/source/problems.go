package source

import (
	"context"
	"errors"
	"time"

	"systole/crm/api"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/crm/view/health"
)

// Problems returns the cluster's problems, the worst first. It asks the daemon. For a file, or if the daemon is too old to know
// the request, it returns only the problems that can be derived from the CIB.
func (s *Source) Problems(ctx context.Context) ([]problem.Problem, error) {
	if s.client != nil {
		all, err := s.client.Problems(ctx)
		e, isAPIError := errors.AsType[*api.Error](err)
		isOldDaemon := isAPIError && e.Code == api.CodeSoftware
		if !isOldDaemon {
			return all, WithExitCode(err)
		}
	}
	c, err := s.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	f := health.Facts{Status: status.Unpack(c.Root(), now), Now: now}
	if s.client == nil {
		f.Forecast = forecastOf(f.Status)
	}
	return health.Find(f), nil
}
