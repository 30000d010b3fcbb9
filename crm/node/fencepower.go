package node

import (
	"context"
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/fencing"
)

// This file deals with what a fence device says about a machine's power. Such a status is never proof of a fencing:
//
//   - A device may be misconfigured, and report a running node as off. That is found and recorded here.
//   - If it reports a silent node as off, the DC (the elected coordinator) only stops waiting for that node's return.

// answerTimeout is how long a running node may take to answer an empty request.
const answerTimeout = 3 * time.Second

// Answers reports whether another node's daemon answers a request now.
func (n *Node) Answers(ctx context.Context, node string) bool {
	return n.api.fences.answers(ctx, node, answerTimeout)
}

func (f *fences) answers(ctx context.Context, node string, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return f.peers.call(ctx, node, "/rpc/done", struct{}{}, nil) == nil // release 1.5.0 lacks /rpc/ping
}

// refuteOff is called when a device reports a node as off. If the node still answers, it returns true, and records the
// false report in an attribute of this node, from which the status makes a warning.
func (f *fences) refuteOff(ctx context.Context, call fencing.Call) bool {
	if !f.stillAnswers(ctx, call.Target) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	name, value := call.Device.MisreportAttribute(call.Target)
	entry := f.gateway.entry(command.KindAttrs)
	entry.Attrs = &command.Attrs{Node: f.name, Changes: []command.AttrChange{{Name: name, Value: value}}}
	if _, err := f.gateway.propose(ctx, entry); err != nil {
		f.log.Warn("cannot record that a fence device reports a running node as off",
			"device", call.Device.ID, "err", err)
	}
	return true
}

// stillAnswers reports whether a node answers a request. Waiting for the answer delays a fencing, so a node whose
// heartbeats have ceased is not asked.
func (f *fences) stillAnswers(ctx context.Context, node string) bool {
	silent := f.heartbeater.isSilent(node)
	if f.isPairPeer(node) { // the machines of a two-node cluster have heartbeats of their own
		_, heard := f.proofs.Heard(node)
		silent = !heard
	}
	return !silent && f.answers(ctx, node, min(f.timing.DetectWithin, time.Second))
}

// stayedOff returns a problem for each machine that this node has fenced and not switched on again.
func (f *fences) stayedOff() []problem.Problem {
	c := f.cib()
	isOfflineMember := func(node string) bool {
		return slices.Contains(command.NodeNames(c), node) && !command.RecordOf(c, node).Online
	}
	return f.power.Problems(f.name, isOfflineMember)
}

// askPowerEvery is the interval at which the fence device of a silent node is asked for the power state.
const askPowerEvery = time.Second

// watchPower polls the fence device of a silent node. If the node is off, the DC stops waiting for it to return.
func (f *fences) watchPower(ctx context.Context, node string) {
	if f.awaitOff(ctx, node) {
		f.heartbeater.noteSeenOff(node)
	}
}

// awaitOff asks the fence devices until they say that a node is off. It returns false when ctx is done.
func (f *fences) awaitOff(ctx context.Context, node string) bool {
	isOff := func() bool {
		powerDevices := f.deviceSetup(f.lastKnown(), node).ByPower()
		return fencing.SeenOff(ctx, powerDevices, node, f.limiter.Around(f.runDevice))
	}
	if !wake.Until(ctx, askPowerEvery, isOff) {
		return false
	}
	f.log.Info("the fence device reports that the node is off, so the cluster does not wait for it", "node", node)
	return true
}
