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

// This file applies the few configuration changes that a machine accepts without its peer, such as "crm resource stop", and
// keeps them on disk until the shared log has them. After a reboot they are "carried": they no longer shape a branch, and
// are committed before a DC plans again, unless the peer has taken the resource over.

const noteAmended = "amended"

// noteCarried has the amendments of earlier boots.
const noteCarried = "carried"

// amended is the form of those changes on disk. The zero value means that there are none.
type amended struct {
	Boot       uint64          `json:"boot"`
	Amendments pair.Amendments `json:"amendments"`
	Holds      pair.Holds      `json:"holds,omitempty"`
	Own        map[string]bool `json:"own"` // the instances that this machine ran when it lost its peer
}

func readAmended(s *store.Store, boot uint64) (amended, error) {
	var a amended
	if err := readJSONNote(s, noteAmended, &a); err != nil || a.Boot != boot {
		return amended{}, err
	}
	return a, nil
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

// readCarried returns the amendments of earlier boots that the log still lacks. It moves the last boot's to their own note, which
// this boot's do not overwrite.
func readCarried(s *store.Store, boot uint64) (carried pair.Amendments, _ error) {
	var last amended
	if err := errors.Join(readJSONNote(s, noteCarried, &carried), readJSONNote(s, noteAmended, &last)); err != nil {
		return nil, err
	}
	if last.Boot == boot || len(last.Amendments) == 0 {
		return carried, nil
	}
	carried = append(carried, last.Amendments...)
	text, _ := json.Marshal(carried) // cannot fail: it has only strings
	if err := s.SetTextNote(noteCarried, text); err != nil {
		return carried, nil // a full disk must not keep the daemon from starting; they are read from the other note again
	}
	_ = s.SetTextNote(noteAmended, []byte("{}")) // if they stay, they are merely replayed twice
	return carried, nil
}

// commitCarried writes the amendments of earlier boots into the shared log, and then deletes them.
func (p *Loop) commitCarried(ctx context.Context, carried pair.Amendments, peer string) {
	p.retry(ctx, "recording the changes that were made before the reboot", func() error {
		catchUp := p.entry(command.KindAttrs) // it changes nothing, but the log then shows what the peer has taken over
		catchUp.Attrs = &command.Attrs{Node: p.cfg.Name}
		if err := p.cfg.Commit(ctx, catchUp); err != nil {
			return err
		}
		c, _, err := p.cfg.Store.Tail()
		if err != nil {
			return err
		}
		valid := carried.AfterReboot(effective.Read(c.Root(), time.Now()), command.RecordOf(c, peer).MayRun())
		if len(valid) > 0 {
			if err := p.commitReplay(ctx, c, amended{Amendments: valid}); err != nil {
				return err
			}
		}
		p.change(func() { p.carried = nil })
		return p.cfg.Store.SetTextNote(noteCarried, []byte("[]"))
	})
}

func (p *Loop) saveAmended(a amended) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	if err := p.cfg.Store.SetTextNote(noteAmended, text); err != nil {
		return err
	}
	p.change(func() { p.marks.amended = a })
	return nil
}

func (p *Loop) amended() amended {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.amended
}

// Amend applies a user's change to the branch (this machine's private copy of the CIB), if the [pair.Scope] allows it.
func (p *Loop) Amend(ctx context.Context, e command.Entry) (command.Reply, error) {
	select {
	case p.amending <- struct{}{}:
		defer func() { <-p.amending }()
	case <-ctx.Done():
		return command.Reply{}, context.Cause(ctx)
	}
	mode, snap := p.Mode(), p.cfg.Store.Snapshot()
	if mode.Scope == nil || !snap.Apart {
		return command.Reply{}, pair.ErrNeedsPeer
	}
	after, reply := command.Apply(snap.CIB, e)
	if reply.Code != exit.OK {
		return reply, nil
	}
	earlier := p.amended()
	next, err := earlier.with(snap.CIB, after, mode)
	if err != nil {
		return command.Reply{}, err
	}
	if err := p.markDirty(); err != nil {
		return command.Reply{}, err
	}
	next.Boot = controller.Boot(p.cfg.Incarnation)
	if err := p.saveAmended(next); err != nil {
		return command.Reply{}, err
	}
	reply, err = p.cfg.Store.Amend(e)
	if err != nil || reply.Code != exit.OK { // undo the change on disk
		if err := p.saveAmended(earlier); err != nil {
			return command.Reply{}, err
		}
	}
	return reply, err
}

// with returns a copy that includes the change from before to after, or why the change is refused.
func (a amended) with(before, after *cib.CIB, mode pair.Mode) (_ amended, err error) {
	scope, takeover := mode.Scope, mode.Report.Facts.Takeover
	a.Own = scope.Own
	if asked := scope.RequestedHolds(before, after); len(asked) > 0 {
		a.Holds, err = scope.Grant(a.Holds, asked, effective.Read(before.Root(), time.Now()), takeover)
		return a, err
	}
	a.Amendments, err = scope.Amend(a.Amendments, before, after, takeover, time.Now())
	return a, err
}

// commitAmendments writes the saved changes into the shared log, and then deletes them.
func (p *Loop) commitAmendments(ctx context.Context) error {
	p.amending <- struct{}{}
	defer func() { <-p.amending }()
	a := p.amended()
	if a.Boot == 0 || ctx.Err() != nil { // there are no changes, or the peer was lost again
		return context.Cause(ctx)
	}
	c, _, err := p.cfg.Store.Tail()
	if err != nil {
		return err
	}
	if err := p.commitReplay(ctx, c, a); err != nil {
		return err
	}
	return p.saveAmended(amended{})
}

func (p *Loop) commitReplay(ctx context.Context, c *cib.CIB, a amended) error {
	e := p.replayEntry(c, a)
	if _, reply := command.Apply(c, e); reply.Code != exit.OK { // trying again would keep the pair without a DC for ever
		p.cfg.Log.Error("the changes that were made without the peer no longer fit the configuration; make them again", "err", reply.Err())
		return nil
	}
	return p.cfg.Commit(ctx, e)
}

// replayEntry returns the log entry that applies the saved changes to c. It also ends the restarts that the split has interrupted.
func (p *Loop) replayEntry(c *cib.CIB, a amended) command.Entry {
	e := p.entry(command.KindCIB)
	runs := map[string]bool{}
	for _, active := range p.cfg.Executor.Active() {
		runs[active.ID] = active.Role == executor.RolePromoted
	}
	held := a.Holds.Replay(effective.Read(c.Root(), e.Time), runs)
	patch := cib.Diff(c.Root(), a.Amendments.Replay(restart.Finished(held), p.cfg.Name, e.Time))
	patch.Source, patch.Target = nil, nil
	e.Change = &command.Change{Expected: new(c.Version()), Ops: []command.Op{{Kind: cib.OpPatch, Data: patch.XML().String()}}}
	return e
}
