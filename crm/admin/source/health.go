package source

import (
	"context"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/planning/status"
	"systole/crm/view/health"
	"systole/crm/view/verdict"
)

// Health returns the daemon's verdict on the cluster. For a file, it judges what the CIB shows.
func (s *Source) Health(ctx context.Context) (v verdict.Verdict, _ error) {
	if s.client != nil {
		err := WithExitCode(s.client.Do(ctx, http.MethodGet, api.PathHealth, nil, &v))
		return v, err
	}
	c, err := s.ReadLocal(ctx)
	if err != nil {
		return v, err
	}
	now := time.Now()
	f := health.Facts{Status: status.Unpack(c.Root(), now), Now: now}
	f.Forecast = forecast.Make(forecast.Facts{Status: f.Status, Devices: fencing.Ways})
	return verdict.Of(f.Forecast.Given(health.Find(f))), nil
}
