package partner

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/lease"
	"systole/crm/options"
	"systole/crm/pair"
	"systole/crm/store"
	"systole/crm/transport"
	"systole/resources"
	"systole/resources/executor"
)

// This file is one round of the loop: facts, the next state, its duties, a pulse.

// step returns the pause until the next one; 0 if only a change of the log can matter.
func (p *Partner) step() time.Duration {
	now, t := p.cfg.Clock(), p.cfg.Timing
	seat, peer := seatOf(p.cfg.Store)
	p.mu.Lock()
	if p.facts.Seat == pair.NoPair {
		p.worked = now
		p.ear.Expect(now)
	} else if late := now - p.stepped - t.Beat; late > t.DetectWithin/4 && p.state == pair.Together {
		p.ear.Expect(now) // the peer's pulses may be waiting to be read
	}
	if peer != "" {
		p.peer = peer
	}
	p.stepped, peer = now, p.peer
	ear, marks, news, was := p.ear, p.marks, p.news, p.state
	p.proof, p.announce = nil, false
	p.mu.Unlock()

	p.jobs.keep("tail", seat != pair.NoPair && news.tail == nil, p.readTail)
	if seat != pair.NoPair && news.tail == nil { // without the options nothing can be decided
		p.mu.Lock()
		p.facts.Seat, p.duties.Hold = seat, p.cfg.Right.Held()
		p.hold()
		p.mu.Unlock()
		p.pulse(peer, pair.Pulse{State: pair.Newcomer, Dirty: marks.Dirty})
		return t.Beat
	}

	f, grace := pair.Facts{Seat: seat, Armed: marks.Armed, Dirty: marks.Dirty, Leaving: news.leaving, Without: p.cfg.Without}, time.Duration(0)
	if seat != pair.NoPair {
		grace = p.gather(now, &f, ear, marks, news, was, peer)
	}
	state := was.After(f)
	if state != was {
		if p.proven = nil; f.Fenced || f.Confirmed {
			p.proven = news.proof
		}
		p.leave(was, state, now)
		f.Talk = pair.Untried
	}
	if !state.Apart() || !f.MayTake() {
		p.barred = now
	}
	if f.Covered {
		p.ceded = 0
	}
	duties := state.Duties(f)

	p.mu.Lock()
	before, waited := p.duties, p.facts.Forsaken()
	p.state, p.facts, p.duties, p.wanted = state, f, duties, duties.Arm
	p.marks.Armed, p.tieBreakers = p.marks.Armed || duties.Arm, p.settings.TieBreakers
	if state != was {
		p.talk = pair.Untried
	}
	if !duties.Look {
		p.sight, p.failure = sight{}, ""
	}
	p.hold()
	report := p.report()
	p.mu.Unlock()
	if duties.Ignore != before.Ignore {
		p.cfg.Hurry()
	}
	p.carryOut(now, state, f, duties, marks, news, peer)

	if seat != pair.NoPair || ear.Last.State != pair.Unpaired && ear.Silence(now) < t.Beat { // a peer that has not heard of a third node yet must not miss this one
		p.pulse(peer, pair.Pulse{State: state, Weight: p.weight, Dirty: p.dirty(), Since: marks.Since, Echo: ear.Last.Stamp})
	}
	if state == pair.Newcomer && f.Forsaken() && !waited {
		p.cfg.Tell(report)
	}
	switch {
	case state != was:
		p.cfg.Log.Info("the pair's state has changed", "from", was.String(), "to", state.String(), "peer", peer)
		if report.Was = was; report.News() {
			p.cfg.Tell(report)
		}
		return 1
	case seat == pair.NoPair && !marks.Armed && !marks.Dirty:
		return 0
	case f.Contact == pair.InTouch:
		return max(1, min(t.Beat, ear.Deadline(grace)-now))
	case f.Contact == pair.OneWay:
		return t.Beat / 4 // silence may be about to begin
	}
	return t.Beat
}

// seatOf reads this node's place from the newest configuration.
func seatOf(s *store.Store) (_ pair.Seat, peer string) {
	servers := s.Servers()
	i := slices.IndexFunc(servers, func(v store.Server) bool { return v.ID == s.ID() })
	if len(servers) != 2 || i < 0 {
		return pair.NoPair, ""
	}
	switch other := servers[1-i]; {
	case !servers[i].Voter:
		return pair.Nonvoter, other.Node
	case other.Voter:
		return pair.Voter, other.Node
	default:
		return pair.OnlyVoter, other.Node
	}
}

