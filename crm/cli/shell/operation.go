package shell

import (
	"context"
	"fmt"
	"slices"

	"github.com/peterh/liner"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/service/operation"
)

// BeginOperation waits until no other operation runs in the cluster, such as a drill or a template. It returns the context for the
// command's work, in which requests outlast a reload of the daemon, and the function that ends its turn. A dry run waits for nobody.
func (c *Call) BeginOperation(ctx context.Context) (_ context.Context, end func(), _ error) {
	if c.IO.Getenv(operation.Variable) != "" {
		return ctx, func() {}, nil
	}
	return c.JoinOperation(ctx, "")
}

// JoinOperation is like [Call.BeginOperation] for work that belongs to the operation with an ID. With "", it begins a new one.
func (c *Call) JoinOperation(ctx context.Context, id string) (_ context.Context, end func(), _ error) {
	client, err := c.Source.Client()
	if err != nil || c.opts.dryRun {
		return ctx, func() {}, err
	}
	ctx, end, err = operation.Begin(api.OutlastingReloads(ctx), operation.Request{
		Title: "crm " + c.name, Joins: id, Claim: operation.Through(client),
		Waiting: func(other operation.Record) { c.Info("waiting for %s", other) },
	})
	return ctx, end, source.WithExitCode(err)
}

// runMaybeAsJob runs a command with its unparsed arguments: in a job if it needs one, and otherwise in this process.
func (c *Call) runMaybeAsJob(ctx context.Context, command *Command, args []string) error {
	if !c.Source.Live() || c.opts.dryRun || command.NeedsJob == nil || !command.NeedsJob(c) {
		return command.Run(ctx, c)
	}
	session := []string{"--cib=live", "--socket=" + c.Source.Place().Path, fmt.Sprint("--force=", c.opts.force), fmt.Sprint("--wait=", c.opts.wait)}
	restoreTerminal := c.lendTerminal()
	status, isStarted := operation.StartJob(ctx, slices.Concat(session, command.path(), args))
	restoreTerminal()
	switch {
	case !isStarted:
		return command.Run(ctx, c)
	case status == 0:
		return nil
	case c.hasOneCommand || c.isInteractive:
		return exit.With(status, ErrReported)
	}
	return exit.Errorf(status, "%s has failed", c.name) // a script adds the line's number
}

// lendTerminal gives the terminal the mode that it had before an interactive session, so that a job can prompt.
func (sh *Shell) lendTerminal() (restore func()) {
	editing, err := liner.TerminalMode()
	if err != nil || sh.plainTerminal == nil {
		return func() {}
	}
	_ = sh.plainTerminal.ApplyMode() // at worst, an answer is not echoed
	return func() { _ = editing.ApplyMode() }
}

// Always is the [Command.NeedsJob] of a command that is an operation whatever its arguments are.
func Always(*Call) bool { return true }

// followsMove is the [Command.NeedsJob] of a planned move.
func followsMove(c *Call) bool { return c.Waits() && !c.forced() }
