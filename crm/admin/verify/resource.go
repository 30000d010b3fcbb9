package verify

import (
	"context"
	"maps"
	"slices"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/readiness"
	"systole/resources"
	"systole/resources/plaintext"
)

// This file checks each primitive against its agent's metadata: parameters, operations and meta attributes.

// resources runs the checks of this file on all resources. agents may be nil.
func (c *checker) resources(ctx context.Context, agents Agents) {
	c.attributes("rsc_defaults", "meta attribute", c.view.Config.ResourceDefaults, options.MetaAttributes())
	c.attributes("op_defaults", "operation attribute", c.view.Config.OpDefaults, options.OperationAttributes())
	for _, e := range c.order {
		r, understood := c.view.Resource(e.ID()) // schema validation reports a resource that is not understood
		if understood {
			c.attributes(e.ID(), "meta attribute", r.Meta, options.MetaAttributes())
			c.sameFiles(r)
			c.clientPorts(r)
		}
		switch e.Name() {
		case "primitive":
			if understood && r.Kind == model.Primitive {
				c.primitive(ctx, r, agents)
			}
		case "clone", "master", "group":
			if !slices.ContainsFunc(e.Children(), func(m *cib.Element) bool { return cib.IsResource(m.Name()) }) {
				c.add(cib.Error, e.ID(), "the %s has no resource; add one, or delete the %[1]s", e.Name())
			}
		}
	}
}

// sameFiles warns of invalid patterns in the meta attribute same-files.
func (c *checker) sameFiles(r effective.Resource) {
	for _, list := range c.view.Possible(r.Meta)[readiness.SameFiles] {
		setting := readiness.ReadSetting(list)
		for _, text := range slices.Concat(setting.Paths, setting.Except) {
			if _, err := readiness.ParsePattern(text); err != nil {
				c.add(cib.Warning, r.ID, "%s: %v", readiness.SameFiles, err)
			}
		}
	}
}

func (c *checker) clientPorts(r effective.Resource) {
	for _, list := range c.view.Possible(r.Meta)[readiness.ClientPage] {
		if _, _, err := readiness.ParsePages(list); err != nil {
			c.add(cib.Warning, r.ID, "%s: %v", readiness.ClientPage, err)
		}
	}
	for _, list := range c.view.Possible(r.Meta)[readiness.ClientPorts] {
		if _, err := readiness.ParsePorts(list); err != nil {
			c.add(cib.Warning, r.ID, "%s: %v", readiness.ClientPorts, err)
		}
	}
}

// attributes warns of each attribute in sets whose name is not in known.
func (c *checker) attributes(object, kind string, sets []*cib.Element, known []string) {
	for _, name := range slices.Sorted(maps.Keys(c.view.Possible(sets))) {
		if slices.Contains(known, name) {
			continue
		}
		if near := plaintext.Nearest(name, known); near != "" {
			c.add(cib.Warning, object, "%s %q is unknown; did you mean %s?", kind, name, near)
		} else {
			c.add(cib.Warning, object, "%s %q is unknown; the cluster ignores it", kind, name)
		}
	}
}

// primitive checks one primitive, including what it inherits from its template.
func (c *checker) primitive(ctx context.Context, r effective.Resource, agents Agents) {
	if lacksTemplate(c.view, r) {
		c.add(cib.Error, r.ID, "there is no rsc_template %q; define it, or use a different template", r.Template)
		return
	}
	id := r.Agent()
	c.operations(r)
	c.commands(r)
	if agents == nil {
		return
	}
	defer func(first int) { // all findings from here on depend on the installed agents
		for i := range c.found[first:] {
			c.found[first+i].Agent = true
		}
	}(len(c.found))
	m, err := agents.Metadata(ctx, id)
	switch {
	case exit.Of(err) == exit.NotInstalled:
		severity := cib.Error
		if id.Class != resources.ClassOCF && id.Class != resources.ClassStonith || agents.Elsewhere(ctx, id) {
			severity = cib.Warning
		}
		c.add(severity, r.ID, "%v", err)
		return
	case err != nil:
		c.add(cib.Warning, r.ID, "cannot check parameters: %v", err)
		return
	}
	c.parameters(r, m)
	c.unsupportedOperations(r, m)
	c.builtinReplacement(r, m)
}

// builtinReplacement warns where a built-in agent that replaces a missing script would behave differently.
func (c *checker) builtinReplacement(r effective.Resource, m *resources.Metadata) {
	for _, d := range m.DifferencesFrom(r.Agent()) {
		given := c.view.PossibleParams(r)
		if given[d.With] != nil && given[d.Without] == nil {
			c.add(cib.Warning, r.ID, "%s is not installed, and the built-in agent that replaces it differs: %s", d.Agent, d.Text)
		}
	}
}

