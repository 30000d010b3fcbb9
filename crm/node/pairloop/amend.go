package pairloop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/control/restart"
	"systole/resources/executor"
)

// This file lets a machine of a two-node cluster accept a few configuration changes without its peer, such as "crm
// resource stop". Those are called amendments. The shared raft log cannot commit them, so each goes through three
// steps:
//
//  1. It is saved on disk, in a note (a named value in the store).
//  2. It is applied to the branch, the machine's private copy of the CIB (the cluster's configuration and status).
//  3. When the log works again, it is replayed into the log and deleted from the disk.
//
// A reboot may come before step 3. The amendments of earlier boots no longer apply to a branch. They are still
// committed before any resource is planned again, unless the peer has taken the resource over.

// These are the names of the notes. Other releases read them too.
const (
	noteAmended      = "amended" // savedAmendments
	noteEarlierBoots = "carried" // the pair.Amendments of earlier boots
)

// savedAmendments is the form of one boot's amendments on disk. The zero value means that there are none.
type savedAmendments struct {
	Boot       uint64          `json:"boot"`
	Amendments pair.Amendments `json:"amendments"`
	// Holds are the constraints by which DRBD's handler has banned the peer from promoting a mirror.
	Holds pair.Holds `json:"holds,omitempty"`
	// Own has the instances that this machine ran when it lost its peer; true for the promoted ones.
	Own map[string]bool `json:"own"`
}

func (a savedAmendments) exist() bool { return a.Boot != 0 }

// Amend saves a user's change and applies it to the branch. The branch's [pair.Scope], which says what this machine may
// run without its peer, must allow the change.
func (p *Loop) Amend(ctx context.Context, change command.Entry) (command.Reply, error) {
	select {
	case p.amendLock <- struct{}{}:
		defer func() { <-p.amendLock }()
	case <-ctx.Done():
		return command.Reply{}, context.Cause(ctx)
	}
	mode, snap := p.Mode(), p.cfg.Store.Snapshot()
	// The loop and the store switch to a branch one after the other, so both are asked.
	if onBranch := mode.Scope != nil && snap.Apart; !onBranch {
		return command.Reply{}, pair.ErrNeedsPeer
	}

	// Try the change on a copy, to see whether it is valid and allowed.
	changed, reply := command.Apply(snap.CIB, change)
	if reply.Code != exit.OK {
		return reply, nil
	}
	earlier := p.amendments()
	next, err := earlier.with(snap.CIB, changed, mode)
	if err != nil {
		return command.Reply{}, err
	}

	// The dirty mark keeps the cluster from planning until the shared log has the change (dirty.go).
	if err := p.markDirty(); err != nil {
		return command.Reply{}, err
	}
	next.Boot = controller.Boot(p.cfg.Incarnation)
	if err := p.saveAmendments(next); err != nil {
		return command.Reply{}, err
	}
	reply, err = p.cfg.Store.Amend(change)
	if err != nil || reply.Code != exit.OK { // undo the change on disk
		if err := p.saveAmendments(earlier); err != nil {
			return command.Reply{}, err
		}
	}
	return reply, err
}

// with returns a copy that includes the change from before to after, or why the change is refused. A change either asks
// for holds, and then comes from DRBD's handler, or is a user's amendment.
func (a savedAmendments) with(before, after *cib.CIB, mode pair.Mode) (_ savedAmendments, err error) {
	scope, takeover := mode.Scope, mode.Report.Facts.Takeover
	a.Own = scope.Own
	if requested := scope.RequestedHolds(before, after); len(requested) > 0 {
		a.Holds, err = scope.Grant(a.Holds, requested, effective.Read(before.Root(), time.Now()), takeover)
		return a, err
	}
	a.Amendments, err = scope.Amend(a.Amendments, before, after, takeover, time.Now())
	return a, err
}

func (p *Loop) saveAmendments(a savedAmendments) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	if err := p.cfg.Store.SetTextNote(noteAmended, text); err != nil {
		return err
	}
	p.setAndWake(func() { p.marks.amendments = a })
	return nil
}

func (p *Loop) amendments() savedAmendments {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.amendments
}

// commitAmendments writes this boot's amendments into the shared log, and then deletes them.
func (p *Loop) commitAmendments(ctx context.Context) error {
	p.amendLock <- struct{}{}
	defer func() { <-p.amendLock }()
	saved := p.amendments()
	if !saved.exist() || ctx.Err() != nil { // ctx ends if the peer is lost again
		return context.Cause(ctx)
	}
	newest, _, err := p.cfg.Store.Tail()
	if err != nil {
		return err
	}
	if err := p.commitReplay(ctx, newest, saved); err != nil {
		return err
	}
	return p.saveAmendments(savedAmendments{})
}

