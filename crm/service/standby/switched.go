package standby

import (
	"context"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/fencing"
)

// This file records that a fence device has really switched a machine off or restarted it, which no status query can
// prove. The record is on this node's disk, and is published in a node attribute, from which the forecast of a
// failover takes it.

// noteSwitched is called by the [Gate] after a fencing. It must not delay the takeover, so it only queues the call for
// publishSwitched, which runs in a later round of checks.
func (g *Gate) noteSwitched(call fencing.Call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.switched = append(g.switched, call)
}

func (g *Gate) takeSwitched() (calls []fencing.Call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	calls, g.switched = g.switched, nil
	return calls
}

// publishSwitched saves the new records, and sets the attributes that the cluster lacks, as after a reboot.
func (c *Checker) publishSwitched(ctx context.Context) {
	doc := c.cfg.CIB()
	past := c.history.update(func(h *history) {
		for _, call := range c.cfg.Gate.takeSwitched() {
			// The call's own parameters have additions, so the device is read again.
			for _, d := range fencing.Read(effective.Read(doc.Root(), time.Now()), call.Target, []string{c.cfg.Node}).Devices {
				if name, value := d.SwitchedAttribute(); d.ID == call.Device.ID {
					h.Switched[name] = value
				}
			}
		}
	})
	for name, value := range past.Switched {
		if command.RecordOf(doc, c.cfg.Node).Attribute(name) != value {
			c.cfg.setAttribute(ctx, c.cfg.Node, command.AttrChange{Name: name, Value: value})
		}
	}
}
