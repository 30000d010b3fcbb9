package acl

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	sets "systole/crm/config/rules"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
)

// This file checks the effects of a change. Some parts of a CIB act as commands: they get a node fenced, or a program run.
// Write access to their location is not enough for them. The check compares only the documents before and after the
// change, with id-refs resolved, so it does not matter which tool or spelling made the change.

// mayCause refuses a change whose effect needs a right that the user does not have. next is the user's view after the change.
func (s *Sight) mayCause(next *Sight) error {
	if s.Writes() {
		return nil
	}
	was, is := s.effects(), next.effects()
	for _, key := range slices.SortedFunc(maps.Keys(differing(was.attributes, is.attributes)), nodeAttribute.compare) {
		if !slices.Contains(modeAttrs, key.name) {
			return s.needsAll(fmt.Sprintf("change attribute %s of node %s (this attribute acts as a command to the cluster)", key.name, key.node))
		}
		if !s.writesPermanent(key) {
			return exit.Errorf(exit.InsufficientPriv, "user %s may not change %s on node %s: this requires a role that grants write nodeattr:%[2]s", s.rules.user, key.name, s.Blot(key.node))
		}
	}
	for _, p := range is.privileged {
		if !slices.Contains(was.privileged, p) {
			return s.needsAll(p.what)
		}
	}
	if !onlyHistoryDeleted(s.whole, next.whole) {
		return s.needsAll("change a node's state or operation history, because the cluster uses that data to decide whether to fence the node")
	}
	for e := range cib.All(next.whole) {
		if s.marks[e] == deny && next.marks[e] != deny {
			return s.needsAll("make a change that reveals hidden data")
		}
	}
	return nil
}

func (s *Sight) needsAll(what string) error {
	return exit.Errorf(exit.InsufficientPriv, "user %s may not %s: this needs a role with write access to the whole CIB; ask root", s.rules.user, s.Blot(what))
}

// commandAttrs are the node attributes that cause a node to be fenced, unfenced or shut down.
var commandAttrs = []string{"terminate", command.AttrTerminateBy, command.AttrTerminateFor, "shutdown", transition.AttrUnfenced, transition.AttrDigestsAll, transition.AttrDigestsSecure}

// modeAttrs are the node attributes for which setting the transient form needs the right to write the permanent form.
var modeAttrs = []string{"standby", "maintenance"}

// effects are the parts of one document that make the cluster act.
type effects struct {
	*sets.Sets
	marks map[*cib.Element]right
	// attributes has, for each of commandAttrs and modeAttrs, its values, scores and rules as text, to detect any change.
	attributes map[nodeAttribute]string
	// privileged are the settings that need full rights to add or change. Removing them needs only write access.
	privileged []privilegedSetting
}

type nodeAttribute struct{ node, name string }

func (a nodeAttribute) compare(b nodeAttribute) int {
	return slices.Compare([]string{a.node, a.name}, []string{b.node, b.name})
}

// privilegedSetting is something that only a user with all rights may set up or change.
type privilegedSetting struct {
	what       string // for the error "user x may not ..."
	definition string // the setting as comparable text
}

func (s *Sight) effects() *effects {
	configuration := s.whole.Child("configuration")
	o := &effects{Sets: sets.NewSets(configuration), marks: s.marks, attributes: map[nodeAttribute]string{}}
	for n := range configuration.Child("nodes").Each("node") {
		o.readAttributes(n, n, commandAttrs)
	}
	for r := range command.RecordsIn(s.whole) {
		for transient := range r.Element().Each("transient_attributes") {
			o.readAttributes(r.Element(), transient, slices.Concat(commandAttrs, modeAttrs))
		}
	}
	for alert := range configuration.Child("alerts").Each("alert") {
		recipients := slices.Collect(alert.Each("recipient"))
		if len(recipients) == 0 {
			recipients = append(recipients, cib.New("recipient"))
		}
		for _, to := range recipients {
			o.readAlert(alert, to)
		}
	}
	for c := range configuration.Child("constraints").Each("rsc_ticket") {
		o.readTicket(c, s.whole.Path("status", "tickets").Find(c.Get("ticket")))
	}
	for set := range configuration.Child("crm_config").Each("cluster_property_set") {
		// These are the sets of catalog.StoredSites. Root's next crm template carries their values out.
		if site, hasValues := strings.CutPrefix(set.ID(), "systole-template-"); hasValues {
			o.privileged = append(o.privileged, privilegedSetting{"change the stored values of " + site, set.String()})
		}
	}
	return o
}

// readAttributes records the named attributes of a node from the attribute sets in parent.
func (o *effects) readAttributes(node, parent *cib.Element, names []string) {
	for set := range parent.Each("instance_attributes") {
		set, values := o.Resolve(set), map[string]string{}
		o.Pairs(values, set)
		for _, name := range names {
			if value, ok := values[name]; ok {
				when := o.canonical("rule", set)
				o.attributes[nodeAttribute{node.Get("uname"), name}] += fmt.Sprintf("%q", []string{node.Name(), node.ID(), set.Get("score"), when.text, value})
			}
		}
	}
}

