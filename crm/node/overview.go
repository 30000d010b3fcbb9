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

// overview answers the API's requests about the state of the cluster. It changes nothing.
type overview struct {
	name    string
	started time.Time
	timing  lease.Timing
	log     *slog.Logger
	store   diskReport
	cib     func() *cib.CIB
	known   func(store.Snapshot) store.Snapshot
	mode    func() pair.Mode

	cfg         *Config // for the daemon's name, version and warnings
	gateway     *gateway
	permit      *leaseholder.Permit
	joinChecker *joinChecker
	liveness    *liveness
	heartbeater *heartbeater
	local       localView
	unmanaged   *unmanaged
	changed     *wake.Bell // rings when the CIB or the controller's snapshot has changed

	controllerState *atomic.Pointer[controller.Snapshot] // the driver's
}

// Status implements apiserver.Backend. The links are those of this node, even if the rest is the DC's.
func (o *overview) Status(ctx context.Context) (api.Status, error) {
	out := withFaults(o.status(ctx))
	for i := range out.Nodes {
		ns := &out.Nodes[i]
		ns.Links = nil
		for _, l := range o.cfg.Fabric.Peer(ns.Name).Links {
			ns.Links = append(ns.Links, api.LinkStatus{Address: l.Addr, State: string(l.State)})
		}
	}
	return out, nil
}

// status builds the status from this node's state, and asks the DC for the transition and the nodes.
func (o *overview) status(ctx context.Context) api.Status {
	s := o.known(o.store.Snapshot())
	d := o.store.DC()
	out := api.Status{
		Cluster: o.cfg.Cluster, Node: o.name, Version: o.cfg.Version,
		Index: s.Index, Uptime: api.FromDuration(time.Since(o.started)),
		LeaseRemaining: api.FromDuration(o.permit.Remaining()),
		RestartGrant:   api.FromDuration(command.RecordOf(s.CIB, o.name).Promise.Restart),
		Warnings:       o.warnings(ctx),
		Faults:         slices.Concat(o.store.DiskWarnings(), o.unmanaged.warnings(), o.joinChecker.warnings()),
	}
	if dc, term := o.permit.DC(); o.permit.Remaining() > 0 || d.Active {
		out.DC, out.Term, out.Quorum = dc, term, true
	}
	switch {
	case d.Apart:
		out.DC = o.name
	case o.local.pairWithoutDC() != nil:
		out.DC = ""
	}
	o.describePair(&out)
	servers := o.store.Servers()
	heard, gossip, seen := o.heartbeater.heard.all(), o.local.gossip(), o.local.shownCIB(s)
	for e := range s.CIB.Section("nodes").Each("node") {
		name := e.Get("uname")
		ns := api.NodeStatus{Name: name, ID: e.ID(), Address: o.cfg.Fabric.Peer(name).Addr(), Witness: command.IsWitness(e), LastBeat: -1, Gossip: gossip[name]}
		ns.Voter = slices.ContainsFunc(servers, func(v store.Server) bool { return v.Node == name && v.Voter })
		ns.Auxiliary = slices.ContainsFunc(servers, func(v store.Server) bool { return v.Node == name && v.Auxiliary })
		ns.Online = command.RecordOf(seen, name).Online
		if h, ok := heard[name]; ok {
			ns.LastBeat = api.FromDuration(h.age)
		}
		if name == o.name {
			out.NodeID = ns.ID
		}
		o.heartbeater.describeTrouble(&ns)
		out.Nodes = append(out.Nodes, ns)
	}
	slices.SortFunc(out.Nodes, func(a, b api.NodeStatus) int { return strings.Compare(a.Name, b.Name) })
	if d.Active {
		out.Transition = transitionStatus(*o.controllerState.Load())
		return out
	}
	out.Transition.State = api.TransitionNoDC
	// The short timeout lets the status of this node appear even if the DC does not answer.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	there, err := askDC(ctx, o.gateway, func() (api.Status, error) { return out, nil },
		func(ctx context.Context, dc *api.Client) (api.Status, error) { return dc.Status(ctx) })
	if err == nil {
		out.Transition, out.Nodes = there.Transition, there.Nodes
	} else if out.DC != "" && out.DC == d.Leader && out.DC != out.Node && api.PeerFrom(ctx).Node == "" {
		out.Faults = append(out.Faults, unansweredDC(out.DC))
	}
	return out
}

var transitionStates = [...]api.TransitionState{
	controller.Off: api.TransitionNoDC, controller.Waiting: api.TransitionWaiting,
	controller.Idle: api.TransitionIdle, controller.Running: api.TransitionRunning,
}

