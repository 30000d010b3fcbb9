// Package livecluster implements [datastep.Cluster] for the running cluster.
//
// It reads the configuration and the secrets from the daemon. To start, stop, move or delete resources, it runs the crm
// command that an administrator would type, so that the same safety checks apply. It never forces one.
package livecluster

import (
	"context"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/readiness"
	"systole/crm/service/secret"
	"systole/crm/setup/template/datastep"
)

// Host returns this machine, as a member of the cluster that src reaches.
func Host(src *source.Source) datastep.Host {
	programs := datastep.SystemPrograms{}
	return datastep.Host{Cluster: cluster{src, programs}, Programs: programs}
}

type cluster struct {
	src      *source.Source
	programs datastep.Programs
}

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

func (c cluster) Start(ctx context.Context, resources []string) error {
	return c.crm(ctx, append([]string{"-w", "resource", "start"}, resources...)...)
}

func (c cluster) Stop(ctx context.Context, resources []string) error {
	return c.crm(ctx, append([]string{"-w", "resource", "stop"}, resources...)...)
}

func (c cluster) Move(ctx context.Context, resource, node string) error {
	return c.crm(ctx, "-w", "resource", "move", resource, node)
}

func (c cluster) RequestStart(ctx context.Context, resources []string) error {
	return c.crm(ctx, append([]string{"resource", "start"}, resources...)...)
}

func (c cluster) ClearMove(ctx context.Context, resource string) error {
	return c.crm(ctx, "resource", "clear", resource)
}

func (c cluster) StopFrom(ctx context.Context, member string) error {
	return c.crm(ctx, "-w", "resource", "meta", member, "set", "target-role", "Stopped")
}

func (c cluster) Delete(ctx context.Context, resources []string) error {
	return c.crm(ctx, append([]string{"configure", "delete"}, resources...)...)
}

// crm runs a crm command. The command is terminated if this process dies: it does not inherit the step's lock, so it could
// otherwise run concurrently with a repeated step.
func (c cluster) crm(ctx context.Context, args ...string) error {
	command := []string{"crm"}
	if place := c.src.Place(); place.Kind == source.Live && place.Path != "" {
		command = append(command, "--socket", place.Path)
	}
	_, err := c.programs.Run(ctx, datastep.Command{Args: append(command, args...), DieWithParent: true})
	return err
}

func (c cluster) ClearTargetRole(ctx context.Context, members []string) error {
	edit := func(root *cib.Element) (*cib.Element, error) {
		for _, id := range members {
			if member, _ := change.Resource(root, id); member != nil {
				root = change.With(root, member, withoutTargetRole(member))
			}
		}
		return root, nil
	}
	_, _, err := c.src.Update(ctx, source.Change{Client: "crm template"}, edit)
	return err
}

// withoutTargetRole removes the meta attribute target-role. It also removes a meta_attributes set that is left empty, which a
// later --update would mistake for a manual edit.
func withoutTargetRole(resource *cib.Element) *cib.Element {
	cleared := change.DeleteAll(resource, change.Attr{Tag: "meta_attributes", Name: "target-role"})
	if cleared == resource {
		return resource
	}
	isEmptySet := func(e *cib.Element) bool {
		return e.Name() == "meta_attributes" && e.ID() != "" && len(e.Children()) == 0
	}
	return cleared.WithChildren(slices.DeleteFunc(slices.Clone(cleared.Children()), isEmptySet)...)
}
