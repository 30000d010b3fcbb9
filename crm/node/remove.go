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

// This file prepares the removal of a node from the cluster. The cluster forgets what a removed node has run, and
// starts it elsewhere. So there must first be proof that nothing runs there any more. This code runs on the DC, the
// node that is elected to coordinate the cluster.

// proofWait is how long a removal waits for such proof from a lost node, in addition to timeUntilProof. A working fence
// device has answered by then.
const proofWait = 10 * time.Second

// Silence implements cluster.Host. It returns when a node is known to run nothing. An online node is shut down first.
// An offline node may only be cut off, so Silence waits until it is fenced or has surely stopped. Until release is
// called, the node gets no lease (no permission to run resources), so nothing can start there again.
//
// Each round of the loop reads the node's state afresh. The node usually takes one of two ways through the cases:
//
//	online   its vote is taken, and it is asked to shut down; it stops its resources; it runs nothing
//	offline  the wait for proof begins; it is fenced or times out, and so runs nothing; or else the wait is in vain
func (h *host) Silence(ctx context.Context, name string) (release func(), err error) {
	shutdownRequested := false
	var offlineSince time.Time // when this loop first found the node offline; zero until then
	for {
		snapshot, leadership := h.store.Snapshot(), h.store.DC()
		record := command.RecordOf(snapshot.CIB, name)
		runsNothing := record.Silent() // it was never online, has left, or is proven to have stopped
		isOnline := h.responds(record)
		// In a two-node cluster, the peer gives up its vote when it shuts down. That causes a short election.
		isExpectedElection := !leadership.Active && shutdownRequested && h.mode().Paired
		isDC := leadership.Active && !leadership.Apart // Apart: it has lost its peer, and leads only itself

		switch { // the first match wins
		case isExpectedElection: // keep waiting
		case !isDC:
			return nil, &api.Error{Code: api.CodeNoDC, Message: "this node is no longer the DC: try again"}
		case runsNothing:
			if release, ok := h.withholdLeaseIfIdle(name); ok {
				return release, nil
			}
			continue // it has just come back
		case isOnline && !shutdownRequested:
			if err := refuseUnmanaged(snapshot.CIB, name); err != nil {
				return nil, err
			}
			allowVote, err := h.voters.withholdVote(ctx, name)
			defer allowVote() // the node must not vote until Silence returns; this case runs only once
			if err != nil {
				return nil, err
			}
			if err := h.gateway.askToShutDown(ctx, name); err != nil {
				return nil, err
			}
			shutdownRequested = true
		case isOnline: // it is stopping its resources
			offlineSince = time.Time{}
		case offlineSince.IsZero(): // it is newly offline, so the wait for proof begins
			offlineSince = time.Now()
		case time.Since(offlineSince) >= proofWait+timeUntilProof(snapshot.CIB, name):
			return nil, h.refuseWithoutProof(name)
		}

		select {
		case <-snapshot.Next: // the replicated state has changed
		case <-time.After(voterInterval): // only time may have passed
		case <-ctx.Done():
			message := fmt.Sprintf("node %s has not stopped everything yet: %v; try again", name, context.Cause(ctx))
			return nil, &api.Error{Code: api.CodeTemporary, Message: message}
		}
	}
}

// withholdLeaseIfIdle keeps a node from getting a lease, and only then checks that it still runs nothing. It fails if
// the node has come back at this very moment.
func (h *host) withholdLeaseIfIdle(name string) (release func(), ok bool) {
	release = h.withholdLease(name)
	if command.RecordOf(h.cib(), name).Silent() {
		return release, true
	}
	release()
	return nil, false
}

// refuseWithoutProof returns the error for a lost node that is not known to have stopped.
func (h *host) refuseWithoutProof(name string) error {
	if h.liveness.answered(name) {
		return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf(
			"node %s was not removed, because it is still running: power it off, then try again", name)}
	}
	return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf(
		"node %s was not removed, because it may still be running resources: "+
			"make sure that the machine is off, run \"stonith_admin --confirm %s\", then remove the node", name, name)}
}

// refuseUnmanaged returns an error if unmanaged resources run on a node. The cluster would not stop them, and would
// then not know about them.
func refuseUnmanaged(c *cib.CIB, name string) error {
	state := status.Unpack(c.Root(), time.Now())
	isThisNode := func(id status.NodeID) bool { return state.Nodes[id].Name == name }
	var unmanaged []string
	for i := range state.Resources {
		resource := &state.Resources[i]
		isPrimitive := len(resource.Children) == 0
		if isPrimitive && !resource.Managed && slices.ContainsFunc(resource.Active, isThisNode) {
			unmanaged = append(unmanaged, resource.ID)
		}
	}
	if len(unmanaged) == 0 {
		return nil
	}
	return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf(
		"node %s is running unmanaged resources (%s), which the cluster would not stop: "+
			"first return them to cluster control (crm resource manage, or crm maintenance off)",
		name, strings.Join(unmanaged, ", "))}
}

// timeUntilProof returns how long the DC waits for a silent node, before it fences the node or takes it for stopped.
func timeUntilProof(c *cib.CIB, name string) time.Duration {
	promise := command.RecordOf(c, name).Promise // what the node does when it loses its lease, and how quickly
	gracePeriod := promise.RideOut.Span
	// With fencing, the proof comes from a device. Without it, waiting proves the stop only if the node has promised
	// to stop everything when its lease ends.
	timeoutIsProof := !optionsOf(c).Fencing() && promise.Policy.StopsAll()
	if !timeoutIsProof {
		return gracePeriod
	}
	// Three times pass one after the other: the longer lease for a restart of its daemon, if the node has one
	// (Restart), the grace period, and the time that the stops may take (GiveUp). Stretch adds a margin for clocks that
	// run at different speeds.
	return lease.Stretch(promise.Restart+gracePeriod) + promise.GiveUp
}
