package actions

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// kind is the "kind" attribute of an rsc_order constraint.
type kind uint8

const (
	mandatory kind = iota
	optional
	serialize
)

// side is one end of an order: a resource and what it does, or a milestone.
type side struct {
	res  status.ResID
	verb verb
	step stepID // a milestone; noStep for a resource
}

// undone returns the opposite action of the same resource: stop for start, demote for promote.
func (s side) undone() side { return side{s.res, s.verb.opposite(), noStep} }

// actionSet is a list of resources that all carry out the same verb.
type actionSet struct {
	members []status.ResID
	do      verb
}

// order says that one side comes before another. Every rsc_order constraint, with or without sets, is reduced to these.
type order struct {
	first, second side
	effects       effects
	// mirror marks the reverse half of a symmetrical order: "start a, then start b" implies "stop b, then stop a".
	mirror bool
}

// orderEffects gives the effects (see relations.go) of each kind of order: forward and backward for the two halves of a
// symmetrical order, and oneway for symmetrical=false, which leaves a running b alone.
//
// A mandatory order "a, then b" stops b when a stops, and it does so through the starts (see addStart in moves.go):
//
//	a restarts:     its start is needed and forces b's start. b is running, so it must stop first.
//	a has no node:  its start is impossible and blocks b's start. b stops, and stays down.
//
// The backward half alone stops nothing. It orders b's stop before a's, and keeps a up if b is blocked and both are primitives.
var orderEffects = [...]struct{ forward, oneway, backward effects }{
	mandatory: {forward: secondWaits | forcesSecond | blocksSecond, oneway: secondWaits | blocksUnlessReached,
		backward: secondWaits | blocksIfStuck | cancelsMigration},
	optional:  {forward: secondWaits | optionalOrder, oneway: secondWaits | optionalOrder, backward: secondWaits | optionalOrder},
	serialize: {forward: secondWaits, oneway: secondWaits},
}

func (p *planner) readOrders() {
	for _, c := range p.s.Config.Constraints {
		o, ok := c.(*model.Order)
		if !ok || !p.ev.InEffect(o.Source) {
			continue
		}
		k := kindOf(o.Kind, o.Score)
		mirrored := k != serialize && (o.Symmetrical == "" || cib.True(o.Symmetrical))
		if len(o.Sets) > 0 {
			p.orderSets(o, k, mirrored)
			continue
		}
		first := actionSet{p.resolveName(o.First), verbOf(o.FirstAction, start)}
		p.addOrders(first, actionSet{p.resolveName(o.Then), verbOf(o.ThenAction, first.do)}, k, mirrored, o)
	}
}

// addOrders orders each of firsts before each of seconds, and adds the reverse order if mirrored is set.
func (p *planner) addOrders(firsts, seconds actionSet, k kind, mirrored bool, o *model.Order) {
	e := orderEffects[k]
	for _, a := range firsts.members {
		for _, b := range seconds.members {
			x, y := side{a, firsts.do, noStep}, side{b, seconds.do, noStep}
			switch n := p.minInstances(a, o); {
			case a == b:
			case n > 0 && x.verb == start && k != serialize:
				p.addOneOrMore("clone-one-or-more:"+o.ID, n, actionSet{[]status.ResID{a}, start}, actionSet{[]status.ResID{b}, y.verb}, k, mirrored)
			case !mirrored || k == serialize:
				p.orders = append(p.orders, order{x, y, e.oneway, false})
			default:
				p.orders = append(p.orders, order{x, y, e.forward, false}, order{y.undone(), x.undone(), e.backward, true})
			}
		}
	}
}

// minInstances returns how many instances of clone a must be up before the second side of o may act. 0 means an ordinary order.
func (p *planner) minInstances(a status.ResID, o *model.Order) int32 {
	r := &p.s.Resources[a]
	if r.Kind != model.Clone {
		return 0
	}
	if n, err := strconv.Atoi(r.Meta["clone-min"]); err == nil && n > 0 {
		return int32(n)
	}
	if o.RequireAll != "" && !cib.True(o.RequireAll) {
		return 1
	}
	return 0
}

