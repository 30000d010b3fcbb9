// Package livecluster implements [datastep.Cluster] for the running cluster.
//
// It changes the configuration with the packages that crm's commands use, so that the same safety checks apply. It never forces one.
package livecluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/admin/precheck"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/inquiry"
	"systole/crm/service/secret"
	"systole/crm/setup/template/datastep"
)

// Host returns this machine, as a member of the cluster that src reaches.
func Host(src *source.Source) datastep.Host {
	return datastep.Host{Cluster: cluster{src}, Programs: datastep.SystemPrograms{}, CopyAccounts: cluster{src}.copyAccounts}
}

type cluster struct{ src *source.Source }

func (c cluster) AnyNodeHas(ctx context.Context, attribute, value string) (bool, error) {
	doc, err := c.src.Read(ctx)
	if err != nil {
		return false, err
	}
	has := func(node effective.Attributes) bool { return node[attribute] == value }
	return slices.ContainsFunc(effective.Read(doc.Root(), time.Now()).Nodes(), has), nil
}

func (c cluster) MountPoints(ctx context.Context) (dirs []string, err error) {
	doc, err := c.src.Read(ctx)
	if err != nil {
		return nil, err
	}
	view := effective.Read(doc.Root(), time.Now())
	for _, r := range view.Resources() {
		if readiness.Mounts(r.Agent()) {
			dirs = append(dirs, readiness.MountPoint(r.Agent(), view.Params(r, nil)))
		}
	}
	return dirs, nil
}

func (c cluster) Secret(ctx context.Context, resource, parameter string) (string, error) {
	client, err := c.src.Client()
	if err != nil {
		return "", err
	}
	stored, err := secret.Admin{API: client}.Get(ctx, secret.Key{Resource: resource, Parameter: parameter})
	return string(stored.Value), source.WithExitCode(err)
}

// edit makes a changed copy of a CIB. It is called again after a conflict.
type edit func(root *cib.Element) (*cib.Element, error)

func (c cluster) commit(ctx context.Context, e edit) error {
	_, _, err := c.src.Update(ctx, source.Change{Client: "crm template"}, e)
	return err
}

// commitAndAwait is the equivalent of crm -w.
func (c cluster) commitAndAwait(ctx context.Context, e edit, goals ...goal.Goal) error {
	before, _, err := c.src.Update(ctx, source.Change{Client: "crm template"}, e)
	if err == nil {
		_, err = goal.Await(ctx, c.src, before.Root(), goals...)
	}
	return err
}

func withTargetRole(role string, resources ...string) edit {
	return func(root *cib.Element) (_ *cib.Element, err error) {
		for _, id := range resources {
			if root, err = change.WithMeta(root, id, "target-role", role, nil, time.Now()); err != nil {
				return nil, err
			}
		}
		return root, nil
	}
}

func (c cluster) Start(ctx context.Context, resources []string) error {
	return c.commitAndAwait(ctx, withTargetRole("Started", resources...), goal.AllOf(&resources, goal.Started))
}

func (c cluster) Stop(ctx context.Context, resources []string) error {
	return c.commitAndAwait(ctx, withTargetRole("Stopped", resources...), goal.AllOf(&resources, goal.Stopped))
}

func (c cluster) RequestStart(ctx context.Context, resources []string) error {
	return c.commit(ctx, withTargetRole("Started", resources...))
}

func (c cluster) StopFrom(ctx context.Context, member string) error {
	pause := func(root *cib.Element) (*cib.Element, error) {
		marked, err := change.WithMeta(root, member, catalog.PausedMeta, "true", nil, time.Now())
		if err != nil {
			return nil, err
		}
		return withTargetRole("Stopped", member)(marked)
	}
	return c.commitAndAwait(ctx, pause, goal.AllOf(&[]string{member}, goal.Stopped))
}

