package keepalived

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"systole/crm/setup/importer"
)

// This file translates nopreempt and preempt_delay, which say when a node may take the addresses from a working one.
// They must never keep a node from taking addresses that nobody serves, so they become scores, and never bans.
//
// If stickiness is not enough, two node attributes are used. NAME-here is 1 on the node that has the group, and
// NAME-settled is 1 on a node that has been healthy for its delay. Either outweighs any priority.

const (
	// stickyScore is greater than any difference between two scores that come from priorities.
	stickyScore = 10_000
	// maxDelay is the greatest preempt_delay, in seconds.
	maxDelay = 1000
	// defaultDelay applies to a node without preempt_delay. It lets the best node get the group when all nodes start together.
	defaultDelay = 3 * time.Second
)

// preemption holds the merged preemption settings of a unit: the VRRP instances that become one resource group.
type preemption struct {
	// neverPreempted is true if no node ever takes the group from a working node.
	neverPreempted bool
	// protected lists the nodes from which no other node takes the group. It is nil if neverPreempted is true.
	protected []string
	// delays has preempt_delay by node; nil if no node has one.
	delays map[string]time.Duration
}

func (r preemption) delayed() bool { return r.delays != nil }

func (r preemption) stickiness() int {
	if r.neverPreempted {
		return stickyScore
	}
	return 0
}

// preemption reads the settings of a unit's first member. Without weights, only the node with the highest priority can preempt.
func (p *plan) preemption(u *unit, tracks []tracked) (r preemption) {
	instances := u.members[0].instances
	contenders := instances // the instances whose priority can ever exceed the master's
	hasWeights := slices.ContainsFunc(tracks, func(t tracked) bool { return t.weight != 0 })
	if !p.hasPerNodeFiles() || !hasWeights {
		contenders = []*instance{slices.MaxFunc(instances, func(a, b *instance) int { return cmp.Compare(a.score, b.score) })}
	}
	preempts := func(i *instance) bool { return i.noPreempt == setting{} }
	r.neverPreempted = !slices.ContainsFunc(contenders, preempts)
	if !r.neverPreempted && slices.ContainsFunc(contenders, func(i *instance) bool { return preempts(i) && i.delay != setting{} }) {
		r.delays = map[string]time.Duration{}
	}
	for _, i := range instances {
		othersPreempt := slices.ContainsFunc(contenders, func(j *instance) bool { return j != i && preempts(j) })
		if !r.neverPreempted && len(contenders) > 1 && !othersPreempt {
			r.protected = append(r.protected, i.node)
		}
		if r.delayed() {
			r.delays[i.node] = max(r.delays[i.node], seconds(i.delay.text, 0))
		}
	}
	// The result is complete. This loop only tells the user what became of each source line.
	for _, m := range u.members {
		for _, i := range m.instances {
			contends := slices.ContainsFunc(contenders, func(j *instance) bool { return j.node == i.node })
			differsFromGroup := preempts(i) == r.neverPreempted
			switch {
			case r.neverPreempted && contends:
				p.report.Changed(i.noPreempt.at, "nopreempt becomes resource-stickiness=%d; this outweighs every priority, so resources do not fail back when a node returns", stickyScore)
			case contends:
				p.report.Taken(i.noPreempt.at)
			case differsFromGroup && slices.ContainsFunc(instances, func(j *instance) bool { return j.score < i.score }):
				p.report.Changed(cmp.Or(i.noPreempt.at, i.at), "this instance's preemption setting is ignored: the whole group uses the setting of its highest-priority instance (defined at %s)", contenders[0].at)
			}
			if r.delayed() && r.delays[i.node] == seconds(i.delay.text, 0) {
				p.report.Taken(i.delay.at)
			} else if r.delayed() {
				p.report.Changed(i.delay.at, "this delay is not used: the whole group uses the preempt_delay of the instance %s", u.members[0].name)
			}
		}
	}
	return r
}

// marker returns the group member that sets the attribute NAME-here.
func marker(u *unit) watcher { return watcher{name: u.name + "-here", agent: "track"} }

func (r preemption) needsMarker() bool { return r.protected != nil || r.delayed() }

// definePreemption defines the location rules on NAME-here and NAME-settled.
func (p *plan) definePreemption(c *importer.Config, u *unit, group string, r preemption, h health) {
	owner := marker(u)
	if r.protected != nil {
		locate(c, group+"-stays", group, strconv.Itoa(2*stickyScore), p.on(u, r.protected, owner.attribute(), "eq", "1"))
	}
	if !r.delayed() {
		return
	}
	rise := map[string]string{}
	for node, d := range r.delays {
		rise[node] = importer.Span(cmp.Or(d, defaultDelay))
	}
	params := slices.Concat([]string{"initial=0"}, p.param("rise", rise, u.nodes()), h.sets("params", "value", "0", "0"))
	settled := p.watch(c, watcher{name: u.name + "-settled", agent: "track", params: params}, u.nodes())
	locate(c, group+"-delay", group, strconv.Itoa(stickyScore), []condition{{owner.attribute(), "eq", "1"}, {settled, "eq", "1"}})
}

// defineDelayed defines a watcher (a clone that sets a node attribute) that applies a tracking weight only after
// preempt_delay, and returns the attribute's name. A higher score lets this node preempt, so it waits for this node's delay. A
// lower score lets another node preempt, so it waits for the shortest delay of the other nodes. The watcher restarts whenever
// the tracked item has been unknown or faulty.
func (p *plan) defineDelayed(c *importer.Config, u *unit, w watcher, nodes []string, r preemption, h health) string {
	rise, fall := map[string]string{}, map[string]string{}
	for node, own := range r.delays {
		var others []time.Duration
		for other, d := range r.delays {
			if other != node || len(r.delays) == 1 {
				others = append(others, d)
			}
		}
		rise[node], fall[node] = importer.Span(own), importer.Span(slices.Min(others))
	}
	w.params = slices.Concat(w.params, p.param("rise", rise, u.nodes()), p.param("fall", fall, u.nodes()))
	late := p.watcher(c, w, nodes)
	locate(c, late.clone+"-anew", late.clone, "-inf", slices.Concat(h.fault, h.unknown))
	return late.attribute()
}
