package node

import (
	"bytes"
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/node/leaseholder"
	"systole/crm/planning/transition"
	"systole/crm/service/lvs/directorstate"
)

// This file answers the API's requests about the state of the cluster, such as "crm status" and "crm wait". Only the DC
// (the node that is elected to coordinate the cluster) knows the transition, which is the plan that it is carrying out.
// So other nodes forward those questions to the DC, and answer the rest from their own copy of the CIB (the replicated
// configuration and status).

// overview answers those requests. It changes nothing.
type overview struct {
	name    string
	started time.Time
	timing  lease.Timing
	log     *slog.Logger
	store   diskReport
	cib     func() *cib.CIB
	mode    func() pair.Mode // what the rules for a two-node cluster demand now

	// withNewestCIB adds to a snapshot the log entries that raft has not applied for lack of a majority.
	withNewestCIB func(store.Snapshot) store.Snapshot

	cfg         *Config             // for the daemon's name, version and warnings
	gateway     *gateway            // forwards requests to the DC
	permit      *leaseholder.Permit // this node's lease: its permission to run resources, which the DC renews
	joinChecker *joinChecker        // knows why a new node cannot join
	liveness    *liveness           // knows which lost nodes still run
	heartbeater *heartbeater        // knows when each node was last heard, and which do not work
	local       localView           // what this node knows without a DC
	unmanaged   *unmanaged          // knows which unmanaged resources were stopped

	controllerState *atomic.Pointer[controller.Snapshot] // what this node is doing as DC
	changed         *wake.Bell                           // rings when the CIB or controllerState has changed
}

// Status implements apiserver.Backend. The network links are those of this node, even if the rest comes from the DC.
func (o *overview) Status(ctx context.Context) (api.Status, error) {
	status := withFaults(o.clusterStatus(ctx))
	for i := range status.Nodes {
		node := &status.Nodes[i]
		node.Links = nil
		for _, link := range o.cfg.Fabric.Peer(node.Name).Links {
			node.Links = append(node.Links, api.LinkStatus{Address: link.Addr, State: string(link.State)})
		}
	}
	return status, nil
}

// clusterStatus builds the status from this node's state, and then adds what only the DC knows.
func (o *overview) clusterStatus(ctx context.Context) api.Status {
	snapshot := o.withNewestCIB(o.store.Snapshot())
	leadership := o.store.DC()
	status := api.Status{
		Cluster:        o.cfg.Cluster,
		Node:           o.name,
		Version:        o.cfg.Version,
		Index:          snapshot.Index,
		Uptime:         api.FromDuration(time.Since(o.started)),
		LeaseRemaining: api.FromDuration(o.permit.Remaining()),
		RestartGrant:   api.FromDuration(command.RecordOf(snapshot.CIB, o.name).Promise.Restart),
		Warnings:       o.warnings(ctx),
		Faults:         slices.Concat(o.store.DiskWarnings(), o.unmanaged.warnings(), o.joinChecker.warnings()),
	}
	status.DC, status.Term, status.Quorum = o.currentDC(leadership)
	o.describePair(&status)
	status.Nodes, status.NodeID = o.nodeStatuses(snapshot)
	if leadership.Active { // this node is the DC
		status.Transition = transitionStatus(*o.controllerState.Load())
		return status
	}
	return o.withDCsView(ctx, status, leadership.Leader)
}

// currentDC returns the DC that the status names, or "". That is the DC that this node has last acknowledged, for as
// long as this node has a lease or is the DC itself. Two states of a two-node cluster override the name.
func (o *overview) currentDC(leadership store.DC) (name string, term uint64, hasQuorum bool) {
	acknowledgedDC, acknowledgedTerm := o.permit.DC()
	hasQuorum = o.permit.Remaining() > 0 || leadership.Active
	if hasQuorum {
		name, term = acknowledgedDC, acknowledgedTerm
	}
	switch {
	case leadership.Apart: // this node has lost its peer, and coordinates only itself
		name = o.name
	case o.local.pairWithoutDC() != nil: // this node has no vote; the two that have one extend its lease without a DC
		name = ""
	}
	return name, term, hasQuorum
}

