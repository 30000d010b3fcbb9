package shell

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"systole/crm/api/problem"
	"systole/crm/consensus/quorum"
	"systole/crm/control/forecast"
	"systole/crm/view/incident"
)

// This file prints the failover forecast of "crm health": what would happen to each service if its node failed now.

// failoverRows limits the rows of the table. The JSON output has all services.
const failoverRows = 40

// failoverTable renders one row for each service, the worst first.
func failoverTable(layout incident.Layout, a healthAnswer) string {
	services := forecast.Wholes(a.Failover) // merges each service's parts; Whole() is then the service's name
	if len(services) == 0 {
		return ""
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nSERVICE\tNODE\tFAILOVER")
	for _, s := range slices.SortedStableFunc(slices.Values(services), forecast.Compare)[:min(len(services), failoverRows)] {
		if s.Verdict != forecast.AtRisk { // name the cause by its service, not its resource; AtRisk already does
			s.Cause.Subject = a.index.UnitOrID(s.Cause.Subject)
		}
		outlook := s.Outlook()
		if s.Verdict == forecast.AtRisk && isDown(a.Problems, s.Whole()) {
			outlook = "none (the service is down)"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", cmp.Or(a.captions[s.Whole()], s.Whole()), s.Node, outlook)
	}
	w.Flush()
	if len(services) > failoverRows {
		fmt.Fprintf(&b, "and %d more; use -o json to see them\n", len(services)-failoverRows)
	}
	return layout.Fit(b.String())
}

func isDown(all []problem.Problem, service string) bool {
	return slices.ContainsFunc(all, func(p problem.Problem) bool {
		return p.Kind == problem.Down && p.Severity == problem.Critical && slices.Contains(p.Services, service)
	})
}

// votes returns the voting nodes and the auxiliary (non-voting) nodes of a running cluster of more than two nodes, or nil.
func (c *Call) votes(ctx context.Context) (voters quorum.Voters, auxiliaries []string) {
	if !c.aboutLiveState() {
		return nil, nil
	}
	st, err := c.DaemonStatus(ctx)
	if err != nil || len(st.Nodes) <= 2 {
		return nil, nil
	}
	return st.Voters(), st.Auxiliaries()
}
