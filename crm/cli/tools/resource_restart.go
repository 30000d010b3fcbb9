package tools

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/wake"
	"systole/crm/control/restart"
	"systole/crm/planning/status"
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

// restart stops the resource with a mark in the configuration, and waits until it runs again. The daemons delete the mark, so
// the resource starts again whatever becomes of this program.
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
	var marks []string
	mark := func(root *cib.Element) (*cib.Element, error) {
		marked, err := stop(root)
		if err == nil {
			marks = newMarks(root, marked)
		}
		return marked, err
	}
	if _, _, err := p.src.Update(p.Ctx, source.Change{Client: "crm_resource"}, mark); err != nil {
		return err
	}
	if len(marks) == 0 {
		return exit.Errorf(exit.TempFail, "%s is already being restarted", a.resource)
	}
	isMarked := func(now *status.Status) bool { return restart.Without(now.Source, marks) != now.Source }
	p.Printf("Waiting for %s to stop\n", a.resource)
	notStopped := a.await(p, "stop", func(now *status.Status) string {
		if isMarked(now) && a.running(now) > 0 {
			return a.resource
		}
		return ""
	})
	if err := cmp.Or(notStopped, unmark(p, marks)); err != nil {
		return err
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

// newMarks returns the marks of a restart that after has, and before does not.
func newMarks(before, after *cib.Element) []string {
	old := restart.Marks(before.Child("configuration"))
	return slices.DeleteFunc(restart.Marks(after.Child("configuration")), func(id string) bool { return slices.Contains(old, id) })
}

// unmark returns when the marks are gone. It does not wait for a daemon to delete them, which would lengthen the outage, unless
// an ACL leaves it no choice.
func unmark(p *program, marks []string) error {
	edit := func(root *cib.Element) (*cib.Element, error) { return restart.Without(root, marks), nil }
	for {
		_, _, err := p.src.Update(p.Ctx, source.Change{Client: "crm_resource"}, edit)
		if exit.Of(err) != exit.InsufficientPriv || !wake.Sleep(p.Ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// marker is an edit that stops a resource for a restart.
type marker func(root *cib.Element) (*cib.Element, error)

// stopByTargetRole marks a resource, and each member that has its own target-role.
func stopByTargetRole(p *program, id string) marker {
	return func(root *cib.Element) (*cib.Element, error) {
		e, _ := change.Resource(root, id)
		if e == nil {
			return nil, exit.Errorf(exit.NoSuch, textNoResource, id)
		}
		membersWithRole := overriding(effective.Read(root, p.now), e, "meta_attributes", "target-role")
		for _, ownerID := range append(membersWithRole, id) {
			owner, _ := change.Resource(root, ownerID)
			root = change.With(root, owner, restart.WithStop(owner))
		}
		return root, nil
	}
}

// stopByBan stops a clone on one node.
func stopByBan(clone, node string) marker {
	ban := restart.Ban(change.SanitizeID(change.BanID(clone, node)), clone, node)
	return func(root *cib.Element) (*cib.Element, error) {
		section := root.Path("configuration", "constraints")
		if section.Find(ban.ID()) != nil {
			return root, nil
		}
		return change.With(root, section, section.Append(ban)), nil
	}
}
