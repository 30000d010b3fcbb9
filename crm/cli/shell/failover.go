package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/verify"
	record "systole/crm/command"
	"systole/crm/control/forecast"
	"systole/crm/control/risk"
	"systole/crm/options"
	"systole/crm/quorum"
)

// This file shows the failover forecast, and what a new node changes about it.

// failoverRows bounds the table of crm health; its JSON has all services.
const failoverRows = 40

// failoverTable has a row for each service, the worst first.
func failoverTable(services []forecast.Service) string {
	if len(services) == 0 {
		return ""
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nSERVICE\tNODE\tFAILOVER")
	for _, s := range slices.SortedStableFunc(slices.Values(services), forecast.Compare)[:min(len(services), failoverRows)] {
		fmt.Fprintf(w, "%s\t%s\t%s\n", s.Name, s.Node, s.Outlook())
	}
	w.Flush()
	if len(services) > failoverRows {
		fmt.Fprintf(&b, "and %d more; use -o json to see them\n", len(services)-failoverRows)
	}
	return b.String()
}

// voters returns those of a running cluster with more than two nodes; nil otherwise.
func (c *call) voters(ctx context.Context) (voters quorum.Voters) {
	if !c.aboutNow() {
		return nil
	}
	st, err := c.daemonStatus(ctx)
	if err != nil || len(st.Nodes) <= 2 {
		return nil
	}
	for _, n := range st.Nodes {
		if n.Voter {
			voters = append(voters, n.Name)
		}
	}
	return voters
}

// warnOfFailover tells a node that has just joined what would not fail over.
func (c *call) warnOfFailover(ctx context.Context) {
	if doc, err := c.src.ReadLocal(ctx); err == nil {
		c.warnings(verify.Failover(doc.Root()))
	}
}

// warnOfThirdNode tells a pair what would no longer fail over under the rules of a majority.
func (c *call) warnOfThirdNode(ctx context.Context) {
	doc, err := c.src.ReadLocal(ctx)
	if err != nil {
		return // the token is valid all the same
	}
	for _, f := range withThirdNode(doc) {
		c.warn("once a third node has joined, %s", f.Msg)
	}
	if change := dataWithThirdVote(doc, c.now()); change != "" {
		c.warn("once a third node has joined, %s", change)
	}
}

// dataWithThirdVote says how a majority would change the failover of a pair's unfenced data; "" if it would not.
func dataWithThirdVote(doc *cib.CIB, now time.Time) string {
	unfenced, set := risk.Look(doc.Configuration(), now), options.Read(doc.Configuration(), now)
	chosen := set.UnfencedTakeover() != options.TakeoverUnchosen
	switch {
	case len(record.NodeNames(doc)) != 2, unfenced.Data == nil, chosen, set.Fencing():
		return ""
	case unfenced.Everything:
		return "takeover-deadline has no effect, and data fails over only after its stop timeouts; to shorten that, run crm cluster fencing setup witness"
	}
	return "data fails over after a timeout, without proof that its node is off; to keep confirming that yourself, first run crm configure property unfenced-takeover=confirm"
}

func withThirdNode(doc *cib.CIB) []verify.Finding {
	if len(record.NodeNames(doc)) != 2 {
		return nil
	}
	join, _ := record.AddNode(doc, "the-third-node", true)
	grown, _ := record.Apply(doc, record.Entry{Kind: record.KindCIB, Change: &record.Change{Ops: []record.Op{join}}})
	before := verify.Failover(doc.Root())
	return slices.DeleteFunc(verify.Failover(grown.Root()), func(f verify.Finding) bool { return slices.Contains(before, f) })
}