func (c cluster) Move(ctx context.Context, resource, node string) error {
	return c.commitAndAwait(ctx, func(root *cib.Element) (*cib.Element, error) {
		moved, _, err := change.Move(root, change.Relocation{Resource: resource, Node: node}, time.Now())
		switch {
		case exit.Of(err) == exit.Exists:
			return root, nil
		case err != nil:
			return nil, err
		}
		to := readiness.Destination{Resource: resource, Node: node}
		for _, b := range precheck.Blockers(ctx, c.src, inquiry.Case{Before: root, After: moved, Now: time.Now()}, false, to) {
			if b.Weight == readiness.Fatal {
				return nil, exit.Errorf(exit.Unsafe, "%s was not moved: %s", resource, b.Text)
			}
		}
		return moved, nil
	}, goal.MovedTo(resource, node))
}

func (c cluster) ClearMove(ctx context.Context, resource string) error {
	return c.commit(ctx, func(root *cib.Element) (*cib.Element, error) {
		cleared, _ := change.Clear(root, change.ClearFilter{Resource: resource})
		return cleared, nil
	})
}

func (c cluster) Delete(ctx context.Context, resources []string) error {
	return c.commit(ctx, func(root *cib.Element) (*cib.Element, error) {
		s := status.Unpack(root, time.Now())
		for _, id := range resources {
			if nodes := change.RunningOn(s, id); nodes != nil {
				return nil, exit.Errorf(exit.Unsafe, "%s is still running on %s", id, strings.Join(nodes, ", "))
			}
		}
		draft := clitext.NewDraft(root.Child("configuration"))
		_, err := draft.Delete(resources...)
		return change.With(root, root.Child("configuration"), draft.Configuration()), err
	})
}

func (c cluster) SetProperty(ctx context.Context, name, value string) error {
	return c.commit(ctx, func(root *cib.Element) (*cib.Element, error) {
		return change.SetProperty(root, name, value, time.Now()), nil
	})
}

func (c cluster) SetAttribute(ctx context.Context, node, name, value string) error {
	return c.commit(ctx, onNode(node, func(root, n *cib.Element) *cib.Element {
		return change.SetNodeAttribute(root, n, name, value, time.Now())
	}))
}

func (c cluster) DeleteAttribute(ctx context.Context, node, name string) error {
	return c.commitAndAwait(ctx, onNode(node, func(root, n *cib.Element) *cib.Element {
		return change.With(root, n, change.DeleteAll(n, change.NodeAttr(n.ID(), name, false)))
	}))
}

func onNode(name string, with func(root, node *cib.Element) *cib.Element) edit {
	return func(root *cib.Element) (*cib.Element, error) {
		node := change.Node(root, name)
		if node == nil {
			return nil, exit.Errorf(exit.NoSuch, "there is no node %q", name)
		}
		return with(root, node), nil
	}
}

func (c cluster) ClearTargetRole(ctx context.Context, members []string) error {
	return c.commit(ctx, func(root *cib.Element) (*cib.Element, error) {
		for _, id := range members {
			if member, _ := change.Resource(root, id); member != nil {
				root = change.With(root, member, withoutTargetRole(member))
			}
		}
		return root, nil
	})
}

// withoutTargetRole removes the meta attribute target-role, and the mark of a pause. It also removes a meta_attributes set that
// is left empty, which a later --update would mistake for a manual edit.
func withoutTargetRole(resource *cib.Element) *cib.Element {
	cleared := change.DeleteAll(resource, change.Attr{Tag: "meta_attributes", Name: "target-role"})
	cleared = change.DeleteAll(cleared, change.Attr{Tag: "meta_attributes", Name: catalog.PausedMeta})
	if cleared == resource {
		return resource
	}
	isEmptySet := func(e *cib.Element) bool {
		return e.Name() == "meta_attributes" && e.ID() != "" && len(e.Children()) == 0
	}
	return cleared.WithChildren(slices.DeleteFunc(slices.Clone(cleared.Children()), isEmptySet)...)
}
