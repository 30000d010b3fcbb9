package pairloop

import (
	"context"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// This file sets and clears the dirty mark of a machine in a two-node cluster.
//
// Without its peer, a machine records the results of its starts and stops on a branch: a private copy of the CIB (the
// cluster's configuration and status), which is thrown away later. The shared raft log then no longer says what runs on
// the machine. Such a machine is "dirty", and the DC (the cluster's coordinator) plans nothing meanwhile (rule P9).
//
// When the log works again, the machine deletes its outdated resource history from it. That makes the DC probe what
// really runs there.

func (p *Loop) isDirty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.Dirty
}

// beforeBranchEntry marks this machine as dirty before its branch takes a result or an attribute that the log will
// lack.
func (p *Loop) beforeBranchEntry(entry command.Entry) error {
	switch entry.Kind {
	case command.KindCIB, command.KindNode, command.KindTold: // these do not record what runs here
		return nil
	}
	return p.markDirty()
}

// markDirty records on disk that the log no longer says what runs here.
func (p *Loop) markDirty() error {
	p.dirtyLock <- struct{}{}
	defer func() { <-p.dirtyLock }()
	if p.isDirty() {
		return nil
	}
	if err := p.saveOwnInstances(); err != nil {
		return err
	}
	err := p.setBootFlag(noteDirty)
	p.change(func() { p.marks.Dirty = err == nil })
	return err
}

// clearDirty commits the attributes and configuration changes of the last branch, deletes this machine's history from
// the log, and only then clears the mark.
func (p *Loop) clearDirty(ctx context.Context, attrChanges []command.AttrChange) {
	p.retry(ctx, "recording this node's changes in the replicated log", func() error {
		// A result that is still on its way would bring part of the history back.
		if err := p.cfg.Executor.Delivered(ctx); err != nil {
			return err
		}
		attributes := p.entry(command.KindAttrs)
		attributes.Attrs = &command.Attrs{Node: p.cfg.Name, Changes: attrChanges}
		if err := p.cfg.Commit(ctx, attributes); err != nil {
			return err
		}
		if err := p.commitAmendments(ctx); err != nil {
			return err
		}
		if err := p.deleteHistory(ctx); err != nil {
			return err
		}
		return p.markClean(ctx)
	})
}

func (p *Loop) deleteHistory(ctx context.Context) error {
	newest, _, err := p.cfg.Store.Tail()
	if err != nil {
		return err
	}
	for _, entry := range append(p.reprobeTargetsEntries(newest), p.deleteHistoryEntries(newest)...) {
		if err := p.cfg.Commit(ctx, entry); err != nil {
			return err
		}
	}
	return nil
}

// reprobeTargetsEntries returns the entries that make the DC probe the targets of this machine's live migrations. Only
// this machine's history records those, so the entries must come before it is deleted.
func (p *Loop) reprobeTargetsEntries(c *cib.CIB) (entries []command.Entry) {
	const allResources = ""
	for _, migration := range command.Doubtful(c, p.cfg.Name, allResources) {
		if target := command.RecordOf(c, migration.Node); target.Online {
			entries = append(entries, command.ForgetHistory(target.ID, migration.Resource, p.entryTemplate()))
		}
	}
	return entries
}

// deleteHistoryEntries returns the entries that delete this machine's history.
//
// If the log wrongly has the machine as offline, they first mark it online, which no DC does for a dirty machine. That
// is needed twice over: the history of a lost node cannot be deleted, and the DC does not wait for the probes of a node
// that has left.
func (p *Loop) deleteHistoryEntries(c *cib.CIB) (entries []command.Entry) {
	id := command.NodeID(c, p.cfg.Name)
	record := command.RecordOf(c, p.cfg.Name)
	rightlyRecordedAsIdle := record.Silent() && len(p.cfg.Executor.Active()) == 0
	if !record.Online && !rightlyRecordedAsIdle {
		online := command.Standing{Online: true, Expected: true}
		entries = command.NodeUpdate{Node: p.cfg.Name, NodeID: id, Standing: online}.Entries(p.entryTemplate())
	}
	return append(entries, command.ForgetAll(id, p.entryTemplate())...)
}

// markClean clears the mark, unless ctx has ended: then another branch may have begun.
func (p *Loop) markClean(ctx context.Context) error {
	p.dirtyLock <- struct{}{}
	defer func() { <-p.dirtyLock }()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := p.clearBootFlag(noteDirty); err != nil {
		return err
	}
	p.change(func() { p.marks.Dirty = false })
	return nil
}
