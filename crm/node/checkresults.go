package node

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"systole/crm/consensus/command"
	"systole/crm/node/leaseholder"
	"systole/resources"
	"systole/resources/executor"
)

// This file refreshes the node attributes in which health-check agents keep their results. An agent cannot write them
// without a DC, and the next DC would otherwise start a virtual IP where the check passed before the outage.

// checkResults writes the attributes that checks could not write, because there was no DC or no daemon.
type checkResults struct {
	name    string
	gateway *gateway
	active  func() []*executor.Active

	latest sync.Map // by attribute, the last value that an agent has set in this run of the daemon; "" deletes
}

// resultAttribute is the node attribute in which an agent keeps its result while it runs, or "".
func resultAttribute(op resources.Op) string {
	if op.Agent.Provider != "systole" {
		return ""
	}
	name := op.Params[resources.CheckAttributeParam]
	switch op.Agent.Type {
	case resources.CheckAgent, "script", "track":
		return name
	case "vrrp":
		return cmp.Or(name, "vrrp")
	}
	return ""
}

// writeBefore runs before a batch of results is committed. It commits the latest values of the attributes that outdatedBy names.
func (c *checkResults) writeBefore(ctx context.Context, batch []executor.Report) error {
	names := c.outdatedBy(batch)
	if len(names) == 0 {
		return nil
	}
	if err := c.write(ctx, nil); err != nil { // an empty write waits for a DC, so the values are read after that
		return err
	}
	var changes []command.AttrChange
	for _, name := range names {
		latest, _ := c.latest.Load(name)
		value, _ := latest.(string)
		changes = append(changes, command.AttrChange{Name: name, Value: value, Delete: value == ""})
	}
	return c.write(ctx, changes)
}

// outdatedBy returns the attributes of the checks that a batch has stopped. If the lease's end caused a stop, it adds all checks.
func (c *checkResults) outdatedBy(batch []executor.Report) []string {
	names, leaseEnded := map[string]bool{}, false
	for _, r := range batch {
		if r.Op.Action == resources.ActionStop {
			names[resultAttribute(r.Op)] = true
			leaseEnded = leaseEnded || r.Cause == leaseholder.LeaseEnded
		}
	}
	if leaseEnded {
		for _, a := range c.active() {
			name := resultAttribute(a.Op)
			// Without a known value the attribute is deleted. That is safe only for CheckAgent; others may control more than an
			// address.
			if _, known := c.latest.Load(name); known || a.Op.Agent.Type == resources.CheckAgent {
				names[name] = true
			}
		}
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

func (c *checkResults) write(ctx context.Context, changes []command.AttrChange) error {
	e := c.gateway.entry(command.KindAttrs)
	e.Attrs = &command.Attrs{Node: c.name, Changes: changes}
	if p, err := c.gateway.proposeUntilDone(ctx, e); p.Reply.Err() == nil { // a refusal must not hold up the results
		return err
	}
	return nil
}
