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

// beforeBranchEntry is called by the store before it applies an entry to the branch. It marks this machine as dirty if
// the entry is the result of an operation, an attribute or a cleanup, which the shared log will lack.
func (p *Loop) beforeBranchEntry(entry command.Entry) error {
	switch entry.Kind {
	case command.KindCIB, command.KindNode, command.KindTold: // configuration, membership, and events for users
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
	// Save first which resources are this machine's own (own.go). A daemon that restarts and finds the mark needs that
	// list.
	if err := p.saveOwnInstances(); err != nil {
		return err
	}
	err := p.setBootFlag(noteDirty) // a reboot clears it, because nothing runs here afterwards
	p.setAndWake(func() { p.marks.Dirty = err == nil })
	return err
}

// clearDirty commits what was changed on the last branch: the node attributes (attrChanges), and the configuration (the
// amendments). Then it deletes this machine's history from the log, and only then clears the mark.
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
	newest, _, err := p.cfg.Store.Tail() // the CIB at the end of the log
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

// reprobeTargetsEntries returns the entries that make the DC probe the targets of this machine's live migrations,
// because even one that has failed may have started the resource there. Only this machine's history records the
// migrations, so the entries must come before it is deleted.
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
// If the log wrongly has the machine as offline, they first mark it online. No DC would do that while it is dirty, and
// it is needed for two reasons: the history of a lost node cannot be deleted, and the DC does not wait for the probes
// of a node that has left.
func (p *Loop) deleteHistoryEntries(c *cib.CIB) (entries []command.Entry) {
	id := command.NodeID(c, p.cfg.Name)
	record := command.RecordOf(c, p.cfg.Name)
	logSaysNothingRuns := record.Silent()
	rightlyRecordedAsIdle := logSaysNothingRuns && len(p.cfg.Executor.Active()) == 0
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
	p.setAndWake(func() { p.marks.Dirty = false })
	return nil
}
