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

// This file manages the branch. A machine of a two-node cluster that has lost its peer cannot commit to the raft log,
// but must still monitor and restart its resources. So it works on a branch: a private, in-memory copy of the CIB (the
// cluster's configuration and status), for which it does the planning itself.
//
// The branch's scope says what may run on it: what the machine already had, plus what two-node-takeover lets it take,
// minus what it must give up to the peer (rule P6).
//
// A branch is always thrown away in the end. If anything was started or stopped on it, the machine stays "dirty" until
// dirty.go has brought the shared log up to date. A second branch may begin before that, for example after a restart of
// the daemon. It then carries on from what the earlier one has saved.

// readWholeLog reads the whole log once, because a daemon that starts without its peer has applied none of it.
func (p *Loop) readWholeLog(ctx context.Context) {
	p.retry(ctx, "reading the log", func() error {
		c, index, err := p.cfg.Store.Tail()
		p.setAndWake(func() { p.wholeLogCIB, p.wholeLogIndex = c, index }) // zero after an error
		return err
	})
}

// updateBranch begins the branch if there is none, and updates its scope for the new decision. found has the results of
// the background jobs.
func (p *Loop) updateBranch(decision pair.Decision, found findings, peer string) {
	current := p.scope // no lock, because only the loop changes it
	if current == nil {
		if current = p.beginBranch(decision.Facts, found, peer); current == nil {
			return
		}
	}
	scope := decision.State.Scope(*current, decision.Facts, decision.DataWaitOver)
	// A resource that an earlier branch could run may be stopped now. It may be started here again only once it is
	// clear that the peer has not taken it meanwhile.
	if len(p.earlierBranchOwn) > 0 && decision.Facts.PeerHasNotTakenOver() {
		scope = scope.Resume(p.earlierBranchOwn, p.currentView(), decision.Facts)
		p.earlierBranchOwn = nil
	}
	if scope.Equal(*current) {
		return
	}
	p.setAndWake(func() { p.scope = &scope })
	p.jobs.restart(applyScopeJob, func(ctx context.Context) { p.applyScope(ctx, scope) })
}

const applyScopeJob = "apply scope"

// currentView returns the effective configuration of the store's CIB, which is the branch while there is one.
func (p *Loop) currentView() *effective.View {
	return effective.Read(p.cfg.Store.Snapshot().CIB.Root(), time.Now())
}

// beginBranch builds the branch from the log and from what earlier branches have saved. It returns the first scope, or
// nil after an error.
func (p *Loop) beginBranch(facts pair.Facts, found findings, peer string) *pair.Scope {
	branch, index, err := p.branchBase(found)
	if err != nil {
		p.cfg.Log.Debug("this node cannot yet continue without its peer", "err", err)
		return nil
	}
	scope := &pair.Scope{Self: p.cfg.Name, Peer: peer, Own: p.ownInstances(command.RecordOf(branch, p.cfg.Name))}

	// The configuration changes that an earlier branch has accepted are not in the log yet.
	if saved := p.amendments(); saved.exist() {
		branch, _ = command.Apply(branch, p.replayEntry(branch, saved))
		// A resource that the user has stopped on that branch is still this machine's to start.
		*scope = scope.Resume(saved.Own, effective.Read(branch.Root(), time.Now()), facts)
	}

	p.earlierBranchOwn = nil
	if p.isDirty() {
		p.earlierBranchOwn = p.savedOwnInstances()
		// The log is wrong about what runs here. Delete that history, so that the first plan probes the resources.
		for _, entry := range p.deleteHistoryEntries(branch) {
			branch, _ = command.Apply(branch, entry)
		}
		// What the earlier branch has promoted here may still be in the log as promoted on the peer. Record it as
		// stopped there, or the first plan would demote it here.
		if stopsOnPeer := scope.TakeAgain(branch, facts.Takeover, time.Now()); len(stopsOnPeer.Results) > 0 {
			branch, _ = command.Apply(branch, stopsOnPeer)
		}
	}
	p.setAndWake(func() { p.scope = scope })
	_, term := p.cfg.Permit.DC()
	p.cfg.Store.Branch(branch, index, term, p.beforeBranchEntry)
	return scope
}

