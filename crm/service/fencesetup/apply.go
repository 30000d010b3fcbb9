package fencesetup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/service/operation"
	"systole/crm/service/secret"
	"systole/crm/view/lists"
)

// This file executes the plan of a fencing setup: it prepares the machines, tests the devices, sets DRBD's policy, stores the
// passwords, and commits the configuration. After a failure it undoes the steps in reverse order.

// ErrUncertain is the error of a commit that may have taken place.
var ErrUncertain = errors.New("it is not known whether fencing is on; run the command again")

// Apply carries the plan out. commit changes the configuration, and is the last change.
func (p *Plan) Apply(ctx context.Context, commit func(context.Context) error) error {
	steps := runnable(p.preparations, p.Machines, p.Person.Print)
	if p.ready != nil {
		steps = append(steps, operation.Step{Name: "wait for the machines", Do: p.ready})
	}
	steps = append(steps, operation.Step{Name: "test the devices", Do: p.test})
	steps = slices.Concat(steps, runnable(p.policies, p.Machines, p.Person.Print), p.passwordSteps())
	steps = append(steps, operation.Step{Name: "turn fencing on", Do: func(ctx context.Context) error {
		err := commit(ctx)
		if errors.Is(err, ErrUncertain) {
			return operation.Final(err) // fencing may now depend on the steps
		}
		return err
	}})
	if err := runOrUndo(ctx, steps); err != nil || p.committed == nil {
		return err
	}
	_, err := operation.Run(ctx, operation.Step{Name: "test the fencing", Do: p.committed})
	return err
}

// runOrUndo runs steps. Its error also describes the state that a failure has left.
func runOrUndo(ctx context.Context, steps []operation.Step) error {
	switch undoing, err := operation.Run(ctx, steps...); {
	case err == nil, errors.Is(err, ErrUncertain):
		return err
	case undoing.Errors != nil:
		return fmt.Errorf("%w\n%v\nthe configuration is unchanged; fix these errors, and run the command again", err, errors.Join(undoing.Errors...))
	case undoing.Tried > 0:
		return fmt.Errorf("%w\nall steps were undone, so nothing was changed", err)
	default:
		return fmt.Errorf("%w\nnothing was changed", err)
	}
}

// runnable prepares some steps for running. Ctrl-C ends the run after a step, because within one it could race with the undo.
func runnable(steps []Step, machines Machines, print func(line string)) (all []operation.Step) {
	for _, s := range steps {
		do := func(ctx context.Context) error {
			if err := s.run(context.WithoutCancel(ctx), machines); err != nil {
				return fmt.Errorf("could not %s: %w", s.What, err)
			}
			print("Done: " + s.String() + ".")
			return context.Cause(ctx)
		}
		all = append(all, operation.Step{Name: s.String(), Do: do, Undo: func(ctx context.Context) error { return s.reversed().run(ctx, machines) }})
	}
	return all
}

func (s Step) reversed() Step {
	back := Step{Node: s.Node, Do: s.Undo, Reloads: s.Reloads}
	for _, f := range s.Files {
		back.Files = append(back.Files, Edit{Path: f.Path, Before: f.After, After: f.Before})
	}
	return back
}

func (s Step) run(ctx context.Context, machines Machines) error {
	for _, f := range s.Files {
		if err := machines.Write(ctx, s.Node, f); err != nil {
			return err
		}
	}
	if s.Do.Name != "" {
		if _, err := machines.Run(ctx, s.Node, s.Do); err != nil {
			return err
		}
	}
	if s.Reloads {
		return reload(ctx, machines, s.Node)
	}
	return nil
}

// reload reloads a node's daemon. The old daemon cannot report the result, so reload polls until the new one does.
func reload(ctx context.Context, machines Machines, node string) error {
	if _, err := machines.Run(ctx, node, Script{Name: "reload"}); err != nil {
		return err
	}
	result := ""
	err := eventually(ctx, func() (err error) {
		result, err = machines.Run(ctx, node, Script{Name: "reload-result"})
		return err
	})
	if err == nil && result != "success" {
		return fmt.Errorf("systoled on %s has refused to reload; journalctl -u systoled there says why", node)
	}
	return err
}

// effectTimeout bounds the wait for a change to take effect. It is enough for a reload on a busy machine.
const effectTimeout = 2 * time.Minute

// eventually tries until there is no error, and otherwise returns the last one.
func eventually(ctx context.Context, try func() error) (err error) {
	wake.Within(ctx, effectTimeout, time.Second, func() bool {
		err = try()
		return err == nil
	})
	return err
}

func (p *Plan) passwordSteps() (all []operation.Step) {
	for _, d := range lists.Filter(p.Devices, Device.hasNewPassword) {
		store := func(ctx context.Context) error {
			result, err := p.Secrets.Set(context.WithoutCancel(ctx), secret.Change{Key: d.passwordKey(), Value: d.password})
			if err == nil && len(result.Late) > 0 {
				return fmt.Errorf("%s did not receive the password; crm cluster status shows whether it is online", result.Late[0])
			}
			return err
		}
		restore := func(ctx context.Context) error {
			_, err := p.Secrets.Set(ctx, secret.Change{Key: d.passwordKey(), Value: d.stored, Delete: len(d.stored) == 0})
			return err
		}
		all = append(all, operation.Step{Name: "store the password of " + d.ID, Do: store, Undo: restore})
	}
	return all
}
