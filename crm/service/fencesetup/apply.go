package fencesetup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/service/secret"
)

// This file executes the plan of a fencing setup: it prepares the machines, tests the devices, sets DRBD's policy, stores the
// passwords, and commits the configuration. After a failure it undoes the steps in reverse order.

// ErrUncertain is the error of a commit that may have taken place.
var ErrUncertain = errors.New("it is not known whether fencing is on; run the command again")

type applyRun struct {
	*Plan
	undos []undo
}

type undo struct {
	what string
	run  func(context.Context) error
}

// Apply carries the plan out. commit changes the configuration, and is the last change.
func (p *Plan) Apply(ctx context.Context, commit func(context.Context) error) error {
	a := &applyRun{Plan: p}
	for _, stage := range []func(context.Context) error{a.prepare, p.test, a.setPolicies, a.storePasswords, commit} {
		err := stage(ctx)
		if errors.Is(err, ErrUncertain) {
			return err // nothing is undone, because fencing may now depend on the steps
		}
		if err != nil {
			return fmt.Errorf("%w\n%s", err, a.undoAll(context.WithoutCancel(ctx)))
		}
	}
	if p.committed != nil {
		return p.committed(ctx)
	}
	return nil
}

func (a *applyRun) prepare(ctx context.Context) error {
	if err := a.runSteps(ctx, a.preparations); err != nil || a.ready == nil {
		return err
	}
	return a.ready(ctx)
}

func (a *applyRun) setPolicies(ctx context.Context) error { return a.runSteps(ctx, a.policies) }

// runSteps runs the steps, and records how to undo each. Ctrl-C does not cancel a running step, which could then race with its undo.
func (a *applyRun) runSteps(ctx context.Context, steps []Step) error {
	for _, s := range steps {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		a.undos = append(a.undos, undo{s.String(), func(ctx context.Context) error { return a.runStep(ctx, s.reversed()) }})
		if err := a.runStep(context.WithoutCancel(ctx), s); err != nil {
			return fmt.Errorf("could not %s: %w", s.What, err)
		}
		a.Person.Print("Done: " + s.String() + ".")
	}
	return nil
}

func (s Step) reversed() Step {
	back := Step{Node: s.Node, Do: s.Undo, Reloads: s.Reloads}
	for _, f := range s.Files {
		back.Files = append(back.Files, Edit{Path: f.Path, Before: f.After, After: f.Before})
	}
	return back
}

func (a *applyRun) runStep(ctx context.Context, s Step) error {
	for _, f := range s.Files {
		if err := a.Machines.Write(ctx, s.Node, f); err != nil {
			return err
		}
	}
	if s.Do.Name != "" {
		if _, err := a.Machines.Run(ctx, s.Node, s.Do); err != nil {
			return err
		}
	}
	if s.Reloads {
		return a.reload(ctx, s.Node)
	}
	return nil
}

// reload reloads a node's daemon. The old daemon cannot report the result, so reload polls until the new one does.
func (a *applyRun) reload(ctx context.Context, node string) error {
	if _, err := a.Machines.Run(ctx, node, Script{Name: "reload"}); err != nil {
		return err
	}
	result := ""
	err := eventually(ctx, func() (err error) {
		result, err = a.Machines.Run(ctx, node, Script{Name: "reload-result"})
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

func (a *applyRun) storePasswords(ctx context.Context) error {
	for _, d := range a.Devices {
		if !d.hasNewPassword() {
			continue
		}
		a.undos = append(a.undos, undo{"store the password of " + d.ID, func(ctx context.Context) error {
			_, err := a.Secrets.Set(ctx, secret.Change{Key: d.passwordKey(), Value: d.stored, Delete: len(d.stored) == 0})
			return err
		}})
		result, err := a.Secrets.Set(context.WithoutCancel(ctx), secret.Change{Key: d.passwordKey(), Value: d.password})
		if err != nil {
			return err
		}
		if len(result.Late) > 0 {
			return fmt.Errorf("%s did not receive the password; crm cluster status shows whether it is online", result.Late[0])
		}
	}
	return nil
}

// undoAll undoes the recorded steps, last first, and returns a message that describes the resulting state.
func (a *applyRun) undoAll(ctx context.Context) string {
	failures := ""
	for _, u := range slices.Backward(a.undos) {
		if err := u.run(ctx); err != nil {
			failures += fmt.Sprintf("could not undo %q: %v\n", u.what, err)
		}
	}
	switch {
	case failures != "":
		return failures + "the configuration is unchanged; fix these errors, and run the command again"
	case a.undos != nil:
		return "all steps were undone, so nothing was changed"
	}
	return "nothing was changed"
}
