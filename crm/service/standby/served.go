package standby

import (
	"context"
	"net/http"
	"slices"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/service/apiserver"
	"systole/crm/service/rpc"
)

// This file tells a command whether the clients of the addresses that it moves are served, before and after the move.

// ServedAdminPath is where [Checker.ServedHandler] is mounted.
const ServedAdminPath = AdminPath + "/served"

// ServedRequest asks about the virtual IPs among some resources.
type ServedRequest struct {
	Resources []string
	// Fresh is true to check the addresses now. Otherwise their last findings are returned.
	Fresh bool
	// Standby, if set, asks for the [readiness.Ports] findings about that node instead.
	Standby string `json:",omitempty"`
}

// Served returns the [readiness.Reachable] finding of each address, from the node that has it.
func Served(ctx context.Context, c *api.Client, q ServedRequest) (all []readiness.Finding, err error) {
	err = c.Do(ctx, http.MethodPost, ServedAdminPath, q, &all)
	return all, err
}

// ServedHandler serves the requests of [Served].
func (c *Checker) ServedHandler() http.Handler { return rpc.Endpoint(api.MaxBody, c.served) }

func (c *Checker) served(ctx context.Context, q ServedRequest) (all []readiness.Finding, _ error) {
	c.cfg.CatchUp(ctx)
	byNode := map[string][]string{}
	for _, a := range c.layout().addresses {
		if slices.Contains(q.Resources, a.Resource) && a.SkipReason() == "" {
			byNode[a.Node] = append(byNode[a.Node], a.Resource)
		}
	}
	for node, addresses := range byNode {
		findings := c.findingsOf(ctx, node, addresses, q.Fresh)
		for _, resource := range addresses {
			key := readiness.Key{Check: readiness.Reachable, Resource: resource}
			if q.Standby != "" {
				key.Check = readiness.Ports
			}
			isAsked := func(f readiness.Finding) bool { return f.Key == key && (q.Standby == "" || f.Peer == q.Standby) }
			f := readiness.Finding{Key: key, Node: node}.With(readiness.Unanswered, "its check has no result")
			if i := slices.IndexFunc(findings, isAsked); i >= 0 {
				f = findings[i]
			}
			f.Detail, f.Remedy, f.Command = apiserver.Redact(ctx, f.Detail), "", ""
			all = append(all, f)
		}
	}
	return all, nil
}

// findingsOf returns a node's last findings or, with fresh, has it check the addresses now. It returns nothing if that
// check fails or does not end in time.
func (c *Checker) findingsOf(ctx context.Context, node string, addresses []string, fresh bool) []readiness.Finding {
	if !fresh {
		return c.lastReport(ctx, node).Findings
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	findings, err := addressesRoute.Local(c.cfg.Node, c.addressFindings).Ask(ctx, c.cfg.Peers, node, addresses)
	if err != nil {
		return nil
	}
	return findings
}
