package shell

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"systole/agents/mysql"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/consensus/wake"
	"systole/crm/service/database"
	"systole/crm/view/display"
)

// This file implements "crm database" for MariaDB and MySQL replicas. The daemon does the work; these commands show it.

func databaseCommands() []*Command {
	return []*Command{
		{Name: "compare", Args: "RESOURCE", Short: "Compare the tables of each replica with the primary's", Min: 1, Max: 1,
			Shows: Shows(databaseCompare, printDatabaseComparisons), Complete: Resources, Example: "crm database compare db",
			Long: "The database stays in service. A replica that differs cannot take over until it is rebuilt, or a later comparison finds it equal. " +
				"Only root may run the command. The exit status is 1 if tables differ, and 69 if some could not be compared."},
		{Name: "rebuild", Args: "RESOURCE NODE [--yes]", Short: "Replace a replica's data with a copy of the primary's, keeping the old files", Min: 2, Max: 2,
			Flags: func(fs *pflag.FlagSet) { fs.BoolP("yes", "y", false, "do not ask for confirmation") },
			Run:   databaseRebuild, Complete: ByPosition(Resources, Nodes), Example: "crm database rebuild db b",
			Long: "The primary stays in service. The command checks for room, shows the progress, and returns when the replica can take over. " +
				"If the server does not start on the copy, the old files return. " +
				"If you interrupt the command, the copy goes on; run it again to follow it. Only root may run it."},
	}
}

func databaseCompare(ctx context.Context, c *Call) (all []mysql.Comparison, exitStatus error) {
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	all, err = database.Ask[[]mysql.Comparison](ctx, client, database.Command{Task: mysql.TaskCompare, Resource: c.Args[0]})
	if err != nil {
		return nil, source.WithExitCode(err)
	}
	for _, found := range all {
		if len(found.Different) > 0 {
			return all, exit.With(exit.Error, ErrStatusOnly)
		}
		if found.Error != "" || len(found.Skipped) > 0 {
			exitStatus = exit.With(exit.Unavailable, ErrStatusOnly)
		}
	}
	return all, exitStatus
}

func printDatabaseComparisons(c *Call, all []mysql.Comparison) error {
	for _, found := range all {
		switch {
		case len(found.Different) > 0:
			c.IO.Printf("The data on %s differs from the primary's on %s; to replace it, run: crm database rebuild %s %[1]s\n", found.Replica, found.Primary, c.Args[0])
		case found.Error != "" || len(found.Skipped) > 0:
			c.IO.Printf("The data on %s could not be fully compared with the primary's on %s (equal tables: %d).\n", found.Replica, found.Primary, found.Equal)
		default:
			c.IO.Printf("The data on %s is the same as the primary's on %s (tables: %d).\n", found.Replica, found.Primary, found.Equal)
		}
		for _, t := range found.Different {
			c.IO.Printf("  %s\n", display.Folded(t.Table+": "+t.Reason))
		}
		for _, t := range found.Skipped {
			c.IO.Printf("  %s\n", display.Folded(t.Table+" was not compared: "+t.Reason))
		}
		if found.Error != "" {
			c.IO.Printf("  The comparison did not finish: %s\n", display.Folded(found.Error))
		}
	}
	return nil
}

func databaseRebuild(ctx context.Context, c *Call) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	r := rebuilding{Call: c, client: client, resource: c.Args[0], node: c.Args[1]}
	if r.node == "" {
		return c.ExtraArgError(r.node)
	}
	if err := c.checkNames(ctx, r.resource, r.node); err != nil {
		return err
	}
	if _, err := r.request(ctx, mysql.TaskPlan); err != nil {
		return err
	}
	if err := c.Confirm(ctx, fmt.Sprintf("Replace the data of %v with a copy of the primary's (y/n)? ", r)); err != nil {
		return err
	}
	return r.follow(ctx)
}

// rebuilding is one run of "crm database rebuild".
type rebuilding struct {
	*Call
	client         *api.Client
	resource, node string
}

func (r rebuilding) String() string { return r.resource + " on " + r.node }

func (r rebuilding) request(ctx context.Context, task mysql.Task) (mysql.Seeding, error) {
	progress, err := database.Ask[mysql.Seeding](ctx, r.client, database.Command{Task: task, Resource: r.resource, Node: r.node})
	if err != nil {
		return progress, fmt.Errorf("cannot rebuild %v: %w", r, source.WithExitCode(err))
	}
	return progress, nil
}

// stageTimeouts limits the wait in the stages that depend on the cluster. The other stages have no limit.
var stageTimeouts = map[mysql.Stage]time.Duration{mysql.StageReady: 2 * time.Minute, mysql.StageInstalled: time.Hour}

// follow starts the rebuild, and polls and prints its progress until it ends.
func (r rebuilding) follow(ctx context.Context) error {
	var last mysql.Seeding
	var lastChange time.Time
	for task := mysql.TaskRebuild; ; task = mysql.TaskProgress {
		progress, err := r.request(ctx, task)
		if err != nil {
			return err
		}
		if progress.Stage == "" || progress.String() != last.String() {
			if err := r.reportStage(ctx, progress); err != nil || progress.Stage == mysql.StageDone {
				return err
			}
			last, lastChange = progress, time.Now()
		}
		if timeout, bounded := stageTimeouts[progress.Stage]; bounded && time.Since(lastChange) > timeout {
			return exit.Errorf(exit.Timeout, `the copy is complete, but %v is not ready yet; the rebuild ends by itself once the instance runs, so see "crm health"`, r)
		}
		if !wake.Sleep(ctx, 250*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// reportStage prints a new stage, or returns the error of a failed one. At StageReady it also cleans up the resource's failures,
// because a replica that has failed to rejoin would otherwise stay stopped.
func (r rebuilding) reportStage(ctx context.Context, progress mysql.Seeding) error {
	switch progress.Stage {
	case "":
		why := cmp.Or(progress.Error, "the daemon there has no record of it any more")
		return fmt.Errorf(`the rebuild of %v has not finished: %s; see "crm health"`, r, display.Folded(why))
	case mysql.StageFailed:
		return fmt.Errorf("cannot rebuild %v, so its data is unchanged: %s", r, display.Folded(progress.Error))
	case mysql.StageDone:
		r.IO.Printf("Rebuilt %v. The old files are in %s there; delete them when you no longer need them.\n", r, progress.Old)
		return nil
	}
	r.IO.Printf("%s: %v\n", r.node, progress)
	if progress.Stage != mysql.StageReady {
		return nil
	}
	_, err := r.client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: r.resource, Node: r.node})
	return source.WithExitCode(err)
}
