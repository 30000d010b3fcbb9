package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// This file schedules clone notifications: the "notify" actions that instances get before and after their siblings act.

// notifyOrder is the order of the notification rounds. Each round completes before the next begins.
var notifyOrder = [...]verb{demote, stop, start, promote}

// notifyKey names the notifications of one clone for one verb.
type notifyKey struct {
	clone status.ResID
	verb  verb
}

// round holds the four milestones of a clone's notifications for one verb (notify=true). The actions themselves come
// between preDone and post. Each "done" milestone is reached when all instances have been notified.
type round struct{ pre, preDone, post, postDone stepID }

// addRounds creates a round of notifications for each of the verbs, if the clone has notify=true.
func (p *planner) addRounds(r *status.Resource, verbs ...verb) {
	if !r.Notify {
		return
	}
	for _, v := range verbs {
		begin, end := p.findAny(r.Index, v), p.findAny(r.Index, v.end())
		newMilestone := func(when string, key verb, task string) stepID {
			return p.addStep(step{verb: milestone, task: task, key: r.ID + "_" + when + "_notify_" + tasks[key] + "_0", res: r.Index,
				node: status.NoNode, pseudo: true, atLeast: 1, notification: notification{when, tasks[v], tasks[key]}})
		}
		t := round{newMilestone("pre", v, "notify"), newMilestone("confirmed-pre", v, "notified"),
			newMilestone("post", v.end(), "notify"), newMilestone("confirmed-post", v.end(), "notified")}
		p.relate(t.pre, t.preDone, secondWaits|forcesFirst)
		p.relate(t.preDone, begin, secondWaits|forcesFirst)
		p.relate(t.preDone, t.post, secondWaits)
		p.relate(end, t.post, secondWaits|forcesSecondAlways)
		p.relate(t.post, t.postDone, secondWaits|forcesSecondAlways)
		p.relate(begin, t.pre, countedBySecond)
		p.relate(begin, t.preDone, countedBySecond)
		p.relate(end, t.post, countedBySecond)
		p.relate(end, t.postDone, countedBySecond)
		p.rounds[notifyKey{r.Index, v}] = t
	}
}

func (p *planner) orderRounds(r *status.Resource) {
	var before []stepID
	for _, v := range notifyOrder {
		if t, ok := p.rounds[notifyKey{r.Index, v}]; ok {
			p.relateAll(before, []stepID{t.pre}, secondWaits)
			before = append(before, t.postDone)
		}
	}
}

// notifyInstances creates the notify actions of each round. "pre" goes to the active instances, except those that stop
// before a start. "post" goes to those that are still active, or after a start to their new nodes. Both notifications of a
// promotion go only to the new nodes.
func (p *planner) notifyInstances(r *status.Resource) {
	for _, v := range [...]verb{start, stop, promote, demote} {
		t, ok := p.rounds[notifyKey{r.Index, v}]
		if !ok || v != stop && !slices.ContainsFunc(p.primitiveSteps(side{r.Index, v, noStep}), p.willRun) {
			continue
		}
		for _, c := range p.primitives(r) {
			for _, x := range p.findAll(c, recurring) {
				if p.node[c] == p.steps[x].node && (v != stop || !p.anyNeeded(c, stop)) {
					p.relate(t.postDone, x, secondWaits)
				}
			}
			rsc := &p.s.Resources[c]
			before, after := rsc.Active, rsc.Active // the nodes that get the "pre" and the "post" notification
			if v.up() {
				after = []status.NodeID{p.node[c]}
			}
			if v == promote {
				if p.willStop(c, p.node[c]) && !p.willRun(p.findAny(c, start)) {
					continue // the instance has stopped before the promotion
				}
				before = after
			}
			for _, n := range before {
				if v != start || !p.willStop(c, n) {
					p.addNotify(rsc, n, "pre", v, t)
				}
			}
			for _, n := range after {
				if v != stop || !p.willStop(c, n) {
					p.addNotify(rsc, n, "post", v, t)
				}
			}
		}
	}
}

