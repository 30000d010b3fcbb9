package pairloop

import (
	"context"
	"time"

	"systole/crm/consensus/transport"
	"systole/crm/control/pair"
)

// This file is one round of the loop: an observation, the decision of crm/control/pair, its duties, a pulse.

// step returns the pause until the next one; 0 if only a change of the log can matter.
func (p *Partner) step() time.Duration {
	o, n, elapsed := p.observe()
	paired := o.Seat != pair.NoPair
	p.jobs.keep("tail", paired && n.tail == nil, p.readTail)
	if paired && n.tail == nil { // without the options nothing can be decided
		p.greet(o)
		return p.cfg.Timing.Beat
	}

	before := p.decision // only the loop changes it
	d := p.machine.Step(elapsed, o)
	p.leave(before, d)
	report := p.publish(d, o)
	if d.Duties.Ignore != before.Duties.Ignore {
		p.cfg.Hurry()
	}
	p.carryOut(d, o, n)
	p.keepSpared(pair.Taker{Name: o.Peer, Reach: d.Duties.Hold, Brief: o.Heard.Brief}, n.view(p.cfg.Store.Snapshot()))

	peerExpectsOne := o.Heard.State != pair.Unpaired && p.silence() < p.cfg.Timing.Beat // it has not heard of a third node yet
	if (paired || peerExpectsOne) && !d.Facts.Withdrawn {
		p.pulse(o.Peer, d.Pulse)
	}
	if report.News(before) {
		p.cfg.Tell(report)
	}
	if d.Hiccup.Length > 0 {
		p.cfg.TellHiccup(o.Peer, d.Hiccup)
	}
	switch {
	case d.State != before.State:
		p.cfg.Log.Info("the pair's state has changed", "from", before.State.String(), "to", d.State.String(), "peer", o.Peer)
		return 1
	case !paired && !o.Armed && !o.Dirty:
		return 0
	case atRest(d):
		return min(unanswered*p.cfg.Timing.Beat, o.Lasts) // in case that no Tick comes
	case d.Facts.Contact == pair.InTouch:
		return min(p.cfg.Timing.Beat, o.Lasts)
	case d.Facts.Contact == pair.OneWay:
		return p.cfg.Timing.Beat / 4 // silence may be about to begin
	}
	return p.cfg.Timing.Beat
}

// atRest says whether [Partner.Tick] sets the pace of the steps.
func atRest(d pair.Decision) bool { return d.State == pair.Together && d.Facts.Contact == pair.InTouch }

// greet keeps the peer from missing a daemon that has just started, and holds the lease if its last run did.
func (p *Partner) greet(o pair.Observation) {
	p.mu.Lock()
	p.decision.Facts.Seat = o.Seat
	if p.cfg.Right.Held() {
		p.decision.Duties.Hold = pair.Everything
	}
	p.hold()
	p.mu.Unlock()
	p.pulse(o.Peer, p.machine.Greeting(o))
}

// leave does what must be done between two decisions, in this order: the branch lives only while raft is cut off.
func (p *Partner) leave(was, is pair.Decision) {
	if was.State.Apart() && !is.State.Apart() {
		p.endBranch()
	}
	if was.State.Secluded() != is.State.Secluded() {
		p.cfg.Store.Seclude(is.State.Secluded())
	}
	if was.Duties.Withhold != is.Duties.Withhold {
		p.cfg.Store.Withhold(is.Duties.Withhold)
	}
	resigns := is.State == pair.Resigning || is.State == pair.Resigned
	if resigns && was.State != is.State { // the peer is about to lead without asking
		p.cfg.Store.StepDown(p.cfg.Store.DC().Term)
	}
}

