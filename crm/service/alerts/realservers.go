package alerts

import (
	"context"
	"fmt"
	"net/http"

	"systole/agents/ipvs/director"
	"systole/crm/api"
	"systole/crm/service/rpc"
)

// ServersPath is where [Servers]' handler is mounted.
const ServersPath = AdminPrefix + "servers"

// MaxReport is the most changes that one Report may contain. It equals the length of a director's queue.
const MaxReport = 1000

// Report is what a director on this node reports about its real servers.
type Report struct {
	Resource string            `json:"resource"`
	Changes  []director.Change `json:"changes"`
}

// serverEvent converts a change that a local director has reported to an event.
func serverEvent(node, resource string, c director.Change) Event {
	e := Event{Kind: Server, Time: c.Time, Node: node, Resource: resource, Service: c.Service, Server: c.Server}
	switch {
	case c.Server != "" && c.Up:
		e.Desc = fmt.Sprintf("Real server %s of %s is back up", c.Server, c.Service)
	case c.Server != "":
		e.Desc = fmt.Sprintf("Real server %s of %s has failed", c.Server, c.Service)
	case c.Up:
		e.Desc = fmt.Sprintf("Service %s has regained quorum", c.Service)
	default:
		e.Desc = fmt.Sprintf("Service %s has lost its quorum", c.Service)
	}
	if !c.Up {
		e.RC = 1
		if c.Reason != "" {
			e.Desc += ": " + c.Reason
		}
	}
	e.Desc = OneLine(e.Desc)
	return e
}

// Servers receives the reports of this node's IPVS directors, and passes each change to Notify.
type Servers struct {
	Node   string
	Notify func(Event)
}

// Handler answers [ReportServers] at ServersPath.
func (s Servers) Handler() http.Handler {
	return rpc.Endpoint(api.MaxBody, func(_ context.Context, r Report) (struct{}, error) {
		if len(r.Changes) > MaxReport {
			return struct{}{}, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("too many real server changes (%d): at most %d can be reported at once", len(r.Changes), MaxReport)}
		}
		for _, c := range r.Changes {
			s.Notify(serverEvent(s.Node, r.Resource, c))
		}
		return struct{}{}, nil
	})
}

// ReportServers sends a director's report to the local daemon.
func ReportServers(ctx context.Context, c *api.Client, r Report) error {
	return c.Do(ctx, http.MethodPost, ServersPath, r, nil)
}
