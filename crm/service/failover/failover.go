// Package failover asks a running daemon for its failover forecast. It is no part of crm/api, because the package of the forecast
// brings the whole controller with it.
package failover

import (
	"context"
	"net/http"

	"systole/crm/api"
	"systole/crm/control/forecast"
)

// Ask returns what would happen to each service if its node failed now.
func Ask(ctx context.Context, c *api.Client) (f forecast.Forecast, err error) {
	err = c.Do(ctx, http.MethodGet, api.PathFailover, nil, &f)
	return f, err
}

// Summary returns the forecast in one line, for a screen that shows st. It is "" without quorum or without a forecast.
func Summary(ctx context.Context, c *api.Client, st api.Status) string {
	if !st.Quorum {
		return ""
	}
	f, _ := Ask(ctx, c) // the summary is optional
	return f.Summary()
}
