package actions

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/cib"
	"systole/crm/model"
	"systole/crm/score"
	"systole/crm/status"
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
	step id // a milestone; none for a resource
}

// undone returns the opposite action of the same resource: stop for start, demote for promote.
func (s side) undone() side { return side{s.res, s.verb.opposite(), none} }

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
//	a restarts:     its start is needed and pulls b's start. b is running, so it must stop first.
//	a has no node:  its start is impossible and gates b's start. b stops, and stays down.
//
// The backward half alone stops nothing. It orders b's stop before a's, and keeps a up if b is blocked and both are primitives.
var orderEffects = [...]struct{ forward, oneway, backward effects }{
	mandatory: {forward: waits | pulls | gates, oneway: waits | gatesWeakly, backward: waits | gatesIfStuck | cancelsMigration},
	optional:  {forward: waits | optionalOrder, oneway: waits | optionalOrder, backward: waits | optionalOrder},
	serialize: {forward: waits, oneway: waits},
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
		first := actionSet{p.named(o.First), verbOf(o.FirstAction, start)}
		p.addOrders(first, actionSet{p.named(o.Then), verbOf(o.ThenAction, first.do)}, k, mirrored, o)
	}
}

// addOrders orders each of firsts before each of seconds, and adds the reverse order if mirrored is set.
func (p *planner) addOrders(firsts, seconds actionSet, k kind, mirrored bool, o *model.Order) {
	e := orderEffects[k]
	for _, a := range firsts.members {
		for _, b := range seconds.members {
			x, y := side{a, firsts.do, none}, side{b, seconds.do, none}
			switch n := p.minimum(a, o); {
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

// minimum returns how many instances of a clone that comes first must be up for what follows; 0 for all there are.
func (p *planner) minimum(a status.ResID, o *model.Order) int32 {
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
	var before actionSet
	for i := range o.Sets {
		set := &o.Sets[i]
		now := actionSet{do: verbOf(set.Action, start)}
		for _, name := range set.Members {
			now.members = append(now.members, p.named(name)...)
		}
		inner := k
		if set.Kind != "" {
			inner = kindOf(set.Kind, "")
		}
		for j := range now.members {
			after := now.members[j+1:]
			if inner != serialize {
				after = after[:min(1, len(after))]
			}
			if set.Sequential == "" || cib.True(set.Sequential) {
				p.addOrders(actionSet{now.members[j : j+1], now.do}, actionSet{after, now.do}, inner, mirrored, o)
			}
		}
		if i > 0 {
			last, firsts, seconds := &o.Sets[i-1], before, now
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
		before = now
	}
}

// addOneOrMore makes seconds wait, through a milestone, until any "needed" of firsts have acted.
func (p *planner) addOneOrMore(name string, needed int32, firsts, seconds actionSet, k kind, mirrored bool) {
	x := p.new(step{verb: milestone, task: name, key: name, res: status.NoRes, node: status.NoNode, pseudo: true, atLeast: needed})
	m := side{status.NoRes, milestone, x}
	for _, a := range firsts.members {
		p.orders = append(p.orders, order{side{a, firsts.do, none}, m, waits | counts, false})
	}
	for _, b := range seconds.members {
		y := side{b, seconds.do, none}
		p.orders = append(p.orders, order{m, y, waits | gates, false})
		for _, a := range firsts.members {
			if mirrored {
				p.orders = append(p.orders, order{y.undone(), side{a, firsts.do.opposite(), none}, orderEffects[k].backward, true})
			}
		}
	}
}

// named returns the resources that a constraint's name stands for: one, or those of a tag or template. The name of what a clone or
// bundle copies means the whole.
func (p *planner) named(name string) []status.ResID {
	if name == "" {
		return nil
	}
	if r, ok := p.s.Resource(name); ok {
		return []status.ResID{r.Index}
	}
	var out []status.ResID
	for _, member := range p.s.Config.Tags[name] {
		out = append(out, p.named(member)...)
	}
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.BaseID == name || r.Config.Template == name && r.Kind == model.Primitive {
			out = append(out, p.whole(r.Index))
		}
	}
	return slices.Compact(out)
}

// whole returns the clone or bundle a resource is part of, or itself.
func (p *planner) whole(r status.ResID) status.ResID {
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

func verbOf(action string, other verb) verb {
	if v := slices.Index(tasks[:running], action); v >= 0 {
		return verb(v)
	}
	return other
}