// nodeStatuses describes all configured nodes as this node sees them, sorted by name. It also returns this node's ID.
func (o *overview) nodeStatuses(snapshot store.Snapshot) (nodes []api.NodeStatus, ownID string) {
	servers := o.store.Servers()
	heartbeats := o.heartbeater.heard.all()
	gossip := o.local.gossip()
	shownCIB := o.local.shownCIB(snapshot)
	for element := range snapshot.CIB.Section("nodes").Each("node") {
		name := element.Get("uname")
		node := api.NodeStatus{
			Name:      name,
			ID:        element.ID(),
			Address:   o.cfg.Fabric.Peer(name).Addr(),
			Witness:   command.IsWitness(element),
			Voter:     slices.ContainsFunc(servers, func(s store.Server) bool { return s.Node == name && s.Voter }),
			Auxiliary: slices.ContainsFunc(servers, func(s store.Server) bool { return s.Node == name && s.Auxiliary }),
			Online:    command.RecordOf(shownCIB, name).Online,
			Gossip:    gossip[name],
			LastBeat:  -1, // the API's value for "no heartbeat was heard"
		}
		if heartbeat, heard := heartbeats[name]; heard {
			node.LastBeat = api.FromDuration(heartbeat.age)
		}
		if name == o.name {
			ownID = node.ID
		}
		o.heartbeater.describeFault(&node)
		nodes = append(nodes, node)
	}
	slices.SortFunc(nodes, func(a, b api.NodeStatus) int { return strings.Compare(a.Name, b.Name) })
	return nodes, ownID
}

// dcStatusTimeout is short, so that the status of this node appears even if the DC does not answer.
const dcStatusTimeout = 2 * time.Second

// withDCsView replaces the transition and the nodes in a status with those that the DC reports. If the DC should answer
// but does not, it adds a fault instead.
func (o *overview) withDCsView(ctx context.Context, status api.Status, raftLeader string) api.Status {
	status.Transition.State = api.TransitionNoDC
	ctx, cancel := context.WithTimeout(ctx, dcStatusTimeout)
	defer cancel()
	fromDC, err := askDC(ctx, o.gateway,
		func() (api.Status, error) { return status, nil }, // this node has become the DC just now
		func(ctx context.Context, dc *api.Client) (api.Status, error) { return dc.Status(ctx) })
	if err == nil {
		status.Transition, status.Nodes = fromDC.Transition, fromDC.Nodes
		return status
	}
	dcIsAnotherNode := status.DC != "" && status.DC != o.name
	dcStillLeads := status.DC == raftLeader // during an election, no answer is to be expected
	if dcIsAnotherNode && dcStillLeads && !forwardedByPeer(ctx) {
		status.Faults = append(status.Faults, unansweredDC(status.DC))
	}
	return status
}

// forwardedByPeer reports whether a request comes from another node. Such a request is not forwarded a second time.
func forwardedByPeer(ctx context.Context) bool { return api.PeerFrom(ctx).Node != "" }

var transitionStates = [...]api.TransitionState{
	controller.Off:     api.TransitionNoDC,
	controller.Waiting: api.TransitionWaiting,
	controller.Idle:    api.TransitionIdle,
	controller.Running: api.TransitionRunning,
}

// transitionStatus converts the controller's state to the API's form.
func transitionStatus(state controller.Snapshot) api.TransitionStatus {
	status := api.TransitionStatus{
		ID:      state.Transition,
		State:   transitionStates[state.State],
		Trigger: state.Trigger,
		Pending: state.Pending(),
		Waiting: state.Waiting,
	}
	heldBackBy := state.HeldBack() // for each running action, the resources that wait for it
	for i, running := range state.InFlight {
		action := running.Action
		for _, resource := range heldBackBy[action] {
			status.HeldBack = append(status.HeldBack, api.HeldBack{Resource: resource, By: i}) // i indexes Awaited
		}
		awaited := api.Awaited{Node: action.Node, Task: action.Task, Since: running.Since, Until: running.Deadline}
		if action.Resource != nil {
			awaited.Resource = action.Resource.ID
		}
		status.Awaited = append(status.Awaited, awaited)
	}
	if state.Transition > 0 {
		status.Input = inputName(state.Term, state.Transition)
	}
	return status
}

// warnings returns sentences about what is wrong with the cluster now.
func (o *overview) warnings(ctx context.Context) []string {
	sentences := append(o.cfg.Warnings(ctx), lease.Warnings(o.timing, o.measured())...)
	return append(sentences, lossWarnings(o.cib(), time.Now(), o.liveness.answering())...)
}

