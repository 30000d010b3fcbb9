package analyze

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// This file finds the parts (independent sets of resources) that the scheduler treats alike, so that only one of them has to be
// scheduled. Each part is serialised into a signature that omits its names, agent parameters, timeouts and timestamps of
// successes. Parts with equal signatures are of one kind. Likewise, nodes with the same state and history for a part are of one
// class. Example: with 100 virtual IPs on 16 equal nodes, the loss of a node has only two cases: it ran the IP, or not.

// classify sets the kind, nodeClasses and twin fields of every part.
func (p *partition) classify() {
	kinds, classes, twin := interner{}, interner{}, interner{}
	nodeSignatures := make([]string, len(p.nodes))
	for n := range p.nodes {
		nodeSignatures[n] = p.nodeSignature(&p.nodes[n])
	}
	if p.base != nil {
		_, nodes := p.signatures(p.base)
		for n := range nodeSignatures {
			nodeSignatures[n] += string(nodes[n]) + "|"
		}
	}
	for i := range p.all {
		x := &p.all[i]
		kind, nodes := p.signatures(x)
		x.kind, x.nodeClasses = kinds.of(kind, i), make([]int, len(nodeSignatures))
		for n := range nodeSignatures {
			x.nodeClasses[n] = classes.of(nodeSignatures[n]+string(nodes[n]), len(classes))
		}
		x.twin = twin.of(fmt.Sprint(x.kind, x.nodeClasses), i)
	}
}

// interner maps each distinct text to the number that was passed with its first occurrence.
type interner map[string]int

func (f interner) of(text string, n int) int {
	if first, known := f[text]; known {
		return first
	}
	f[text] = n
	return n
}

// nodeSignature serialises the node state that matters to every part. The name is included only for remote nodes, or if rules
// test nodes.
func (p *partition) nodeSignature(n *status.Node) string {
	d := fmt.Sprint(stateOf(n), n.Kind, n.Unseen, n.Expected, n.Unproven, n.ProofBy, n.DiscoveryOff, n.Score, n.ConfigScore, n.Attributes["terminate"])
	for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
		if strings.HasPrefix(name, "#health") {
			d += name + "=" + n.Attributes[name] + " "
		}
	}
	if p.distinguishesNodes || n.IsRemote() {
		d += n.Name
	}
	return d
}

// signature is a buffer into which the CIB elements of a part are serialised for comparison.
type signature struct {
	buf   []byte
	names map[string]int // the part's resource IDs, which are written as these numbers
	// known has the cluster's nodes by name. A location constraint's node is not written, because it goes into the node's class.
	known map[string]status.NodeID
	// devices has the IDs of the fence devices, the only primitives whose parameters matter.
	devices map[string]bool
	// distinguishesNodes is true if a rule or a clone can distinguish between nodes, so that each node is a class of its own.
	distinguishesNodes bool
}

// signatures returns the signature of a part and, for each node, a signature of the part's locations and history on that node.
func (p *partition) signatures(x *part) (kind string, nodes [][]byte) {
	d := signature{names: map[string]int{}, known: p.known, devices: p.devices, buf: slices.Clone(x.notes)}
	d.distinguishesNodes = p.usesUtilization && len(x.tops) > 1 // the order of nodes then decides which resource is placed first
	for _, r := range x.resources {
		d.number(r)
	}
	// The order of the resource names decides which of several colocations or orders applies first.
	if slices.ContainsFunc(x.constraints, func(c *cib.Element) bool { return !isPerResource(c) }) {
		for _, name := range slices.Sorted(maps.Keys(d.names)) {
			d.name(name)
		}
	}
	for _, list := range [][]*cib.Element{x.resources, x.constraints, x.tags, x.referenced} {
		d.list(list)
	}
	kind, nodes = string(d.buf), make([][]byte, len(p.nodes))
	for i, c := range x.constraints {
		if n, known := p.known[c.Get("node")]; known {
			nodes[n] = strconv.AppendInt(append(nodes[n], '@'), int64(i), 10)
		}
	}
	for i, n := range p.entries {
		d.buf = append(nodes[n], '/')
		d.list(x.attributes[i])
		for _, h := range x.histories[i] {
			d.history(h)
		}
		nodes[n] = d.buf
	}
	for n := range nodes {
		if d.distinguishesNodes {
			nodes[n] = append(nodes[n], p.nodes[n].Name...)
		}
	}
	return kind, nodes
}

// slotMap translates between one part's real nodes and the slots (anonymous node numbers) of a shared decision tree.
type slotMap struct {
	nodes []status.NodeID // by slot
	slots []int           // by node
}

func (s *slotMap) slot(n status.NodeID) int {
	if n == status.NoNode {
		return nowhere
	}
	return s.slots[n]
}

func (s *slotMap) node(slot int) status.NodeID {
	if slot == nowhere {
		return status.NoNode
	}
	return s.nodes[slot]
}