// orderSets puts the members of each set into their order, and each set behind the one before it.
func (p *planner) orderSets(o *model.Order, k kind, mirrored bool) {
	var previous actionSet
	for i := range o.Sets {
		set := &o.Sets[i]
		current := actionSet{do: verbOf(set.Action, start)}
		for _, name := range set.Members {
			current.members = append(current.members, p.resolveName(name)...)
		}
		inner := k
		if set.Kind != "" {
			inner = kindOf(set.Kind, "")
		}
		for j := range current.members {
			after := current.members[j+1:]
			if inner != serialize { // order each member only before the next; serialize orders it before all later ones
				after = after[:min(1, len(after))]
			}
			if set.Sequential == "" || cib.True(set.Sequential) {
				p.addOrders(actionSet{current.members[j : j+1], current.do}, actionSet{after, current.do}, inner, mirrored, o)
			}
		}
		if i > 0 {
			last, firsts, seconds := &o.Sets[i-1], previous, current
			if cib.True(last.Sequential) {
				firsts.members = firsts.members[max(len(firsts.members)-1, 0):]
			}
			if cib.True(set.Sequential) {
				seconds.members = seconds.members[:min(1, len(seconds.members))]
			}
			if last.RequireAll != "" && !cib.True(last.RequireAll) {
				p.addOneOrMore("one-or-more:"+last.ID, 1, firsts, seconds, k, mirrored)
			} else {
				p.addOrders(firsts, seconds, k, mirrored, o)
			}
		}
		previous = current
	}
}

// addOneOrMore makes seconds wait, through a milestone, until any "needed" of firsts have acted.
func (p *planner) addOneOrMore(name string, needed int32, firsts, seconds actionSet, k kind, mirrored bool) {
	x := p.addStep(step{verb: milestone, task: name, key: name, res: status.NoRes, node: status.NoNode, pseudo: true, atLeast: needed})
	m := side{status.NoRes, milestone, x}
	for _, a := range firsts.members {
		p.orders = append(p.orders, order{side{a, firsts.do, noStep}, m, secondWaits | countedBySecond, false})
	}
	for _, b := range seconds.members {
		y := side{b, seconds.do, noStep}
		p.orders = append(p.orders, order{m, y, secondWaits | blocksSecond, false})
		for _, a := range firsts.members {
			if mirrored {
				p.orders = append(p.orders, order{y.undone(), side{a, firsts.do.opposite(), noStep}, orderEffects[k].backward, true})
			}
		}
	}
}

// resolveName returns the resources for a name in a constraint: one resource, or all those of a tag or template. The name of a resource
// inside a clone or bundle stands for that clone or bundle.
func (p *planner) resolveName(name string) []status.ResID {
	if name == "" {
		return nil
	}
	if r, ok := p.s.Resource(name); ok {
		return []status.ResID{r.Index}
	}
	var out []status.ResID
	for _, member := range p.s.Config.Tags[name] {
		out = append(out, p.resolveName(member)...)
	}
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.BaseID == name || r.Config.Template == name && r.Kind == model.Primitive {
			out = append(out, p.enclosingClone(r.Index))
		}
	}
	return slices.Compact(out)
}

// enclosingClone returns the clone or bundle a resource is part of, or itself.
func (p *planner) enclosingClone(r status.ResID) status.ResID {
	for x := r; x != status.NoRes; x = p.s.Resources[x].Parent {
		if isCloneOrBundle(&p.s.Resources[x]) {
			r = x
		}
	}
	return r
}

func kindOf(text, points string) kind {
	switch strings.ToLower(text) {
	case "optional":
		return optional
	case "serialize":
		return serialize
	case "":
		if n, err := score.Parse(points); points != "" && err == nil && n == 0 {
			return optional
		}
	}
	return mandatory
}

func verbOf(action string, fallback verb) verb {
	if v := slices.Index(tasks[:running], action); v >= 0 {
		return verb(v)
	}
	return fallback
}
