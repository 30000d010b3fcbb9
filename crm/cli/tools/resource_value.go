package tools

import (
	"fmt"

	"systole/crm/admin/change"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/planning/status"
)

// This file prints the values of a resource for crm_resource --get-parameter and --get-property.

// getParameter prints the effective value of a parameter, meta attribute or utilization attribute.
func (a *resourceCall) getParameter(p *program, name string) error {
	c, s, err := p.state()
	if err != nil {
		return err
	}
	v := s.Evaluator().View
	r, ok := v.Resource(a.resource)
	if !ok {
		return exit.Errorf(exit.NoSuch, textNoResource, a.resource)
	}
	values := map[string]string{}
	switch {
	case a.set != "" || a.nvpair != "":
		e, _ := change.Resource(c.Root(), a.resource)
		for _, f := range change.Find(e, a.attr(a.resource, name, true)) {
			values[name] = f.Value
		}
	case a.meta:
		values = v.Meta(r)
	case a.utilization:
		values = v.Utilization(r.Resource)
	default:
		values = v.Params(r, a.ruleAttributes(s))
	}
	value, ok := values[name]
	return a.printAttribute(p, "attributes", name, value, ok)
}

// ruleAttributes returns the node attributes for evaluating rules: those of --node, or of a node that runs the resource.
func (a *resourceCall) ruleAttributes(s *status.Status) effective.Attributes {
	if a.meta || a.utilization { // their rules cannot refer to a node
		return nil
	}
	if n, ok := s.Node(a.node); ok {
		return n.Attributes
	}
	for i := range s.Resources {
		if r := &s.Resources[i]; (r.ID == a.resource || r.BaseID == a.resource) && r.IsActive() {
			return s.Nodes[s.CurrentNode(r.Index)].Attributes
		}
	}
	return nil
}

// getProperty prints an attribute of the resource's element itself.
func (a *resourceCall) getProperty(p *program, name string) error {
	c, err := p.src.Read(p.Ctx)
	if err != nil {
		return err
	}
	e, _ := change.Resource(c.Root(), a.resource)
	if e == nil {
		return exit.Errorf(exit.NoSuch, textNoResource, a.resource)
	}
	value, ok := e.Lookup(name)
	return a.printAttribute(p, "properties", name, value, ok)
}

// printAttribute prints one value; kind is the name of the list that holds it in XML.
func (a *resourceCall) printAttribute(p *program, kind, name, value string, ok bool) error {
	if !ok {
		if p.XML != nil {
			return exit.Errorf(exit.OK, textNotFound, name, a.resource)
		}
		fmt.Fprintf(p.Err, textNotFound+"\n", name, a.resource)
		return nil // Pacemaker 2.1.5 exits with status 0 here
	}
	if p.XML != nil {
		p.XML.List(kind, cib.Attr{Name: name, Value: value})
		return nil
	}
	p.Println(value)
	return nil
}

// tag returns the XML tag of the attribute set that --meta or --utilization selects.
func (a *resourceCall) tag() string {
	switch {
	case a.meta:
		return "meta_attributes"
	case a.utilization:
		return "utilization"
	}
	return "instance_attributes"
}
