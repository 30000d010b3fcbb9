package shell

import (
	"context"
	"fmt"
	"strconv"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/exit"
	"systole/crm/status"
)

// unmanageAttr is a meta attribute that keeps the cluster's hands off a resource. Somebody has set it for a reason, so
// a command about one hold ends another only if it is forced.
type unmanageAttr struct {
	name           string
	unmanagedValue bool   // the value that does so
	undoCommand    string // the command that ends it, with %s for the resource
}

var (
	unmanaged     = unmanageAttr{"is-managed", false, "crm resource manage %s"}
	inMaintenance = unmanageAttr{"maintenance", true, "crm resource maintenance %s off"}
)

// unmanages says whether a value of the attribute holds.
func (h unmanageAttr) unmanages(value string) bool {
	truth, ok := cib.ParseBool(value)
	return ok && truth == h.unmanagedValue
}

// setUnmanaged begins or ends a hold on resources. With crm -F it takes the rivals away, and ending it also ends that of members.
func (c *Call) setUnmanaged(ctx context.Context, words []string, h unmanageAttr, on bool, conflicting ...unmanageAttr) error {
	spare := h.unmanages
	if c.opts.force && !on {
		spare = nil
	}
	ids, after, err := c.changeEach(ctx, words, func(root *cib.Element, id string) (*cib.Element, error) {
		e, err := metaOwner(root, id)
		if err != nil {
			return nil, err
		}
		for _, other := range conflicting {
			if c.opts.force {
				root = dropMeta(root, e.ID(), other.name)
			}
		}
		return withMeta(root, id, h.name, strconv.FormatBool(on == h.unmanagedValue), spare, c.Now())
	}, nil)
	if !on {
		c.warnIfUnmanaged(after, ids)
	}
	return err
}

// warnIfUnmanaged names what keeps the cluster's hands off the resources. root may be nil.
func (sh *Shell) warnIfUnmanaged(root *cib.Element, ids []string) {
	if root == nil {
		return
	}
	s := status.Unpack(root, sh.Now())
	var warned []string
	for _, id := range ids {
		for _, p := range primitivesIn(s, id) {
			for _, why := range subtract(unmanagedReasons(s, p.instances[0]), warned) {
				sh.Warn("the cluster is not managing %s", why)
				warned = append(warned, why)
			}
		}
	}
}

// unmanagedReasons says who is held by what, and how that ends, for a primitive and the resources around it.
func unmanagedReasons(s *status.Status, r *status.Resource) (why []string) {
	if s.Options.Maintenance {
		return []string{"any resources because maintenance mode is on; to turn it off, run crm maintenance off"}
	}
	for _, h := range []unmanageAttr{unmanaged, inMaintenance} {
		if r.Managed || !h.unmanages(r.Meta[h.name]) {
			continue
		}
		origin := r
		for origin.Parent != status.NoRes && h.unmanages(s.Resources[origin.Parent].Meta[h.name]) {
			origin = &s.Resources[origin.Parent]
		}
		why = append(why, fmt.Sprintf("%s because the resource has %s=%t; to undo that setting, run %s", origin.BaseID, h.name, h.unmanagedValue, fmt.Sprintf(h.undoCommand, origin.BaseID)))
	}
	return why
}

func resourceManage(ctx context.Context, c *Call) error {
	return c.setUnmanaged(ctx, c.Args, unmanaged, false, inMaintenance)
}

func resourceUnmanage(ctx context.Context, c *Call) error {
	return c.setUnmanaged(ctx, c.Args, unmanaged, true, inMaintenance)
}

func resourceMaintenance(ctx context.Context, c *Call) error {
	on, ok := true, true
	if len(c.Args) == 2 {
		on, ok = cib.ParseBool(c.Args[1])
	}
	if !ok {
		return exit.Errorf(exit.Usage, "expected on or off after the resource")
	}
	return c.setUnmanaged(ctx, c.Args[:1], inMaintenance, on, unmanaged)
}

// maintenance is maintenance on and off, of the resources named or else of the whole cluster.
func maintenance(on bool) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		if len(c.Args) > 0 {
			return c.setUnmanaged(ctx, c.Args, inMaintenance, on)
		}
		return c.update(ctx, "maintenance", func(root *cib.Element) (*cib.Element, error) {
			return change.SetProperty(root, "maintenance-mode", strconv.FormatBool(on), c.Now()), nil
		})
	}
}
