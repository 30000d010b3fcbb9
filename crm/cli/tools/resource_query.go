package tools

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/view/display"
)

// This file implements crm_resource --list, --list-raw, --query-xml and --locate, in Pacemaker's output formats.

// state reads this node's copy of the CIB, and computes the cluster state from it.
func (p *program) state() (*cib.CIB, *status.Status, error) {
	c, err := p.src.ReadLocal(p.Ctx)
	if err != nil {
		return nil, nil, err
	}
	return c, status.Unpack(c.Root(), p.now), nil
}

func lookupResource(s *status.Status, id string) (*status.Resource, error) {
	if r := change.FindResource(s, id); r != nil {
		return r, nil
	}
	return nil, exit.Errorf(exit.NoSuch, textNoResource, id)
}

// partOf reports whether a resource is the one with the id, an instance of it, or inside of it.
func partOf(s *status.Status, r *status.Resource, id string) bool {
	return r.ID == id || r.BaseID == id || r.Parent != status.NoRes && partOf(s, &s.Resources[r.Parent], id)
}

// target returns the CIB, the cluster state, and the resource that --resource names.
func (a *resourceCall) target(p *program) (*cib.CIB, *status.Status, *status.Resource, error) {
	c, s, err := p.state()
	if err != nil {
		return nil, nil, nil, err
	}
	r, err := lookupResource(s, a.resource)
	return c, s, r, err
}

func (a *resourceCall) list(p *program) error {
	_, s, err := p.state()
	if err != nil {
		return err
	}
	if a.resource != "" {
		if _, err := lookupResource(s, a.resource); err != nil {
			return err
		}
	}
	v := resourceView(s, a.resource)
	if p.XML != nil {
		for _, e := range v.Elements() {
			p.XML.Add(e)
		}
		return nil
	}
	var b bytes.Buffer
	if err := v.Text(&b); err != nil {
		return err
	}
	for line := range strings.Lines(b.String()) {
		p.Printf("%s", withoutNodes(s, line))
	}
	return nil
}

// withoutNodes removes the node names from a primitive's line. crm_mon shows them, but crm_resource does not.
func withoutNodes(s *status.Status, line string) string {
	head, state, ok := strings.Cut(line, ":\t ")
	if !ok {
		return line
	}
	words := strings.Split(strings.TrimSuffix(state, "\n"), " ")
	words = slices.DeleteFunc(words, func(w string) bool { _, isNode := s.Node(w); return isNode })
	return head + ":\t " + strings.Join(words, " ") + "\n"
}

// resourceView shows resources only, stopped ones too.
func resourceView(s *status.Status, id string) *display.View {
	return &display.View{Status: s, Updated: s.Now, Options: display.Options{Show: display.ShowResources, Inactive: true, Resource: id, Location: time.Local}}
}

func (a *resourceCall) listRaw(p *program) error {
	_, s, err := p.state()
	if err != nil {
		return err
	}
	var items []cib.Attr
	for i := range s.Resources {
		if r := &s.Resources[i]; r.Kind == model.Primitive && len(r.Children) == 0 {
			items = append(items, cib.Attr{Name: "resource", Value: r.ID})
		}
	}
	if p.XML != nil {
		p.XML.List("resource names", items...)
		return nil
	}
	for _, i := range items {
		p.Println(i.Value)
	}
	return nil
}

// queryXML prints the state and the XML of a resource.
func (a *resourceCall) queryXML(p *program, expanded bool) error {
	c, s, r, err := a.target(p)
	if err != nil {
		return err
	}
	e, _ := change.Resource(c.Root(), r.BaseID)
	if e == nil {
		e = cib.New("primitive", "id", a.resource)
	}
	if expanded && r.Config != nil && r.Config.Source != nil {
		e = r.Config.Source
	}
	if p.XML != nil {
		p.XML.Add(cib.New("resource_config").Append(stateElements(s, r)...).Append(cib.New("xml").WithText(e.String())))
		return nil
	}
	if !a.quiet && r.Kind != model.Group {
		p.Printf("%s", stateLines(s, r, a.resource))
	}
	if expanded && r.Instance != "" {
		e = e.With("clone", r.Instance)
	}
	p.Printf(textXML, e)
	return nil
}

// stateElements returns a resource's state in crm_mon's XML. For a cloned resource, it is the first instance's.
func stateElements(s *status.Status, r *status.Resource) []*cib.Element {
	for _, section := range resourceView(s, r.BaseID).Elements() {
		if e := cmp.Or(cib.FindID(section, r.ID), cib.FindID(section, r.BaseID)); e != nil {
			return []*cib.Element{e}
		}
	}
	return nil
}

// stateLines returns a resource's state as text, without bullets. For a cloned resource, it is the first instance's.
func stateLines(s *status.Status, r *status.Resource, asked string) string {
	if r.Instance != "" {
		line := fmt.Sprintf("%s\t(%s):\t %s", asked, agentOf(r), r.Role)
		for _, n := range r.Active {
			line += " " + s.Nodes[n].Name
		}
		return line + "\n"
	}
	var b bytes.Buffer
	if resourceView(s, r.BaseID).Text(&b) != nil {
		return ""
	}
	var out strings.Builder
	for line := range strings.Lines(b.String()) {
		text := strings.TrimLeft(strings.TrimLeft(line, " "), "* ")
		if strings.HasPrefix(line, " ") && !strings.HasPrefix(text, "Clone Set:") && !strings.HasPrefix(text, "Resource Group:") {
			out.WriteString(text)
		}
	}
	return out.String()
}

// locate prints the nodes on which a resource is active.
func (a *resourceCall) locate(p *program) error {
	_, s, r, err := a.target(p)
	if err != nil {
		return err
	}
	if r.ID != a.resource && r.Instance != "" { // all instances of a clone's member
		r = &s.Resources[s.Top(r.Index)]
	}
	active := places(s, r)
	e := cib.New("nodes", "resource", a.resource)
	for _, pl := range active {
		node := cib.New("node").WithText(pl.node)
		if pl.promoted {
			node = node.With("state", "promoted")
		}
		e = e.Append(node)
		switch {
		case p.XML != nil:
		case a.quiet:
			p.Println(pl.node)
		case pl.promoted:
			p.Printf(textPromoted, a.resource, pl.node)
		default:
			p.Printf(textRunning, a.resource, pl.node)
		}
	}
	if p.XML != nil {
		p.XML.Add(e)
	} else if len(active) == 0 {
		fmt.Fprintf(p.Err, textNotRunning, a.resource)
	}
	return nil
}

// place is a node a primitive is active on.
type place struct {
	node     string
	promoted bool
}

// places returns the nodes on which a resource is active. A clone's instances come in reverse order, and a group is
// represented by its first active member.
func places(s *status.Status, r *status.Resource) (all []place) {
	if r.Kind == model.Group {
		for _, c := range r.Children {
			if m := &s.Resources[c]; m.IsActive() {
				return places(s, m)
			}
		}
		return nil
	}
	if len(r.Children) > 0 {
		for _, c := range slices.Backward(r.Children) {
			all = append(all, places(s, &s.Resources[c])...)
		}
		return all
	}
	for _, n := range r.Active {
		all = append(all, place{s.Nodes[n].Name, r.Role == status.RolePromoted})
	}
	return all
}

// printList prints one entry on each line or, in XML, adds e with a child named inner for each entry.
func (p *program) printList(e *cib.Element, inner string, list []string) {
	for _, x := range list {
		if p.XML == nil {
			p.Println(x)
		}
		e = e.Append(cib.New(inner).WithText(x))
	}
	if p.XML != nil {
		p.XML.Add(e)
	}
}