// gather fills in the facts, and returns the peer's restart grant.
func (p *Partner) gather(now time.Duration, f *pair.Facts, ear pair.Ear, marks Marks, n news, state pair.State, peer string) (grace time.Duration) {
	t, snap := p.cfg.Timing, p.cfg.Store.Snapshot()
	c := n.view(snap)
	record := command.RecordOf(c, peer)
	grace = record.Promise.Restart
	ear.Tell(now, grace, f)
	f.Superseded = ear.Last.Since > marks.Since || ear.Last.Since == marks.Since && peer < p.cfg.Name
	if f.Talk = n.talk; n.proof.holds(max(ear.Last.Incarnation, record.Incarnation), p.cfg.Without) {
		f.Fenced, f.Confirmed = !n.proof.byHand, n.proof.byHand
	}

	leased, policy := p.cfg.Right.Granting()
	leased = leased && !state.Secluded() && (p.joined == 0 || now > p.joined+t.NodeLease) // not the rest of a branch's lease
	committed := p.cfg.Store.Committed()
	f.Covered = leased && committed && policy == lease.PolicyIgnore
	if state != pair.Together || leased && (committed || snap.Index != p.applied) {
		p.worked, p.applied = now, snap.Index
	}
	f.Stuck = now-p.worked > t.Patience+lease.Stretch(grace)
	f.Idle = now-p.began > pair.BootWait(t) && !leased && !p.cfg.Right.MustSettle()

	s := p.settings.of(c)
	if !s.maintenance {
		f.Fencing, f.Takeover = s.Fencing, s.Takeover
	}
	f.TieBreaker, f.Addresses, f.Outclaimed = n.sight.tieBreaker, n.sight.addresses, n.sight.claimed && p.cfg.Name > peer || n.sight.stubborn
	if len(s.TieBreakers) == 0 {
		f.TieBreaker = pair.Answered
	}
	if !state.Secluded() {
		p.weight = weigh(p.cfg.Executor.Active())
		return grace
	}
	dead := p.cfg.Fabric.Peer(peer).AllSilent(time.Now().Add(-t.DetectWithin)) && n.sight.addresses == pair.Unanswered || n.sight.tieBreaker == pair.Answered && n.sight.vacant
	f.Due = now-p.parted >= s.Wait(pair.Race{First: pair.First(p.cfg.Name, p.weight, peer, ear.Last.Weight), Dead: dead, Contact: f.Contact}, t)
	return grace
}

// weigh counts what runs here. Fence devices do not count, because any node can use them.
func weigh(active []*executor.Active) (w pair.Weight) {
	for _, a := range active {
		if a.Role == executor.RolePromoted {
			w.Promoted++
		}
		if a.Op.Agent.Class != resources.ClassStonith {
			w.Active++
		}
	}
	return w
}

// leave does what must be done between two states, in this order: the branch lives only while raft is cut off.
func (p *Partner) leave(was, is pair.State, now time.Duration) {
	if was.Apart() && !is.Apart() {
		p.endBranch()
		p.joined = now
	}
	if was.Secluded() != is.Secluded() {
		p.cfg.Store.Seclude(is.Secluded())
		p.parted = now
	}
	if is == pair.Resigning || is == pair.Resigned { // the peer is about to lead without asking
		p.cfg.Store.StepDown(p.cfg.Store.DC().Term)
	}
}

// carryOut starts the jobs that the duties ask for, and ends the others.
func (p *Partner) carryOut(now time.Duration, s pair.State, f pair.Facts, d pair.Duties, marks Marks, n news, peer string) {
	if s.Apart() {
		p.keepBranch(now, s, f, n, peer)
	} else if !marks.Dirty && !s.Secluded() {
		p.carried = nil // the log has them
	}
	carried, proven, tieBreakers := p.carried, p.proven, p.settings.TieBreakers
	p.jobs.keep("marks", marks.Armed || d.Arm, p.keepArmed)
	p.jobs.keep("look", d.Look, func(ctx context.Context) { p.look(ctx, peer, tieBreakers) })
	p.jobs.keep("rehearse", s == pair.Together && len(tieBreakers) > 0, p.rehearse)
	p.jobs.keep("fence", d.Fence, func(ctx context.Context) { p.fence(ctx, peer) })
	p.jobs.keep("knock", d.Meet && s.Apart(), func(ctx context.Context) { p.meet(ctx, peer) })
	p.jobs.keep("meet", d.Meet && s == pair.Meeting, func(ctx context.Context) { p.meet(ctx, peer) })
	p.jobs.keep("alone", s == pair.Proven, func(ctx context.Context) { p.goAlone(ctx, peer, proven) })
	p.jobs.keep("forget", marks.Dirty && !s.Secluded(), func(ctx context.Context) { p.forget(ctx, carried) })
	p.jobs.keep("discard", s == pair.Overruled, p.discard)
	if n.announce {
		p.jobs.wait.Go(p.announceAll)
	}
}

func (p *Partner) pulse(peer string, pulse pair.Pulse) {
	p.mu.Lock()
	pulse = p.ear.Next(p.cfg.Clock(), pulse)
	p.sent = pulse
	p.mu.Unlock()
	_ = p.cfg.Fabric.Send(peer, transport.ChannelBeat, pulse.Encode()) // like a pulse that is lost on its way
}

// settings keeps the options until the configuration changes.
type settings struct {
	pair.Settings
	maintenance   bool
	configuration *cib.Element
	until         time.Time
}

func (s *settings) of(c *cib.CIB) *settings {
	if now := time.Now(); c.Configuration() != s.configuration || !s.until.IsZero() && !now.Before(s.until) {
		o := options.Read(c.Configuration(), now)
		*s = settings{pair.Read(o), o.Maintenance(), c.Configuration(), o.Until}
	}
	return s
}

// jobs are the goroutines that do what takes time.
type jobs struct {
	life    context.Context
	running map[string]context.CancelFunc
	wait    sync.WaitGroup
}

// keep starts a job when it is first wanted, and cancels it when it no longer is.
func (j *jobs) keep(name string, wanted bool, run func(context.Context)) {
	switch cancel, runs := j.running[name]; {
	case wanted && !runs:
		ctx, cancel := context.WithCancel(j.life)
		if j.running == nil {
			j.running = map[string]context.CancelFunc{}
		}
		j.running[name] = cancel
		j.wait.Go(func() { run(ctx) })
	case runs && !wanted:
		cancel()
		delete(j.running, name)
	}
}
