package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// How the administrator changes the configuration. Each change uses the function of the tool that does it.

// typo is a value that every agent refuses.
const typo = "10.0.0.300"

// service returns one of the configured services at random.
func (a *admin) service(ctx context.Context) (service, error) {
	c, err := a.read(ctx)
	if err != nil {
		return service{}, err
	}
	return some(a, configured(c)), nil
}

// setResource sets an attribute of a resource, if it is still there.
func setResource(root *cib.Element, id, tag, name, value string) *cib.Element {
	rsc, _ := change.Resource(root, id)
	if rsc == nil {
		return root
	}
	return change.SetResource(root, rsc, tag, name, value, time.Now())
}

func move(a *admin, ctx context.Context) (string, error) {
	s, err := a.service(ctx)
	if s.id == "" {
		return "", err
	}
	to := some(a, a.c.names())
	return s.id + " to " + to, a.edit(ctx, func(root *cib.Element) *cib.Element {
		root, _ = change.Clear(root, change.ClearFilter{Resource: s.id, AnyPrefer: true})
		return change.Prefer(root, change.Location{Resource: s.id, Node: to})
	})
}

func clear_(a *admin, ctx context.Context) (string, error) {
	s, err := a.service(ctx)
	if s.id == "" {
		return "", err
	}
	return s.id, a.edit(ctx, func(root *cib.Element) *cib.Element {
		root, _ = change.Clear(root, change.ClearFilter{Resource: s.id})
		return root
	})
}

func standby(a *admin, ctx context.Context) (string, error) { return a.nodeAttr(ctx, "standby", "on") }

func online(a *admin, ctx context.Context) (string, error) { return a.nodeAttr(ctx, "standby", "off") }

// nodeAttr sets a permanent attribute of some node.
func (a *admin) nodeAttr(ctx context.Context, name, value string) (string, error) {
	node := some(a, a.c.names())
	return fmt.Sprintf("%s of %s is %s", name, node, value), a.setNodeAttr(ctx, node, name, value)
}

func (a *admin) setNodeAttr(ctx context.Context, node, name, value string) error {
	return a.edit(ctx, func(root *cib.Element) *cib.Element {
		n := change.Node(root, node)
		if n == nil {
			return root
		}
		changed, _, _ := change.Set(n, change.NodeAttr(n.ID(), name, false), value)
		return change.With(root, n, changed)
	})
}

func maintenance(a *admin, ctx context.Context) (string, error) {
	return a.option(ctx, "maintenance-mode", "true")
}

func endMaintenance(a *admin, ctx context.Context) (string, error) {
	return a.option(ctx, "maintenance-mode", "false")
}

func quorumPolicy(a *admin, ctx context.Context) (string, error) {
	return a.option(ctx, "no-quorum-policy", some(a, []string{"stop", "stop", "freeze", "ignore", "demote", "suicide"}))
}

// option sets a cluster option.
func (a *admin) option(ctx context.Context, name, value string) (string, error) {
	return name + " is " + value, a.edit(ctx, func(root *cib.Element) *cib.Element { return change.SetProperty(root, name, value, time.Now()) })
}

func unmanage(a *admin, ctx context.Context) (string, error) { return a.managed(ctx, "false") }

func manage(a *admin, ctx context.Context) (string, error) { return a.managed(ctx, "true") }

func (a *admin) managed(ctx context.Context, value string) (string, error) {
	s, err := a.service(ctx)
	if s.id == "" {
		return "", err
	}
	return s.id + ": " + value, a.edit(ctx, func(root *cib.Element) *cib.Element {
		return setResource(root, s.id, "meta_attributes", "is-managed", value)
	})
}

func changeParameter(a *admin, ctx context.Context) (string, error) {
	s, err := a.service(ctx)
	if s.id == "" {
		return s.id, err
	}
	value := a.fresh(s.kind)
	return fmt.Sprintf("%s gets %s=%s", s.id, param[s.kind], value), a.edit(ctx, func(root *cib.Element) *cib.Element {
		return setResource(root, s.id, "instance_attributes", param[s.kind], value)
	})
}

