package tools

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/rules"
	"systole/crm/status"
)

// edit commits a change of the CIB for crm_resource.
func (a *resourceCall) edit(p *program, f func(root *cib.Element) (*cib.Element, error)) error {
	_, _, err := p.src.Update(p.Ctx, source.Change{Client: "crm_resource"}, f)
	return err
}

// target is the resource an attribute goes to: the clone of a primitive for meta
// attributes that mean nothing on an instance.
func (a *resourceCall) target(p *program, root *cib.Element, name string) (*cib.Element, error) {
	e, in := change.Resource(root, a.resource)
	if e == nil {
		return nil, exit.Errorf(exit.NoSuch, textNoResource, a.resource)
	}
	if !a.meta || a.force || in == nil || in.Name() != "clone" && in.Name() != "master" || !slices.Contains([]string{"target-role", "is-managed", "maintenance"}, name) {
		return e, nil
	}
	if _, pair := effective.Read(root, p.now).Origin(e, "meta_attributes", name, nil); pair != nil {
		return e, nil
	}
	p.Printf("%s belongs to the whole of %s; with --force it is for %s alone\n", name, in.ID(), a.resource)
	return in, nil
}

func (a *resourceCall) setParameter(p *program, name string) error {
	if a.value == "" {
		return exit.Errorf(exit.Usage, "give the new value with -v")
	}
	var lines []string
	err := a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		lines = nil
		e, err := a.target(p, root, name)
		if err != nil {
			return nil, err
		}
		owners := []string{e.ID()}
		if a.recursive {
			owners = dependents(root, e.ID())
		}
		s := status.Unpack(root, p.now)
		for _, id := range owners {
			owner, _ := change.Resource(root, id)
			if owner == nil {
				continue
			}
			at := change.ResourceAttr(a.tag(), id, name)
			at.Set, at.ID = a.set, a.nvpair
			at = at.Aim(s.Evaluator().View, owner, a.where(s))
			isNew := len(change.Find(owner, at)) == 0
			changed, set, pair := change.Set(owner, at, a.value)
			root = change.With(root, owner, changed)
			line := fmt.Sprintf(textSet, id, pair)
			if isNew {
				line += " set=" + set
			}
			lines = append(lines, fmt.Sprintf("%s name=%s value=%s", line, name, a.value))
		}
		return root, nil
	})
	if err == nil && !a.quiet {
		for _, l := range lines {
			p.Println(l)
		}
	}
	return err
}

// setProperty changes an attribute of the resource's element itself: its class, type or description.
func (a *resourceCall) setProperty(p *program, name string) error {
	switch {
	case a.typ == "":
		return exit.Errorf(exit.NoSuch, "name the tag of the resource with -t, such as primitive")
	case a.value == "":
		return exit.Errorf(exit.NoSuch, "name the new value of %s with -v", name)
	}
	return a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		e, _ := change.Resource(root, a.resource)
		if e == nil || e.Name() != a.typ {
			return nil, exit.Errorf(exit.NoSuch, "there is no %s '%s'", a.typ, a.resource)
		}
		return change.With(root, e, e.With(name, a.value)), nil
	})
}

// dependents are a resource and all that is placed with it, directly or not.
func dependents(root *cib.Element, id string) []string {
	out := []string{id}
	for i := 0; i < len(out); i++ {
		for _, c := range model.Decode(root).Constraints {
			if l, ok := c.(*model.Colocation); ok && l.Primary == out[i] && !slices.Contains(out, l.Dependent) && !strings.HasPrefix(l.Score, "-") {
				out = append(out, l.Dependent)
			}
		}
	}
	return out
}

func (a *resourceCall) deleteParameter(p *program, name string) error {
	var gone change.Found
	var owner *cib.Element
	ok := false
	err := a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		e, err := a.target(p, root, name)
		if err != nil {
			return nil, err
		}
		owner = e
		at := change.ResourceAttr(a.tag(), e.ID(), name)
		at.Set, at.ID = a.set, a.nvpair
		s := status.Unpack(root, p.now)
		at, _ = at.InForce(s.Evaluator().View, e, a.where(s))
		var changed *cib.Element
		if changed, gone, ok = change.Delete(e, at); !ok {
			return root, nil
		}
		return change.With(root, e, changed), nil
	})
	if err == nil && ok && !a.quiet {
		p.Printf(textDeleted, owner.ID(), gone.Pair.ID(), name)
	}
	return err
}

