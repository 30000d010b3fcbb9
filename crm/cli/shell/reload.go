package shell

import (
	"context"
	"fmt"
	"slices"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/resources"
)

// resourceReload implements "crm resource reload". It reloads one instance at a time and stops at the first failure, so
// that a bad configuration does not reach all instances of a clone.
func resourceReload(ctx context.Context, c *Call) error {
	name, node := c.Args[0], ""
	if len(c.Args) > 1 {
		node = c.Args[1]
	}
	targets, err := c.reloadTargets(ctx, name, node)
	if err != nil {
		return err
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	var unsupported error
	reloaded := false
	for _, t := range targets {
		_, err := client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceReload, Resource: t.Resource, Node: t.Node})
		err = source.WithExitCode(err)
		switch {
		case err == nil:
			reloaded = true
			fmt.Fprintf(c.IO.Out, "Reloaded %s on %s\n", t.Resource, t.Node)
		case exit.Of(err) == exit.Unimplemented:
			unsupported = err
		default:
			return exit.Errorf(exit.Of(err), "cannot reload %s on %s: %v", t.Resource, t.Node, err)
		}
	}
	if !reloaded {
		return exit.Errorf(exit.Unimplemented, "cannot reload %s: %v; to restart it instead, run: crm resource restart %[1]s", name, unsupported)
	}
	return nil
}

// reloadTargets returns the active primitives of a resource or tag, on node or, if node is "", on all nodes.
func (c *Call) reloadTargets(ctx context.Context, name, node string) ([]api.ResourceOnNode, error) {
	ids, err := c.resourcesNamed(ctx, []string{name})
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if err := c.checkNames(ctx, id, node); err != nil {
			return nil, err
		}
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	ids = append(ids, substitutesOf(effective.Read(base.Root(), c.Now()), ids...)...)
	targets := activePrimitives(status.Unpack(base.Root(), c.Now()), ids)
	where := ""
	if node != "" {
		targets = slices.DeleteFunc(targets, func(t api.ResourceOnNode) bool { return t.Node != node })
		where = " on " + node
	}
	if len(targets) == 0 {
		return nil, exit.Errorf(exit.NotRunning, "cannot reload %s: it is not running%s", name, where)
	}
	return targets, nil
}

// substitutesOf returns the resources that run the same servers as originals on other nodes; see [resources.InPlaceOf].
func substitutesOf(view *effective.View, originals ...string) (ids []string) {
	for _, r := range view.Resources() {
		if slices.Contains(originals, view.Params(r, nil)[resources.InPlaceOf]) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// activePrimitives returns each active primitive in the resources ids, once for each node that it runs on. An instance of a
// unique clone is named with its number ("ip:1"), and any other without.
func activePrimitives(s *status.Status, ids []string) (found []api.ResourceOnNode) {
	named := map[status.ResID]bool{}
	for i := range s.Resources { // parents come first
		r := &s.Resources[i]
		named[r.Index] = named[r.Parent] || slices.Contains(ids, r.ID) || slices.Contains(ids, r.BaseID)
		if !named[r.Index] || r.Kind != model.Primitive {
			continue
		}
		instance := r.BaseID
		if r.Unique {
			instance = r.ID
		}
		for _, n := range r.Active {
			found = append(found, api.ResourceOnNode{Resource: instance, Node: s.NameOf(n)})
		}
	}
	return found
}