// Settle implements apiserver.Backend. It waits until the DC has nothing left to do, or until the timeout, which is an
// hour if none is given. If the DC changes meanwhile, Settle asks the next one.
func (o *overview) Settle(ctx context.Context, timeout time.Duration) (settled api.Settled, err error) {
	if timeout <= 0 {
		timeout = time.Hour
	}
	callerDeadline := time.Now().Add(timeout)
	// This covers an outage of the DC that the cluster tolerates (the option ride-out), and the election after it.
	maxTimeWithoutDC := dcWait + optionsOf(o.cib()).RideOut() + 2*o.timing.DetectWithin

	// The DC is done only once it has planned for all changes committed by now, so get the log index of the last one.
	// Wait for at least dcWait, the usual time to find a DC, because a short timeout must not report a lost quorum.
	index, err := o.gateway.readIndexWithin(ctx, max(dcWait, min(timeout, maxTimeWithoutDC)))
	if err != nil {
		return api.Settled{}, &api.Error{Code: api.CodeQuorum, Message: err.Error()}
	}

	waitHere := func() (api.Settled, error) { return o.settleAsDC(ctx, index, timeLeft(callerDeadline)) }
	waitOnDC := func(ctx context.Context, dc *api.Client) (api.Settled, error) {
		return dc.Settle(ctx, timeLeft(callerDeadline))
	}
	noDCDeadline := time.Now().Add(maxTimeWithoutDC)
	wake.Until(ctx, dcRetry, func() (done bool) {
		askedAt := time.Now()
		settled, err = askDC(ctx, o.gateway, waitHere, waitOnDC)
		if err == nil {
			o.gateway.noteIndex(settled.Index) // so that the caller's next read on this node shows the settled state
			return true
		}
		// Without a DC the request fails at once. So after a slow failure, the time without a DC has only just begun.
		if hadDCUntilNow := time.Since(askedAt) > time.Second; hadDCUntilNow {
			noDCDeadline = time.Now().Add(maxTimeWithoutDC)
		}
		return forwardedByPeer(ctx) || time.Now().After(noDCDeadline) // the forwarding node retries by itself
	})
	return settled, err
}

// timeLeft returns the time until a deadline, but at least 1 ns, because Settle takes a timeout of 0 to mean an hour.
func timeLeft(deadline time.Time) time.Duration {
	return max(time.Until(deadline), time.Nanosecond)
}

// settleAsDC waits until nothing is left to do for the CIB at the log index. After the timeout it returns what is still
// pending. It fails if this node stops being the DC.
func (o *overview) settleAsDC(ctx context.Context, index uint64, timeout time.Duration) (api.Settled, error) {
	ctx, cancel := o.gateway.whileLeading(ctx, o.name)
	defer cancel()
	timedOut := time.After(timeout)
	for {
		changed := o.changed.Wait() // before the state is read, so that no change is missed
		state := *o.controllerState.Load()
		if state.Settled() && state.Index >= index {
			return api.Settled{Settled: true, Index: state.Index}, nil
		}
		select {
		case <-changed:
		case <-timedOut:
			return api.Settled{Index: state.Index, Pending: append(state.Pending(), state.Waiting...)}, nil
		case <-ctx.Done():
			return api.Settled{}, context.Cause(ctx)
		}
	}
}

// Watch implements apiserver.Backend. Once the log has passed afterIndex, it yields an event for each change of the CIB
// or of the transition.
func (o *overview) Watch(ctx context.Context, afterIndex uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for {
			changed := o.changed.Wait()
			event := o.currentEvent()
			if event.Index > afterIndex && !yield(event, nil) {
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (o *overview) currentEvent() api.Event {
	snapshot := o.store.Snapshot()
	dc, _ := o.permit.DC()
	event := api.Event{
		Index:   snapshot.Index,
		Version: snapshot.CIB.Version().String(),
		DC:      dc,
		Quorum:  o.permit.Remaining() > 0,
	}
	if o.store.DC().Active {
		event.Transition = string(transitionStates[o.controllerState.Load().State])
	}
	return event
}

// Directors implements apiserver.Backend. It returns the state of the IPVS load balancers on all nodes.
func (o *overview) Directors(ctx context.Context) ([]directorstate.Node, error) {
	if o.cfg.Directors == nil {
		return []directorstate.Node{}, nil
	}
	return o.cfg.Directors(ctx)
}

// TransitionGraph implements apiserver.Backend. It returns the DC's current transition as XML.
func (o *overview) TransitionGraph(ctx context.Context) ([]byte, error) {
	return askDC(ctx, o.gateway, o.ownTransitionGraph,
		func(ctx context.Context, dc *api.Client) ([]byte, error) { return dc.TransitionGraph(ctx) })
}

func (o *overview) ownTransitionGraph() ([]byte, error) {
	graph := o.controllerState.Load().Graph
	if graph == nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: "no transition is running"}
	}
	var xml bytes.Buffer
	if err := transition.WriteXML(&xml, graph); err != nil {
		return nil, err
	}
	return xml.Bytes(), nil
}
