package partner

import (
	"context"
	"slices"

	"systole/crm/harm"
	"systole/crm/pair"
	"systole/crm/wake"
	"systole/resources"
	"systole/resources/executor"
)

// This file lets the two find out what runs on both before they share a log again (rule P8).

// PathMeet is the request in which the two exchange their sides.
const PathMeet = "/rpc/pair/meet"

// Side is one machine's part of a meeting.
type Side struct {
	Pulse pair.Pulse `json:"pulse"`
	// Runs are the instances here that must not run, or not be promoted, on the other machine too.
	Runs []string `json:"runs"`
}

// side fails if the disk takes no writes: such a machine cannot share a log.
func (p *Partner) side() (Side, error) {
	err := p.mark(noteProbe, true)
	p.mu.Lock()
	s := Side{Pulse: p.sent}
	p.mu.Unlock()
	for _, a := range p.exclusive() {
		s.Runs = append(s.Runs, a.ID)
	}
	return s, err
}

// exclusive lists the active resources that may exist only once, in the order in which they must stop: addresses, then the newest.
func (p *Partner) exclusive() []*executor.Active {
	var addresses, others []*executor.Active
	for _, a := range slices.Backward(p.cfg.Executor.Active()) {
		switch anonymous := a.Op.Meta["clone"] != "" && a.Op.Meta["globally_unique"] != "true"; {
		case anonymous && a.Role != executor.RolePromoted, a.Role == executor.RoleUnknown && a.InFlight == "":
		case harm.Of(a.Op.Agent) == harm.Address:
			addresses = append(addresses, a)
		default:
			others = append(others, a)
		}
	}
	return append(addresses, others...)
}

// Answer answers the peer's request to meet.
func (p *Partner) Answer(ctx context.Context, from string, theirs Side) (Side, error) {
	if !p.cfg.Executor.Loaded(ctx) { // before that, nothing seems to run here
		return Side{}, executor.ErrClosed
	}
	p.hear(from, theirs.Pulse, (*pair.Ear).Learn)
	return p.side()
}

// meet talks with the peer again and again, and reports each outcome to the loop.
func (p *Partner) meet(ctx context.Context, peer string) {
	if !p.await(ctx, func() bool { return p.sent.State == p.state }) {
		return
	}
	for pause := p.cfg.Timing.Beat; ; pause = min(2*pause, p.cfg.Timing.DetectWithin) {
		talk := p.talkWith(ctx, peer)
		p.change(func() {
			if ctx.Err() == nil {
				p.talk = talk
			}
		})
		if !wake.Sleep(ctx, pause) {
			return
		}
	}
}

func (p *Partner) talkWith(ctx context.Context, peer string) pair.Talk {
	var theirs Side
	mine, err := p.side()
	if err == nil {
		asking, cancel := context.WithTimeout(ctx, p.cfg.Timing.CheckWithin())
		err = p.cfg.Call(asking, peer, PathMeet, mine, &theirs)
		cancel()
	}
	if err != nil {
		p.cfg.Log.Debug("could not rejoin the peer", "err", err)
		return pair.Unreached
	}
	p.hear(peer, theirs.Pulse, (*pair.Ear).Learn)
	twice := slices.DeleteFunc(p.exclusive(), func(a *executor.Active) bool { return !slices.Contains(theirs.Runs, a.ID) })
	switch its := theirs.Pulse; {
	case mine.Pulse.State != pair.Meeting || its.State.Apart() || its.State == pair.Proven:
	case its.State == pair.Alone:
		if p.cfg.Executor.StopAll(ctx, peer+" has continued alone") == nil {
			return pair.Settled
		}
	case len(twice) == 0, p.cfg.Without == pair.SettleFirst:
		return pair.Settled
	case its.State != pair.Meeting || !pair.First(p.cfg.Name, mine.Pulse.Weight, peer, its.Weight):
		p.stop(ctx, twice, peer)
	}
	return pair.Unsettled
}

// stop stops resources one after the other. Their results wait for the log, and a DC that planned before would see them on both machines.
func (p *Partner) stop(ctx context.Context, twice []*executor.Active, peer string) {
	_ = p.markDirty() // they must stop even if the disk takes no writes
	for _, a := range twice {
		p.cfg.Log.Warn("a resource is running on both machines; stopping it here", "rsc", a.ID, "peer", peer)
		op := a.Op
		op.Action, op.Interval, op.Timeout = resources.ActionStop, 0, a.StopTimeout
		if err := p.cfg.Executor.Execute(ctx, executor.Order{Op: op}); err != nil {
			return // the next talk finds it again
		}
		wake.Until(ctx, p.cfg.Timing.Beat/4, func() bool {
			return !slices.ContainsFunc(p.exclusive(), func(still *executor.Active) bool { return still.ID == a.ID })
		})
	}
}
