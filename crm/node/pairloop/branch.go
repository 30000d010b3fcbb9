package pairloop

import (
	"context"
	"maps"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
)

// This file manages the branch: a private, in-memory copy of the CIB on which a machine acts as DC while it has lost its peer.
// The branch's scope limits what may run on it (rule P6). The branch is thrown away later, so its results never reach the shared
// log. The machine is then "dirty" until its outdated history is deleted from the log, which makes the DC probe it (rule P9).

// readTail reads the whole log once, because a daemon that starts without its peer has applied none of it.
func (p *Loop) readTail(ctx context.Context) {
	p.retry(ctx, "reading the log", func() error {
		c, index, err := p.cfg.Store.Tail()
		p.change(func() { p.tail, p.tailAt = c, index }) // zero after an error
		return err
	})
}

// keepBranch begins the branch if there is none, and updates its scope for the new decision.
func (p *Loop) keepBranch(d pair.Decision, n findings, peer string) {
	current := p.scope // only the loop changes it
	if current == nil {
		if current = p.beginBranch(d.Facts, n, peer); current == nil {
			return
		}
	}
	scope := d.State.Scope(*current, d.Facts, d.DataWaitOver)
	if len(p.earlierOwned) > 0 && d.Facts.PeerHasNotTakenOver() {
		scope = scope.Resume(p.earlierOwned, effective.Read(p.cfg.Store.Snapshot().CIB.Root(), time.Now()), d.Facts)
		p.earlierOwned = nil
	}
	if scope.Equal(*current) {
		return
	}
	p.change(func() { p.scope = &scope })
	p.jobs.end("take")
	p.jobs.ensure("take", true, func(ctx context.Context) { p.take(ctx, scope) })
}

// beginBranch builds the branch from the log and from what earlier branches have saved. It returns nil after an error.
func (p *Loop) beginBranch(f pair.Facts, n findings, peer string) *pair.Scope {
	c, index := n.tail, n.tailAt
	if p.cfg.Store.LastIndex() != index || p.cfg.Store.Snapshot().Index > 0 {
		var err error
		if c, index, err = p.cfg.Store.Tail(); err != nil {
			p.cfg.Log.Debug("this node cannot yet continue without its peer", "err", err)
			return nil
		}
	}
	scope := &pair.Scope{Self: p.cfg.Name, Peer: peer, Own: p.owns(command.RecordOf(c, p.cfg.Name))}
	earlier := p.amended()
	if earlier.Boot != 0 {
		c, _ = command.Apply(c, p.replayEntry(c, earlier))
		*scope = scope.Resume(earlier.Own, effective.Read(c.Root(), time.Now()), f)
	}
	p.earlierOwned = nil
	if p.dirty() {
		p.earlierOwned = p.owned()
		for _, e := range p.forgetEntries(c) {
			c, _ = command.Apply(c, e)
		}
		if stops := scope.TakeAgain(c, f.Takeover, time.Now()); len(stops.Results) > 0 {
			c, _ = command.Apply(c, stops)
		}
	}
	p.change(func() { p.scope = scope })
	_, term := p.cfg.Permit.DC()
	p.cfg.Store.Branch(c, index, term, p.beforeEntry)
	return scope
}

// beforeEntry marks this machine as dirty before its branch takes a result or attribute that the log will lack.
func (p *Loop) beforeEntry(e command.Entry) error {
	if e.Kind == command.KindCIB || e.Kind == command.KindNode || e.Kind == command.KindTold {
		return nil
	}
	return p.markDirty()
}

// markDirty records on disk that the log no longer says what runs here.
func (p *Loop) markDirty() error {
	p.writing <- struct{}{}
	defer func() { <-p.writing }()
	if p.dirty() {
		return nil
	}
	if err := p.saveOwned(); err != nil {
		return err
	}
	err := p.markForBoot(noteDirty, true)
	p.change(func() { p.marks.Dirty = err == nil })
	return err
}

// take records the resources that a new scope takes over as stopped on the peer, and triggers a new plan.
func (p *Loop) take(ctx context.Context, scope pair.Scope) {
	p.retry(ctx, "taking over from "+scope.Peer, func() error {
		stops := scope.Take(p.cfg.Store.Snapshot().CIB, time.Now())
		if len(stops.Results) == 0 {
			return nil
		}
		_, err := p.cfg.Store.ProposeAs(ctx, 0, true, stops)
		return err
	})
	p.cfg.Post(controller.Reconsider{Cause: "the set of resources that this machine may run without " + scope.Peer + " has changed"})
	if scope.GivesUp > pair.Nothing {
		p.interruptGivenUp(ctx, scope)
		p.planAfterRelease(ctx, scope)
	}
}

// interruptGivenUp interrupts the starts and promotions of resources that go to the peer, which does not wait for those.
func (p *Loop) interruptGivenUp(ctx context.Context, scope pair.Scope) {
	view := effective.Read(p.cfg.Store.Snapshot().CIB.Root(), time.Now())
	for _, a := range p.cfg.Executor.Active() {
		if a.InFlight.MayActivate() && scope.MustStop(view, a.ID) {
			p.retry(ctx, "interrupting "+a.ID, func() error { return p.cfg.Executor.Interrupt(ctx, a.ID, scope.Peer+" may take over") })
		}
	}
}

