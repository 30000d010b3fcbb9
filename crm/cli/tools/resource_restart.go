package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/status"
)

// This file implements crm_resource --wait and --restart.

// wait waits until the cluster has nothing to do.
func (a *resourceCall) wait(p *program) error {
	client, err := p.src.Client()
	if err != nil {
		return err
	}
	settled, err := client.Settle(p.Ctx, a.timeout)
	switch {
	case err != nil:
		return source.WithExitCode(err)
	case !settled.Settled:
		fmt.Fprintln(p.Err, "Pending actions:")
		for _, act := range settled.Pending {
			fmt.Fprintf(p.Err, "\t%s\n", act)
		}
		return exit.Errorf(exit.Timeout, textTimeout)
	}
	return nil
}

// temporaryStop is the configuration change that stops a resource for a restart, and the change that undoes it.
type temporaryStop struct {
	apply, revert func(root *cib.Element) (*cib.Element, error)
}

// restart stops the resource through a configuration change, waits, and then undoes the change.
func (a *resourceCall) restart(p *program) error {
	_, s, r, err := a.target(p)
	if err != nil {
		return err
	}
	active := a.running(s)
	switch {
	case active == 0 && a.node != "":
		return exit.Errorf(exit.NoSuch, "%s is not running on %s and so cannot be restarted there", a.resource, a.node)
	case active == 0:
		return exit.Errorf(exit.NoSuch, "%s is not running and so cannot be restarted", a.resource)
	}
	if _, err := p.src.Client(); err != nil {
		return err
	}
	stop := stopByTargetRole(p, r.BaseID)
	top := &s.Resources[s.Top(r.Index)] // the outermost group, clone or bundle, or the resource itself
	// While a two-node cluster waits for a lost peer, target-role stops the resource only on this node, and a ban is refused.
	if st, ok := p.src.WaitingPair(p.Ctx); ok {
		a.node = cmp.Or(a.node, st.Node)
		if a.node != st.Node {
			return exit.Errorf(exit.Quorum, "%s cannot be restarted on %s. %s", a.resource, a.node, st.Pair.Sentence)
		}
	} else if a.node != "" && (top.Kind == model.Clone || top.Kind == model.Bundle) {
		stop = stopByBan(top.ID, a.node)
	}
	if _, _, err := p.src.Update(p.Ctx, source.Change{Client: "crm_resource"}, stop.apply); err != nil {
		return err
	}
	p.Printf("Waiting for %s to stop\n", a.resource)
	err = a.await(p, "stop", func(now *status.Status) string {
		if a.running(now) > 0 {
			return a.resource
		}
		return ""
	})
	// The resource must never be left stopped, even if the wait has failed or was interrupted.
	_, _, revertErr := p.src.Update(context.WithoutCancel(p.Ctx), source.Change{Client: "crm_resource"}, stop.revert)
	if err != nil || revertErr != nil {
		return errors.Join(revertErr, err)
	}
	p.Printf("Waiting for %s to start again\n", a.resource)
	return a.await(p, "start again", func(now *status.Status) string { return a.notRestarted(s, now, top.ID) })
}

// running counts the active primitives of the resource: those on the node, if one is named.
func (a *resourceCall) running(s *status.Status) (active int) {
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Kind != model.Primitive || !partOf(s, r, a.resource) {
			continue
		}
		for _, n := range r.Active {
			if a.node == "" || s.Nodes[n].Name == a.node {
				active++
			}
		}
	}
	return active
}

// notRestarted returns a primitive that has fewer healthy instances than before the restart, or "". It covers the whole
// top-level resource, because a restart also stops the later members of a group.
func (a *resourceCall) notRestarted(before, after *status.Status, top string) (id string) {
	for i := range before.Resources {
		r := &before.Resources[i]
		if r.Kind != model.Primitive || !r.IsActive() || !partOf(before, r, top) {
			continue
		}
		want := working(before, r.BaseID)
		if partOf(before, r, a.resource) {
			want = max(want, 1)
		}
		if working(after, r.BaseID) < want {
			return r.BaseID
		}
	}
	return ""
}

// working counts the instances of a primitive that run and have not failed.
func working(s *status.Status, id string) (n int) {
	for i := range s.Resources {
		if r := &s.Resources[i]; r.BaseID == id && r.IsActive() && (!r.Failed || r.FailureIgnored) {
			n++
		}
	}
	return n
}

// await waits until the cluster is idle. It then calls unfinished, and fails if that returns the ID of a resource.
func (a *resourceCall) await(p *program, what string, unfinished func(*status.Status) string) error {
	if err := a.wait(p); err != nil {
		return err
	}
	c, err := p.src.Read(p.Ctx)
	if err != nil {
		return err
	}
	if id := unfinished(status.Unpack(c.Root(), p.now)); id != "" {
		return exit.Errorf(exit.Error, "%s did not %s; run crm explain %[1]s to see why", id, what)
	}
	return nil
}

// stopByTargetRole sets target-role=Stopped on a resource, and on each member that has its own target-role.
func stopByTargetRole(p *program, id string) temporaryStop {
	type savedRole struct {
		owner    string
		at       change.Attr    // where target-role was set
		previous []change.Found // its earlier value, if it had one
	}
	var changed []savedRole
	return temporaryStop{
		apply: func(root *cib.Element) (*cib.Element, error) {
			changed = nil // the edit may be tried again
			e, _ := change.Resource(root, id)
			if e == nil {
				return nil, exit.Errorf(exit.NoSuch, textNoResource, id)
			}
			membersWithRole := overriding(effective.Read(root, p.now), e, "meta_attributes", "target-role")
			for _, ownerID := range append(membersWithRole, id) {
				owner, _ := change.Resource(root, ownerID)
				targetRole := change.ResourceAttr("meta_attributes", ownerID, "target-role")
				at := targetRole.Target(effective.Read(root, p.now), owner, nil)
				changed = append(changed, savedRole{ownerID, at, change.Find(owner, at)})
				next, _, _ := change.Set(owner, at, "Stopped")
				root = change.With(root, owner, next)
			}
			return root, nil
		},
		revert: func(root *cib.Element) (*cib.Element, error) {
			for _, f := range changed {
				owner, _ := change.Resource(root, f.owner)
				if owner == nil { // deleted meanwhile
					continue
				}
				next, _, _ := change.Delete(owner, f.at)
				if len(f.previous) > 0 {
					next, _, _ = change.Set(owner, f.at, f.previous[0].Value)
				}
				root = change.With(root, owner, next)
			}
			return root, nil
		},
	}
}

// stopByBan stops a clone on one node with a ban. The ban has its own ID, so that reverting it does not remove a user's ban. If
// the tool is killed before it reverts, crm_resource --clear removes the ban.
func stopByBan(clone, node string) temporaryStop {
	ban := cib.New("rsc_location", "id", change.SanitizeID(change.BanID(clone, node)+"-restart"), "rsc", clone, "node", node, "score", "-INFINITY")
	setBans := func(bans ...*cib.Element) func(*cib.Element) (*cib.Element, error) {
		return func(root *cib.Element) (*cib.Element, error) {
			section := root.Path("configuration", "constraints")
			others := slices.DeleteFunc(slices.Clone(section.Children()), func(e *cib.Element) bool { return e.ID() == ban.ID() })
			return change.With(root, section, section.WithChildren(append(others, bans...)...)), nil
		}
	}
	return temporaryStop{apply: setBans(ban), revert: setBans()}
}
