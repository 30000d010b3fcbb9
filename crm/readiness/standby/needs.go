package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/footprint"
	"systole/crm/readiness"
)

// This file compares what a resource uses on its active node (ports, kernel modules, programs, UIDs, a default route)
// with what this node offers. No agent can validate that.

const needsTimeout = turnTimeout + 5*time.Second

// needs is what one running resource uses.
type needs struct {
	Ports             []netip.AddrPort `json:",omitempty"`
	Modules, Programs []string         `json:",omitempty"`
	// Owners and Groups map the names of the owners of the files on its file system to their UIDs and GIDs.
	Owners map[string]string `json:",omitempty"`
	Groups map[string]string `json:",omitempty"`
	// Persons is true if even the human users among the Owners need an account on the standby, as for a mail server.
	Persons bool `json:",omitempty"`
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
		accountDirs := cluster.PersonalDirs(c.cfg.Node)
		for _, t := range cluster.ActiveResources(c.cfg.Node) {
			n := needsOf(ctx, t, listeners)
			n.Persons = slices.Contains(accountDirs, t.MountPoint)
			all[t.Resource] = n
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

func needsOf(ctx context.Context, t readiness.ActiveResource, listeners []footprint.Listener) (n needs) {
	for _, l := range listeners {
		if l.Of(t.Resource, t.Agent) {
			n.Ports = append(n.Ports, l.Addr)
		}
	}
	if t.Modules != "" {
		n.Modules = footprint.UsedModules(t.Modules)
	}
	if t.Helper != "" && footprint.Program(t.Helper) != "" {
		n.Programs = append(n.Programs, t.Helper)
	}
	if t.CertbotDir != "" && footprint.Renews(ctx, t.CertbotDir) {
		n.Programs = append(n.Programs, "certbot")
	}
	if t.MountPoint != "" {
		n.Owners = footprint.Owners(ctx, t.MountPoint)
		n.Groups = footprint.Groups(ctx, t.MountPoint)
	}
	return n
}

// withNeeds turns a validation that has found no fault into a fault if this node lacks something that the active node uses.
func (in *inspector) withNeeds(ctx context.Context, d readiness.Task, found readiness.Finding) readiness.Finding {
	noObjection := found.Verdict == readiness.Passed || found.Verdict == readiness.NotChecked
	if d.Peer == "" || !noObjection {
		return found
	}
	active := in.needsOn(ctx, d.Peer)
	if active.err != nil && !isOlderRelease(active.err) {
		return found.With(readiness.Unanswered, "its ports, users and modules are not known: "+active.err.Error())
	}
	n := active.needs[d.Resource]
	unmet, err := in.unmetUsage(ctx, d)
	if err != nil {
		return found.With(readiness.Unanswered, "its files and programs are not known: "+err.Error())
	}
	lacks := slices.Concat(missingSoftware(ctx, n, d.Peer), otherOwners(n, d.Peer), otherGroups(n, d.Peer),
		in.takenPorts(n, d), in.missingRoute(n, d), unmet)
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

// firstPerson is UID_MIN of login.defs(5), where human users begin. Most services work without the account of such a user.
const firstPerson = 1000

// otherOwners describes the users that own shared files on the active node, but are missing here or have another UID.
func otherOwners(n needs, active string) (lacks []string) {
	for _, name := range slices.Sorted(maps.Keys(n.Owners)) {
		there, _ := strconv.Atoi(n.Owners[name])
		here, err := user.Lookup(name)
		switch {
		case err != nil && (there < firstPerson || n.Persons):
			lacks = append(lacks, fmt.Sprintf("the user %s does not exist, but owns shared files as UID %d on %s", name, there, active))
		case err == nil && here.Uid != n.Owners[name]:
			lacks = append(lacks, fmt.Sprintf("the user %s has UID %s, but owns shared files as UID %d on %s", name, here.Uid, there, active))
		}
	}
	return lacks
}

func otherGroups(n needs, active string) (lacks []string) {
	for _, name := range slices.Sorted(maps.Keys(n.Groups)) {
		there, _ := strconv.Atoi(n.Groups[name])
		here, err := user.LookupGroup(name)
		switch {
		case err != nil && there < firstPerson:
			lacks = append(lacks, fmt.Sprintf("the group %s does not exist, but owns shared files as GID %d on %s", name, there, active))
		case err == nil && here.Gid != n.Groups[name]:
			lacks = append(lacks, fmt.Sprintf("the group %s has GID %s, but owns shared files as GID %d on %s", name, here.Gid, there, active))
		}
	}
	return lacks
}

// missingRoute reports a virtual IP whose active node has a default route while this node has none, unless a resource or script
// may add the route. A failover drill would not notice this, because the nodes reach each other without a router.
func (in *inspector) missingRoute(n needs, d readiness.Task) []string {
	lacksRoute := func(f readiness.VirtualIP) bool {
		return f.Resource == d.Resource && !footprint.HasDefaultRoute(f.Address)
	}
	if !n.DefaultRoute || !slices.ContainsFunc(in.cluster.VirtualIPs(), lacksRoute) || slices.ContainsFunc([]string{"Route", "notify", "script"}, in.cluster.HasAgent) {
		return nil
	}
	return []string{"there is no default route as on " + d.Peer + ", so clients in other networks would get no answer"}
}

// takenPorts describes the resource's ports that another program has bound on this node. It ignores ports that cluster resources
// have bound, because a constraint may stop those resources before the failover.
func (in *inspector) takenPorts(n needs, d readiness.Task) (lacks []string) {
	if n.Ports == nil || d.Runs {
		return nil
	}
	running := append(in.cluster.ActiveResources(in.Node), readiness.ActiveResource{Resource: d.Resource, Agent: d.Op.Agent})
	for _, l := range in.listeners() {
		ours := slices.ContainsFunc(running, func(t readiness.ActiveResource) bool { return l.Of(t.Resource, t.Agent) })
		if !ours && slices.ContainsFunc(n.Ports, l.Blocks) {
			lacks = append(lacks, fmt.Sprintf("TCP port %d is in use by %s", l.Addr.Port(), l.Program))
		}
	}
	slices.Sort(lacks)
	return slices.Compact(lacks)
}
