package analyze

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/rules"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

// This file divides the CIB (the cluster's configuration and status, in XML) into parts: sets of resources with no constraint
// between them. It builds a small CIB for each part, because scheduling that is much faster than scheduling the whole cluster.

// partition is a cluster's resources, divided into parts that affect each other only by the load that they put on nodes.
type partition struct {
	all    []part
	partOf []int // the index of each resource's part, by index in layout.names
	*capacities
	// base is the part that makes nodes usable (remote connections, unfencing), or nil. It is in the CIB of every part.
	base    *part
	inBase  map[string]bool // by resource ID, whether the resource belongs to base
	devices map[string]bool // the IDs of the fence devices
	// frame is the CIB without resources and node states; states are the node_state elements without their resources.
	frame  *cib.Element
	states []*cib.Element
	// constraints are the CIB's constraints. Each part gets a trimmed copy; origin maps a copy to the index of its original.
	constraints []*cib.Element
	origin      map[*cib.Element]int
	// nodeOfState[i] is the node that states[i] describes. known maps node names to nodes.
	nodeOfState []status.NodeID
	known       map[string]status.NodeID
	// distinguishesNodes is true if a rule outside the parts, such as in rsc_defaults, can distinguish between nodes.
	distinguishesNodes bool
}

// part is a set of resources that are tied to each other, with their elements of the CIB.
type part struct {
	names                        []int          // its running resources, as indexes in layout.names
	tops                         []status.ResID // its top-level resources
	ids                          []string       // the IDs of tops
	signaturePrefix              []byte         // the matches of rsc-pattern, and the IDs of orphans
	kind                         int            // equal for parts whose configuration differs only in names; see signature.go
	nodeClasses                  []int          // by node; equal for nodes that are interchangeable for the part
	firstIdenticalPart           int            // the index of the first part with the same kind and nodeClasses
	long                         *longGroup     // nil unless the part is a long group
	resources, constraints, tags []*cib.Element
	referenced                   []*cib.Element   // the elements to which those three refer by id-ref
	attributes, histories        [][]*cib.Element // node attributes and operation histories, by index in partition.states
}

// divisible reports whether a cluster can be divided. It cannot if a resource is about to start or move, a node is to be fenced
// or is under shutdown-lock, or a resource's utilization is negative or uses an attribute that its node lacks.
func divisible(plan *scheduler.Result, caps *capacities) bool {
	s := plan.Status
	for _, n := range s.Nodes {
		if s.Options.ShutdownLock && n.Shutdown && len(n.Active) > 0 {
			return false
		}
	}
	for i, goes := range plan.Goes() {
		if goes != status.NoNode && !s.Resources[i].ActiveOn(goes) {
			return false
		}
		for name, v := range s.Resources[i].Utilization {
			lacks := func(n status.NodeID) bool { return s.Nodes[n].Utilization[name] == 0 }
			if caps.usesUtilization && (v < 0 || v > 0 && slices.ContainsFunc(s.Resources[i].Active, lacks)) {
				return false
			}
		}
	}
	return len(plan.Placement.Fence) == 0
}

// divide splits a cluster into parts. It returns nil if that is impossible, or would save no time.
func divide(root *cib.Element, plan *scheduler.Result, current layout, now time.Time) *partition {
	s := plan.Status
	p := &partition{capacities: newCapacities(s), known: map[string]status.NodeID{}, inBase: map[string]bool{}, devices: map[string]bool{}}
	d := &divider{s: s, sets: rules.NewSets(root.Child("configuration")), roots: map[string][]int{}, parent: make([]int, len(s.Listing))}
	for i := range d.parent {
		d.parent[i] = i
	}
	top := d.index()
	d.tie(root.Child("configuration"))
	if d.indivisible || !divisible(plan, p.capacities) {
		return nil
	}
	for n := range s.Nodes {
		p.known[s.Nodes[n].Name] = status.NodeID(n)
	}
	for i := range s.Resources {
		if r := &s.Resources[i]; r.FenceDevice {
			p.devices[r.BaseID] = true
		}
	}
	partOf := make([]int, len(s.Listing)) // by top-level resource, the index of its part
	for i := range partOf {
		if d.leader(i) == i {
			partOf[i] = len(p.all)
			p.all = append(p.all, part{})
		}
	}
	for i := range partOf {
		partOf[i] = partOf[d.leader(i)]
		x := &p.all[partOf[i]]
		x.tops, x.ids = append(x.tops, s.Listing[i]), append(x.ids, s.Resources[s.Listing[i]].ID)
		if r := &s.Resources[s.Listing[i]]; r.Orphan {
			x.signaturePrefix = fmt.Appendln(x.signaturePrefix, r.ID)
		}
	}
	if len(d.base) > 0 {
		p.base = &p.all[partOf[d.base[0]]]
		for i := range s.Resources {
			p.inBase[s.Resources[i].ID] = partOf[top[i]] == partOf[d.base[0]]
		}
	}
	for i, name := range current.names {
		x := partOf[d.roots[name][0]]
		p.partOf, p.all[x].names = append(p.partOf, x), append(p.all[x].names, i)
	}
	if p.dominatedByOnePart() || !p.distribute(root, d, partOf, now) {
		return nil
	}
	for i := range p.all {
		x := &p.all[i]
		x.referenced = d.appendReferenced(nil, slices.Concat(x.resources, x.constraints)...)
		if !p.usesUtilization && x != p.base {
			x.long = x.findLongGroup(s)
		}
	}
	p.classify()
	return p
}

