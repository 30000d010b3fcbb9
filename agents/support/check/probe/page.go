package probe

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/web"
)

// page requests a page as the web server agents do: with HTTPS on port 443, and with the PROXY protocol if needed.
func (q *request) page(ctx context.Context) (success, error) {
	base := "http://" + strings.TrimSuffix(q.server.String(), ":80")
	if host, secure := strings.CutSuffix(q.server.String(), ":443"); secure {
		base = "https://" + host
	}
	target, err := url.Parse(base + q.Path)
	if err != nil {
		return success{}, err
	}
	response, err := web.Request{URL: target, UserAgent: "systole-check", MaxBody: maxAnswer}.Do(ctx)
	switch {
	case response.Status == 0: // an error in the body does not count
		return success{}, err
	case response.Status/100 != 2:
		return success{}, hangcheck.Wrong(fmt.Errorf("HTTP status %d: expected 200-299", response.Status))
	}
	return passed("HTTP status %d", response.Status)
}
