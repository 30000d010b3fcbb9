package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/cli/verify"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/status"
	"systole/crm/tools"
)

// runningOn are the nodes a resource is active on.
func runningOn(root *cib.Element, id string, now time.Time) []string {
	return change.RunningOn(status.Unpack(root, now), id)
}

// mustExist refuses resources that are not configured, naming the nearest.
func mustExist(root *cib.Element, id string) (*cib.Element, error) {
	if e, _ := change.Resource(root, id); e != nil {
		return e, nil
	}
	return nil, exit.Errorf(exit.NoSuch, "there is no resource %q%s", id, didYouMean(id, resourceIDs(root)))
}

// setMeta sets a meta attribute of resources; of containers, members lose
// theirs, which would outweigh it.
func setMeta(comment, name, value string, rivals ...string) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		return c.update(ctx, comment, func(root *cib.Element) (*cib.Element, error) {
			for _, id := range c.args {
				var err error
				if root, err = withMeta(root, id, name, value, rivals, c.now()); err != nil {
					return nil, err
				}
			}
			return root, nil
		})
	}
}

func withMeta(root *cib.Element, id, name, value string, rivals []string, now time.Time) (*cib.Element, error) {
	e, err := mustExist(root, id)
	if err != nil {
		return nil, err
	}
	if _, in := change.Resource(root, id); in != nil && (in.Name() == "clone" || in.Name() == "master") {
		e = in // the instances of a clone have no will of their own
	}
	owner := e.ID()
	for _, p := range change.Primitives(e) {
		if p.ID() != owner {
			root = dropMeta(root, p.ID(), name)
		}
	}
	if e.Name() == "clone" || e.Name() == "master" {
		for _, c := range e.Children() {
			if c.Name() == "group" {
				root = dropMeta(root, c.ID(), name)
			}
		}
	}
	for _, r := range rivals {
		root = dropMeta(root, owner, r)
	}
	v := effective.Read(root, now)
	for _, r := range v.Resources() {
		if r.ID != owner && !slices.ContainsFunc(r.Within, func(outer *model.Resource) bool { return outer.ID == owner }) {
			continue
		}
		// A member may still have a value from its template or an id-ref, which only a value of its own overrides.
		if _, pair := v.Origin(r.Source, "meta_attributes", name, nil); r.ID != owner && (pair == nil || v.Meta(r)[name] == value) {
			continue
		}
		e, _ = change.Resource(root, r.ID)
		at := change.ResourceAttr("meta_attributes", r.ID, name)
		for set := range e.Each("meta_attributes") { // an existing set, if it holds always
			if set.Child("rule") == nil && set.ID() != "" {
				at.Default = set.ID()
				break
			}
		}
		changed, _, _ := change.Set(e, at.Aim(v, e, nil), value)
		root = change.With(root, e, changed)
	}
	return root, nil
}

// dropMeta takes a meta attribute of a resource away.
func dropMeta(root *cib.Element, id, name string) *cib.Element {
	e, _ := change.Resource(root, id)
	for {
		changed, _, ok := change.Delete(e, change.Attr{Tag: "meta_attributes", Name: name})
		if !ok {
			return root
		}
		root = change.With(root, e, changed)
		e = changed
	}
}

// promote and demote set the role of a promotable clone.
func setRole(comment, role string) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		return c.update(ctx, comment, func(root *cib.Element) (*cib.Element, error) {
			e, err := mustExist(root, c.args[0])
			if err != nil {
				return nil, err
			}
			v := effective.Read(root, c.now())
			r, ok := v.Resource(e.ID())
			if ok {
				r, _ = v.Resource(r.Outermost().ID)
			}
			if !ok || r.Kind != model.Clone || !effective.ReadClone(r.Resource, v.Meta(r), 0).Promotable {
				return nil, exit.Errorf(exit.Usage, "%s is not promotable; only a clone with promotable=true has roles", c.args[0])
			}
			return withMeta(root, r.ID, "target-role", role, nil, c.now())
		})
	}
}

