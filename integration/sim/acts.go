package sim

import (
	"context"
	"fmt"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/lease"
)

// act is one thing that administrators do. do returns what it was done to, in words, or "" if
// the act does not apply now. An error means that the cluster refused it.
type act struct {
	name    string
	weight  int
	do      func(*admin, context.Context) (string, error)
	pairs   bool          // it applies only to them
	timeout time.Duration // actTimeout if 0
}

var acts = []act{
	{name: "look around", weight: 3, do: readStatus},
	{name: "move", weight: 4, do: move},
	{name: "clear", weight: 3, do: clear_},
	{name: "clean up", weight: 3, do: cleanUp},
	{name: "refresh", weight: 2, do: refresh},
	{name: "standby", weight: 3, do: standby},
	{name: "online", weight: 4, do: online},
	{name: "maintenance", weight: 1, do: maintenance},
	{name: "end maintenance", weight: 3, do: endMaintenance},
	{name: "unmanage", weight: 2, do: unmanage},
	{name: "manage", weight: 3, do: manage},
	{name: "quorum policy", weight: 2, do: quorumPolicy},
	{name: "come back with an empty disk", weight: 2, do: loseDisk},
	{name: "change a parameter", weight: 4, do: changeParameter},
	{name: "delete by force", weight: 2, do: deleteByForce},
	{name: "make again", weight: 4, do: makeAgain},
	{name: "typing error", weight: 1, do: mistype},
	{name: "spell an option", weight: 2, do: spell},
	{name: "put an old CIB back", weight: 3, do: putBack},
	{name: "reload all daemons", weight: 1, do: reloadAll},
	{name: "change detect-within", weight: 3, do: retime},
	{name: "change ride-out", weight: 3, do: changeRideOut},
	{name: "tie or untie an address", weight: 3, do: toggleTie},
	{name: "change unfenced-takeover", weight: 2, do: changeTakeover},
	{name: "change needs-fencing", weight: 3, do: changeNeedsFencing},
	{name: "confirm", weight: 6, do: confirm, pairs: true},
}

// readStatus reads all status information. It must change nothing.
func readStatus(a *admin, ctx context.Context) (string, error) {
	d, err := a.at()
	if err != nil {
		return "", err
	}
	ctx, cancel := d.while(root(ctx))
	defer cancel()
	b := d.Backend()
	if _, err = b.Status(ctx); err == nil {
		_, err = b.FenceHistory(ctx, "")
	}
	if err == nil {
		_, err = b.Timing(ctx)
	}
	if err == nil {
		_, err = b.Attrs(ctx, "", "")
	}
	return "status, fencing history, timing, attributes", err
}

func cleanUp(a *admin, ctx context.Context) (string, error) {
	return a.history(ctx, api.ResourceCleanup)
}
func refresh(a *admin, ctx context.Context) (string, error) {
	return a.history(ctx, api.ResourceRefresh)
}

// history deletes the operation history of one resource or all, on one node or all.
func (a *admin) history(ctx context.Context, verb api.ResourceVerb) (string, error) {
	s, err := a.service(ctx)
	if err != nil {
		return "", err
	}
	r := api.ResourceRequest{Verb: verb}
	if a.rng.IntN(3) > 0 {
		r.Resource = s.id
	}
	if a.rng.IntN(2) > 0 {
		r.Node = some(a, a.c.names())
	}
	return fmt.Sprintf("resource %q on node %q", r.Resource, r.Node), a.ask(ctx, r)
}

// reloadAll restarts the daemons of all machines at once, as a package upgrade does.
func reloadAll(a *admin, ctx context.Context) (string, error) {
	up := a.c.upNames()
	for _, n := range up {
		go a.c.restart(context.WithoutCancel(ctx), a.c.machines[n])
	}
	return strings.Join(up, ", "), nil
}

// retime changes detect-within on one node and restarts its daemon, which then uses it.
// It does nothing until all nodes are upgraded (docs/safety.md), nor with requires=quorum, which does not wait for a longer lease of an earlier DC.
func retime(a *admin, ctx context.Context) (string, error) {
	m := a.c.machines[some(a, a.c.names())]
	d := some(a, []time.Duration{300 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second})
	t, err := lease.Derive(d)
	if err != nil || a.c.unfenced || a.c.isFarm() && a.c.fencing {
		return "", err
	}
	m.setTiming(t)
	go a.c.restart(context.WithoutCancel(ctx), m)
	return fmt.Sprintf("%s: %v", m.name, d), nil
}
