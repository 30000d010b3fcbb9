package standby

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"systole/agents/support/footprint"
	"systole/crm/readiness"
)

// This file compares what a resource uses on its active node (ports, kernel modules, programs, a default route)
// with what this node offers. No agent can validate that.

const needsTimeout = turnTimeout + 5*time.Second

// needs is what one running resource uses.
type needs struct {
	Ports             []netip.AddrPort `json:",omitempty"`
	Modules, Programs []string         `json:",omitempty"`
	// DefaultRoute is true if the resource is a virtual IP, and its node has a default route.
	DefaultRoute bool `json:",omitempty"`
}

type needsReply struct {
	needs map[string]needs
	err   error
}

// needs answers a standby's request: it returns what each resource that runs on this node uses, by resource ID.
func (c *Checker) needs(ctx context.Context, _ struct{}) (map[string]needs, error) {
	all := map[string]needs{}
	collect := func(ctx context.Context) {
		listeners := footprint.Listeners()
		cluster := readiness.Read(c.cfg.CIB().Root(), time.Now())
		for _, res := range cluster.ActiveResources(c.cfg.Node) {
			all[res.Resource] = needsOf(ctx, res, listeners)
		}
		for _, f := range cluster.VirtualIPs() {
			all[f.Resource] = needs{DefaultRoute: footprint.HasDefaultRoute(f.Address)}
		}
	}
	if !c.cfg.Gate.whenQuietWithTimeout(ctx, noAgent, collect) {
		return nil, errors.New(c.cfg.Node + " is busy with other operations")
	}
	return all, nil
}

func needsOf(ctx context.Context, res readiness.ActiveResource, listeners []footprint.Listener) (n needs) {
	for _, l := range listeners {
		if l.Of(res.Resource, res.Agent) {
			n.Ports = append(n.Ports, l.Addr)
		}
	}
	if res.Modules != "" {
		n.Modules = footprint.UsedModules(res.Modules)
	}
	if res.Helper != "" && footprint.Program(res.Helper) != "" {
		n.Programs = append(n.Programs, res.Helper)
	}
	if res.CertbotDir != "" && footprint.Renews(ctx, res.CertbotDir) {
		n.Programs = append(n.Programs, "certbot")
	}
	return n
}

// addUnmetNeeds turns a validation that has found no fault into a fault if this node lacks something that the active node uses.
func (in *inspector) addUnmetNeeds(ctx context.Context, task readiness.Task, found readiness.Finding) readiness.Finding {
	noObjection := found.Verdict == readiness.Passed || found.Verdict == readiness.NotChecked
	if task.Peer == "" || !noObjection {
		return found
	}
	active := in.needsOn(ctx, task.Peer)
	if active.err != nil {
		return found.With(readiness.Unanswered, "its ports, users and modules are not known: "+active.err.Error())
	}
	n := active.needs[task.Resource]
	unmet, err := in.unmetUsage(ctx, task)
	if err != nil {
		return found.With(readiness.Unanswered, "its files and programs are not known: "+err.Error())
	}
	lacks := slices.Concat(missingSoftware(ctx, n, task.Peer), in.takenPorts(n, task), in.missingRoute(n, task), unmet)
	if len(lacks) > 0 {
		return found.With(readiness.Lacking, strings.Join(lacks, "; "))
	}
	return found
}

// needsOn returns the needs of the resources on a node. It asks that node once in a round.
func (in *inspector) needsOn(ctx context.Context, node string) needsReply {
	s, known := in.peerNeeds[node]
	if !known {
		ctx, cancel := context.WithTimeout(ctx, needsTimeout)
		defer cancel()
		s.needs, s.err = needsRoute.Ask(ctx, in.Peers, node, struct{}{})
		in.peerNeeds[node] = s
	}
	return s
}

func missingSoftware(ctx context.Context, n needs, active string) (lacks []string) {
	for _, name := range n.Modules {
		if footprint.LacksModule(ctx, name) {
			lacks = append(lacks, fmt.Sprintf("the kernel module %s, which %s uses, cannot be loaded", name, active))
		}
	}
	for _, name := range n.Programs {
		if footprint.Program(name) == "" {
			lacks = append(lacks, fmt.Sprintf("%s, which %s uses, is not installed", name, active))
		}
	}
	return lacks
}

// missingRoute reports a virtual IP whose active node has a default route while this node has none, unless a resource or script
// may add the route. A failover drill would not notice this, because the nodes reach each other without a router.
func (in *inspector) missingRoute(n needs, task readiness.Task) []string {
	lacksRoute := func(f readiness.VirtualIP) bool {
		return f.Resource == task.Resource && !footprint.HasDefaultRoute(f.Address)
	}
	onlyActiveHasRoute := n.DefaultRoute && slices.ContainsFunc(in.cluster.VirtualIPs(), lacksRoute)
	if !onlyActiveHasRoute || slices.ContainsFunc(routeMakers, in.cluster.HasAgent) {
		return nil
	}
	return []string{"there is no default route as on " + task.Peer + ", so clients in other networks would get no answer"}
}

// takenPorts describes the resource's ports that another program has bound on this node. It ignores ports that cluster resources
// have bound, because a constraint may stop those resources before the failover.
func (in *inspector) takenPorts(n needs, task readiness.Task) (lacks []string) {
	if n.Ports == nil || task.Runs {
		return nil
	}
	running := append(in.cluster.ActiveResources(in.Node), readiness.ActiveResource{Resource: task.Resource, Agent: task.Op.Agent})
	for _, l := range in.listeners() {
		ours := slices.ContainsFunc(running, func(res readiness.ActiveResource) bool { return l.Of(res.Resource, res.Agent) })
		if !ours && slices.ContainsFunc(n.Ports, l.Blocks) {
			lacks = append(lacks, fmt.Sprintf("TCP port %d is in use by %s", l.Addr.Port(), l.Program))
		}
	}
	slices.Sort(lacks)
	return slices.Compact(lacks)
}