// branchBase returns the CIB after the whole log, and the last index. Reading the log is slow, so it uses the result of
// readWholeLog if nothing has been added or applied since.
func (p *Loop) branchBase(found findings) (_ *cib.CIB, index uint64, _ error) {
	nothingAdded := p.cfg.Store.LastIndex() == found.wholeLogIndex
	if nothingAdded && p.cfg.Store.Snapshot().Index == 0 { // index 0: raft has applied nothing
		return found.wholeLogCIB, found.wholeLogIndex, nil
	}
	return p.cfg.Store.Tail()
}

// Planner returns a planner that keeps to the scope of a branch.
func (p *Loop) Planner(plan controller.Planner) controller.Planner {
	return func(c *cib.CIB, now time.Time) (controller.Plan, error) {
		if scope := p.Mode().Scope; scope != nil {
			c = scope.Input(c, now) // a copy, edited so that the plan starts nothing outside the scope
		}
		return plan(c, now)
	}
}

// applyScope acts on a new scope. It records the resources that this machine takes over as stopped on the peer, so that
// the next plan starts them here. That plan also stops what this machine gives up.
func (p *Loop) applyScope(ctx context.Context, scope pair.Scope) {
	p.retry(ctx, "taking over from "+scope.Peer, func() error {
		stopsOnPeer := scope.Take(p.cfg.Store.Snapshot().CIB, time.Now())
		if len(stopsOnPeer.Results) == 0 {
			return nil
		}
		// These stops are only assumed, so they must never reach the shared log.
		const noTerm, onlyOnBranch = 0, true
		_, err := p.cfg.Store.ProposeAs(ctx, noTerm, onlyOnBranch, stopsOnPeer)
		return err
	})
	p.cfg.Post(controller.Reconsider{
		Cause: "the set of resources that this machine may run without " + scope.Peer + " has changed",
	})
	if leavesResourcesToPeer := scope.GivesUp > pair.Nothing; leavesResourcesToPeer {
		p.interruptGivenUp(ctx, scope)
		p.planAfterRelease(ctx, scope)
	}
}

// interruptGivenUp interrupts the starts and promotions of resources that go to the peer, which does not wait for
// those.
func (p *Loop) interruptGivenUp(ctx context.Context, scope pair.Scope) {
	view := p.currentView()
	for _, active := range p.cfg.Executor.Active() {
		if active.InFlight.MayActivate() && scope.MustStop(view, active.ID) {
			p.retry(ctx, "interrupting "+active.ID, func() error {
				return p.cfg.Executor.Interrupt(ctx, active.ID, scope.Peer+" may take over")
			})
		}
	}
}

// planAfterRelease triggers a new plan when all resources that go to the peer have stopped.
func (p *Loop) planAfterRelease(ctx context.Context, scope pair.Scope) {
	snap := p.cfg.Store.Snapshot()
	allStopped := scope.Released(effective.Read(snap.CIB.Root(), time.Now()))
	for !allStopped(snap.CIB) {
		select {
		case <-snap.Next:
		case <-ctx.Done():
			return
		}
		snap = p.cfg.Store.Snapshot()
	}
	p.cfg.Post(controller.Reconsider{Cause: "the resources that " + scope.Peer + " may take over have stopped"})
}

// killLateResources kills the resources that go to the peer and have not stopped in time. With takeover-deadline, the
// peer starts them at a fixed time, without asking (rule P20).
func (p *Loop) killLateResources(ctx context.Context) {
	p.retry(ctx, "stopping the resources before takeover-deadline", func() error { return p.cfg.Enforcer.Force(ctx) })
}

// endBranch throws the branch away. It keeps the node attributes that agents have set meanwhile, for the shared log.
func (p *Loop) endBranch() {
	p.jobs.end(applyScopeJob)
	if branch := p.cfg.Store.EndBranch(); branch != nil {
		inLog := command.RecordOf(p.cfg.Store.Snapshot().CIB, p.cfg.Name)
		p.pendingAttrs = attributeChanges(inLog, command.RecordOf(branch, p.cfg.Name))
	}
	p.setAndWake(func() { p.scope = nil })
}

// attributeChanges returns the changes from one record to another. It sets no fail counts, which are deleted with the
// history.
func attributeChanges(from, to command.NodeRecord) (changes []command.AttrChange) {
	before, after := maps.Collect(from.Attributes()), maps.Collect(to.Attributes())
	for name := range before {
		if _, kept := after[name]; !kept {
			changes = append(changes, command.AttrChange{Name: name, Delete: true})
		}
	}
	for name, value := range after {
		if before[name] != value && !model.IsFailureAttr(name) {
			changes = append(changes, command.AttrChange{Name: name, Value: value})
		}
	}
	return changes
}