func resourceMaintenance(ctx context.Context, c *call) error {
	value := "true"
	if len(c.args) == 2 {
		on, ok := onOff(c.args[1])
		if !ok {
			return exit.Errorf(exit.Usage, "write on or off after the resource")
		}
		value = fmt.Sprint(on)
	}
	c.args = c.args[:1]
	return setMeta("resource maintenance", "maintenance", value, "is-managed")(ctx, c)
}

// onOff reads a switch.
func onOff(s string) (on, ok bool) {
	switch strings.ToLower(s) {
	case "on", "true", "yes", "1", "y":
		return true, true
	case "off", "false", "no", "0", "n":
		return false, true
	}
	return false, false
}

// resourceTool runs crm_resource with the resource and node of the arguments.
func resourceTool(option string) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		args := []string{option}
		rest := slices.DeleteFunc(slices.Clone(c.args), func(a string) bool { return a == "force" })
		if len(rest) < len(c.args) || c.set.force {
			args = append(args, "--force")
		}
		names := append(slices.Clone(rest), "", "")
		if err := c.known(ctx, names[0], names[1]); err != nil {
			return err
		}
		if len(rest) > 0 {
			args = append(args, "--resource", rest[0])
		}
		if len(rest) > 1 {
			args = append(args, "--node", rest[1])
		}
		return c.change(ctx, "crm_resource", tools.CrmResource, args...)
	}
}

// resourceStatus lists resources, or says where some are.
func resourceStatus(ctx context.Context, c *call) error {
	if len(c.args) == 0 {
		return c.tool(ctx, "crm_resource", tools.CrmResource, "--list")
	}
	return resourceLocate(ctx, c)
}

func resourceLocate(ctx context.Context, c *call) error {
	ids := c.args
	if len(ids) == 0 {
		base, err := c.src.ReadLocal(ctx)
		if err != nil {
			return err
		}
		for _, e := range base.Section("resources").Children() {
			if cib.IsResource(e.Name()) {
				ids = append(ids, e.ID())
			}
		}
	}
	for _, id := range ids {
		if err := c.tool(ctx, "crm_resource", tools.CrmResource, "--locate", "--resource", id); err != nil {
			return err
		}
	}
	return nil
}

// resourceAttribute is param, meta and utilization.
func resourceAttribute(kind ...string) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		rsc, verb, name := c.args[0], c.args[1], c.args[2]
		args := append(slices.Clone(kind), "--resource", rsc)
		switch {
		case verb == "set" && len(c.args) == 4:
			tag := map[string]string{"": "instance_attributes", "--meta": "meta_attributes", "--utilization": "utilization"}[strings.Join(kind, "")]
			if err := c.fits(ctx, rsc, tag, name, c.args[3]); err != nil {
				return err
			}
			args = append(args, "--set-parameter", name, "--parameter-value="+c.args[3])
		case verb == "delete" && len(c.args) == 3:
			args = append(args, "--delete-parameter", name)
		case verb == "show" && len(c.args) == 3:
			args = append(args, "--get-parameter", name)
		default:
			return exit.Errorf(exit.Usage, "write RESOURCE set NAME VALUE, RESOURCE delete NAME, or RESOURCE show NAME")
		}
		return c.change(ctx, "crm_resource", tools.CrmResource, args...)
	}
}

// fits checks a new value of a resource as commit does: what makes no sense is a warning, what
// the agent cannot take an error.
func (sh *Shell) fits(ctx context.Context, rsc, tag, name, value string) error {
	base, err := sh.src.Read(ctx)
	if err != nil {
		return err
	}
	e, _ := change.Resource(base.Root(), rsc)
	if e == nil || sh.set.force {
		return nil // crm_resource says so
	}
	after := change.SetResource(base.Root(), e, tag, name, value, sh.now())
	before := verify.Check(ctx, base.Root(), sh.agents)
	fresh := slices.DeleteFunc(verify.Check(ctx, after, sh.agents), func(f verify.Finding) bool { return slices.Contains(before, f) })
	sh.warnings(fresh)
	if err = errors.Join(verify.Error(fresh), sh.taken(ctx, base.Root(), after)); err != nil {
		return exit.With(exit.Of(err), fmt.Errorf("%w\nnothing was changed; correct this, or do it anyway with crm -F", err))
	}
	return nil
}

