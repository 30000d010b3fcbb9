package forecast

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

// This file simulates the loss of a node as a timeline of stages, such as "its lease expires" and "it is fenced". At each stage,
// it writes to a copy of the CIB what the coordinator (DC) would write, and runs the scheduler until it is idle.

// timeline is the sequence of what the cluster does by itself after the loss of a node.
type timeline struct {
	stages  []stage
	blocker Cause // why the last stage is no proof of the loss; zero if it is one
}

// stage is a moment at which more resources may start elsewhere.
type stage struct {
	after time.Duration // the time since the failure
	ways  []Way         // set if it is a fencing by a device
	// enter returns the CIB with the DC's new records, and the CIB that the scheduler gets. input is nil if nothing may start.
	enter func(*cib.CIB) (recorded, input *cib.CIB)
}

// Blocker returns why a cluster with quorum would get no proof that a lost node has stopped; zero if it would.
func (c *Cluster) Blocker(node string) Cause { return c.timeline(node, c.survivors(node)).blocker }

// Without returns the status after the loss of some nodes, once the cluster is idle. It assumes quorum, and no help
// from an administrator.
func (c *Cluster) Without(lost ...string) *status.Status {
	doc := c.doc
	if len(lost) > 1 { // none of them may take over from another
		for _, node := range lost {
			doc = withAttributes(doc, node, c.s.Now, command.AttrChange{Name: "maintenance", Value: "true"})
		}
	}
	for _, node := range lost {
		for _, st := range c.timeline(node, c.survivors(lost...)).stages {
			doc = c.simulateStage(doc, st)
		}
	}
	return status.Unpack(doc.Root(), c.s.Now)
}

func (c *Cluster) timeline(lost string, survivors []string) timeline {
	switch {
	case c.s.LacksFencing():
		return timeline{blocker: Cause{Reason: NoDevice}}
	case c.inPair(lost):
		return c.pairTimeline(lost)
	}
	return c.majorityTimeline(lost, survivors)
}

// majorityTimeline is the timeline of a node that loses its lease from a DC with a majority.
func (c *Cluster) majorityTimeline(lost string, survivors []string) (k timeline) {
	node, _ := c.s.Node(lost)
	promise := command.RecordOf(c.doc, lost).Promise
	proof := controller.ProofFor(c.doc, lost, c.s.Now)
	var lostAfter time.Duration
	for _, e := range lease.Foresee(c.facts.Timing, promise, c.s.Options.Fencing, node.IsDC) {
		switch e.Kind {
		case lease.NodeLost:
			lostAfter = e.Silent
			if proof == controller.NoProof {
				k.stages = append(k.stages, c.verdictStage(lost, lease.NodeProven, e.Silent))
				return k
			}
		case lease.NodeLapsed, lease.NodeSilenced:
			k.stages = append(k.stages, c.verdictStage(lost, e.Kind, e.Silent))
		case lease.NodeProven:
			if proof == controller.ByConfirmation {
				k.blocker = Cause{Reason: Unconfirmed}
				return k
			}
			k.stages = append(k.stages, c.verdictStage(lost, e.Kind, e.Silent))
			return k
		}
	}
	if !c.s.Options.Fencing {
		switch {
		case !c.configuredPolicy().StopsAll():
			k.blocker = Cause{Reason: Policy, Subject: c.configuredPolicy().String()}
		case node.Maintenance:
			k.blocker = Cause{Reason: Maintenance, Node: lost}
		default: // the node has not promised the policy yet
			k.blocker = Cause{Reason: Joining}
		}
		return k
	}
	f := c.fenceOutlook(lost, survivors)
	k.blocker = f.blocker
	if f.works() {
		k.stages = append(k.stages, c.fenceStage(lost, f, lostAfter+c.view.Options().Span("priority-fencing-delay")))
	}
	return k
}

// verdictStage is the stage at which the DC reaches a verdict, such as "lease expired", about the lost node.
func (c *Cluster) verdictStage(lost string, verdict lease.EventKind, after time.Duration) stage {
	return stage{after: after, enter: func(doc *cib.CIB) (_, _ *cib.CIB) { return controller.Foresee(doc, lost, verdict, c.s.Now) }}
}

