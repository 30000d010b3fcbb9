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

// This file compares what fence devices say about a machine's power with what the cluster sees.

// answerTimeout is how long a running node may take to answer an empty request.
const answerTimeout = 3 * time.Second

// Answers reports whether another node's daemon answers a request now.
func (n *Node) Answers(ctx context.Context, node string) bool {
	return n.api.fences.answers(ctx, node, answerTimeout)
}

func (f *fences) answers(ctx context.Context, node string, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return f.peers.call(ctx, node, "/rpc/done", struct{}{}, nil) == nil
}

// refuteOff is called when a device reports a node as off. If the node still answers, it records the false report and returns true.
func (f *fences) refuteOff(ctx context.Context, call fencing.Call) bool {
	if !f.stillAnswers(ctx, call.Target) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	name, value := call.Device.MisreportAttribute(call.Target)
	e := command.OwnEntry(command.KindAttrs, f.name, time.Now())
	e.Attrs = &command.Attrs{Node: f.name, Changes: []command.AttrChange{{Name: name, Value: value}}}
	if _, err := f.gateway.propose(ctx, e); err != nil {
		f.log.Warn("cannot record that a fence device reports a running node as off", "device", call.Device.ID, "err", err)
	}
	return true
}

// stillAnswers reports whether a node answers a request. It delays a fencing, so it skips a node known to be silent.
func (f *fences) stillAnswers(ctx context.Context, node string) bool {
	silent := f.heartbeater.isSilent(node)
	if f.mode().Needs(node) {
		_, heard := f.proofs.Heard(node)
		silent = !heard
	}
	return !silent && f.answers(ctx, node, min(f.timing.DetectWithin, time.Second))
}

// stayedOff lists the machines that this node has fenced and not switched on again.
func (f *fences) stayedOff() []problem.Problem {
	c := f.cib()
	return f.power.Problems(f.name, func(node string) bool {
		return slices.Contains(command.NodeNames(c), node) && !command.RecordOf(c, node).Online
	})
}

// askPowerEvery is the interval at which the fence device of a silent node is asked for the power state.
const askPowerEvery = time.Second

// watchPower polls the fence device of a silent node. If the node is off, the DC stops waiting for it to return.
func (f *fences) watchPower(ctx context.Context, node string) {
	if f.awaitOff(ctx, node) {
		f.heartbeater.update(func() {
			if f.heartbeater.detector != nil {
				f.heartbeater.detector.NotePoweredOff(node)
			}
		})
	}
}

// awaitOff asks the fence devices until they say that a node is off. It returns false when ctx is done.
func (f *fences) awaitOff(ctx context.Context, node string) bool {
	for !fencing.SeenOff(ctx, f.deviceSetup(f.lastKnown(), node).ByPower(), node, f.limiter.Around(f.runDevice)) {
		if !wake.Sleep(ctx, askPowerEvery) {
			return false
		}
	}
	f.log.Info("the fence device reports that the node is off, so the cluster does not wait for it", "node", node)
	return true
}