// assignSlots sorts the nodes by class, and then by their role in the scenario: unaffected, lost, or the node of the
// failure. It also returns the sort key of each slot. Parts of one kind with equal keys share a decision tree.
func (p *partition) assignSlots(x *part, sc Scenario) (s *slotMap, classes []int) {
	sortKey := func(n status.NodeID) int {
		s, name := 3*x.nodeClasses[n], p.nodes[n].Name // each class has three keys, one for each role
		switch {
		case slices.Contains(sc.Lost, name):
			return s + 1
		case name == sc.On:
			return s + 2
		}
		return s
	}
	s = &slotMap{slots: make([]int, len(p.nodes))}
	for n := range p.nodes {
		s.nodes = append(s.nodes, status.NodeID(n))
	}
	slices.SortStableFunc(s.nodes, func(a, b status.NodeID) int { return cmp.Compare(sortKey(a), sortKey(b)) })
	for slot, n := range s.nodes {
		s.slots[n], classes = slot, append(classes, sortKey(n))
	}
	return s, classes
}

// number assigns consecutive numbers to a resource and its members.
func (d *signature) number(e *cib.Element) {
	if e.ID() != "" {
		d.names[e.ID()] = len(d.names)
	}
	for _, c := range e.Children() {
		switch c.Name() {
		case "primitive", "group", "clone", "master", "bundle":
			d.number(c)
		}
	}
}

func (d *signature) text(s string) { d.buf = append(append(d.buf, s...), 0) }

// name writes s, but replaces the ID of one of the part's own resources with its number. An instance suffix stays.
func (d *signature) name(s string) {
	base := status.BaseName(s)
	if n, own := d.names[base]; own {
		d.buf = strconv.AppendInt(append(d.buf, 1), int64(n), 10) // the byte 1 sets a number apart from a literal name
		s = s[len(base):]
	}
	d.text(s)
}

func (d *signature) list(all []*cib.Element) {
	for _, e := range all {
		d.element(e)
	}
	d.buf = append(d.buf, ';')
}

// element writes an element and its children, without the attributes and parameters that cannot affect placement.
func (d *signature) element(e *cib.Element) {
	d.text(e.Name())
	switch e.Name() {
	case "rule", "clone", "master", "bundle":
		d.distinguishesNodes = true
	}
	for _, a := range e.Attrs() {
		_, isNode := d.known[a.Value]
		if isNode && a.Name != "node" || a.Name == "node-attribute" || d.devices[a.Value] {
			d.distinguishesNodes = true // the value names a node or a fence device, or a node attribute is compared
		}
		switch _, own := d.names[a.Value]; {
		case a.Name == "description", a.Name == "id" && !own, a.Name == "node" && isNode, a.Name == "timeout" && e.Name() == "op":
			// these attributes do not affect placement, or count for the node's class
		case a.Name == "name" && attributeOwner(a.Value) != "": // a node attribute about a resource
			about := attributeOwner(a.Value)
			before, after, _ := strings.Cut(a.Value, about)
			d.text(before)
			d.name(about)
			d.text(after)
		default:
			d.text(a.Name)
			d.name(a.Value)
		}
	}
	paramsIrrelevant := e.Name() == "primitive" && !d.devices[e.ID()]
	d.buf = append(d.buf, '(')
	for _, c := range e.Children() {
		if !(paramsIrrelevant && c.Name() == "instance_attributes" && hasOnlyValues(c)) {
			d.element(c)
		}
	}
	d.buf = append(d.buf, ')')
}

// hasOnlyValues reports whether an attribute set has only plain name/value pairs, and no rules.
func hasOnlyValues(set *cib.Element) bool {
	return !slices.ContainsFunc(set.Children(), func(c *cib.Element) bool { return c.Name() != "nvpair" || c.Get("name") == "" })
}

// history writes a resource's operation history on one node. Times and call IDs are written only for failed operations.
func (d *signature) history(h *cib.Element) {
	d.name(h.ID())
	for _, a := range h.Attrs() {
		if a.Name != "id" {
			d.text(a.Name)
			d.text(a.Value)
		}
	}
	ops := slices.Clone(h.Children())
	slices.SortStableFunc(ops, func(a, b *cib.Element) int { return cmp.Compare(callID(a), callID(b)) })
	for _, op := range ops {
		_, rest, _ := strings.Cut(op.Get("transition-key"), ":") // ACTION:TRANSITION:EXPECTED_RC:UUID
		_, rest, _ = strings.Cut(rest, ":")
		expected, _, _ := strings.Cut(rest, ":")
		succeeded := op.Get("op-status") == "0" && op.Get("rc-code") == expected && !strings.HasSuffix(op.ID(), "_last_failure_0")
		for _, a := range op.Attrs() {
			switch a.Name {
			case "migrate_source", "migrate_target":
				d.distinguishesNodes = d.distinguishesNodes || a.Value != ""
				d.text(a.Value)
			case "operation", "interval", "rc-code", "op-status":
				d.text(a.Value)
			default:
				if !succeeded {
					d.text(a.Value)
				}
			}
		}
		d.text(expected)
	}
	d.buf = append(d.buf, ')')
}

func callID(op *cib.Element) int {
	n, _ := strconv.Atoi(op.Get("call-id"))
	return n
}
