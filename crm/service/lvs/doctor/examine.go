package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/service/rpc"
)

// Ask sends the same questions to every node. A node that does not answer is in the result, with its Error set.
type Ask func(ctx context.Context, q Questions) ([]Facts, error)

// Examine diagnoses a site in three rounds. It reads the IPVS tables, makes the route lookups and test connections that
// the tables call for, and then asks the directors which test packets have arrived.
func Examine(ctx context.Context, ask Ask, directors []string) ([]Finding, error) {
	tables, err := ask(ctx, Questions{})
	if err != nil {
		return nil, err
	}
	nodes, err := ask(ctx, FollowUpQuestions(tables))
	if err != nil {
		return nil, err
	}
	traces, err := ask(ctx, Questions{Trace: traceRequest(nodes)})
	if err != nil {
		return nil, err
	}
	for i := range nodes {
		n := &nodes[i]
		k := slices.IndexFunc(traces, func(f Facts) bool { return f.Node == n.Node })
		if k < 0 || n.Services == nil { // only a director's trace matters
			continue
		}
		trace := traces[k]
		n.Traced, n.Error = trace.Traced, cmp.Or(n.Error, trace.Error)
	}
	return Diagnose(Site{Nodes: nodes, Directors: directors}), nil
}

// FollowUpQuestions returns the second round: who answers ARP for the virtual IPs, which routes lead to the real
// servers and the internet, and whether each TCP service accepts connections.
func FollowUpQuestions(nodes []Facts) Questions {
	var q Questions
	q.Toward = append(q.Toward, externalAddrs...)
	for i := range nodes {
		for _, s := range nodes[i].Services {
			if s.Addr.IsValid() && nodes[i].isActiveDirector(s) {
				q.VIPs = append(q.VIPs, s.Addr.Addr())
				q.Toward = append(q.Toward, s.Addr.Addr())
				if s.TCP && s.Addr.Port() != 0 {
					q.Connect = append(q.Connect, Trial{To: s.Addr, Times: 2 * len(s.Servers)})
				}
			}
			if s.FullNAT != nil {
				q.Toward = append(q.Toward, s.FullNAT.Local...)
			}
			for _, r := range s.Servers {
				q.Toward = append(q.Toward, r.Addr.Addr())
			}
		}
	}
	for _, list := range []*[]netip.Addr{&q.VIPs, &q.Toward} {
		slices.SortFunc(*list, netip.Addr.Compare)
		*list = slices.Compact(*list)
	}
	slices.SortFunc(q.Connect, func(a, b Trial) int { return a.To.Compare(b.To) })
	q.Connect = slices.CompactFunc(q.Connect, func(a, b Trial) bool { return a.To == b.To })
	return q
}

// Together calls ask for all nodes concurrently, and returns their facts sorted by name.
func Together(ctx context.Context, names []string, q Questions, ask func(ctx context.Context, node string, q Questions) (Facts, error)) []Facts {
	all := rpc.FromAll(names, func(name string) Facts {
		f, err := ask(ctx, name, q)
		if err != nil {
			f = Facts{Error: err.Error()}
		}
		f.Node = name
		return f
	})
	slices.SortFunc(all, func(a, b Facts) int { return strings.Compare(a.Node, b.Node) })
	return all
}

// Text formats findings for the terminal.
func Text(findings []Finding) string {
	var b strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&b, "%s: %s: %s\n    remedy: %s\n", cmp.Or(f.Node, "outside"), f.Fault, f.What, f.Remedy)
	}
	return b.String()
}
