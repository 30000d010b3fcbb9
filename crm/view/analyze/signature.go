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

// This file saves the failure analysis from scheduling the same case twice. The analysis divides the resources into
// parts: sets with no constraint between them. With 100 virtual IPs on 16 equal nodes, there are 100 parts, but the
// loss of a node has only two cases: the node ran the IP, or it did not.
//
// To find such cases, each part is serialised into a signature, which omits names, agent parameters, timeouts and the
// timestamps of successes. Parts with equal signatures are of one kind. Likewise, nodes with the same state, and the
// same history for a part, are of one class for that part.
//
// A signature must contain everything that the scheduler reads. If something is missing, two different parts count as
// one, and the analysis is wrong. Anything extra only costs time.

// classify sets the kind, nodeClasses and firstIdenticalPart of every part.
func (p *partition) classify() {
	common := make([]string, len(p.nodes)) // by node: the signature of what matters to every part
	for n := range p.nodes {
		common[n] = p.nodeStateSignature(&p.nodes[n])
	}
	if p.base != nil { // the part that makes nodes usable, such as remote connections; all others depend on it
		_, byNode := p.signatures(p.base)
		for n := range common {
			common[n] += string(byNode[n]) + "|"
		}
	}
	kinds, classes, identicalParts := interner{}, interner{}, interner{}
	for i := range p.all {
		x := &p.all[i]
		ofPart, byNode := p.signatures(x)
		x.kind, x.nodeClasses = kinds.idFor(ofPart, i), make([]int, len(common))
		for n := range common {
			x.nodeClasses[n] = classes.idFor(common[n]+string(byNode[n]), len(classes))
		}
		x.firstIdenticalPart = identicalParts.idFor(fmt.Sprint(x.kind, x.nodeClasses), i)
	}
}

// interner gives equal texts the same ID.
type interner map[string]int

// idFor returns the ID of a text. A text that is seen for the first time gets idIfNew.
func (ids interner) idFor(text string, idIfNew int) int {
	if id, known := ids[text]; known {
		return id
	}
	ids[text] = idIfNew
	return idIfNew
}

// nodeStateSignature serialises the node state that matters to every part.
// The name is included only for remote nodes, or if rules test nodes.
func (p *partition) nodeStateSignature(n *status.Node) string {
	text := fmt.Sprint(stateOf(n), n.Kind, n.Unseen, n.Expected, n.Unproven, n.ProofBy, n.DiscoveryOff,
		n.Score, n.ConfigScore, n.Attributes["terminate"])
	for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
		if strings.HasPrefix(name, "#health") {
			text += name + "=" + n.Attributes[name] + " "
		}
	}
	if p.distinguishesNodes || n.IsRemote() {
		text += n.Name
	}
	return text
}

// signature is a buffer into which CIB elements are serialised. The result is only compared, and never parsed. These
// separators keep different inputs apart:
//
//	TEXT 0x00    a text
//	0x01 NUMBER  one of the part's own resources
//	( ... )      the children of an element; ")" also ends a history
//	;            the end of a list of elements
//	@NUMBER      the part's constraint with this index names the node
//	/            the node's attributes and histories follow
type signature struct {
	buf   []byte
	names map[string]int // the part's resource IDs, which are written as these numbers
	// known has the cluster's nodes by name.
	// A location constraint's node is not written, because it goes into the node's class.
	known map[string]status.NodeID
	// devices has the IDs of the fence devices, the only primitives whose parameters matter.
	devices map[string]bool
	// distinguishesNodes is true if a rule or a clone can distinguish between nodes,
	// so that each node is a class of its own.
	distinguishesNodes bool
}

// signatures returns the signature of a part's configuration and, by node, that of its locations and history there.
func (p *partition) signatures(x *part) (ofPart string, byNode [][]byte) {
	sig := &signature{names: map[string]int{}, known: p.known, devices: p.devices}
	// With utilization, the order of nodes decides which of several resources is placed first.
	sig.distinguishesNodes = p.usesUtilization && len(x.tops) > 1
	ofPart = sig.partSignature(x) // first, because it numbers the resources
	return ofPart, p.nodeSignatures(sig, x)
}

func (sig *signature) partSignature(x *part) string {
	sig.buf = slices.Clone(x.signaturePrefix)
	for _, r := range x.resources {
		sig.number(r)
	}
	// The order of the resource names decides which of several colocations or orders applies first.
	if slices.ContainsFunc(x.constraints, func(c *cib.Element) bool { return !isPerResource(c) }) {
		for _, name := range slices.Sorted(maps.Keys(sig.names)) {
			sig.name(name)
		}
	}
	for _, list := range [][]*cib.Element{x.resources, x.constraints, x.tags, x.referenced} {
		sig.list(list)
	}
	return string(sig.buf)
}

// nodeSignatures returns a part's signature for each node. sig must have written the part's own signature.
func (p *partition) nodeSignatures(sig *signature, x *part) [][]byte {
	byNode := make([][]byte, len(p.nodes))
	for i, c := range x.constraints {
		if n, known := p.known[c.Get("node")]; known {
			byNode[n] = strconv.AppendInt(append(byNode[n], '@'), int64(i), 10)
		}
	}
	for i, n := range p.nodeOfState {
		sig.buf = append(byNode[n], '/') // sig now writes to this node's signature
		sig.list(x.attributes[i])
		for _, h := range x.histories[i] {
			sig.history(h)
		}
		byNode[n] = sig.buf
	}
	if sig.distinguishesNodes { // last, because any of the elements and histories may have set it
		for n := range byNode {
			byNode[n] = append(byNode[n], p.nodes[n].Name...)
		}
	}
	return byNode
}

