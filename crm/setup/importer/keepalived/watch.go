package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/setup/importer"
)

// This file translates tracking. For "track_script { chk }", a cloned [watcher] runs the script on every node, and sets
// the node attribute chk to 1 or 0. Location rules then ban the group from a node with 0, or add the track's weight to
// its score. A node whose attribute is not defined yet must never count as healthy.

// tracked is a tracked script, file or interface, with the nodes whose files track it.
type tracked struct {
	track
	nodes []string
}

// tracksOf returns the distinct tracks of a unit, without those that keepalived ignores.
func (p *plan) tracksOf(u *unit) []tracked {
	var out []tracked
	add := func(node string, t track) {
		p.report.Taken(t.at)
		p.report.Taken(t.weightAt)
		t.at, t.weightAt = importer.Place{}, importer.Place{}
		i := slices.IndexFunc(out, func(o tracked) bool { return o.track == t })
		if i < 0 {
			out = append(out, tracked{track: t})
			i = len(out) - 1
		}
		if !slices.Contains(out[i].nodes, node) {
			out[i].nodes = append(out[i].nodes, node)
		}
	}
	for _, m := range u.members {
		for _, i := range m.instances {
			for _, t := range i.tracks {
				inAllFiles := p.onAllMachines(m, u) && !slices.ContainsFunc(m.instances, func(j *instance) bool { return !j.needs(t.name) })
				switch implicit := t.at == (importer.Place{}); {
				case implicit && !p.hasPerNodeFiles() && !inAllFiles:
					continue // only some nodes have this device, and it is unknown which; the address still checks its own link
				case t.weight == 0: // keepalived never ignores a track without a weight
				case u.ignoresWeights(i.node) && t.kind == fileTrack:
					p.report.Changed(t.at, "in a sync group, keepalived treats this weight as 0, and so does the import; as a result, the group fails over whenever the tracked file contains a non-zero value")
					t.weight = 0
				case u.ignoresWeights(i.node):
					p.report.Needless(t.at, "in a sync group, keepalived ignores a tracked item that has a weight, and so does the import; remove the weight if a failure of this item should move the group")
					continue
				case i.score == maxPriority:
					p.report.Needless(t.at, "at priority %d, keepalived ignores a tracked item that has a weight, and so does the import", maxPriority)
					continue
				}
				add(i.node, t)
			}
		}
	}
	for _, g := range u.groups {
		for _, t := range g.shared.tracks {
			add(g.shared.node, t)
		}
	}
	return out
}

// condition is the expression of a rule.
type condition []string

// health holds the conditions that keep a node from being master: a track has no result yet, or it has failed.
type health struct{ unknown, fault []condition }

func (h health) and(more health) health {
	return health{slices.Concat(h.unknown, more.unknown), slices.Concat(h.fault, more.fault)}
}

// sets returns rules that give a parameter one value while a node's health is unknown, and another while it has a
// fault. keyword is params or op_params.
func (h health) sets(keyword, name, unknown, fault string) []string {
	return slices.Concat(when(h.unknown, keyword+" 2:", name, unknown), when(h.fault, keyword+" 1:", name, fault))
}

// when returns rules that set a parameter under any of the conditions. head begins each clause, such as "params 1:". Its score
// makes the rule take precedence over a plain value.
func when(conditions []condition, head, name, value string) (words []string) {
	for _, c := range joinWithOr(conditions) {
		words = slices.Concat(words, []string{importer.Break, head + " rule"}, c, []string{importer.Set(name, value)})
	}
	return words
}

// joinWithOr combines conditions with "or", except for those that have an "and", because a rule cannot mix the two.
func joinWithOr(conditions []condition) (out []condition) {
	var either condition
	for _, c := range conditions {
		switch {
		case slices.Contains(c, "and"):
			out = append(out, c)
		case either == nil:
			either = c
		default:
			either = slices.Concat(either, condition{"or"}, c)
		}
	}
	if either != nil {
		out = append(out, either)
	}
	return out
}

// on restricts the condition c to some of a unit's nodes. It returns alternatives, of which one must hold.
func (p *plan) on(u *unit, nodes []string, c ...string) (out []condition) {
	if !p.hasPerNodeFiles() || !slices.ContainsFunc(u.nodes(), func(n string) bool { return !slices.Contains(nodes, n) }) {
		return []condition{c}
	}
	for _, node := range nodes {
		out = append(out, slices.Concat(condition{"#uname", "eq", importer.Quote(node), "and"}, c))
	}
	return out
}

