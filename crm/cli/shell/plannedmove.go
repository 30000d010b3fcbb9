package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/goal"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/service/operation"
)

// This file carries out a planned move: a standby, a move or a ban. It first checks that the services could run on their
// new nodes. With -w (wait), it also follows the move, and undoes it if a service that worked before fails there.

// plannedMove is a change that sends services to other nodes.
type plannedMove struct {
	proposal
	// what names the change in a message, such as "the standby of a".
	what         string
	destinations []readiness.Destination // where the user has asked the services to go, if anywhere
	unchecked    bool                    // the argument "force" was given
	watchFor     time.Duration           // how long the services must go on working
	// undo takes the change back, and undoCommand tells the user how to. Without undo, the committed difference is
	// reverted.
	undo        func(context.Context) error
	undoCommand string
}

// watchPause is the time between two verdicts while a move is watched. Each of them sends requests to the services.
const watchPause = 5 * time.Second

// errUndone is wrapped in the error of a move that has failed, and was taken out of the configuration again.
var errUndone = errors.New("was undone")

// moveRun is one planned move as an operation.
type moveRun struct {
	*Call
	plannedMove
	check          moveCheck
	before, edited *cib.Element    // the CIB before and after the commit
	watch          *goal.MoveWatch // nil unless the move is followed
	missedGoal     error           // what the commit has to report, unless a failure explains it
	notHome        error           // why an undo has not brought all services back
}

// commitMove checks a move, commits it, and undoes it if it fails.
func (c *Call) commitMove(ctx context.Context, m plannedMove) error {
	if m.unchecked || !c.checksMoves(ctx) {
		_, err := c.store(ctx, c.Source, m.proposal)
		return err
	}
	ctx, end, err := c.BeginOperation(ctx)
	if err != nil {
		return err
	}
	defer end()
	r := &moveRun{Call: c, plannedMove: m, check: moveCheck{Call: c, destinations: m.destinations}}
	if !c.Waits() || c.opts.dryRun {
		return r.commit(ctx)
	}
	// The user is asked first, because the steps may outlast the terminal.
	if base, err := c.Source.Read(ctx); err != nil {
		return err
	} else if _, err := r.checkedEdit(ctx, base.Root()); err != nil {
		return err
	}
	return operation.Outlast(api.OutlastingReloads(ctx), r.run, func() exit.Code {
		c.Warn(`%s goes on, and is undone if it fails; "crm status" shows its progress`, m.what)
		return exit.Error
	})
}

func (r *moveRun) run(ctx context.Context) error {
	undoing, err := operation.Run(ctx,
		operation.Step{Name: r.what, Do: r.commit, Undo: r.takeBack},
		operation.Step{Name: "see that the services work", Do: r.verify},
	)
	switch {
	case undoing.Tried == 0:
		return err
	case undoing.Errors != nil:
		return exit.Errorf(exit.Unsatisfied, "%v, and %v; run %s", err, undoing.Errors[0], r.undoCommand)
	}
	return exit.With(exit.Unsatisfied, errors.Join(fmt.Errorf("%s %w, because %v", r.what, errUndone, err), r.notHome))
}

// checkedEdit makes the change, and checks it. The commit repeats it after a conflict, so the check judges the very
// configuration that is changed.
func (r *moveRun) checkedEdit(ctx context.Context, root *cib.Element) (_ *cib.Element, err error) {
	if r.edited, err = r.plannedMove.edit(root); err != nil {
		return nil, err
	}
	r.before = root
	return r.edited, r.check.run(ctx, root, r.edited)
}

func (r *moveRun) commit(ctx context.Context) error {
	checked := r.proposal
	checked.edit = func(root *cib.Element) (*cib.Element, error) {
		edited, err := r.checkedEdit(ctx, root)
		if err == nil && r.Waits() && !r.opts.dryRun && !r.check.acceptsOutage() {
			r.watch = goal.WatchMove(ctx, r.Source, root, r.check.move)
		}
		return edited, err
	}
	after, err := r.store(ctx, r.Source, checked)
	if isCommitted := after != nil; isCommitted && r.watch != nil && exit.Of(err) == exit.Unsatisfied {
		r.missedGoal = err
		return nil
	}
	return operation.Final(err)
}

// verify waits for the verdict. Its error is final unless the move is to be undone.
func (r *moveRun) verify(ctx context.Context) error {
	if r.watch == nil {
		return nil
	}
	failure, err := r.watch.AwaitFailure(ctx, r.Source, r.missedGoal != nil, r.goals...)
	for end := time.Now().Add(r.watchFor); time.Now().Before(end) && len(r.check.move.Starts) > 0; {
		if failure != "" || err != nil || r.missedGoal != nil {
			break
		}
		wake.Sleep(ctx, min(watchPause, time.Until(end))) // the next call reports a cancellation
		failure, err = r.watch.AwaitFailure(ctx, r.Source, false, r.goals...)
	}
	if failure == "" {
		if err = errors.Join(r.missedGoal, err); err == nil {
			r.infoEach(r.watch.Unverified())
		}
		return operation.Final(err)
	}
	unproven := r.check.unproven
	hasRun := func(u readiness.Unproven) bool { return r.watch.MayHaveStarted(u.Resource, u.Node) }
	if i := slices.IndexFunc(unproven, hasRun); i >= 0 {
		return operation.Final(exit.Errorf(exit.Unsatisfied, "%s; %s was not undone, because %s may have converted its data: %s. "+
			"Repair the service where it is. If the old release can still read the data, go back with: %s",
			failure, r.what, unproven[i].Resource, unproven[i].Why, r.commandToGoBack(unproven[i].Resource)))
	}
	r.Warn("%s; undoing %s", failure, r.what)
	return errors.New(failure)
}

// commandToGoBack returns the command that brings a server back to its old node, past any ban of the older release.
func (r *moveRun) commandToGoBack(id string) string {
	home, hasHome := r.watch.HomeOf(id)
	if !hasHome {
		return r.undoCommand
	}
	return fmt.Sprintf("%s && crm resource move --force %s %s", r.undoCommand, home.ID, home.Node)
}

// takeBack takes a failed move out of the configuration, and brings its services back.
func (r *moveRun) takeBack(ctx context.Context) (err error) {
	if r.undo != nil {
		err = r.undo(ctx)
	} else {
		err = r.revert(ctx, r.before, r.edited)
	}
	if err == nil {
		r.notHome = r.watch.BringHome(ctx, r.Source, r.commitUndo, r.progress)
	}
	return err
}

// undoOrigin is the name of an undo in the history of the configuration.
func (c *Call) undoOrigin() source.Change { return source.Change{Client: "crm " + c.name + " (undo)"} }

// commitUndo is the [goal.Commit] of an undo.
func (c *Call) commitUndo(ctx context.Context, edit func(*cib.Element) (*cib.Element, error)) error {
	_, _, err := c.Source.Update(ctx, c.undoOrigin(), edit)
	return err
}

// revert takes back the difference between two configurations, and keeps what others have changed since.
func (c *Call) revert(ctx context.Context, before, after *cib.Element) error {
	back := cib.Diff(after.Child("configuration"), before.Child("configuration"))
	return c.commitUndo(ctx, func(root *cib.Element) (*cib.Element, error) {
		conf, err := back.Apply(root.Child("configuration"))
		if err != nil {
			return nil, err
		}
		return withConfiguration(root, conf), nil
	})
}

func (c *Call) progress(line string) { c.Info("%s", line) }