// dominatedByOnePart reports whether one large part is most of the cluster. Dividing does not pay then, because a part is
// scheduled about three times for each scenario, and the whole cluster only once.
func (p *partition) dominatedByOnePart() bool {
	const large = 20 // top-level resources
	return slices.ContainsFunc(p.all, func(x part) bool { return len(x.tops) > large && 4*len(x.names) > 3*len(p.partOf) })
}

// distribute gives each CIB element to its part, and the rest to the frame. It returns false if that is impossible.
func (p *partition) distribute(root *cib.Element, d *divider, partOf []int, now time.Time) bool {
	configuration := root.Child("configuration")
	var templates []*cib.Element
	for _, e := range children(configuration.Child("resources")) {
		if roots := d.roots[e.ID()]; e.Name() != "template" && len(roots) == 1 {
			x := &p.all[partOf[roots[0]]]
			x.resources = append(x.resources, e)
		} else {
			templates = append(templates, e)
		}
	}
	p.constraints, p.origin = children(configuration.Child("constraints")), map[*cib.Element]int{}
	for origin, c := range p.constraints {
		matched := d.matched(c)
		byName := len(matched) > 0 && strings.Contains(fmt.Sprint(c, d.appendReferenced(nil, c)), "%") // a rule uses the matched name, as in %1
		for _, r := range matched {
			x := &p.all[partOf[r]]
			i := slices.Index(x.tops, d.s.Listing[r])
			x.signaturePrefix = fmt.Appendln(x.signaturePrefix, len(x.constraints), i) // which constraint matches which resource
			if byName {
				x.signaturePrefix = fmt.Appendln(x.signaturePrefix, x.ids[i])
			}
		}
		for x, own := range d.split(c, partOf) {
			p.all[x].constraints, p.origin[own] = append(p.all[x].constraints, own), origin
		}
	}
	for _, t := range children(configuration.Child("tags")) {
		for x, own := range d.split(t, partOf) {
			p.all[x].tags = append(p.all[x].tags, own)
		}
	}
	var states []*cib.Element
	for _, e := range children(root.Child("status")) {
		if e.Name() != "node_state" {
			states = append(states, e)
			continue
		}
		if !p.distributeNode(e, d, partOf) {
			return false
		}
	}
	shared := []*cib.Element{cib.New("resources").WithChildren(templates...), cib.New("constraints"), cib.New("tags")}
	for _, e := range configuration.Children() {
		switch e.Name() {
		case "resources", "constraints", "tags", "alerts", "acls":
		default:
			shared = append(shared, e)
		}
	}
	shared[0] = shared[0].Append(referenceHolder(d.appendReferenced(nil, shared...))...)
	for _, e := range shared {
		p.distinguishesNodes = p.distinguishesNodes || hasRule(e)
	}
	p.frame = root.WithChildren(cib.New("configuration").WithChildren(shared...), cib.New("status").WithChildren(states...))
	if d.s.HaveFencing { // a part's CIB lacks the fence devices, so fake a watchdog to keep fencing possible
		frame, _, err := simulate.Inject(p.frame, []simulate.Change{{Kind: simulate.Watchdog, Value: "true"}}, now)
		if err != nil {
			return false
		}
		p.frame = frame
	}
	return true
}

// split returns, by part, a copy of a constraint or tag that lists only that part's resources.
func (d *divider) split(e *cib.Element, partOf []int) map[int]*cib.Element {
	childrenByPart := map[int][]*cib.Element{}
	var common []*cib.Element
	for _, r := range d.referred(e) {
		childrenByPart[partOf[r]] = nil
	}
	for _, c := range e.Children() {
		switch c.Name() {
		case "resource_ref", "obj_ref":
			for _, r := range d.roots[c.ID()] {
				if l := childrenByPart[partOf[r]]; len(l) == 0 || l[len(l)-1] != c {
					childrenByPart[partOf[r]] = append(l, c)
				}
			}
		case "resource_set":
			for x, set := range d.split(c, partOf) {
				childrenByPart[x] = append(childrenByPart[x], set)
			}
		default:
			common = append(common, c)
		}
	}
	out := map[int]*cib.Element{}
	for x, children := range childrenByPart {
		out[x] = e.WithChildren(append(children, common...)...)
	}
	return out
}

