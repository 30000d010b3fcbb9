package command

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

// This file guards a running cluster against edits by users that would falsify the status or drop a member.

// Live adapts a user's entry before it is proposed, or refuses it. A replace, patch or erase may be based on an old copy of the
// CIB, so it is restricted to the configuration, and cluster members stay in the nodes section. An edit is refused if it would
// delete the only record that a node may still run a resource.
//
// The result means the same to [Apply] in every release. members are the nodes that hold a copy of the log. If pin is
// true, the entry is valid only for this version of the CIB, and the caller must set [Change.Expected].
func Live(c *cib.CIB, e Entry, members []string) (_ Entry, pin bool, _ error) {
	switch {
	case e.Kind == KindCIB && e.Change != nil:
		change, err := e.Change.withoutStatusChanges(c)
		if err != nil {
			return e, false, err
		}
		e.Change = change
	case e.Kind != KindCleanup:
		return e, false, nil
	}
	next, reply := Apply(c, e)
	if reply.Code != exit.OK || next == c {
		return e, false, nil // applying the entry gives the reply
	}
	if err := checkReportsKept(c, next); err != nil {
		return e, false, err
	}
	if Lockspaces(c) != Lockspaces(next) && (e.User != daemonUser || e.Client != daemonClient) {
		return e, false, exit.Errorf(exit.Unsafe, "lockspace membership can only be written by the cluster")
	}
	if e.Kind == KindCleanup {
		return e, false, nil
	}
	nodes := withMembers(c.Section("nodes"), next.Section("nodes"), members)
	if cib.Equal(nodes, next.Section("nodes")) {
		return e, false, nil
	}
	if name := e.Change.deletedMember(c, next, members); name != "" {
		return e, false, exit.Errorf(exit.Unsafe, "node %s is a member of this cluster: remove it with \"crm cluster remove %s\", or run \"crm cluster leave\" on it", name, name)
	}
	change := *e.Change
	change.Ops = append(slices.Clone(change.Ops), Op{Kind: cib.OpReplace, Section: "nodes", Data: nodes.String()})
	e.Change = &change
	return e, true, nil
}

// withoutStatusChanges rewrites a change so that it does not accidentally overwrite the status that the nodes have reported.
func (ch *Change) withoutStatusChanges(c *cib.CIB) (*Change, error) {
	out := *ch
	out.Ops = slices.Clone(ch.Ops)
	for i, op := range out.Ops {
		var data *cib.Element
		if op.Data != "" {
			var err error
			if data, err = cib.Parse([]byte(op.Data)); err != nil {
				return ch, nil // refused when it is applied
			}
		}
		switch {
		case op.Kind == cib.OpUpgrade && len(out.Ops) == 1: // log a patch, because releases upgrade differently
			next, _, err := cib.Upgrade(c.Root())
			if err != nil {
				return ch, nil
			}
			p := cib.Diff(c.Root(), next)
			p.Source, p.Target = nil, nil
			out.Ops[i] = Op{Kind: cib.OpPatch, Data: withoutReports(p).XML().String()}
		case op.Kind == cib.OpErase:
			out.Ops[i] = Op{Kind: cib.OpReplace, Data: emptied(c).String()}
		case op.Kind == cib.OpReplace && op.XPath == "" && data != nil && data.Name() == "cib" && data.Child("status") != nil:
			out.Ops[i].Data = without(data, func(e *cib.Element) bool { return e.Name() == "status" }).String()
		case op.Kind == cib.OpPatch && data != nil:
			p, err := cib.ParsePatch(data)
			if err != nil {
				return ch, nil
			}
			if Spares(p) {
				out.Ops[i].Data = withoutReports(p).XML().String()
			}
		}
	}
	return &out, nil
}

// emptied returns the CIB after an erase, with its nodes kept. It has no status, so that a replace keeps the present one.
func emptied(c *cib.CIB) *cib.Element {
	empty := cib.Empty().Configuration()
	if nodes := c.Section("nodes"); nodes != nil {
		empty = empty.ReplaceChild(empty.IndexFunc(func(e *cib.Element) bool { return e.Name() == "nodes" }), nodes)
	}
	return c.Root().WithChildren(empty).With("admin_epoch", fmt.Sprint(c.Version().AdminEpoch+1))
}

// Spares reports whether [Live] would drop a part of a patch in order to protect the status that the nodes have reported.
func Spares(p cib.Patch) bool { return len(withoutReports(p).Changes) < len(p.Changes) }

// withoutReports removes a patch's changes to the nodes' status, which a diff of two versions contains by accident. If
// they affect only transient attributes, they are intended and stay: crmsh sets a standby until reboot in that way.
func withoutReports(p cib.Patch) cib.Patch {
	changesReport := func(c cib.Change) bool {
		inStatus, created := strings.HasPrefix(c.Path, "/cib/status"), ""
		if c.Element != nil {
			created = c.Element.Name()
		}
		switch {
		case c.Kind == cib.ChangeCreate && c.Path == "/cib":
			return created == "status"
		case c.Kind == cib.ChangeCreate && c.Path == "/cib/status":
			return created == "node_state" || created == lockspacesTag
		}
		return inStatus && (c.Path == "/cib/status" || strings.HasPrefix(c.Path, "/cib/status/node_state") || strings.HasPrefix(c.Path, lockspacesPath))
	}
	changesAttributes := func(c cib.Change) bool {
		return strings.Contains(c.Path, "/transient_attributes") ||
			c.Kind == cib.ChangeCreate && c.Element.Name() == "transient_attributes"
	}
	if slices.ContainsFunc(p.Changes, func(c cib.Change) bool { return changesReport(c) && !changesAttributes(c) }) {
		p.Changes = slices.DeleteFunc(slices.Clone(p.Changes), changesReport)
	}
	return p
}

