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

// Problems returns what is wrong, the worst first. For a file, and for a daemon of an earlier release, these are the problems
// that the CIB alone shows.
func (s *Source) Problems(ctx context.Context) ([]problem.Problem, error) {
	if s.client != nil {
		all, err := s.client.Problems(ctx)
		if e, refused := errors.AsType[*api.Error](err); !refused || e.Code != api.CodeSoftware {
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