// maxUnknownListed limits how many unknown parameters of one resource are listed. More than that usually have one cause.
const maxUnknownListed = 10

// parameters checks names, presence and values of parameters.
func (c *checker) parameters(r effective.Resource, m *resources.Metadata) {
	id, given, own := r.Agent(), c.view.PossibleParams(r), c.view.Possible(r.Params)
	known := map[string]*resources.Parameter{}
	for i := range m.Parameters {
		known[m.Parameters[i].Name] = &m.Parameters[i]
	}
	if id.Class == resources.ClassStonith {
		for _, p := range options.DeviceParameters() {
			known[p.Name] = &p
		}
		for _, name := range []string{"stonith-timeout", "provides", "crm_feature_set"} {
			known[name] = &resources.Parameter{Name: name, Type: resources.ParamString}
		}
	}
	if id.Class == resources.ClassSystemd || id.Class == resources.ClassLSB || id.Class == resources.ClassService {
		return // these take no parameters, and what is given is ignored
	}
	unknown := 0
	for _, name := range slices.Sorted(maps.Keys(given)) {
		p := known[name]
		if p == nil {
			if own[name] == nil { // a group's parameter may be meant for another member
				continue
			}
			unknown++
			if unknown > maxUnknownListed {
				continue
			}
			if near := plaintext.Nearest(name, slices.Collect(maps.Keys(known))); near != "" {
				c.add(cib.Error, r.ID, "%s has no parameter %q; did you mean %s?", id, name, near)
			} else {
				c.add(cib.Error, r.ID, "%s has no parameter %q; crm ra info %s lists the valid ones", id, name, id)
			}
			continue
		}
		for _, value := range given[name] {
			if err := p.Check(value); err != nil && p.Check(p.Default) == nil { // an invalid default means that the declared type is wrong
				c.add(cib.Warning, r.ID, "parameter %s: %v", name, err)
			}
		}
	}
	if more := unknown - maxUnknownListed; more > 0 {
		c.add(cib.Error, r.ID, "%d more parameters are not recognised by %s; crm ra info %s lists the valid ones", more, id, id)
	}
	for _, p := range m.Parameters { // a renamed parameter counts as given under either name
		_, hasNewName := given[p.Name]
		_, hasOldName := given[p.Replaces]
		if p.Replaces != "" && (hasNewName || hasOldName) {
			given[p.Name], given[p.Replaces] = nil, nil
		}
	}
	for _, p := range m.Parameters {
		if _, ok := given[p.Name]; p.Required && !ok && !suppliedByCluster(id, p.Name) {
			c.add(cib.Error, r.ID, "parameter %s is required by %s but missing; add params %s=…", p.Name, id, p.Name)
		}
	}
}

// suppliedByCluster reports whether the cluster itself passes this parameter to a fence agent.
func suppliedByCluster(id resources.AgentID, name string) bool {
	return id.Class == resources.ClassStonith && (name == "action" || name == "port" || name == "plug" || name == "nodename")
}

// operations runs the checks on operations that need no agent metadata.
func (c *checker) operations(r effective.Resource) {
	if clitext.OwnsOperations(r.Source) != nil && r.Source.Child("operations").Child("op") != nil {
		c.add(cib.Warning, r.ID, "the operations listed here are ignored, because the resource uses the operations of another resource ($id-ref); remove either the operations or the $id-ref")
	}
	for _, op := range r.Ops {
		for _, attr := range []string{"interval", "timeout"} {
			value := op.Source.Get(attr)
			if _, ok := effective.Millis(value); !ok && value != "" {
				c.reported[op.ID] = true
				c.add(cib.Error, r.ID, "op %s: %s %q is not a duration; use 10s, 5min or a number of seconds", op.Name, attr, value)
			}
		}
	}
}

// unsupportedOperations warns of operations that the agent does not have. The cluster itself starts and stops a fence device.
func (c *checker) unsupportedOperations(r effective.Resource, m *resources.Metadata) {
	for _, op := range r.Ops {
		name := op.Name
		runByCluster := r.Agent().Class == resources.ClassStonith && (name == "start" || name == "stop")
		if !runByCluster && !m.Offers(name) && name != "" {
			c.add(cib.Warning, r.ID, "op %s: the agent has no such action", name)
		}
	}
}
