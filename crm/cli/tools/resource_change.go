package tools

import (
	"cmp"
	"fmt"
	"slices"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/rules"
	"systole/crm/planning/status"
)

// This file implements crm_resource --set-property, --move, --ban, --clear, --delete, --cleanup, --refresh and --fail.

// edit commits a change of the CIB for crm_resource.
func (a *resourceCall) edit(p *program, f func(root *cib.Element) (*cib.Element, error)) error {
	notice := func(text string) { p.IO.Errorf("%s", text) }
	_, _, err := p.src.Update(p.Ctx, source.Change{Client: "crm_resource", Notice: notice}, f)
	return err
}

// setProperty changes an attribute of the resource's element itself: its class, type or description.
func (a *resourceCall) setProperty(p *program, name string) error {
	switch {
	case a.typ == "":
		return exit.Errorf(exit.NoSuch, "specify the resource's XML tag with -t, such as primitive")
	case a.value == "":
		return exit.Errorf(exit.NoSuch, "specify the new value of %s with -v", name)
	}
	return a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		e, _ := change.Resource(root, a.resource)
		if e == nil || e.Name() != a.typ {
			return nil, exit.Errorf(exit.NoSuch, "there is no %s '%s'", a.typ, a.resource)
		}
		return change.With(root, e, e.With(name, a.value)), nil
	})
}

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
	for _, o := range done.Blockers {
		fmt.Fprintf(p.Err, "%s: %s\n", p.Tool, o)
	}
	if done.Banned != "" && !a.quiet {
		what := "will not run"
		if done.Promoted {
			what = "will not be promoted"
		}
		// crmsh recognizes this line by its first word, and hides it.
		p.Printf("WARNING: %s %s on %s, even if no other node is available, until the constraint %s is deleted; to delete it, run: crm_resource --clear --resource %[1]s\n",
			done.Resource, what, done.Banned, done.BanID)
	}
	return nil
}

func (a *resourceCall) clear(p *program) error {
	var ids, kept []string
	err := a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		s := status.Unpack(root, p.now)
		allResources := a.expired && a.resource == ""
		if _, err := lookupResource(s, a.resource); err != nil && !allResources {
			return nil, err
		}
		c := change.ClearFilter{Resource: a.resource, Node: a.node, AnyPrefer: a.force, Promoted: a.promoted}
		if a.expired {
			c.Expired = func(rule *cib.Element) bool {
				dates := slices.Collect(rule.Each("date_expression")) // only the lifetime counts, not the rule's test of the node name
				return len(dates) > 0 && rules.Eval(rule.WithChildren(dates...), rules.Facts{Now: p.now}).State == rules.Expired
			}
		}
		ids = nil // the edit may be tried again
		if !allResources {
			if root, ids = change.Clear(root, c); ids == nil { // as in "crm resource clear", a release ban comes last
				bans := c
				bans.ReleaseBans = true
				root, ids = change.Clear(root, bans)
			}
			c.Promoted = false // find the constraints that only --promoted has spared, for a warning
			_, kept = change.Clear(root, c)
			return root, nil
		}
		for e := range root.Path("configuration", "constraints").Each("rsc_location") {
			c.Resource = e.Get("rsc")
			next, removed := change.Clear(root, c)
			root, ids = next, append(ids, removed...)
		}
		return root, nil
	})
	if err == nil && !a.quiet {
		for _, id := range ids {
			p.Printf(textCleared, id)
		}
		for _, id := range kept {
			fmt.Fprintf(p.Err, "%s: the constraint %s was not removed, because it applies to all roles; omit --promoted to remove it\n", p.Tool, id)
		}
	}
	return err
}

func (a *resourceCall) remove(p *program) error {
	if a.typ == "" {
		return exit.Errorf(exit.NoSuch, "specify the resource's XML tag with -t, such as primitive")
	}
	base, err := p.src.Read(p.Ctx)
	if err != nil {
		return err
	}
	if e := cib.FindID(base.Section("resources"), a.resource); e == nil || e.Name() != a.typ {
		return exit.Errorf(exit.NoSuch, "there is no %s '%s' among the resources", a.typ, a.resource)
	}
	_, _, err = p.src.Write(p.Ctx, source.Change{Client: "crm_resource", Ops: []cib.Op{{Kind: cib.OpDelete, Section: "resources", Data: cib.New(a.typ, "id", a.resource)}}})
	return err
}

// cleanup clears the failures of resources or, with refresh, their whole operation history.
func (a *resourceCall) cleanup(p *program, refresh bool) error {
	interval, err := parseFailureInterval(a.operation, a.interval)
	if err != nil {
		return err
	}
	what, where := cmp.Or(a.resource, "all resources"), cmp.Or(a.node, "all nodes")
	if !p.src.Live() {
		_, s, err := p.state()
		if err != nil {
			return err
		}
		if a.resource != "" {
			if _, err := lookupResource(s, a.resource); err != nil {
				return err
			}
		}
		fmt.Fprintf(p.Err, "%s on %s was not cleaned up: CIB_file is set, so there is no daemon to probe the resource\n", what, where)
		return nil
	}
	client, err := p.src.Client()
	if err != nil {
		return err
	}
	r := api.ResourceRequest{Verb: api.ResourceCleanup, Resource: a.resource, Node: a.node, Operation: a.operation, Interval: api.FromDuration(interval), Force: a.force}
	if refresh {
		r.Verb = api.ResourceRefresh
	}
	reply, err := client.Resource(p.Ctx, r)
	if err != nil {
		return source.WithExitCode(err)
	}
	if a.resource == "" || len(reply.Done) == 0 {
		p.Printf(textCleaned, what, where)
		return nil
	}
	for _, d := range reply.Done {
		p.Printf(textCleaned, d.Resource, d.Node)
	}
	return nil
}

func (a *resourceCall) fail(p *program) error {
	if a.node == "" {
		return exit.Errorf(exit.Usage, "specify the node with -N")
	}
	client, err := p.src.Client()
	if err != nil {
		return err
	}
	_, err = client.Resource(p.Ctx, api.ResourceRequest{Verb: api.ResourceFail, Resource: a.resource, Node: a.node})
	return source.WithExitCode(err)
}
