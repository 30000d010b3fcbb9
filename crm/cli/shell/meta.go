package shell

import (
	"context"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// This file sets meta attributes of resources, such as target-role for "crm resource start" and "stop".

// changeEach applies edit, in one commit, to each resource that words name. It returns their IDs and the new CIB, which
// is nil if nothing was committed. goalFor, if not nil, gives the goal that -w checks for each resource.
func (c *Call) changeEach(ctx context.Context, words []string, edit func(root *cib.Element, id string) (*cib.Element, error), goalFor func(id string) goal.Goal) (ids []string, after *cib.Element, err error) {
	var goals []goal.Goal
	if goalFor != nil {
		goals = append(goals, goal.AllOf(&ids, goalFor))
	}
	err = c.update(ctx, c.name, func(root *cib.Element) (_ *cib.Element, err error) {
		ids = expandNames(root, words)
		for _, id := range ids {
			if err = refuseInstance(root, id); err != nil {
				return nil, err
			}
			if _, err = mustExist(root, id); err != nil {
				return nil, err
			}
			if root, err = edit(root, id); err != nil {
				return nil, err
			}
		}
		after = root
		return root, nil
	}, goals...)
	if err != nil && exit.Of(err) != exit.Unsatisfied { // Unsatisfied: the change was committed, but -w found a missed goal
		return nil, nil, err
	}
	return ids, after, err
}

// setRole makes the command start, stop, promote or demote, which sets target-role.
func setRole(role string, goalFor func(id string) goal.Goal) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		ids, after, err := c.changeEach(ctx, c.Args, func(root *cib.Element, id string) (_ *cib.Element, err error) {
			if role == "Promoted" || role == "Unpromoted" {
				if id, err = promotable(root, id, c.Now()); err != nil {
					return nil, err
				}
			}
			return change.WithMeta(root, id, "target-role", role, nil, c.Now())
		}, goalFor)
		c.warnIfUnmanaged(after, ids)
		return err
	}
}

// promotable returns the id of the promotable clone that a resource is, or is in.
func promotable(root *cib.Element, id string, now time.Time) (string, error) {
	e, err := mustExist(root, id)
	if err != nil {
		return "", err
	}
	v := effective.Read(root, now)
	r, ok := v.Resource(e.ID())
	if !ok || !v.Promotable(r) {
		return "", exit.Errorf(exit.Usage, "%s is not promotable; only a clone with promotable=true has roles", id)
	}
	return r.Outermost().ID, nil
}