// planAfterRelease triggers a new plan when all resources that go to the peer have stopped.
func (p *Loop) planAfterRelease(ctx context.Context, scope pair.Scope) {
	snap := p.cfg.Store.Snapshot()
	released := scope.Released(effective.Read(snap.CIB.Root(), time.Now()))
	for ; !released(snap.CIB); snap = p.cfg.Store.Snapshot() {
		select {
		case <-snap.Next:
		case <-ctx.Done():
			return
		}
	}
	p.cfg.Post(controller.Reconsider{Cause: "the resources that " + scope.Peer + " may take over have stopped"})
}

// force kills the resources that the scheduler has not stopped in time (rule P20).
func (p *Loop) force(ctx context.Context) {
	p.retry(ctx, "stopping the resources before takeover-deadline", func() error { return p.cfg.Enforcer.Force(ctx) })
}

// endBranch throws the branch away, and keeps the attributes that agents have set meanwhile.
func (p *Loop) endBranch() {
	p.jobs.end("take")
	if c := p.cfg.Store.EndBranch(); c != nil {
		p.pendingAttrs = changes(command.RecordOf(p.cfg.Store.Snapshot().CIB, p.cfg.Name), command.RecordOf(c, p.cfg.Name))
	}
	p.change(func() { p.scope = nil })
}

// changes returns the attribute changes from one record to another. It sets no fail counts, which are deleted with the history.
func changes(from, to command.NodeRecord) (all []command.AttrChange) {
	before, after := maps.Collect(from.Attributes()), maps.Collect(to.Attributes())
	for name := range before {
		if _, kept := after[name]; !kept {
			all = append(all, command.AttrChange{Name: name, Delete: true})
		}
	}
	for name, value := range after {
		if before[name] != value && !model.IsFailureAttr(name) {
			all = append(all, command.AttrChange{Name: name, Value: value})
		}
	}
	return all
}

// forgetEntries returns the entries that delete this machine's history. If the log wrongly has the machine as offline, they first
// mark it online, which no DC does for a dirty machine. Otherwise a lost node's history could not be deleted, and the DC would
// not wait for the probes of a node that has left.
func (p *Loop) forgetEntries(c *cib.CIB) (entries []command.Entry) {
	id := command.NodeID(c, p.cfg.Name)
	r := command.RecordOf(c, p.cfg.Name)
	rightlySilent := r.Silent() && len(p.cfg.Executor.Active()) == 0
	if !r.Online && !rightlySilent {
		entries = command.NodeUpdate{Node: p.cfg.Name, NodeID: id, Standing: command.Standing{Online: true, Expected: true}}.Entries(p.entry(""))
	}
	return append(entries, command.ForgetAll(id, p.entry(""))...)
}

// reprobeTargets returns the entries that make the DC probe the targets of this machine's live migrations. Only this
// machine's history records those, so the entries must come before it is deleted.
func (p *Loop) reprobeTargets(c *cib.CIB) (entries []command.Entry) {
	for _, uncertain := range command.Doubtful(c, p.cfg.Name, "") {
		if target := command.RecordOf(c, uncertain.Node); target.Online {
			entries = append(entries, command.ForgetHistory(target.ID, uncertain.Resource, p.entry("")))
		}
	}
	return entries
}

// forget commits what the branch has changed, deletes this machine's history from the log, and clears the dirty mark.
func (p *Loop) forget(ctx context.Context, carried []command.AttrChange) {
	p.retry(ctx, "recording this node's changes in the replicated log", func() error {
		if err := p.cfg.Executor.Delivered(ctx); err != nil { // an old result would bring part of the history back
			return err
		}
		attributes := p.entry(command.KindAttrs)
		attributes.Attrs = &command.Attrs{Node: p.cfg.Name, Changes: carried}
		if err := p.cfg.Commit(ctx, attributes); err != nil {
			return err
		}
		if err := p.commitAmendments(ctx); err != nil {
			return err
		}
		c, _, err := p.cfg.Store.Tail()
		if err != nil {
			return err
		}
		for _, e := range append(p.reprobeTargets(c), p.forgetEntries(c)...) {
			if err := p.cfg.Commit(ctx, e); err != nil {
				return err
			}
		}
		p.writing <- struct{}{}
		defer func() { <-p.writing }()
		if ctx.Err() != nil { // another branch may have begun
			return context.Cause(ctx)
		}
		if err = p.markForBoot(noteDirty, false); err == nil {
			p.change(func() { p.marks.Dirty = false })
		}
		return err
	})
}

// Planner returns a planner that keeps to the scope of a branch.
func (p *Loop) Planner(plan controller.Planner) controller.Planner {
	return func(c *cib.CIB, now time.Time) (controller.Plan, error) {
		if scope := p.Mode().Scope; scope != nil {
			c = scope.Input(c, now)
		}
		return plan(c, now)
	}
}
