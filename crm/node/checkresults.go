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

// This file refreshes the node attributes in which health checks keep their results. A check is a resource whose agent
// tests something, such as a web server, and sets an attribute. Rules in the configuration read that, for example to
// run a virtual IP only where the web server answers.
//
// An agent cannot write its attribute while there is no DC (the elected coordinator), so the value can be outdated:
//
//  1. Node a has web-ok=1, and runs the virtual IP.
//  2. It loses contact with the DC. Its lease (its right to run resources) ends, so it stops the virtual IP.
//  3. Its web server dies. The agent's web-ok=0 is not written.
//  4. Contact is back, and a reports the stop. The DC still reads web-ok=1, and would start the virtual IP on a again.
//
// So a node writes the latest values before it reports such a stop, or the stop of a check itself.

// checkResults writes the attributes that checks could not write, because there was no DC or no daemon.
type checkResults struct {
	name    string
	gateway *gateway
	active  func() []*executor.Active // the resources that run here

	latest sync.Map // attribute → the last value that an agent has set in this run of the daemon; "" means deleted
}

// writeBefore commits the latest values of the attributes that may be outdated. Call it before a batch of operation
// results is committed. An attribute without a known value is deleted.
func (c *checkResults) writeBefore(ctx context.Context, batch []executor.Report) error {
	names := c.attributesToRefresh(batch)
	if len(names) == 0 {
		return nil
	}
	if err := c.write(ctx, nil); err != nil { // an empty write waits for a DC, so that the values are read after that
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

// attributesToRefresh returns the attributes of the checks that a batch has stopped. If the node has made a stop
// because its lease (its right to run resources) ended, it adds those of the checks that still run.
func (c *checkResults) attributesToRefresh(batch []executor.Report) []string {
	names := map[string]bool{}
	leaseEnded := false
	for _, report := range batch {
		if report.Op.Action == resources.ActionStop {
			names[resultAttribute(report.Op)] = true
			leaseEnded = leaseEnded || report.Cause == leaseholder.LeaseEnded
		}
	}
	if leaseEnded {
		for _, running := range c.active() {
			name := resultAttribute(running.Op)
			_, hasValue := c.latest.Load(name) // false until the agent has set it in this run of the daemon
			// Listing an attribute without a value deletes it, until the agent sets it again. That is done only for the
			// agent "check". The attributes of the others may control more than an address, so they stay as they are.
			mayBeDeleted := running.Op.Agent.Type == resources.CheckAgent
			if hasValue || mayBeDeleted {
				names[name] = true
			}
		}
	}
	delete(names, "") // resultAttribute returns that for the resources that are not checks
	return slices.Sorted(maps.Keys(names))
}

// resultAttribute returns the node attribute in which an agent keeps its result while it runs, or "".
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

// write commits changes of this node's attributes. It fails only if ctx ends first.
func (c *checkResults) write(ctx context.Context, changes []command.AttrChange) error {
	entry := c.gateway.entry(command.KindAttrs)
	entry.Attrs = &command.Attrs{Node: c.name, Changes: changes}
	result, err := c.gateway.proposeUntilDone(ctx, entry)
	// err is either the CIB's refusal, which is in the reply too, or the end of ctx. A refusal would only be repeated,
	// and must not hold up the results of the operations.
	if refused := result.Reply.Err() != nil; refused {
		return nil
	}
	return err
}