// notifyOfFencing notifies the other instances of a clone when an instance's node is fenced, as if that instance had stopped.
func (p *planner) notifyOfFencing() {
	for _, fencing := range p.fenced {
		n := p.steps[fencing].node
		for _, i := range p.s.Nodes[n].Active {
			switch r, c := &p.s.Resources[i], p.cloneOf(i); {
			case !p.willStop(i, n):
			case c != nil && c.Notify:
				p.notifyOfLoss(r, fencing, p.primitives(c), p.rounds[notifyKey{c.Index, stop}])
			case c == nil && r.Notify: // such as the container of a bundle with notify=true, which has no siblings
				p.notifyOfLoss(r, fencing, nil, round{})
			}
		}
	}
}

// notifyOfLoss sends "post stop" to the surviving members after the fencing has stopped instance r. t is the clone's stop round.
func (p *planner) notifyOfLoss(r *status.Resource, fencing stepID, members []status.ResID, t round) {
	newMilestone := func(when, task string) stepID {
		key := r.ID + "_" + when + "_notify_stonith_0"
		if x := p.findByKey(r.Index, key, status.NoNode); x != noStep {
			return x
		}
		return p.addStep(step{verb: milestone, task: task, key: key, res: r.Index, node: status.NoNode, pseudo: true, needed: true,
			notification: notification{when, "stop", "stonith"}})
	}
	post, confirmed := newMilestone("post", "notify"), newMilestone("confirmed-post", "notified")
	p.relate(fencing, post, secondWaits)
	p.relate(post, confirmed, secondWaits)
	for _, c := range members {
		rsc := &p.s.Resources[c]
		for _, m := range rsc.Active {
			if p.willBeFenced(m) || p.willStop(c, m) {
				continue
			}
			if x := p.addNotify(rsc, m, "post", stop, t); x != noStep {
				p.steps[x].notification.key = "stonith"
				p.relate(post, x, secondWaits)
				p.relate(x, confirmed, secondWaits)
			}
			p.relateAll([]stepID{confirmed}, p.findAll(c, recurring), secondWaits)
		}
	}
}

func (p *planner) willStop(r status.ResID, n status.NodeID) bool {
	return p.willRun(p.find(r, stop, n))
}

func (p *planner) willRun(x stepID) bool {
	return x != noStep && (p.steps[x].needed || p.steps[x].underway) && !p.steps[x].impossible
}

// addNotify returns the "pre" or "post" notify action for one instance on n, or noStep if that instance is not notified.
func (p *planner) addNotify(r *status.Resource, n status.NodeID, when string, v verb, t round) stepID {
	begin, end, subject := t.pre, t.preDone, notification{when, tasks[v], tasks[v]}
	if when == "post" {
		begin, end, subject.key = t.post, t.postDone, tasks[v.end()]
	}
	first := p.steps[begin]
	canBeNotified := n != status.NoNode && r.Managed && !p.willBeFenced(n) && p.usable(&p.s.Nodes[n])
	roundIsSkipped := v != stop && !first.needed || first.impossible
	if !canBeNotified || roundIsSkipped {
		return noStep
	}
	key := r.ID + "_" + when + "_notify_" + tasks[v] + "_0"
	if x := p.findByKey(r.Index, key, n); x != noStep {
		p.steps[x].needed = p.steps[x].needed || first.needed
		return x
	}
	node, unreachable := &p.s.Nodes[n], p.unreachable(n)
	guestNeverStarts := node.Kind == status.Guest && !r.ActiveOn(n) && p.node[p.s.Resources[node.Connection].Container] == status.NoNode
	if unreachable && when == "post" || guestNeverStarts {
		return noStep
	}
	x := p.addStep(step{verb: notify, key: key, res: r.Index, node: n, notification: subject, needed: first.needed, impossible: unreachable})
	p.relate(begin, x, secondWaits)
	p.relate(x, end, secondWaits)
	return x
}

func (p *planner) primitives(r *status.Resource) (out []status.ResID) {
	if len(r.Children) == 0 {
		return []status.ResID{r.Index}
	}
	for _, c := range p.children(r) {
		out = append(out, p.primitives(&p.s.Resources[c])...)
	}
	return out
}