func transitionStatus(s controller.Snapshot) api.TransitionStatus {
	out := api.TransitionStatus{ID: s.Transition, State: transitionStates[s.State], Trigger: s.Trigger, Pending: s.Pending(), Waiting: s.Waiting}
	held := s.HeldBack()
	for i, p := range s.InFlight {
		for _, id := range held[p.Action] {
			out.HeldBack = append(out.HeldBack, api.HeldBack{Resource: id, By: i})
		}
		a := api.Awaited{Node: p.Action.Node, Task: p.Action.Task, Since: p.Since, Until: p.Deadline}
		if p.Action.Resource != nil {
			a.Resource = p.Action.Resource.ID
		}
		out.Awaited = append(out.Awaited, a)
	}
	if s.Transition > 0 {
		out.Input = inputName(s.Term, s.Transition)
	}
	return out
}

// warnings are sentences about what is wrong with the cluster now.
func (o *overview) warnings(ctx context.Context) []string {
	out := append(o.cfg.Warnings(ctx), lease.Warnings(o.timing, o.measured())...)
	return append(out, lossWarnings(o.cib(), time.Now(), o.liveness.answering())...)
}

// Settle implements apiserver.Backend. It waits until the DC has nothing left to do, and outlasts a change of the DC.
func (o *overview) Settle(ctx context.Context, timeout time.Duration) (settled api.Settled, err error) {
	if timeout <= 0 {
		timeout = time.Hour
	}
	until := time.Now().Add(timeout)
	maxWait := dcWait + optionsOf(o.cib()).RideOut() + 2*o.timing.DetectWithin // covers a short outage of the DC, and the election after it
	// A short timeout is no reason to report a lost quorum.
	firstWait := max(dcWait, min(timeout, maxWait))
	index, err := o.gateway.readIndexWithin(ctx, firstWait)
	if err != nil {
		return api.Settled{}, &api.Error{Code: api.CodeQuorum, Message: err.Error()}
	}
	deadline := time.Now().Add(maxWait)
	wake.Until(ctx, dcRetry, func() (answered bool) {
		asked := time.Now()
		settled, err = askDC(ctx, o.gateway, func() (api.Settled, error) { return o.settled(ctx, index, timeLeft(until)) },
			func(ctx context.Context, dc *api.Client) (api.Settled, error) {
				return dc.Settle(ctx, timeLeft(until))
			})
		if err == nil {
			o.gateway.noteIndex(settled.Index)
		}
		if time.Since(asked) > time.Second { // there was a DC; wait for the next one again
			deadline = time.Now().Add(maxWait)
		}
		return err == nil || api.PeerFrom(ctx).Node != "" || time.Now().After(deadline)
	})
	return settled, err
}

// timeLeft returns the time until a deadline, but at least 1 ns, because Settle takes a timeout of 0 to mean an hour.
func timeLeft(until time.Time) time.Duration {
	return max(time.Until(until), time.Nanosecond)
}

// settled runs on the DC. It waits until nothing is left to do for the CIB at the index, or until this node is no longer DC.
func (o *overview) settled(ctx context.Context, index uint64, timeout time.Duration) (api.Settled, error) {
	ctx, cancel := o.gateway.whileLeading(ctx, o.name)
	defer cancel()
	late := time.After(timeout)
	for {
		next := o.changed.Wait()
		s := *o.controllerState.Load()
		if s.Settled() && s.Index >= index {
			return api.Settled{Settled: true, Index: s.Index}, nil
		}
		select {
		case <-next:
		case <-late:
			return api.Settled{Index: s.Index, Pending: append(s.Pending(), s.Waiting...)}, nil
		case <-ctx.Done():
			return api.Settled{}, context.Cause(ctx)
		}
	}
}

func (o *overview) Watch(ctx context.Context, after uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for {
			next := o.changed.Wait()
			s := o.store.Snapshot()
			dc, _ := o.permit.DC()
			e := api.Event{Index: s.Index, Version: s.CIB.Version().String(), DC: dc, Quorum: o.permit.Remaining() > 0}
			if o.store.DC().Active {
				e.Transition = string(transitionStates[o.controllerState.Load().State])
			}
			if s.Index > after && !yield(e, nil) {
				return
			}
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
	}
}

// Directors implements apiserver.Backend.
func (o *overview) Directors(ctx context.Context) ([]directorstate.Node, error) {
	if o.cfg.Directors == nil {
		return []directorstate.Node{}, nil
	}
	return o.cfg.Directors(ctx)
}

func (o *overview) TransitionGraph(ctx context.Context) ([]byte, error) {
	return askDC(ctx, o.gateway, func() ([]byte, error) {
		g := o.controllerState.Load().Graph
		if g == nil {
			return nil, &api.Error{Code: api.CodeNoSuch, Message: "no transition is running"}
		}
		var out bytes.Buffer
		if err := transition.WriteXML(&out, g); err != nil {
			return nil, err
		}
		return out.Bytes(), nil
	}, func(ctx context.Context, dc *api.Client) ([]byte, error) { return dc.TransitionGraph(ctx) })
}