// readAlert notes an alert with one recipient if it runs a program, writes a file, or sends a secret that the user cannot read.
// The attributes of a program are its environment, so they are as powerful as its path.
func (o *effects) readAlert(alert, to *cib.Element) {
	path, recipient := alert.Get("path"), to.Get("value")
	settings := o.canonical("instance_attributes", alert, to)
	if recipient == redact.Reference {
		recipient, settings.secret = recipient+to.ID(), true // the id names the secret
	}
	what := "set up or change alert " + alert.ID()
	switch {
	case !slices.Contains([]string{"mail", "webhook", "snmp"}, path):
		what += ", which runs a program or writes a file"
		settings.text += o.canonical("meta_attributes", alert, to).text
	case !settings.secret:
		return
	default:
		what += ", which sends a secret"
		if path == "mail" && to.Get("value") != redact.Reference {
			recipient = "" // the password goes to the server, not to the recipient
		}
	}
	o.privileged = append(o.privileged, privilegedSetting{what, fmt.Sprintf("%q", []string{path, recipient, settings.text})})
}

// readTicket notes a constraint that has nodes fenced when a ticket is lost, and the loss of that ticket. state may be nil.
func (o *effects) readTicket(constraint, state *cib.Element) {
	if constraint.Get("loss-policy") != "fence" {
		return
	}
	o.privileged = append(o.privileged, privilegedSetting{"set up or change constraint " + constraint.ID() + ", which can cause nodes to be fenced", constraint.String()})
	if state == nil || !cib.True(state.Get("granted")) || cib.True(state.Get("standby")) {
		o.privileged = append(o.privileged, privilegedSetting{what: "revoke ticket " + constraint.Get("ticket") + ", whose loss causes nodes to be fenced"})
	}
}

// canonicalForm is the content of some elements as comparable text: without ids, and with id-refs resolved.
type canonicalForm struct {
	text   string
	secret bool // a value in it is hidden from the user, or kept outside the CIB
}

// canonical returns the canonical form of the owners' children with this tag.
func (o *effects) canonical(tag string, owners ...*cib.Element) (out canonicalForm) {
	seen := map[*cib.Element]bool{} // id-refs may form a loop
	var add func(e *cib.Element)
	add = func(e *cib.Element) {
		target := o.Resolve(e)
		out.text += e.Without("id").WithChildren().String() + target.Without("id").WithChildren().String() + "("
		out.secret = out.secret || o.marks[target] == deny || target.Get("value") == redact.Reference
		if !seen[target] {
			seen[target] = true
			for _, c := range target.Children() {
				add(c)
			}
		}
		out.text += ")"
	}
	for _, owner := range owners {
		for e := range owner.Each(tag) {
			add(e)
		}
		out.text += ";"
	}
	return out
}

// differing returns the keys whose values differ, or that only one of the maps has.
func differing(a, b map[nodeAttribute]string) map[nodeAttribute]string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	maps.DeleteFunc(all, func(key nodeAttribute, _ string) bool { return a[key] == b[key] })
	return all
}

// writesPermanent reports whether the user may write the permanent attribute of a node. It tries that on a copy.
func (s *Sight) writesPermanent(a nodeAttribute) bool {
	for at, n := range cib.Walk(s.whole.Child("configuration")) {
		if n.Name() != "node" || n.Get("uname") != a.node {
			continue
		}
		id := "nodes-" + n.ID()
		pair := cib.New("nvpair", "id", id+"-"+a.name, "name", a.name, "value", "on")
		n = n.Append(cib.New("instance_attributes", "id", id).Append(pair))
		root := s.whole.WithChildren(at.Set(s.whole.Child("configuration"), n))
		marks, err := s.rules.marks(root)
		return err == nil && rightIn(marks, root, pair, none) == write
	}
	return false
}

// rightIn returns the right that counts for an element of a tree; none if it is not in the tree.
func rightIn(marks map[*cib.Element]right, tree, e *cib.Element, outer right) right {
	if own, marked := marks[tree]; marked {
		outer = own
	}
	if tree == e {
		return outer
	}
	for _, c := range tree.Children() {
		if r := rightIn(marks, c, e, outer); r != none {
			return r
		}
	}
	return none
}

// onlyHistoryDeleted reports whether the node states are unchanged, except for transient attributes and deleted history.
func onlyHistoryDeleted(before, after *cib.Element) bool {
	return slices.EqualFunc(slices.Collect(command.RecordsIn(before)), slices.Collect(command.RecordsIn(after)),
		func(was, is command.NodeRecord) bool { return partOf(was.Element(), is.Element()) })
}

// partOf reports whether part can be made from whole by deleting elements. It ignores transient attributes.
func partOf(whole, part *cib.Element) bool {
	if whole == part {
		return true
	}
	if whole == nil || !cib.Equal(whole.WithChildren(), part.WithChildren()) {
		return false
	}
	matched := matchChildren(whole.Children(), part.Children())
	for i, c := range part.Children() {
		if c.Name() != "transient_attributes" && !partOf(matched[i], c) {
			return false
		}
	}
	return true
}
