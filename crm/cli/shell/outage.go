package shell

import (
	"context"
	"slices"
	"time"

	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

// This file warns before a node is stopped or leaves the cluster, if services would stop without it.

// precheckTimeout keeps a cluster without quorum from making the user wait twice.
const precheckTimeout = 5 * time.Second

// outageWarnings returns a warning if services would stop without the nodes. No nodes means this node. If the daemon does not answer
// it returns none, because that must not keep a node from being stopped.
func (c *Call) outageWarnings(ctx context.Context, how forecast.Departure, nodes ...string) []string {
	ctx, cancel := context.WithTimeout(ctx, precheckTimeout)
	defer cancel()
	st, err := c.DaemonStatus(ctx)
	if err != nil {
		return nil
	}
	doc, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil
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
	if outage := forecast.Depart(f, how, nodes...).String(); outage != "" {
		return []string{outage}
	}
	return nil
}

func (c *Call) warnOfOutage(ctx context.Context, how forecast.Departure, nodes ...string) {
	for _, text := range c.outageWarnings(ctx, how, nodes...) {
		c.Warn("%s", text)
	}
}

// AskAboutOutage warns if services would stop, and asks a person whether to go ahead. It never refuses a script.
func (c *Call) AskAboutOutage(ctx context.Context, how forecast.Departure, nodes ...string) error {
	if c.Force() || c.Prompt(ctx) == nil {
		c.warnOfOutage(ctx, how, nodes...)
		return nil
	}
	current := func() []string { return c.outageWarnings(ctx, how, nodes...) }
	if warnings := current(); warnings != nil {
		return c.confirmWarnings(ctx, warnings, current)
	}
	return nil
}
