package shell

import (
	"context"
	"fmt"
	"strconv"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// This file implements the commands manage, unmanage and maintenance, which stop and resume the management of resources.

// unmanageAttr is a meta attribute that stops the cluster from managing a resource: is-managed=false or
// maintenance=true. An administrator sets each for a reason, so a command about one attribute clears the other only
// with crm -F.
type unmanageAttr struct {
	name           string
	unmanagedValue bool   // the value that stops management
	undoCommand    string // the command that resumes it, with %s for the resource
}

var (
	isManagedAttr   = unmanageAttr{"is-managed", false, "crm resource manage %s"}
	maintenanceAttr = unmanageAttr{"maintenance", true, "crm resource maintenance %s off"}
)

// unmanages reports whether this value of the attribute stops management.
func (attr unmanageAttr) unmanages(value string) bool {
	truth, ok := cib.ParseBool(value)
	return ok && truth == attr.unmanagedValue
}

// setUnmanaged sets attr on the resources that words name. If on is true their management stops, and otherwise it resumes. A
// group's member that has itself been unmanaged stays so, unless crm -F resumes management. crm -F also deletes the conflicting
// attributes.
func (c *Call) setUnmanaged(ctx context.Context, words []string, attr unmanageAttr, on bool, conflicting ...unmanageAttr) error {
	keepsMemberValue := attr.unmanages
	if c.opts.force && !on {
		keepsMemberValue = nil
	}
	ids, after, err := c.changeEach(ctx, words, func(root *cib.Element, id string) (*cib.Element, error) {
		e, err := change.MetaOwner(root, id)
		if err != nil {
			return nil, err
		}
		for _, other := range conflicting {
			if c.opts.force {
				root = change.DropMeta(root, e.ID(), other.name)
			}
		}
		return change.WithMeta(root, id, attr.name, strconv.FormatBool(on == attr.unmanagedValue), keepsMemberValue, c.Now())
	}, nil)
	if !on {
		c.warnIfUnmanaged(after, ids)
	}
	return err
}

// warnIfUnmanaged warns of each setting that leaves one of the resources unmanaged. root may be nil.
func (sh *Shell) warnIfUnmanaged(root *cib.Element, ids []string) {
	if root == nil {
		return
	}
	s := status.Unpack(root, sh.Now())
	var warned []string
	for _, id := range ids {
		for _, p := range goal.Instances(s, id) {
			for _, why := range subtract(unmanagedReasons(s, p), warned) {
				sh.Warn("the cluster is not managing %s", why)
				warned = append(warned, why)
			}
		}
	}
}

// unmanagedReasons explains why a primitive is unmanaged. Each reason names the outermost resource with the setting.
func unmanagedReasons(s *status.Status, r *status.Resource) (why []string) {
	if s.Options.Maintenance {
		return []string{"any resources because maintenance mode is on; to turn it off, run crm maintenance off"}
	}
	for _, attr := range []unmanageAttr{isManagedAttr, maintenanceAttr} {
		if r.Managed || !attr.unmanages(r.Meta[attr.name]) {
			continue
		}
		origin := r
		for origin.Parent != status.NoRes && attr.unmanages(s.Resources[origin.Parent].Meta[attr.name]) {
			origin = &s.Resources[origin.Parent]
		}
		why = append(why, fmt.Sprintf("%s because the resource has %s=%t; to undo that setting, run %s", origin.BaseID, attr.name, attr.unmanagedValue, fmt.Sprintf(attr.undoCommand, origin.BaseID)))
	}
	return why
}

func resourceManage(ctx context.Context, c *Call) error {
	return c.setUnmanaged(ctx, c.Args, isManagedAttr, false, maintenanceAttr)
}

func resourceUnmanage(ctx context.Context, c *Call) error {
	return c.setUnmanaged(ctx, c.Args, isManagedAttr, true, maintenanceAttr)
}

func resourceMaintenance(ctx context.Context, c *Call) error {
	on, ok := true, true
	if len(c.Args) == 2 {
		on, ok = cib.ParseBool(c.Args[1])
	}
	if !ok {
		return exit.Errorf(exit.Usage, "expected on or off after the resource")
	}
	return c.setUnmanaged(ctx, c.Args[:1], maintenanceAttr, on, isManagedAttr)
}

// maintenance makes "crm maintenance on" or "off", for the named resources or else for the whole cluster.
func maintenance(on bool) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		if len(c.Args) > 0 {
			return c.setUnmanaged(ctx, c.Args, maintenanceAttr, on)
		}
		return c.update(ctx, "maintenance", func(root *cib.Element) (*cib.Element, error) {
			return change.SetProperty(root, "maintenance-mode", strconv.FormatBool(on), c.Now()), nil
		})
	}
}
