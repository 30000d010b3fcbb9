package shell

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/readiness"
)

// This file commits a planned move: a standby, a move or a ban. It first checks that the services could run on their
// new nodes. With -w (wait), it also follows the move, and undoes it if a service that worked before fails there.

// plannedMove is a change that sends services to other nodes.
type plannedMove struct {
	proposal
	// what names the change in a message, such as "the standby of a".
	what         string
	destinations []readiness.Destination // where the user has asked the services to go, if anywhere
	unchecked    bool                    // the argument "force" was given
	// undo takes the change back, and undoCommand tells the user how to. Without undo, the committed difference is
	// reverted.
	undo        func(context.Context) error
	undoCommand string
}

// errUndone is wrapped in the error of a move that has failed, and was taken out of the configuration again.
var errUndone = errors.New("was undone")

// commitMove checks a move, commits it, and undoes it if it fails.
func (c *Call) commitMove(ctx context.Context, m plannedMove) error {
	if m.unchecked || !c.checksMoves(ctx) {
		_, err := c.store(ctx, c.Source, m.proposal)
		return err
	}
	check := moveCheck{Call: c, destinations: m.destinations}
	var before, edited *cib.Element
	var watch *goal.MoveWatch // nil unless the command waits
	// The check is part of the edit, which is repeated after a conflict. So it judges the very configuration that is
	// changed, and of two commands that run at once, the second sees the move of the first.
	checked := m.proposal
	checked.edit = func(root *cib.Element) (_ *cib.Element, err error) {
		if edited, err = m.edit(root); err != nil {
			return nil, err
		}
		if err := check.run(ctx, root, edited); err != nil {
			return nil, err
		}
		before = root
		if c.Waits() && !c.opts.dryRun {
			watch = goal.WatchMove(ctx, c.Source, root, check.move)
		}
		return edited, nil
	}
	after, err := c.store(ctx, c.Source, checked)
	isCommitted := after != nil
	goalWasMissed := exit.Of(err) == exit.Unsatisfied
	hasOtherError := err != nil && !goalWasMissed
	followsMove := isCommitted && !hasOtherError && watch != nil && !check.acceptsOutage()
	if !followsMove {
		return err
	}
	failure, waitErr := watch.AwaitFailure(ctx, c.Source, goalWasMissed, m.goals...)
	if failure == "" {
		return errors.Join(err, waitErr)
	}
	if len(check.unprovenReleases()) > 0 {
		return exit.Errorf(exit.Unsatisfied, "%s; %s was not undone, because a newer release may have converted "+
			"the data. Repair the service where it is, or run %s if the old release can still read the data",
			failure, m.what, m.undoCommand)
	}
	if m.undo == nil {
		m.undo = func(ctx context.Context) error { return c.revert(ctx, before, edited) }
	}
	return c.undoMove(ctx, m, watch, failure)
}

// undoMove takes a failed move out of the configuration, and brings its services back. It always returns an error.
func (c *Call) undoMove(ctx context.Context, m plannedMove, watch *goal.MoveWatch, failure string) error {
	c.Warn("%s; undoing %s", failure, m.what)
	if err := m.undo(ctx); err != nil {
		return exit.Errorf(exit.Unsatisfied, "%s, and %s could not be undone: %v; run %s",
			failure, m.what, err, m.undoCommand)
	}
	undone := fmt.Errorf("%s %w, because %s", m.what, errUndone, failure)
	return exit.With(exit.Unsatisfied, errors.Join(undone, c.bringHome(ctx, watch)))
}

// undoOrigin is the name of an undo in the history of the configuration.
func (c *Call) undoOrigin() source.Change { return source.Change{Client: "crm " + c.name + " (undo)"} }

// revert takes back the difference between two configurations, and keeps what others have changed since.
func (c *Call) revert(ctx context.Context, before, after *cib.Element) error {
	back := cib.Diff(after.Child("configuration"), before.Child("configuration"))
	_, _, err := c.Source.Update(ctx, c.undoOrigin(), func(root *cib.Element) (*cib.Element, error) {
		conf, err := back.Apply(root.Child("configuration"))
		if err != nil {
			return nil, err
		}
		return withConfiguration(root, conf), nil
	})
	return err
}

// pinLifetime ends the constraints of bringHome if the command is killed.
const pinLifetime = 15 * time.Minute

// bringHome moves the services back to their old nodes, with temporary location constraints (pins). Undoing the change
// is not enough, because stickiness holds a service where it runs, even if it serves nobody there.
func (c *Call) bringHome(ctx context.Context, watch *goal.MoveWatch) error {
	away, err := watch.NotHome(ctx, c.Source)
	if err != nil || away == nil {
		return err
	}
	for _, home := range away { // the old node's mirror or replica may have to catch up first
		if err := goal.AwaitData(ctx, c.Source, home.Node, c.progress); err != nil {
			return err
		}
	}
	before, pinned, err := c.Source.Update(ctx, c.undoOrigin(), func(root *cib.Element) (*cib.Element, error) {
		for _, home := range away {
			root = change.Prefer(root, change.Location{
				Resource: home.Resource, Node: home.Node, Promoted: home.Promoted, Until: c.Now().Add(pinLifetime),
			})
		}
		return root, nil
	})
	if err != nil {
		return err
	}
	err = watch.AwaitHome(ctx, c.Source)
	unpinErr := c.revert(context.WithoutCancel(ctx), before.Root(), pinned.Root()) // even after Ctrl-C
	return errors.Join(err, unpinErr, c.Idle(ctx))
}

func (c *Call) progress(line string) { c.Info("%s", line) }