// number assigns consecutive numbers to a resource and its members.
func (sig *signature) number(e *cib.Element) {
	if e.ID() != "" {
		sig.names[e.ID()] = len(sig.names)
	}
	for _, c := range e.Children() {
		switch c.Name() {
		case "primitive", "group", "clone", "master", "bundle":
			sig.number(c)
		}
	}
}

func (sig *signature) text(s string) { sig.buf = append(append(sig.buf, s...), 0) }

// name writes s, but replaces the ID of one of the part's own resources with its number. An instance suffix stays.
func (sig *signature) name(s string) {
	base := status.BaseName(s)
	if n, own := sig.names[base]; own {
		sig.buf = strconv.AppendInt(append(sig.buf, 0x01), int64(n), 10)
		s = s[len(base):]
	}
	sig.text(s)
}

func (sig *signature) list(all []*cib.Element) {
	for _, e := range all {
		sig.element(e)
	}
	sig.buf = append(sig.buf, ';')
}

// element writes an element and its children, without the attributes and parameters that cannot affect placement.
func (sig *signature) element(e *cib.Element) {
	sig.text(e.Name())
	switch e.Name() {
	case "rule", "clone", "master", "bundle":
		sig.distinguishesNodes = true
	}
	for _, a := range e.Attrs() {
		sig.attribute(e, a.Name, a.Value)
	}
	isOrdinaryPrimitive := e.Name() == "primitive" && !sig.devices[e.ID()]
	sig.buf = append(sig.buf, '(')
	for _, c := range e.Children() {
		isAgentParameters := isOrdinaryPrimitive && c.Name() == "instance_attributes" && hasOnlyValues(c)
		if !isAgentParameters {
			sig.element(c)
		}
	}
	sig.buf = append(sig.buf, ')')
}

// attribute writes one XML attribute of e, if it can affect placement.
func (sig *signature) attribute(e *cib.Element, name, value string) {
	_, isNode := sig.known[value]
	_, isOwnResource := sig.names[value]
	namesNodeOutsideLocation := isNode && name != "node"
	comparesNodeAttribute := name == "node-attribute"
	if namesNodeOutsideLocation || comparesNodeAttribute || sig.devices[value] {
		sig.distinguishesNodes = true
	}
	switch {
	case name == "description", name == "id" && !isOwnResource, name == "timeout" && e.Name() == "op":
		// these do not affect placement
	case name == "node" && isNode:
		// a location's node goes into that node's signature
	case name == "name" && attributeOwner(value) != "": // a node attribute about a resource, such as fail-count-db
		resource := attributeOwner(value)
		before, after, _ := strings.Cut(value, resource)
		sig.text(before)
		sig.name(resource)
		sig.text(after)
	default:
		sig.text(name)
		sig.name(value)
	}
}

// hasOnlyValues reports whether an attribute set has only plain name/value pairs, and no rules.
func hasOnlyValues(set *cib.Element) bool {
	for _, c := range set.Children() {
		if c.Name() != "nvpair" || c.Get("name") == "" {
			return false
		}
	}
	return true
}

// history writes a resource's operation history on one node. Times and call IDs are written only for failed operations.
func (sig *signature) history(h *cib.Element) {
	sig.name(h.ID())
	for _, a := range h.Attrs() {
		if a.Name != "id" {
			sig.text(a.Name)
			sig.text(a.Value)
		}
	}
	ops := slices.Clone(h.Children())
	slices.SortStableFunc(ops, func(a, b *cib.Element) int { return cmp.Compare(callID(a), callID(b)) })
	for _, op := range ops {
		_, rest, _ := strings.Cut(op.Get("transition-key"), ":") // ACTION:TRANSITION:EXPECTED_RC:UUID
		_, rest, _ = strings.Cut(rest, ":")
		expected, _, _ := strings.Cut(rest, ":")
		isFailureRecord := strings.HasSuffix(op.ID(), "_last_failure_0")
		succeeded := op.Get("op-status") == "0" && op.Get("rc-code") == expected && !isFailureRecord
		for _, a := range op.Attrs() {
			switch a.Name {
			case "migrate_source", "migrate_target":
				sig.distinguishesNodes = sig.distinguishesNodes || a.Value != ""
				sig.text(a.Value)
			case "operation", "interval", "rc-code", "op-status":
				sig.text(a.Value)
			default:
				if !succeeded {
					sig.text(a.Value)
				}
			}
		}
		sig.text(expected)
	}
	sig.buf = append(sig.buf, ')')
}

func callID(op *cib.Element) int {
	n, _ := strconv.Atoi(op.Get("call-id"))
	return n
}

// slotMap translates between one part's real nodes and slots. A slot is an anonymous node number, in which the results
// that parts of one kind share (their decision tree) are expressed.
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
		const roles = 3
		unaffected, name := roles*x.nodeClasses[n], p.nodes[n].Name
		switch {
		case slices.Contains(sc.Lost, name):
			return unaffected + 1
		case name == sc.On:
			return unaffected + 2
		}
		return unaffected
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
