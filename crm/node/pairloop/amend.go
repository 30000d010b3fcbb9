package pairloop

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/consensus/store"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/resources/executor"
)

// This file applies the few configuration changes that a machine accepts without its peer, such as "crm resource stop", and
// keeps them on disk until the shared log has them. They are valid for one boot only: a machine that was fenced must not
// come back and stop a service that its peer has taken over.

const noteAmended = "amended"

// amended is the form of those changes on disk. The zero value means that there are none.
type amended struct {
	Boot       uint64          `json:"boot"`
	Amendments pair.Amendments `json:"amendments"`
	Holds      pair.Holds      `json:"holds,omitempty"`
	Own        map[string]bool `json:"own"` // the instances that this machine ran when it lost its peer
}

func readAmended(s *store.Store, boot uint64) (amended, error) {
	text, err := s.TextNote(noteAmended)
	if err != nil || len(text) == 0 {
		return amended{}, err
	}
	var a amended
	if err := json.Unmarshal(text, &a); err != nil {
		return amended{}, fmt.Errorf("cannot read the changes that were made without the peer: %w", err)
	}
	if a.Boot != boot {
		return amended{}, nil
	}
	return a, nil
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
	e := p.replayEntry(c, a)
	_, reply := command.Apply(c, e)
	if reply.Code != exit.OK { // trying again would keep the pair without a DC for ever
		p.cfg.Log.Error("the changes that were made without the peer no longer fit the configuration; make them again", "err", reply.Err())
	} else if err := p.cfg.Commit(ctx, e); err != nil {
		return err
	}
	return p.saveAmended(amended{})
}

// replayEntry returns the log entry that applies the saved changes to c.
func (p *Loop) replayEntry(c *cib.CIB, a amended) command.Entry {
	e := p.entry(command.KindCIB)
	runs := map[string]bool{}
	for _, active := range p.cfg.Executor.Active() {
		runs[active.ID] = active.Role == executor.RolePromoted
	}
	held := a.Holds.Replay(effective.Read(c.Root(), e.Time), runs)
	patch := cib.Diff(c.Root(), a.Amendments.Replay(held, p.cfg.Name, e.Time))
	patch.Source, patch.Target = nil, nil
	e.Change = &command.Change{Expected: new(c.Version()), Ops: []command.Op{{Kind: cib.OpPatch, Data: patch.XML().String()}}}
	return e
}