// known refuses the names of a resource and a node that the cluster has nothing of, neither
// configured nor left over.
func (c *call) known(ctx context.Context, rsc, node string) error {
	base, err := c.src.ReadLocal(ctx)
	if err != nil {
		return err
	}
	s := status.Unpack(base.Root(), c.now())
	if _, ok := s.Node(node); node != "" && !ok {
		return exit.Errorf(exit.NoSuch, "there is no node %q%s", node, didYouMean(node, nodeNames(base.Root())))
	}
	if rsc != "" && change.FindResource(s, rsc) == nil {
		return exit.Errorf(exit.NoSuch, "there is no resource %q%s", rsc, didYouMean(rsc, resourceIDs(base.Root())))
	}
	return nil
}

// resourceSecret is secret.
func resourceSecret(ctx context.Context, c *call) error {
	return c.tool(ctx, "cibsecret", tools.Cibsecret, tools.SecretArgs(c.args)...)
}

// resourceFailcount is failcount show, set and delete.
func resourceFailcount(ctx context.Context, c *call) error {
	rsc, verb, node := c.args[0], c.args[1], c.args[2]
	if err := c.known(ctx, rsc, node); err != nil {
		return err
	}
	switch {
	case verb == "show" && len(c.args) == 3:
		return c.tool(ctx, "crm_failcount", tools.CrmFailcount, "-G", "-r", rsc, "-N", node)
	case verb == "delete" && len(c.args) == 3:
		return c.change(ctx, "crm_failcount", tools.CrmFailcount, "-D", "-r", rsc, "-N", node)
	case verb == "set" && len(c.args) >= 4:
		return c.setFailcount(ctx, rsc, node, c.args[3], c.args[4:])
	}
	return exit.Errorf(exit.Usage, "write RESOURCE show NODE, RESOURCE delete NODE, or RESOURCE set NODE VALUE [OPERATION [INTERVAL]]")
}

// setFailcount writes the fail count of the operation that has one, or of the one named.
func (c *call) setFailcount(ctx context.Context, rsc, node, value string, op []string) error {
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	attrs, err := client.Attrs(ctx, node, "")
	if err != nil {
		return source.Coded(err)
	}
	prefix := "fail-count-" + rsc + "#"
	var found []string
	for _, a := range attrs {
		if strings.HasPrefix(a.Name, prefix) {
			found = append(found, a.Name)
		}
	}
	name := ""
	switch {
	case len(op) > 0:
		ms := int64(0)
		if len(op) > 1 {
			var ok bool
			if ms, ok = effective.Millis(op[1]); !ok {
				return exit.Errorf(exit.Usage, "%q is not an interval; write it in seconds", op[1])
			}
		}
		name = fmt.Sprintf("%s%s_%d", prefix, op[0], ms)
	case len(found) == 1:
		name = found[0]
	case len(found) == 0:
		return exit.Errorf(exit.NoSuch, "%s has no fail count on %s; name the operation: failcount %s set %s %s monitor 10", rsc, node, rsc, node, value)
	default:
		return exit.Errorf(exit.Multiple, "%s has several fail counts on %s (%s); name the operation", rsc, node, strings.Join(found, ", "))
	}
	return source.Coded(client.UpdateAttr(ctx, api.AttrUpdate{Node: node, Name: name, Value: &value}))
}

// resourceRestart stops resources and starts them again.
func resourceRestart(ctx context.Context, c *call) error {
	for _, id := range c.args {
		if err := c.tool(ctx, "crm_resource", tools.CrmResource, "--restart", "--resource", id); err != nil {
			return err
		}
	}
	return nil
}

func resourceScores(ctx context.Context, c *call) error {
	base, err := c.src.ReadLocal(ctx)
	if err != nil {
		return err
	}
	return c.simulate(ctx, base.String(), []string{"-x", "-", "-s", "-U"})
}

// maintenanceMode sets the property that keeps the cluster off everything.
func maintenanceMode(value string) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		return c.update(ctx, "maintenance", func(root *cib.Element) (*cib.Element, error) {
			return change.SetProperty(root, "maintenance-mode", value, c.now()), nil
		})
	}
}