// commitEarlierBootAmendments writes the amendments of earlier boots into the shared log, and then deletes them.
func (p *Loop) commitEarlierBootAmendments(ctx context.Context, amendments pair.Amendments, peer string) {
	p.retry(ctx, "recording the changes that were made before the reboot", func() error {
		// Commit an entry that changes nothing. After it, this machine's log shows what the peer has taken over.
		barrier := p.entry(command.KindAttrs)
		barrier.Attrs = &command.Attrs{Node: p.cfg.Name}
		if err := p.cfg.Commit(ctx, barrier); err != nil {
			return err
		}
		newest, _, err := p.cfg.Store.Tail()
		if err != nil {
			return err
		}
		// An old "stop" must not hit a resource that the peer has taken over, and now serves clients with.
		onPeer := command.RecordOf(newest, peer).MayRun()
		stillValid := amendments.AfterReboot(effective.Read(newest.Root(), time.Now()), onPeer)
		if len(stillValid) > 0 {
			if err := p.commitReplay(ctx, newest, savedAmendments{Amendments: stillValid}); err != nil {
				return err
			}
		}
		p.setAndWake(func() { p.earlierBootAmendments = nil })
		return p.cfg.Store.SetTextNote(noteEarlierBoots, []byte("[]"))
	})
}

// commitReplay commits the entry that applies the amendments to c. If they no longer fit, it drops them: trying again
// would keep the cluster from planning for ever.
func (p *Loop) commitReplay(ctx context.Context, c *cib.CIB, saved savedAmendments) error {
	replay := p.replayEntry(c, saved)
	if _, reply := command.Apply(c, replay); reply.Code != exit.OK {
		p.cfg.Log.Error("the changes that were made without the peer no longer fit the configuration; make them again",
			"err", reply.Err())
		return nil
	}
	return p.cfg.Commit(ctx, replay)
}

// replayEntry returns the log entry that applies the amendments to c. It also ends the resource restarts that the loss
// of the peer has interrupted.
func (p *Loop) replayEntry(c *cib.CIB, saved savedAmendments) command.Entry {
	entry := p.entry(command.KindCIB)
	isPromoted := map[string]bool{} // has a key for each active instance
	for _, active := range p.cfg.Executor.Active() {
		isPromoted[active.ID] = active.Role == executor.RolePromoted
	}
	// Build the configuration as it should be, and send the difference as a patch.
	target := saved.Holds.Replay(effective.Read(c.Root(), entry.Time), isPromoted)
	target = restart.Finished(target)
	target = saved.Amendments.Replay(target, p.cfg.Name, entry.Time)

	patch := cib.Diff(c.Root(), target)
	patch.Source, patch.Target = nil, nil // the patch needs no versions, because Expected has the one to check
	entry.Change = &command.Change{
		Expected: new(c.Version()),
		Ops:      []command.Op{{Kind: cib.OpPatch, Data: patch.XML().String()}},
	}
	return entry
}

// readAmendments returns what an earlier run of the daemon has saved in this boot.
func readAmendments(s *store.Store, boot uint64) (savedAmendments, error) {
	var saved savedAmendments
	if err := readJSONNote(s, noteAmended, &saved); err != nil || saved.Boot != boot {
		return savedAmendments{}, err
	}
	return saved, nil
}

// readEarlierBootAmendments returns the amendments of earlier boots that the log still lacks. It moves those of the
// last boot to noteEarlierBoots, where this boot's do not overwrite them.
func readEarlierBootAmendments(s *store.Store, boot uint64) (all pair.Amendments, _ error) {
	var last savedAmendments
	if err := errors.Join(readJSONNote(s, noteEarlierBoots, &all), readJSONNote(s, noteAmended, &last)); err != nil {
		return nil, err
	}
	// There is nothing to move if the saved amendments are of this boot, or if there are none.
	if last.Boot == boot || len(last.Amendments) == 0 {
		return all, nil
	}
	all = append(all, last.Amendments...)
	text, _ := json.Marshal(all) // cannot fail: it has only strings
	if err := s.SetTextNote(noteEarlierBoots, text); err != nil {
		return all, nil // a full disk must not keep the daemon from starting; noteAmended still has them
	}
	_ = s.SetTextNote(noteAmended, []byte("{}")) // if they stay, they are merely replayed twice
	return all, nil
}

func readJSONNote(s *store.Store, name string, into any) error {
	text, err := s.TextNote(name)
	if err != nil || len(text) == 0 {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("cannot read the changes that were made without the peer: %w", err)
	}
	return nil
}
