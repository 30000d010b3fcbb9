package shell

import (
	"context"
	"slices"

	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/status"
)

// This file warns before a node is stopped or leaves the cluster, if services would stop without it.

// warnOfOutage prints a warning if services would stop without the nodes, and reports whether it did. No nodes means this node.
// If the daemon does not answer it prints nothing, because that must not keep a node from being stopped.
func (c *Call) warnOfOutage(ctx context.Context, how forecast.Departure, nodes ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, precheckTimeout)
	defer cancel()
	st, err := c.DaemonStatus(ctx)
	if err != nil {
		return false
	}
	doc, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return false
	}
	f := forecast.Facts{Status: status.Unpack(doc.Root(), c.Now()), Voters: st.Voters(), Auxiliaries: st.Auxiliaries()}
	if st.Pair != nil {
		f.Pair = &pair.Report{Node: st.Node, Peer: st.Pair.Peer, State: pair.Together}
		if pair.Waits(st.Pair.State) {
			f.Pair.State = pair.Waiting
		}
	}
	if len(nodes) == 0 {
		nodes = []string{st.Node}
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	outage := forecast.Depart(f, how, nodes...).String()
	if outage != "" {
		c.Warn("%s", outage)
	}
	return outage != ""
}

// AskAboutOutage warns if services would stop, and asks a person whether to go ahead. It never refuses a script.
func (c *Call) AskAboutOutage(ctx context.Context, how forecast.Departure, nodes ...string) error {
	if !c.warnOfOutage(ctx, how, nodes...) || c.Force() || c.Prompt(ctx) == nil {
		return nil
	}
	return c.Confirm(ctx, "Go ahead anyway (y/n)? ")
}