// locate gives a resource a score on the nodes for which any of the conditions holds.
func locate(c *importer.Config, id, rsc, score string, conditions []condition) {
	for _, cond := range joinWithOr(conditions) {
		c.Define(importer.Object{Kind: "location", ID: id, Words: append([]string{rsc, "rule", score + ":"}, cond...)})
	}
}

// defineTracking defines the watcher and the location rules for one track, and returns its conditions for an unhealthy node.
func (p *plan) defineTracking(c *importer.Config, u *unit, group string, t tracked, factor int, preempt preemption) (h health) {
	source := p.watcherFor(t, factor)
	attribute := p.watch(c, source, t.nodes)
	attributeIs := func(words ...string) []condition { return p.on(u, t.nodes, append([]string{attribute}, words...)...) }
	// Where weightApplies holds, score is added to the group's score. score is a number, or the name of an attribute.
	var weightApplies []condition
	score := strconv.Itoa(t.signed(factor * t.weight))
	switch {
	case t.kind == fileTrack && t.weight != 0:
		h.fault = attributeIs("number:lt", strconv.Itoa(-maxFileWeight*factor))
		weightApplies = p.on(u, t.nodes, "defined", attribute)
		score = attribute
	case t.weight > 0:
		weightApplies = attributeIs("eq", "1")
	case t.weight < 0:
		weightApplies = attributeIs("eq", "0")
	case t.reverse == (t.kind == fileTrack): // no weight: a plain script or link, or a reversed file
		h.fault = attributeIs("eq", "0")
	default: // no weight: a plain file, or a reversed script or link
		h.fault = attributeIs("ne", "0")
	}
	h.unknown = p.on(u, t.nodes, "not_defined", attribute)
	if weightApplies != nil && preempt.delayed() {
		delayed := watcher{name: u.name + "-" + source.name, agent: "track", params: source.params}
		if t.kind != fileTrack {
			delayed.params = slices.Concat([]string{"value=0"}, when(weightApplies, "params 1:", "value", score))
		}
		score = p.defineDelayed(c, u, delayed, t.nodes, preempt, h)
		weightApplies = p.on(u, t.nodes, "defined", score)
		h.unknown = append(h.unknown, p.on(u, t.nodes, "not_defined", score)...)
	}
	locate(c, group+"-by-"+attribute, group, "-inf", slices.Concat(h.fault, h.unknown))
	locate(c, group+"-weight-"+attribute, group, score, weightApplies)
	return h
}

// watcher is a clone that publishes the state of something tracked in the node attribute of the same name.
type watcher struct {
	name, agent string
	params      []string
	monitor     []string // nil for an agent that notices changes by itself
	clone       string
	nodes       []string
}

// watch defines a watcher, unless there is an equal one, and returns its attribute.
func (p *plan) watch(c *importer.Config, w watcher, nodes []string) (attribute string) {
	return p.watcher(c, w, nodes).attribute()
}

func (w *watcher) attribute() string { return importer.SanitizeID(w.name) }

// watcher returns an existing watcher that equals w, or defines w. If the name is taken, it appends -2, -3 and so on.
func (p *plan) watcher(c *importer.Config, w watcher, nodes []string) *watcher {
	for wanted, n := w.name, 2; ; n++ {
		i := slices.IndexFunc(p.watchers, func(o *watcher) bool { return o.attribute() == w.attribute() })
		if i < 0 {
			break
		}
		if o := p.watchers[i]; o.agent == w.agent && slices.Equal(o.params, w.params) {
			o.nodes = append(o.nodes, nodes...)
			return o
		}
		w.name = fmt.Sprintf("%s-%d", wanted, n)
	}
	id := c.Define(w.primitive("watch-" + w.name))
	w.nodes = slices.Clone(nodes)
	w.clone = c.Define(importer.Object{Kind: "clone", ID: id + "-everywhere", Words: []string{id, "meta", retry}})
	p.watchers = append(p.watchers, &w)
	return &w
}

func (w watcher) primitive(id string) importer.Object {
	if w.monitor == nil {
		w.monitor = []string{"interval=5s", "timeout=20s"}
	}
	params := mergeParams(append([]string{importer.Set("attribute", w.attribute())}, w.params...))
	return importer.Object{Kind: "primitive", ID: id, Words: slices.Concat([]string{"ocf:systole:" + w.agent}, params, []string{importer.Break, "op monitor"}, w.monitor)}
}