func (c *Cluster) fenceStage(lost string, f fenceOutlook, begins time.Duration) stage {
	st := c.verdictStage(lost, lease.NodeProven, begins+f.delay)
	st.ways = f.ways
	return st
}

// pairTimeline is the timeline of one machine of a two-node cluster.
func (c *Cluster) pairTimeline(lost string) (k timeline) {
	survivor := c.peerOf[lost]
	switch {
	case !slices.Contains(c.online, survivor):
		return timeline{blocker: Cause{Reason: Offline, Node: survivor}}
	case !c.bothArmed():
		return timeline{blocker: Cause{Reason: Joining}}
	}
	settings := pair.Configure(c.doc.Root(), c.s.Now)
	f := fenceOutlook{blocker: c.unfencedPair(survivor)}
	if settings.Fencing {
		f = c.fenceOutlook(lost, []string{survivor})
		settings.DeviceDelay = f.delay
		settings.PeerDeviceDelay = c.fenceOutlook(survivor, []string{lost}).delay
	}
	settings.Fencing = f.works()
	prospect := pair.Foresee(c.facts.Timing, settings, c.side(survivor), c.side(lost))
	for _, w := range prospect.Scopes {
		k.stages = append(k.stages, stage{after: w.After, enter: func(doc *cib.CIB) (_, _ *cib.CIB) {
			doc = applied(doc, w.Scope.Take(doc, c.s.Now))
			return doc, w.Scope.Input(doc, c.s.Now)
		}})
	}
	if prospect.Fences == 0 {
		k.blocker = cmp.Or(f.blocker, Cause{Reason: Unconfirmed})
		return k
	}
	k.stages = append(k.stages, c.fenceStage(lost, f, prospect.Fences))
	return k
}

// unfencedPair returns why a pair without fencing takes nothing over: by choice, or by a setting that may surprise.
func (c *Cluster) unfencedPair(survivor string) Cause {
	_, chosen := c.view.Options().Lookup("two-node-takeover")
	node, _ := c.s.Node(survivor)
	switch {
	case node.Maintenance:
		return Cause{Reason: Maintenance, Node: survivor}
	case !chosen && c.configuredPolicy() == lease.PolicyIgnore:
		return Cause{Reason: NoTakeover}
	}
	return Cause{Reason: Unconfirmed}
}

// side describes one machine of a pair for [pair.Foresee]: what it has promised, and what it runs.
func (c *Cluster) side(name string) pair.Side {
	record := command.RecordOf(c.doc, name)
	side := pair.Side{Name: name, Promise: record.Promise, Own: map[string]bool{}}
	node, _ := c.s.Node(name)
	for _, id := range node.Active {
		r := &c.s.Resources[id]
		promoted := r.Role == status.RolePromoted
		side.Own[r.HistoryName()] = promoted
		if h := record.History(r.HistoryName()); h.Exists() {
			side.Runs.Add(h.Agent(), promoted)
		}
	}
	return side
}

// maxRounds is how many plans a stage may take to come to rest.
const maxRounds = 6

// simulateStage enters a stage, simulates plans until the cluster is idle, and returns the resulting CIB.
func (c *Cluster) simulateStage(doc *cib.CIB, st stage) *cib.CIB {
	for range maxRounds {
		recorded, input := st.enter(doc)
		if input == nil {
			return recorded
		}
		plan := planner.Make(status.Unpack(input.Root(), c.s.Now), scheduler.Options{})
		c.noteExpiry(plan.RecheckBy)
		round := planner.Round{Execution: simulate.Execute(recorded.Root(), plan.Graph, simulate.ExecuteOptions{At: c.s.Now})}
		if round.Idle() {
			return recorded
		}
		doc = recorded.WithStatus(round.CIB.Child("status"))
	}
	return doc
}

func (c *Cluster) noteExpiry(at time.Time) {
	if !at.IsZero() && (c.until.IsZero() || at.Before(c.until)) {
		c.until = at
	}
}
