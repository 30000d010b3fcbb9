package tools

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// constraints implements crm_resource --constraints and --stack. It prints the location and colocation constraints of a
// resource, and those of the resources colocated with it: directly or, if recursive, transitively.
func (a *resourceCall) constraints(p *program, recursive bool) error {
	c, _, r, err := a.target(p)
	if err != nil {
		return err
	}
	id := r.BaseID
	if !a.force { // for a member, use its outermost group or clone
		if e, parent := change.Resource(c.Root(), id); e != nil && parent != nil {
			id = parent.ID()
			if _, outer := change.Resource(c.Root(), id); outer != nil {
				id = outer.ID()
			}
		}
	}
	t := constraintTree{p: p, list: pairwise(c.Root(), p.now), deep: recursive}
	t.locations(id, "", "")
	for _, dependents := range []bool{true, false} {
		t.seen = map[string]bool{id: true}
		t.colocated(id, "", "", dependents)
	}
	return nil
}

// pairwise returns the constraints, with each colocation of sets, tags or templates expanded into colocations of two resources.
func pairwise(root *cib.Element, now time.Time) (list model.Constraints) {
	r := scheduler.Schedule(root, now, scheduler.Options{})
	role := func(limit status.Role) string {
		return map[status.Role]string{status.RolePromoted: "Promoted", status.RoleUnpromoted: "Unpromoted"}[limit]
	}
	for _, c := range r.Status.Config.Constraints {
		k, isColocation := c.(*model.Colocation)
		isPlain := isColocation && change.FindResource(r.Status, k.Dependent) != nil && change.FindResource(r.Status, k.Primary) != nil && k.Sets == nil
		if !isColocation || isPlain {
			list = append(list, c)
			continue
		}
		for _, b := range r.Placement.Bonds {
			if b.ID == k.ID {
				list = append(list, &model.Colocation{ID: k.ID, Dependent: r.Status.Resources[b.Dependent].BaseID, Primary: r.Status.Resources[b.Primary].BaseID,
					PrimaryRole: role(b.PrimaryRole), Score: score.Score(b.Score).String()})
			}
		}
	}
	return list
}

// constraintTree prints constraints as an indented tree. seen breaks loops, and deep follows colocations transitively.
type constraintTree struct {
	p    *program
	list model.Constraints
	seen map[string]bool
	deep bool
}

// locations prints the location constraints of id. bullet precedes the heading.
func (t *constraintTree) locations(id, indent, bullet string) {
	first := true
	for _, c := range t.list {
		l, ok := c.(*model.Location)
		if !ok || l.Resource != id || l.Node == "" && len(l.Rules) == 0 {
			continue
		}
		node, score := l.Node, l.Score
		if node == "" {
			node, score = ruleNode(l.Rules[0])
		}
		if node == "" {
			continue
		}
		if t.p.XML != nil {
			t.p.XML.Within("constraints", cib.New("rsc_location", "node", node, "rsc", l.Resource, "id", l.ID, "score", score))
			continue
		}
		if first {
			t.p.Printf("%s%sLocations:\n", indent, bullet)
			first = false
		}
		t.p.Printf("%s  * Node %s (score=%s, id=%s, rsc=%s)\n", indent, node, score, l.ID, l.Resource)
	}
}

// ruleNode returns the node and the score of a rule of the form "#uname eq NODE", or empty strings.
func ruleNode(rule *cib.Element) (node, score string) {
	for x := range rule.Each("expression") {
		if x.Get("attribute") == "#uname" && x.Get("operation") == "eq" {
			return x.Get("value"), rule.Get("score")
		}
	}
	return "", ""
}

// colocated prints the resources that are placed with id if dependents is true, or else those that id is placed with.
func (t *constraintTree) colocated(id, indent, bullet string, dependents bool) {
	first := true
	for _, c := range t.list {
		l, ok := c.(*model.Colocation)
		if !ok {
			continue
		}
		self, other, role := l.Primary, l.Dependent, l.PrimaryRole
		title, word := fmt.Sprintf("Resources colocated with %s:", id), "needs"
		if !dependents {
			self, other = l.Dependent, l.Primary
			title, word = fmt.Sprintf("Resources %s is colocated with:", id), "with"
		}
		if self != id {
			continue
		}
		role = cmp.Or(map[string]string{"Master": "Promoted", "Slave": "Unpromoted"}[role], role) // translate legacy names
		if t.p.XML != nil {
			e := cib.New("rsc_colocation", "id", l.ID, "rsc", l.Dependent, "with-rsc", l.Primary, "score", l.Score)
			if role != "" {
				e = e.With("with-rsc-role", role)
			}
			t.p.XML.Within("constraints", e)
		} else {
			if first {
				t.p.Printf("%s%s%s\n", indent, bullet, title)
				first = false
			}
			details := []string{"score=" + l.Score}
			if role != "" {
				details = append(details, word+" role="+role)
			}
			details = append(details, "id="+l.ID)
			if t.seen[other] {
				details = []string{"id=" + l.ID + " - loop"}
			}
			t.p.Printf("%s  * %s (%s)\n", indent, other, strings.Join(details, ", "))
		}
		if t.seen[other] {
			continue
		}
		t.seen[other] = true
		deeper := indent + "    "
		t.locations(other, deeper, "* ")
		if t.deep {
			t.colocated(other, deeper, "* ", dependents)
		}
	}
}