// relocate is move and ban.
func (a *resourceCall) relocate(p *program, command string) error {
	var done change.Relocated
	err := a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		r := change.Relocation{Resource: a.resource, Node: a.node, Lifetime: a.lifetime, Promoted: a.promoted, Force: a.force}
		move := change.Move
		if command == "ban" {
			move = change.BanFrom
		}
		next, d, err := move(root, r, p.now)
		done = d
		if exit.Of(err) == exit.NoSuch {
			err = exit.With(exit.NoSuch, fmt.Errorf("%w\nError performing operation: No such object", err))
		}
		return next, err
	})
	if err != nil {
		return err
	}
	for _, n := range done.Notes {
		p.Println(n)
	}
	if done.Banned != "" && !a.quiet {
		what := "does not run"
		if done.Promoted {
			what = "is not promoted"
		}
		// crmsh knows this line by its first word, and keeps it to itself.
		p.Printf("WARNING: %s %s on %s, even with no other node left, until %s is deleted: crm_resource --clear --resource %[1]s\n",
			done.Resource, what, done.Banned, change.BanID(done.Resource, done.Banned))
	}
	return nil
}

func (a *resourceCall) clear(p *program) error {
	var ids []string
	err := a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		s := status.Unpack(root, p.now)
		everything := a.expired && a.resource == ""
		if _, err := found(s, a.resource); err != nil && !everything {
			return nil, err
		}
		c := change.Cleared{Resource: a.resource, Node: a.node, AnyPrefer: a.force}
		if a.expired {
			c.Expired = func(rule *cib.Element) bool {
				dates := slices.Collect(rule.Each("date_expression")) // the other condition names the node
				return len(dates) > 0 && rules.Eval(rule.WithChildren(dates...), rules.Facts{Now: p.now}).State == rules.Expired
			}
		}
		ids = nil // the edit may be tried again
		if !everything {
			root, ids = change.Clear(root, c)
			return root, nil
		}
		for e := range root.Path("configuration", "constraints").Each("rsc_location") {
			c.Resource = e.Get("rsc")
			next, gone := change.Clear(root, c)
			root, ids = next, append(ids, gone...)
		}
		return root, nil
	})
	if err == nil && !a.quiet {
		for _, id := range ids {
			p.Printf(textCleared, id)
		}
	}
	return err
}

func (a *resourceCall) remove(p *program) error {
	if a.typ == "" {
		return exit.Errorf(exit.NoSuch, "name the tag of the resource with -t, such as primitive")
	}
	base, err := p.src.Read(p.Ctx)
	if err != nil {
		return err
	}
	if e := base.FindID(a.resource); e == nil || e.Name() != a.typ {
		return exit.Errorf(exit.NoSuch, "there is no %s '%s'", a.typ, a.resource)
	}
	_, _, err = p.src.Write(p.Ctx, source.Change{Client: "crm_resource", Ops: []cib.Op{{Kind: cib.OpDelete, Section: "resources", Data: cib.New(a.typ, "id", a.resource)}}})
	return err
}

// cleanup forgets failures, refresh all history.
func (a *resourceCall) cleanup(p *program, refresh bool) error {
	if !p.src.Live() {
		_, s, err := p.state()
		if err != nil {
			return err
		}
		what := "all resources"
		if a.resource != "" {
			if _, err := found(s, a.resource); err != nil {
				return err
			}
			what = a.resource
		}
		fmt.Fprintf(p.Err, "%s on %s is not cleaned up: CIB_file is set, and a file has no daemon that could look\n", what, orAll(a.node))
		return nil
	}
	client, err := p.client()
	if err != nil {
		return err
	}
	r := api.ResourceRequest{Verb: api.ResourceCleanup, Resource: a.resource, Node: a.node, Operation: a.operation, Force: a.force}
	if refresh {
		r.Verb = api.ResourceRefresh
	}
	if ms, ok := effective.Millis(a.interval); ok {
		r.Interval = api.Millis(ms)
	}
	reply, err := client.Resource(p.Ctx, r)
	if err != nil {
		return source.Coded(err)
	}
	for _, d := range reply.Done {
		if a.resource == "" {
			break
		}
		p.Printf(textCleaned, d.Resource, d.Node)
	}
	if a.resource == "" || len(reply.Done) == 0 {
		what := "all resources"
		if a.resource != "" {
			what = a.resource
		}
		p.Printf(textCleaned, what, orAll(a.node))
	}
	return nil
}

func orAll(node string) string {
	if node == "" {
		return "all nodes"
	}
	return node
}

func (a *resourceCall) fail(p *program) error {
	if a.node == "" {
		return exit.Errorf(exit.Usage, "name the node with -N")
	}
	client, err := p.client()
	if err != nil {
		return err
	}
	_, err = client.Resource(p.Ctx, api.ResourceRequest{Verb: api.ResourceFail, Resource: a.resource, Node: a.node})
	return source.Coded(err)
}
