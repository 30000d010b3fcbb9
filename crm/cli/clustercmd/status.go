package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/cluster"
)

// This file implements "crm cluster status" and "crm cluster timing".

// clusterAnswer is the state of the cluster and its membership, as seen by the node that was queried.
type clusterAnswer struct {
	api.Status
	// Admin is the membership and certificate information; absent if it is unavailable.
	Admin *cluster.Status `json:"administration,omitempty"`
}

func clusterStatus(ctx context.Context, c *shell.Call) (a clusterAnswer, err error) {
	client, err := c.Source.Client()
	if err != nil {
		return a, err
	}
	if a.Status, err = client.Status(ctx); err != nil {
		return a, source.WithExitCode(err)
	}
	if admin, err := (cluster.Admin{API: client}).Status(ctx); err == nil {
		a.Admin = &admin
		if !a.Quorum || a.DC == "" {
			correctOnline(a.Nodes, admin.Members)
		}
	}
	return a, nil
}

// justStarted is how long a new daemon may take to find the other nodes and catch up with them.
const justStarted = 30 * time.Second

func showClusterStatus(ctx context.Context, c *shell.Call) error {
	a, err := clusterStatus(ctx, c)
	if err != nil {
		return err
	}
	printClusterStatus(c, a.Status)
	if !a.Quorum && a.Uptime > 0 && a.Uptime.Duration() < justStarted {
		c.Info("systoled has only just started, so this status may be incomplete; check again in a few seconds")
	}
	for _, w := range a.Warnings {
		if a.Pair == nil || w != a.Pair.Sentence {
			c.Warn("%s", w)
		}
	}
	if a.Admin != nil {
		for _, w := range a.Admin.Warnings { // skip those that were printed above
			if !slices.Contains(a.Warnings, w) {
				c.Warn("%s", w)
			}
		}
	}
	if base, err := c.Source.ReadLocal(ctx); err == nil {
		c.WarnIfUnfenced(base.Configuration())
	}
	return nil
}

// correctOnline sets each node's Online from members, which were queried just now. Without quorum the recorded state is
// not updated, and gossip is seconds late.
func correctOnline(nodes []api.NodeStatus, members []cluster.Member) {
	for i := range nodes {
		for _, m := range members {
			if m.Name == nodes[i].Name {
				nodes[i].Online = m.Online
			}
		}
	}
}

func printClusterStatus(c *shell.Call, st api.Status) {
	quorum := "with quorum"
	if !st.Quorum {
		quorum = "WITHOUT quorum"
	}
	dc := cmp.Or(st.DC, "none")
	c.IO.Printf("Cluster %s, %s, DC: %s (term %d)\n", st.Cluster, quorum, dc, st.Term)
	for _, n := range st.Nodes {
		state := "OFFLINE"
		switch {
		case n.Online && n.Stalled > 0:
			state = "online, but stalled"
		case n.Online:
			state = "online"
		}
		role := ""
		switch {
		case n.Witness:
			role = ", witness"
		case n.Auxiliary:
			role = ", auxiliary (no vote)"
		case !n.Voter:
			role = ", does not vote"
		}
		c.IO.Printf("  * %s (%s) %s%s\n", n.Name, n.Address, state, role)
	}
	if st.Pair != nil {
		c.IO.Printf("Pair: %s\n", st.Pair)
	}
	line := fmt.Sprintf("Transition: %s", st.Transition.State)
	if len(st.Transition.Waiting) > 0 {
		line += " for " + strings.Join(st.Transition.Waiting, ", ")
	}
	if len(st.Transition.Pending) > 0 {
		line += ", in flight: " + strings.Join(st.Transition.Pending, ", ")
	}
	c.IO.Println(line)
	if st.RestartGrant > 0 {
		c.IO.Printf("Restart grant: %v left\n", st.RestartGrant.Duration().Round(time.Millisecond))
	}
}

// clusterTiming fetches the derived and measured times, and the inequalities that must hold between them.
func clusterTiming(ctx context.Context, c *shell.Call) (api.Timing, error) {
	client, err := c.Source.Client()
	if err != nil {
		return api.Timing{}, err
	}
	t, err := client.Timing(ctx)
	return t, source.WithExitCode(err)
}

// derivedTimes holds the description that "crm cluster timing" prints for each derived time. The keys are part of the API.
var derivedTimes = map[string]string{
	"beat":                 "interval between a node's heartbeats",
	"heartbeat":            "timeout after which a silent DC is replaced",
	"promise":              "how long a voter backs no other DC",
	"dc-lease":             "how long the DC may act without a renewal",
	"node-lease":           "how long a node's lease lasts without a renewal",
	"former-dc":            "wait for the previous DC's leases to expire",
	"commit-timeout":       "delay before an idle DC announces a commit",
	"slot":                 "delay between candidates in an election",
	"stall-bound":          "a slower disk write counts as a stall",
	"give-up":              "time this node may need to stop its resources",
	"give-up of addresses": "time the kernel needs to block virtual IPs",
	"ride-out":             "how long an interruption is tolerated",
}

func printTiming(c *shell.Call, t api.Timing) error {
	ms := func(m api.Millis) string {
		return strconv.FormatFloat(math.Round(float64(m)*1000)/1000, 'f', -1, 64) + " ms"
	}
	c.IO.Printf("detect-within %s\n\nDerived:\n", ms(t.DetectWithin))
	for _, v := range t.Derived {
		line := fmt.Sprintf("%-24s %-13s %s", v.Name, ms(v.Value), derivedTimes[v.Name])
		c.IO.Printf("  %s\n", strings.TrimSpace(line))
	}
	c.IO.Printf("\nMeasured:\n")
	for _, v := range t.Measured {
		c.IO.Printf("  %-24s %s\n", v.Name, ms(v.Value))
	}
	c.IO.Printf("\nInequalities:\n")
	var broken []string
	for _, i := range t.Inequalities {
		mark := "holds"
		switch {
		case !i.Holds && i.Warning:
			mark = "WARN"
		case !i.Holds:
			mark, broken = "BROKEN", append(broken, strings.TrimSuffix(i.Name+": "+i.Remedy, ": "))
		}
		c.IO.Printf("  %-4s %-6s %s\n", i.Name, mark, i.Text)
		if i.Warning && i.Remedy != "" {
			c.IO.Printf("%14sTo fix that, %s.\n", "", i.Remedy)
		}
	}
	c.IO.Printf("\n%s\n", t.Realtime)
	if t.Smallest > 0 {
		c.IO.Printf("Smallest detect-within that these measurements allow: %s\n", ms(t.Smallest))
	}
	if len(broken) > 0 {
		return exit.Errorf(exit.Config, "these measurements violate the timing rules:\n  %s", strings.Join(broken, "\n  "))
	}
	return nil
}
