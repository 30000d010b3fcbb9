package tools

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/effective"
	"systole/crm/exit"
)

// wait waits until the cluster has nothing to do.
func (a *resourceCall) wait(p *program) error {
	client, err := p.client()
	if err != nil {
		return err
	}
	var limit time.Duration
	if a.timeout != "" {
		ms, ok := effective.Millis(a.timeout)
		if !ok {
			return exit.Errorf(exit.Usage, "%q is not a time; write 30s or a number of seconds", a.timeout)
		}
		limit = time.Duration(ms) * time.Millisecond
	}
	settled, err := client.Settle(p.Ctx, limit)
	switch {
	case err != nil:
		return source.Coded(err)
	case !settled.Settled:
		fmt.Fprintln(p.Err, "Pending actions:")
		for _, act := range settled.Pending {
			fmt.Fprintf(p.Err, "\t%s\n", act)
		}
		return exit.Errorf(exit.Timeout, textTimeout)
	}
	return nil
}

// restart stops a resource, waits, and starts it again.
func (a *resourceCall) restart(p *program) error {
	if _, err := p.client(); err != nil {
		return err
	}
	c, s, r, err := a.chosen(p)
	if err != nil {
		return err
	}
	if !r.IsActive() && len(slices.Collect(places(s, r))) == 0 {
		return exit.Errorf(exit.NoSuch, "%s is not running and so cannot be restarted", a.resource)
	}
	e, _ := change.Resource(c.Root(), r.BaseID)
	if e == nil {
		return exit.Errorf(exit.NoSuch, textNoResource, a.resource)
	}
	at := change.ResourceAttr("meta_attributes", e.ID(), "target-role").Aim(s.Evaluator().View, e, nil)
	had := change.Find(e, at)
	set := func(value string) error {
		return a.edit(p, func(root *cib.Element) (*cib.Element, error) {
			e, _ := change.Resource(root, r.BaseID)
			if e == nil {
				return nil, exit.Errorf(exit.NoSuch, textNoResource, a.resource)
			}
			if value == "" {
				changed, _, _ := change.Delete(e, at)
				return change.With(root, e, changed), nil
			}
			changed, _, _ := change.Set(e, at, value)
			return change.With(root, e, changed), nil
		})
	}
	if err := set("Stopped"); err != nil {
		return err
	}
	p.Printf("Waiting for %s to stop\n", a.resource)
	stopErr := a.wait(p)
	before := ""
	if len(had) > 0 {
		before = had[0].Value
	}
	// Whatever the wait said, the resource must not be left stopped.
	if err := (&resourceCall{resource: a.resource}).restore(context.WithoutCancel(p.Ctx), p, set, before); err != nil {
		return err
	}
	if stopErr != nil {
		return stopErr
	}
	p.Printf("Waiting for %s to start again\n", a.resource)
	return a.wait(p)
}

// restore puts target-role back, even after the user gave up waiting.
func (a *resourceCall) restore(ctx context.Context, p *program, set func(string) error, value string) error {
	old := p.Ctx
	p.Ctx = ctx
	defer func() { p.Ctx = old }()
	return set(value)
}
