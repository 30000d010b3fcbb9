package role

import (
	"context"
	"slices"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/errant"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
)

// This file decides whether the agent restarts replication that has stopped. It does not after a lasting SQL error, or if an
// administrator has stopped it.

// transientErrors are the SQL errors that a retry may cure: a full disk, a lock, a killed thread, a damaged relay log,
// and an errant transaction (one that was run on the replica itself) that has been removed since.
var transientErrors = []string{"3", "1021", "1026", "1114", "1205", "1213", "1317", "1927", "1594", "13121", errant.OutOfOrder}

// haltReason returns why replication is left stopped; nil if it is to be set up again.
func haltReason(now session.Replication, d dialect.Dialect, rebuilding string) error {
	switch {
	case now.ApplyError != "" && !now.Applying && !slices.Contains(transientErrors, now.ApplyErrno):
		return ocferr.NeedsAdminf("replication has stopped at an error (%s); repair the data and run %q, or %s",
			errant.WithoutQuery(now.ApplyError), dialect.StartReplica[d], rebuilding)
	case now.ApplyError != "", now.FetchError != "":
		return nil
	}
	return ocferr.NeedsAdminf("an administrator or a backup has stopped replication; run %q to continue", dialect.StartReplica[d])
}

// leaveHalted returns why as a warning. If both threads are stopped, received writes may be lost, so it also records StateOut.
func (o *Operation) leaveHalted(
	ctx context.Context, c *session.Session, now session.Replication, notes map[string]lineage.Note, why error,
) error {
	if now.Fetching || now.Applying {
		return why
	}
	return ocferr.Warnings(why, o.withdraw(ctx, c, notes, false))
}