func deleteByForce(a *admin, ctx context.Context) (string, error) {
	s, err := a.service(ctx)
	if s.id == "" {
		return "", err
	}
	return s.id, a.draft(ctx, func(d *clitext.Draft) error {
		_, err := d.Delete(s.id)
		return err
	})
}

// draft changes the configuration as crm configure does.
func (a *admin) draft(ctx context.Context, edit func(*clitext.Draft) error) error {
	var wrong error
	err := a.edit(ctx, func(root *cib.Element) *cib.Element {
		conf := root.Path("configuration")
		d := clitext.NewDraft(conf)
		if wrong = edit(d); wrong != nil {
			return root
		}
		return change.With(root, conf, d.Configuration())
	})
	return cmp.Or(wrong, err)
}

// makeAgain configures a deleted service again, with a new address, disk …
func makeAgain(a *admin, ctx context.Context) (string, error) {
	c, err := a.read(ctx)
	if err != nil {
		return "", err
	}
	now := configured(c)
	for _, s := range a.c.services {
		if !slices.ContainsFunc(now, func(n service) bool { return n.id == s.id }) {
			s.of = a.fresh(s.kind)
			return s.id, a.propose(ctx, api.Proposal{Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "resources", XML: s.xml()}}})
		}
	}
	return "", nil
}

// mistype gives a resource an invalid address.
func mistype(a *admin, ctx context.Context) (string, error) {
	s, err := a.service(ctx)
	if s.kind != address {
		return "", err
	}
	return fmt.Sprintf("%s gets %s=%s", s.id, param[s.kind], typo), a.edit(ctx, func(root *cib.Element) *cib.Element {
		return setResource(root, s.id, "instance_attributes", param[s.kind], typo)
	})
}

// spell writes the value of stonith-enabled in another way that means the same, sometimes in a new option set.
func spell(a *admin, ctx context.Context) (string, error) {
	fences := some(a, []string{"false", "False", "off", "NO", "n", "0"})
	if a.c.fencing {
		fences = some(a, []string{"true", "True", "ON", "yes", "Y", "1"})
	}
	if a.rng.IntN(2) == 0 {
		return a.option(ctx, "stonith-enabled", fences)
	}
	set := `<crm_config><cluster_property_set id="z` + fmt.Sprint(a.rng.IntN(3)) + `" score="` + fmt.Sprint(a.rng.IntN(10)) + `"><nvpair id="z-f" name="stonith-enabled" value="` + fences + `"/></cluster_property_set></crm_config>`
	return set, a.propose(ctx, api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, Section: "crm_config", XML: set, AllowCreate: true}}})
}

// putBack restores an old backup of the whole CIB, with its status, as "cibadmin --replace" and "pcs cluster cib-push"
// do. Sometimes it makes a backup instead. It keeps the clients' register, which the administrator does not own.
func putBack(a *admin, ctx context.Context) (string, error) {
	now, err := a.read(ctx)
	if err != nil {
		return "", err
	}
	if len(a.saved) == 0 || a.rng.IntN(3) == 0 {
		a.saved = append(a.saved, now)
		return "", nil
	}
	v := now.Version()
	expect := fmt.Sprintf("%d.%d", v.AdminEpoch, v.Epoch)
	v.Epoch++
	old := some(a, a.saved).WithVersion(v).Root()
	options := old.Path("configuration", "crm_config")
	kept := options.WithChildren(slices.DeleteFunc(slices.Clone(options.Children()), isRegister)...)
	for set := range now.Root().Path("configuration", "crm_config").Each("cluster_property_set") {
		if isRegister(set) {
			kept = kept.Append(set)
		}
	}
	return "whole", a.propose(ctx, api.Proposal{
		Operations:    []api.CIBOperation{{Op: api.OpReplace, XML: change.With(old, options, kept).String()}},
		ExpectVersion: expect, Origin: "cibadmin",
	})
}

func isRegister(set *cib.Element) bool { return set.ID() == "reg" }