// distributeNode gives a node's operation histories and resource-specific attributes to their parts. It returns false if it
// cannot.
func (p *partition) distributeNode(state *cib.Element, d *divider, partOf []int) bool {
	n := len(p.states)
	at := slices.IndexFunc(p.nodes, func(n status.Node) bool { return n.State != nil && n.State.ID() == state.ID() })
	if at < 0 {
		return false // an unknown node
	}
	p.nodeOfState = append(p.nodeOfState, status.NodeID(at))
	for i := range p.all {
		x := &p.all[i]
		x.attributes, x.histories = append(x.attributes, nil), append(x.histories, nil)
	}
	for _, h := range children(state.Path("lrm", "lrm_resources")) {
		roots := d.roots[h.ID()]
		if len(roots) != 1 {
			return false
		}
		x := &p.all[partOf[roots[0]]]
		x.histories[n] = append(x.histories[n], h)
	}
	var common []*cib.Element
	for _, set := range children(state.Child("transient_attributes")) {
		var pairs []*cib.Element
		for _, pair := range set.Children() {
			if roots := d.roots[attributeOwner(pair.Get("name"))]; len(roots) == 1 {
				x := &p.all[partOf[roots[0]]]
				x.attributes[n] = append(x.attributes[n], pair)
			} else {
				pairs = append(pairs, pair)
			}
		}
		common = append(common, set.WithChildren(pairs...))
	}
	p.states = append(p.states, state.WithChildren(common...))
	return true
}

// document builds a CIB that has only the resources of the base and of x. Either may be nil.
func (p *partition) document(x *part) *cib.Element {
	all := slices.DeleteFunc(slices.Compact([]*part{p.base, x}), func(x *part) bool { return x == nil })
	configuration, states := p.frame.Child("configuration"), p.frame.Child("status")
	sections := slices.Clone(configuration.Children()) // 0 is resources, 1 constraints, 2 tags; see distribute
	var constraints []*cib.Element
	for _, x := range all {
		sections[0] = sections[0].Append(append(referenceHolder(x.referenced), x.resources...)...)
		constraints, sections[2] = append(constraints, x.constraints...), sections[2].Append(x.tags...)
	}
	if len(all) > 1 {
		constraints = p.merge(constraints)
	}
	sections[1] = sections[1].Append(constraints...)
	var nodes []*cib.Element
	for n, s := range p.states {
		var attributes, histories []*cib.Element
		for _, x := range all {
			attributes, histories = append(attributes, x.attributes[n]...), append(histories, x.histories[n]...)
		}
		common := slices.Clone(s.Children())
		if len(attributes) > 0 {
			common = append(common, cib.New("instance_attributes", "id", "of-the-part").WithChildren(attributes...))
		}
		nodes = append(nodes, s.WithChildren(
			cib.New("transient_attributes", "id", s.ID()).WithChildren(common...),
			cib.New("lrm", "id", s.ID()).WithChildren(cib.New("lrm_resources").WithChildren(histories...))))
	}
	return p.frame.WithChildren(configuration.WithChildren(sections...), states.WithChildren(append(nodes, states.Children()...)...))
}

// merge sorts the constraints of two parts into their original order. Two copies of one constraint are replaced by the original.
func (p *partition) merge(copies []*cib.Element) (out []*cib.Element) {
	slices.SortStableFunc(copies, func(a, b *cib.Element) int { return p.origin[a] - p.origin[b] })
	for i, c := range copies {
		if i > 0 && p.origin[c] == p.origin[copies[i-1]] {
			out[len(out)-1] = p.constraints[p.origin[c]]
		} else {
			out = append(out, c)
		}
	}
	return out
}

// referenceHolder wraps elements that a part's CIB needs only as targets of id-ref.
func referenceHolder(targets []*cib.Element) []*cib.Element {
	if len(targets) == 0 {
		return nil
	}
	return []*cib.Element{cib.New("borrowed").WithChildren(targets...)}
}

func hasRule(e *cib.Element) bool {
	return e.Name() == "rule" || slices.ContainsFunc(e.Children(), hasRule)
}

// children is Children for an element that may be nil.
func children(e *cib.Element) []*cib.Element {
	if e == nil {
		return nil
	}
	return e.Children()
}