// mergeParams merges all "params" clauses without a rule into one, which comes first. Leading words count as such a clause.
func mergeParams(words []string) []string {
	var plain, ruled []string
	to := &plain
	for _, w := range words {
		switch {
		case w == importer.Break:
		case w == "params":
			to = &plain
		case strings.HasPrefix(w, "params "):
			to, ruled = &ruled, append(ruled, importer.Break, w)
		default:
			*to = append(*to, w)
		}
	}
	return slices.Concat([]string{importer.Break, "params"}, plain, ruled)
}

// placeWatchers confines each watcher to the nodes that track its subject, because a script may have side effects.
func (p *plan) placeWatchers(c *importer.Config) {
	for _, w := range p.watchers {
		p.confine(c, w.clone, w.nodes)
	}
}

// watcherFor returns the watcher of a track. Its attribute is 1 for success and 0 for failure. For a file, it is the
// file's number, converted to a score if the track has a weight.
func (p *plan) watcherFor(t tracked, factor int) watcher {
	switch t.kind {
	case linkTrack:
		return watcher{name: "link-" + t.name, agent: "track", params: []string{importer.Set("nic", t.name)}}
	case fileTrack:
		return p.fileWatcher(t, factor)
	}
	return p.scriptWatcher(t.name)
}

func (p *plan) fileWatcher(t tracked, factor int) watcher {
	w := watcher{name: "file-" + t.name, agent: "track"}
	if times := t.signed(factor * t.weight); times != 0 && times != 1 {
		w.params = []string{fmt.Sprintf("factor=%d", times)}
	}
	values := map[string]map[string]string{"file": {}, "content": {}, "overwrite": {}}
	for _, s := range p.sites {
		f := s.files[t.name]
		if f.path.text == "" || !slices.Contains(t.nodes, s.node) {
			continue
		}
		for _, at := range []importer.Place{f.at, f.path.at, f.content.at} {
			p.report.Taken(at)
		}
		values["file"][s.node] = f.path.text
		if f.content.text != "" {
			values["content"][s.node] = f.content.text
		}
		if f.overwrite {
			values["overwrite"][s.node] = "true"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		w.params = append(w.params, p.param(name, values[name], t.nodes)...)
	}
	return w
}

// scriptWatcher returns the watcher for a script. Each node keeps its own command, but the first file's timing applies to all.
func (p *plan) scriptWatcher(name string) watcher {
	var first *script
	var nodes []string
	commands := map[string]string{} // by node
	for _, s := range p.sites {
		def := s.scripts[name]
		if def == nil {
			continue
		}
		first, nodes = cmp.Or(first, def), append(nodes, s.node)
		commands[s.node] = cmp.Or(commands[s.node], def.command)
		for _, at := range []importer.Place{def.at, def.program.at, def.interval.at, def.timeout.at, def.rise.at, def.fall.at} {
			p.report.Taken(at)
		}
		for _, v := range [][2]setting{{def.interval, first.interval}, {def.timeout, first.timeout}, {def.rise, first.rise}, {def.fall, first.fall}} {
			if v[0].text != v[1].text {
				p.report.Changed(cmp.Or(v[0].at, def.at), "this setting differs from the one at %s, which is used instead", first.at)
			}
		}
	}
	w := watcher{name: name, agent: "script"}
	for _, v := range []struct{ name, text string }{{"rise", first.rise.text}, {"fall", first.fall.text}} {
		if n, err := strconv.Atoi(v.text); err == nil && n > 1 {
			w.params = append(w.params, importer.Set(v.name, v.text))
		}
	}
	// A script's timeout defaults to its interval. The agent needs half a second of the monitor's timeout for itself.
	interval := seconds(first.interval.text, time.Second)
	timeout := seconds(first.timeout.text, interval) + 500*time.Millisecond
	w.monitor = []string{"interval=" + importer.Span(interval), "timeout=" + importer.Span(timeout)}
	w.params = append(w.params, p.param("check", commands, nodes)...)
	return w
}

// seconds parses a number of seconds. It returns fallback for one that is invalid, huge, or less than 0.1.
func seconds(s string, fallback time.Duration) time.Duration {
	v, err := strconv.ParseFloat(s, 64)
	if err != nil || !(v >= 0.1 && v <= 1e6) {
		return fallback
	}
	return time.Duration(math.Round(v*1000)) * time.Millisecond
}