// publish shows a decision to the jobs and to the rest of the node, and drops the news that it outdates.
func (p *Partner) publish(d pair.Decision, o pair.Observation) pair.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d.State != p.decision.State {
		p.jobs.end("meet")
		p.talk = pair.Untried
	}
	if !d.Duties.Survey {
		p.jobs.end("survey")
		p.survey, p.failure = pair.Survey{}, ""
	}
	if !d.Duties.AskPower {
		p.jobs.end("power")
		p.power = pair.Power{}
	}
	p.turnEnds = p.stepped + d.TurnLasts
	p.curfew = 0
	if d.Curfew.Set {
		p.curfew = p.stepped + d.Curfew.In
	}
	if o.Seat != pair.OnlyVoter {
		p.jobs.end("fork")
		p.marks.Fork = 0
	}
	if d.Duties.Arm != p.decision.Duties.Arm {
		p.arming.Ring()
	}
	p.decision = d
	p.reunions = p.reunions.After(d)
	p.marks.Armed = p.marks.Armed || d.Duties.Arm
	p.marks.Shared = d.Shared
	p.tieBreakers = o.Settings.TieBreakers
	p.hold()
	return p.report()
}

// carryOut starts the jobs that the duties ask for, and ends the others.
func (p *Partner) carryOut(d pair.Decision, o pair.Observation, n news) {
	if d.State.Apart() {
		p.keepBranch(d, n, o.Peer)
	} else if !o.Dirty && !d.State.Secluded() {
		p.carried = nil // the log has them
	}
	duties, carried := d.Duties, p.carried
	p.jobs.keep("marks", o.Armed || duties.Arm, p.keepArmed)
	p.jobs.keep("shared", d.State == pair.Together, p.keepShared)
	p.jobs.keep("fork", o.Seat == pair.OnlyVoter, p.readFork)
	p.jobs.keep("survey", duties.Survey, func(ctx context.Context) { p.keepSurveying(ctx, o.Peer, o.Settings) })
	p.jobs.keep("ping", duties.Ping, func(ctx context.Context) { p.keepPinging(ctx, o.Settings.TieBreakers) })
	p.jobs.keep("precheck", duties.Precheck, p.precheck)
	p.jobs.keep("segment", duties.Precheck, func(ctx context.Context) { p.learnSegment(ctx, o.Peer) })
	p.jobs.keep("card", duties.Precheck, func(ctx context.Context) { p.followCard(ctx, o.Peer) })
	p.jobs.keep("listen", duties.Precheck || duties.Survey, p.listenForBeacons)
	p.jobs.keep("beacon", duties.Beacon, p.keepBeaconing)
	p.jobs.keep("fence", duties.Fence, func(ctx context.Context) { p.fence(ctx, o.Peer, d.FenceWithin) })
	p.jobs.keep("power", duties.AskPower, func(ctx context.Context) { p.askPower(ctx, o.Peer) })
	p.jobs.keep("knock", duties.Knock, func(ctx context.Context) { p.knock(ctx, o.Peer) })
	p.jobs.keep("meet", duties.Meet, func(ctx context.Context) { p.meet(ctx, o.Names) })
	p.jobs.keep("alone", d.State == pair.Proven, func(ctx context.Context) { p.goAlone(ctx, o.Peer, d, n.fenced) })
	p.jobs.keep("forget", duties.Forget, func(ctx context.Context) { p.forget(ctx, carried) })
	p.jobs.keep("force", duties.Force, p.force)
	p.jobs.keep("stop", duties.StopAll, p.stopAll)
	p.jobs.keep("discard", duties.Discard, func(ctx context.Context) { p.discard(ctx, o.Outlived) })
	if d.Announce {
		p.jobs.wait.Go(p.announceAll)
	}
}

func (p *Partner) pulse(peer string, pulse pair.Pulse) {
	p.mu.Lock()
	pulse.Dirty = p.marks.Dirty // the branch may have taken an entry during the step
	pulse = p.detector.Next(p.cfg.Clock(), pulse)
	p.sent = pulse
	p.mu.Unlock()
	_ = p.cfg.Fabric.Send(peer, transport.ChannelBeat, pulse.Encode()) // like a pulse that is lost on its way
}
