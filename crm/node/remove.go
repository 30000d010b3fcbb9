package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/planning/status"
)

// This file prepares the removal of a node from the cluster: nothing may run there any more.

// proofWait is how long a removal waits for the proof that a lost node runs nothing, in addition to proofDue. A working fence
// device has answered by then.
const proofWait = 10 * time.Second

// Silence implements cluster.Host. It returns when a node is known to run nothing. An online node is shut down first. An offline
// node may only be cut off, so Silence waits until it is fenced or has surely stopped. The node gets no lease until release is
// called, so nothing can start there again.
func (h *host) Silence(ctx context.Context, name string) (release func(), err error) {
	asked := false
	var lost time.Time
	for {
		s := h.store.Snapshot()
		online := h.responds(command.RecordOf(s.CIB, name))
		switch {
		case !h.store.DC().Active && asked && h.mode().Paired: // keep waiting: the peer gives up its vote, which causes a short election
		case !h.store.DC().Active || h.store.DC().Apart:
			return nil, &api.Error{Code: api.CodeNoDC, Message: "this node is no longer the DC: try again"}
		case command.RecordOf(s.CIB, name).Silent():
			release := h.withholdLease(name)
			if command.RecordOf(h.cib(), name).Silent() {
				return release, nil
			}
			release() // the node has come back at this moment
			continue
		case online && !asked:
			if err := refuseUnmanaged(s.CIB, name); err != nil {
				return nil, err
			}
			release, err := h.voters.retire(ctx, name)
			defer release()
			if err != nil {
				return nil, err
			}
			if err := h.gateway.askToShutDown(ctx, name); err != nil {
				return nil, err
			}
			asked = true
		case online:
			lost = time.Time{}
		case lost.IsZero():
			lost = time.Now()
		case time.Since(lost) < proofWait+proofDue(s.CIB, name): // keep waiting for the proof
		case h.liveness.answered(name):
			return nil, &api.Error{Code: api.CodeUnsafe,
				Message: fmt.Sprintf("node %s was not removed, because it is still running: power it off, then try again", name)}
		default:
			return nil, &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s was not removed, because it may still be running resources: make sure that the machine is off, run \"stonith_admin --confirm %s\", then remove the node", name, name)}
		}
		select {
		case <-s.Next:
		case <-time.After(voterInterval):
		case <-ctx.Done():
			return nil, &api.Error{Code: api.CodeTemporary, Message: fmt.Sprintf("node %s has not stopped everything yet: %v; try again", name, context.Cause(ctx))}
		}
	}
}

// refuseUnmanaged returns an error if unmanaged resources run on a node. The cluster would not stop them and would then
// not know about them.
func refuseUnmanaged(c *cib.CIB, name string) error {
	var unmanaged []string
	s := status.Unpack(c.Root(), time.Now())
	for i := range s.Resources {
		r := &s.Resources[i]
		if len(r.Children) == 0 && !r.Managed && slices.ContainsFunc(r.Active, func(n status.NodeID) bool { return s.Nodes[n].Name == name }) {
			unmanaged = append(unmanaged, r.ID)
		}
	}
	if len(unmanaged) == 0 {
		return nil
	}
	return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s is running unmanaged resources (%s), which the cluster would not stop: first return them to cluster control (crm resource manage, or crm maintenance off)", name, strings.Join(unmanaged, ", "))}
}

// proofDue returns how long the DC waits for a silent node: its grace period and, without fencing, the time it needs to stop.
func proofDue(c *cib.CIB, name string) time.Duration {
	r := command.RecordOf(c, name).Promise
	if optionsOf(c).Fencing() || !r.Policy.StopsAll() {
		return r.RideOut.Span
	}
	return lease.Stretch(r.Restart+r.RideOut.Span) + r.GiveUp
}
