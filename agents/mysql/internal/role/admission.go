package role

import (
	"context"
	"fmt"
	"path/filepath"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file checks the settings of a server that is new to the clone, before anything is changed. A database that the
// cluster has already run is never refused by these checks.

// admit refuses the first start of a new clone's server if replication could not work.
func (o *Operation) admit(ctx context.Context, set optionfile.Settings) error {
	stoppedByAgent := o.op.Action != resources.ActionStart // a monitor is finishing a start, or restarting the server
	if stoppedByAgent || o.hasRunInClone() {
		return nil
	}
	notes, nodeAttrs, err := o.attrs.Notes(ctx) // a note is the replication record that a node has once it has joined the clone
	if err != nil || len(notes) > 0 {
		return err
	}
	if o.hidesExistingData(ctx) {
		return ocferr.Errorf(resources.ErrInstalled, "%s has datadir=%s, but the server would start on %s, which has "+
			"no tables: set the resource's datadir parameter", o.server.Config, set["datadir"], o.server.DataDir)
	}
	blocker := set.Conflict()
	if blocker == nil && !o.primary.Single {
		blocker = set.LinkBlocker(o.peers.Link(nodeAttrs))
	}
	if blocker == nil {
		return nil
	}
	return ocferr.Errorf(resources.ErrInstalled, "%w (check %s and the parameter additional_parameters)",
		blocker, o.server.Config)
}

// hidesExistingData reports whether the default datadir is empty, while the option file names a directory with tables.
func (o *Operation) hidesExistingData(ctx context.Context) bool {
	if o.op.Params["datadir"] != "" || o.server.HasTableFiles() || o.hasRunInClone() {
		return false
	}
	set, _ := o.server.Settings(ctx) // what cannot be read is for a start to report
	return dbserver.Server{DataDir: set["datadir"]}.HasTableFiles()
}

// hasRunInClone reports whether the data directory has the agent's password file or schema.
func (o *Operation) hasRunInClone() bool {
	dir := o.server.DataDir
	return disk.Exists(filepath.Join(dir, dbserver.LoginFile)) || disk.Exists(filepath.Join(dir, "systole"))
}

// checkTableNames fails if the primary has another lower_case_table_names, so that this server would not find its tables.
func (o *Operation) checkTableNames(
	ctx context.Context, c *session.Session, primary string, nodeAttrs attrs.NodeAttrs,
) error {
	const ask = "SELECT @@global.lower_case_table_names"
	ctx, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	own, err := c.Value(ctx, ask)
	if err != nil {
		return err
	}
	p := o.peers.Connect(o.peers.Address(primary, nodeAttrs))
	defer p.Close()
	theirs, err := p.Value(ctx, ask)
	if err != nil || own == theirs {
		return err
	}
	return fmt.Errorf("lower_case_table_names is %s on %s, but %s on %s: give %[2]s the primary's value",
		own, o.op.Node, theirs, primary)
}
