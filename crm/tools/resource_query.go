package tools

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/command"
	"systole/crm/display"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/status"
)

// state reads the CIB as it is now.
func (p *program) state() (*cib.CIB, *status.Status, error) {
	c, err := p.src.ReadLocal(p.Ctx)
	if err != nil {
		return nil, nil, err
	}
	return c, status.Unpack(c.Root(), p.now), nil
}

// found looks a resource up; the error is crm_resource's.
func found(s *status.Status, id string) (*status.Resource, error) {
	if r := change.FindResource(s, id); r != nil {
		return r, nil
	}
	return nil, exit.Errorf(exit.NoSuch, textNoResource, id)
}

// chosen is the resource that the call names, in the state of the cluster.
func (a *resourceCall) chosen(p *program) (*cib.CIB, *status.Status, *status.Resource, error) {
	c, s, err := p.state()
	if err != nil {
		return nil, nil, nil, err
	}
	r, err := found(s, a.resource)
	return c, s, r, err
}

func (a *resourceCall) list(p *program) error {
	_, s, err := p.state()
	if err != nil {
		return err
	}
	v := resourceView(s, "")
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

// withoutNodes takes the nodes out of a primitive's line, where crm_resource,
// unlike crm_mon, does not name them.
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
	c, s, r, err := a.chosen(p)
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
		p.XML.Add(cib.New("resource_config").Append(cib.New("xml").WithText(e.String())))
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

// stateLines is the resource's state as crm_resource writes it: without bullets,
// and of a clone's member only the first instance.
func stateLines(s *status.Status, r *status.Resource, asked string) string {
	if r.Instance != "" {
		line := fmt.Sprintf("%s\t(%s):\t %s", asked, agentName(r), r.Role)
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

// locate says where a resource is active.
func (a *resourceCall) locate(p *program) error {
	_, s, r, err := a.chosen(p)
	if err != nil {
		return err
	}
	if r.ID != a.resource && r.Instance != "" { // all instances of a clone's member
		r = &s.Resources[s.Top(r.Index)]
	}
	places := slices.Collect(places(s, r))
	e := cib.New("nodes", "resource", a.resource)
	for _, pl := range places {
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
	} else if len(places) == 0 {
		fmt.Fprintf(p.Err, textNotRunning, a.resource)
	}
	return nil
}

// place is a node a primitive is active on.
type place struct {
	node     string
	promoted bool
}

// places yields where the parts of a resource are active: of a clone the last
// instance first, of a group the nodes its first active member is on.
func places(s *status.Status, r *status.Resource) func(yield func(place) bool) {
	return func(yield func(place) bool) {
		if r.Kind == model.Group {
			for _, c := range r.Children {
				if m := &s.Resources[c]; m.IsActive() {
					places(s, m)(yield)
					return
				}
			}
			return
		}
		if len(r.Children) > 0 {
			for _, c := range slices.Backward(r.Children) {
				for pl := range places(s, &s.Resources[c]) {
					if !yield(pl) {
						return
					}
				}
			}
			return
		}
		for _, n := range r.Active {
			if !yield(place{s.Nodes[n].Name, r.Role == status.RolePromoted}) {
				return
			}
		}
	}
}

// operations lists the history.
func (a *resourceCall) operations(p *program, all bool) error {
	c, s, err := p.state()
	if err != nil {
		return err
	}
	for n := range command.Records(c) {
		if a.node != "" && n.Name != a.node {
			continue
		}
		for h := range n.Element().Path("lrm", "lrm_resources").Each("lrm_resource") {
			r := change.FindResource(s, h.ID())
			if a.resource != "" && h.ID() != a.resource && (r == nil || r.BaseID != a.resource) {
				continue
			}
			for _, op := range status.SortedOps(h) {
				p.operation(s, r, h, op, n.Name)
			}
		}
	}
	return nil
}

// operation prints one entry of the history.
func (p *program) operation(s *status.Status, r *status.Resource, h, op *cib.Element, node string) {
	agent := strings.Join(slices.DeleteFunc([]string{h.Get("class"), h.Get("provider"), h.Get("type")}, func(x string) bool { return x == "" }), ":")
	state := "Stopped"
	if r != nil {
		state = r.Role.String()
		if len(r.Children) == 0 && !r.IsActive() {
			state = "Stopped"
		}
	}
	key := op.Get("operation_key")
	if key == "" {
		key = op.ID()
	}
	line := fmt.Sprintf("%s\t(%s):\t %s: %s (node=%s, call=%s, rc=%s", h.ID(), agent, state, key, node, op.Get("call-id"), op.Get("rc-code"))
	if t, ok := epoch(op.Get("last-rc-change")); ok {
		line += fmt.Sprintf(", last-rc-change='%s'", t.Format(time.ANSIC))
		if ms := op.Get("exec-time"); ms != "" {
			line += ", exec=" + ms + "ms"
		}
	}
	line += "): " + statusText(op.Get("op-status"))
	if p.XML != nil {
		e := cib.New("operation", "op", key, "node", node, "call", op.Get("call-id"), "rc", op.Get("rc-code"), "status", statusText(op.Get("op-status")), "rsc", h.ID(), "agent", agent)
		if t, ok := epoch(op.Get("last-rc-change")); ok {
			e = e.With("last-rc-change", t.Format(time.ANSIC)).With("exec-time", op.Get("exec-time"))
		}
		p.XML.Within("operations", e)
		return
	}
	p.Println(line)
}

// statusText is the field's word for an op-status.
func statusText(code string) string {
	return map[string]string{
		"-1": "pending", "0": "complete", "1": "Cancelled", "2": "Timed Out", "3": "NOT SUPPORTED", "4": "Error",
		"5": "Hard error", "6": "Fatal error", "7": "Not installed", "8": "Internal communication failure", "9": "Invalid", "10": "No fence device", "11": "CIB secrets unavailable",
	}[code]
}

// epoch reads seconds since 1970.
func epoch(text string) (time.Time, bool) {
	var n int64
	if _, err := fmt.Sscanf(text, "%d", &n); err != nil || n <= 0 {
		return time.Time{}, false
	}
	return time.Unix(n, 0), true
}

// why says whether resources run, and what holds them.
func (a *resourceCall) why(p *program) error {
	_, s, err := p.state()
	if err != nil {
		return err
	}
	if a.resource == "" {
		for _, id := range s.Listing {
			a.whyOne(p, s, &s.Resources[id], s.Resources[id].ID)
		}
		if p.XML != nil {
			p.XML.Content = []*cib.Element{cib.New("reason").WithChildren(p.XML.Content...)}
		}
		return nil
	}
	r, err := found(s, a.resource)
	if err != nil {
		return err
	}
	a.whyOne(p, s, r, a.resource)
	return nil
}

func (a *resourceCall) whyOne(p *program, s *status.Status, r *status.Resource, id string) {
	active := false
	for pl := range places(s, r) {
		active = active || a.node == "" || pl.node == a.node
	}
	verb, where := "is running", ""
	if !active {
		verb = "is not running"
	}
	if a.node != "" {
		where = " on host " + a.node
	}
	stopped := strings.EqualFold(r.Meta["target-role"], "stopped")
	if p.XML != nil {
		check := cib.New("check", "id", id)
		if stopped {
			check = check.With("remain_stopped", "true")
		}
		if !r.Managed {
			check = check.With("unmanaged", "true")
		}
		running := fmt.Sprint(active)
		switch {
		case a.resource == "":
			p.XML.Within("resources", cib.New("resource", "id", id, "running", running).Append(check))
		case a.node == "":
			p.XML.Add(cib.New("reason", "running", running).Append(check))
		case active:
			p.XML.Add(cib.New("reason", "running_on", a.node).Append(check))
		default:
			p.XML.Add(cib.New("reason").Append(check))
		}
		return
	}
	p.Printf("Resource %s %s%s\n", id, verb, where)
	if stopped {
		p.Printf("%s is to be stopped (target-role)\n", id)
	}
	if !r.Managed {
		p.Printf("%s is not managed by the cluster (is-managed)\n", id)
	}
}

// lines prints a list, one to a line.
func (p *program) lines(outer, inner string, list []string) {
	e := cib.New(outer)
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