// checkReportsKept refuses an edit that changes a node's state, invents an operation on it, or deletes history of a
// node that is offline without proof that it has stopped.
func checkReportsKept(c, next *cib.CIB) error {
	if c.Status() == next.Status() {
		return nil
	}
	for before := range c.Status().Each("node_state") {
		name := before.Get("uname")
		if ReadRecord(before).Silent() || name == "" || before.Get("remote_node") == "true" {
			continue
		}
		var after *cib.Element
		for s := range next.Status().Each("node_state") {
			if s.ID() == before.ID() {
				after = s
			}
		}
		switch {
		case after == before:
		case !ReadRecord(before).Online && (after == nil || !cib.Equal(before.Child("lrm"), after.Child("lrm"))):
			return exit.Errorf(exit.Unsafe, "node %s may still be running %s, so its state cannot be cleared until the node is confirmed down; make sure that the node is powered off, then run stonith_admin --confirm %s",
				name, strings.Join(lostHistories(before, after), ", "), name)
		case after == nil || !sameNodeAttrs(before, after):
			return exit.Errorf(exit.Unsafe, "the state of node %s can only be written by the cluster", name)
		case !onlyRemoves(before.Path("lrm", "lrm_resources"), after.Path("lrm", "lrm_resources")):
			return exit.Errorf(exit.Unsafe, "only node %s itself can report what runs on it; use \"crm resource refresh\" to probe again", name)
		}
	}
	return nil
}

// sameNodeAttrs reports whether two node_state elements have the same attributes, except for crm-debug-origin.
func sameNodeAttrs(a, b *cib.Element) bool {
	for _, attr := range slices.Concat(a.AttrList(), b.AttrList()) {
		if attr.Name != "crm-debug-origin" && a.Get(attr.Name) != b.Get(attr.Name) {
			return false
		}
	}
	return true
}

// onlyRemoves reports whether every history and operation in after is also in before.
func onlyRemoves(before, after *cib.Element) bool {
	for history := range after.Each("lrm_resource") {
		i := before.IndexFunc(func(e *cib.Element) bool { return e.ID() == history.ID() })
		if i < 0 {
			return false
		}
		for op := range history.Each("lrm_rsc_op") {
			if was := before.Children()[i]; was.IndexFunc(func(e *cib.Element) bool { return cib.Equal(e, op) }) < 0 {
				return false
			}
		}
	}
	return true
}

// lostHistories lists the resources whose history an edit changes or deletes.
func lostHistories(before, after *cib.Element) []string {
	var out []string
	for history := range before.Path("lrm", "lrm_resources").Each("lrm_resource") {
		same := func(e *cib.Element) bool { return cib.Equal(e, history) }
		if after == nil || after.Path("lrm", "lrm_resources") == nil || after.Path("lrm", "lrm_resources").IndexFunc(same) < 0 {
			out = append(out, history.ID())
		}
	}
	if out == nil {
		return []string{"something"}
	}
	return out
}

// withMembers returns the nodes section next, with every member of the current section now restored under its current ID.
func withMembers(now, next *cib.Element, members []string) *cib.Element {
	known := map[string]*cib.Element{}
	ids := map[string]bool{}
	for n := range now.Each("node") {
		if slices.Contains(members, n.Get("uname")) {
			known[n.Get("uname")] = n
			ids[n.ID()] = true
		}
	}
	if next == nil {
		next = cib.New("nodes")
	}
	var out []*cib.Element
	for _, n := range next.Children() {
		member := known[n.Get("uname")]
		switch {
		case n.Name() != "node":
		case member != nil:
			n = n.With("id", member.ID())
			delete(known, n.Get("uname"))
		case ids[n.ID()]:
			continue // an old node whose ID a member has now
		}
		out = append(out, n)
	}
	for n := range now.Each("node") {
		if known[n.Get("uname")] == n {
			out = append(out, n)
		}
	}
	return next.WithChildren(out...)
}

// deletedMember returns the member that a change deletes explicitly; "" if a replaced document merely lacks one.
func (ch *Change) deletedMember(c, next *cib.CIB, members []string) string {
	if slices.ContainsFunc(ch.Ops, func(op Op) bool { return op.Kind != cib.OpDelete && op.Kind != cib.OpDeleteAll }) {
		return ""
	}
	for n := range c.Section("nodes").Each("node") {
		if slices.Contains(members, n.Get("uname")) && next.Section("nodes").IndexFunc(func(e *cib.Element) bool { return e.Get("uname") == n.Get("uname") }) < 0 {
			return n.Get("uname")
		}
	}
	return ""
}
