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

// hold is a meta attribute that keeps the cluster's hands off a resource. Somebody has set it for a reason, so
// a command about one hold ends another only if it is forced.
type hold struct {
	name    string
	holding bool   // the value that does so
	ends    string // the command that ends it, with %s for the resource
}

var (
	unmanaged     = hold{"is-managed", false, "crm resource manage %s"}
	inMaintenance = hold{"maintenance", true, "crm resource maintenance %s off"}
)

// is says whether a value of the attribute holds.
func (h hold) is(value string) bool {
	truth, ok := cib.ParseBool(value)
	return ok && truth == h.holding
}

// setHold begins or ends a hold on resources. With crm -F it takes the rivals away, and ending it also ends that of members.
func (c *Call) setHold(ctx context.Context, words []string, h hold, on bool, rivals ...hold) error {
	spare := h.is
	if c.set.force && !on {
		spare = nil
	}
	ids, after, err := c.changeEach(ctx, words, func(root *cib.Element, id string) (*cib.Element, error) {
		e, err := owner(root, id)
		if err != nil {
			return nil, err
		}
		for _, rival := range rivals {
			if c.set.force {
				root = dropMeta(root, e.ID(), rival.name)
			}
		}
		return withMeta(root, id, h.name, strconv.FormatBool(on == h.holding), spare, c.Now())
	}, nil)
	if !on {
		c.warnOfHolds(after, ids)
	}
	return err
}

// warnOfHolds names what keeps the cluster's hands off the resources. root may be nil.
func (sh *Shell) warnOfHolds(root *cib.Element, ids []string) {
	if root == nil {
		return
	}
	s := status.Unpack(root, sh.Now())
	var said []string
	for _, id := range ids {
		for _, p := range partsOf(s, id) {
			for _, why := range missing(holdsOn(s, p.instances[0]), said) {
				sh.Warn("the cluster is not managing %s", why)
				said = append(said, why)
			}
		}
	}
}

// holdsOn says who is held by what, and how that ends, for a primitive and the resources around it.
func holdsOn(s *status.Status, r *status.Resource) (why []string) {
	if s.Options.Maintenance {
		return []string{"any resources because maintenance mode is on; to turn it off, run crm maintenance off"}
	}
	for _, h := range []hold{unmanaged, inMaintenance} {
		if r.Managed || !h.is(r.Meta[h.name]) {
			continue
		}
		origin := r
		for origin.Parent != status.NoRes && h.is(s.Resources[origin.Parent].Meta[h.name]) {
			origin = &s.Resources[origin.Parent]
		}
		why = append(why, fmt.Sprintf("%s because the resource has %s=%t; to undo that setting, run %s", origin.BaseID, h.name, h.holding, fmt.Sprintf(h.ends, origin.BaseID)))
	}
	return why
}

func resourceManage(ctx context.Context, c *Call) error {
	return c.setHold(ctx, c.Args, unmanaged, false, inMaintenance)
}

func resourceUnmanage(ctx context.Context, c *Call) error {
	return c.setHold(ctx, c.Args, unmanaged, true, inMaintenance)
}

func resourceMaintenance(ctx context.Context, c *Call) error {
	on, ok := true, true
	if len(c.Args) == 2 {
		on, ok = cib.ParseBool(c.Args[1])
	}
	if !ok {
		return exit.Errorf(exit.Usage, "expected on or off after the resource")
	}
	return c.setHold(ctx, c.Args[:1], inMaintenance, on, unmanaged)
}

// maintenance is maintenance on and off, of the resources named or else of the whole cluster.
func maintenance(on bool) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		if len(c.Args) > 0 {
			return c.setHold(ctx, c.Args, inMaintenance, on)
		}
		return c.update(ctx, "maintenance", func(root *cib.Element) (*cib.Element, error) {
			return change.SetProperty(root, "maintenance-mode", strconv.FormatBool(on), c.Now()), nil
		})
	}
}
