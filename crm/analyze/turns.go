package analyze

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/status"
)

// Planner plans for scenarios. It remembers what it finds out, so one goroutine at a time may use it.
type Planner struct {
	*Study
	courses map[string]*course // by what tells them apart
	begins  map[event]state    // of parts that are alike
	lines   map[string]*line
	// last is the CIB that was read last, for the course lastRead: to keep all would take too much memory.
	last     *status.Status
	lastRead *course
	told     told
}

// Planner makes a planner.
func (s *Study) Planner() *Planner {
	return &Planner{Study: s, courses: map[string]*course{}, begins: map[event]state{}, lines: map[string]*line{}}
}

// event is what happens to parts that are alike: nodes are lost, and one of their resources may fail.
type event struct {
	part     int
	lost, on string
	failed   int // the place of what fails among the names of the part, -1 for none
}

// line is how the whole cluster is placed when nodes are lost, turn by turn.
type line struct {
	before     [][]int32 // by turn the primitives on each node when it begins
	start, end []state   // by turn, of the part whose turn it is
	last       []state   // by part
	tied       []int     // by turn the next one, or itself, in which the load mattered
}

// errTied tells that a failure changes more than the part it is in.
var errTied = errors.New("a node changes")

// begin is how a scenario begins for a part.
func (p *Planner) begin(x int, sc Scenario) (state, error) {
	own := &p.parts.all[x]
	e := event{part: own.alike, lost: strings.Join(sc.Lost, " "), on: sc.On, failed: -1}
	if sc.Failed != "" {
		if e.failed = own.place(p.number[sc.Failed]); own.long != nil {
			e.failed = own.long.typical[e.failed]
		}
	}
	if s, known := p.begins[e]; known {
		return s, nil
	}
	like := &p.parts.all[e.part]
	if e.failed >= 0 {
		sc.Failed = p.present.names[like.names[e.failed]]
	}
	nodes, standings := p.parts.arrange(like, sc)
	key := fmt.Sprint(like.kind, e.failed, standings)
	if p.courses[key] == nil {
		c, err := p.course(like, e.failed, sc)
		if err != nil {
			return state{}, err
		}
		c.slots, p.courses[key] = nodes, c
	}
	p.begins[e] = state{p.courses[key].first, nodes}
	return p.begins[e], nil
}

// course is that of a part; it says nothing yet.
func (p *Planner) course(x *part, failed int, sc Scenario) (*course, error) {
	c := &course{nodes: p.parts.nodes, long: x.long != nil}
	c.first = &moment{of: c}
	few := x.few(failed)
	for _, i := range few.names {
		c.names = append(c.names, p.present.names[i])
	}
	c.read = func() (*status.Status, error) {
		if p.lastRead == c {
			return p.last, nil
		}
		s, err := p.unpack(few, sc)
		if err == nil {
			p.last, p.lastRead, c.states = s, c, make([]nodeState, len(s.Nodes))
			for n := range s.Nodes {
				c.states[n] = stateOf(&s.Nodes[n])
			}
		}
		return s, err
	}
	if failed < 0 {
		return c, nil
	}
	// A failure must not change a node. The line has already read what they are without it.
	before, err := p.begin(x.alike, Scenario{Lost: sc.Lost})
	if err == nil {
		_, err = c.read()
	}
	if err == nil && !slices.EqualFunc(before.nodes, before.of.slots, func(own, like status.NodeID) bool { return c.states[own] == before.of.states[like] }) {
		err = errTied
	}
	return c, err
}

// unpack reads the CIB of a part after a scenario has begun.
func (p *Planner) unpack(x *part, sc Scenario) (*status.Status, error) {
	root, err := p.happen(p.parts.document(x), sc)
	if err != nil {
		return nil, err
	}
	return status.Unpack(root, p.now), nil
}

// nodeState says whether a node can take resources.
type nodeState struct {
	online, unclean, pending, standby, standbyOnFail, maintenance, shutdown bool
}

func stateOf(n *status.Node) nodeState {
	return nodeState{n.Online, n.Unclean, n.Pending, n.Standby, n.StandbyOnFail, n.Maintenance, n.Shutdown}
}

// line places everything after a loss of nodes.
func (p *Planner) line(lost []string) (*line, error) {
	key := strings.Join(lost, " ")
	if l := p.lines[key]; l != nil {
		return l, nil
	}
	turns := p.parts.turns
	l := &line{start: make([]state, len(turns)), end: make([]state, len(turns)), last: make([]state, len(p.parts.all)),
		before: make([][]int32, len(turns)), tied: make([]int, len(turns)+1)}
	for x := range l.last {
		begin, err := p.begin(x, Scenario{Lost: lost})
		if err != nil {
			return nil, err
		}
		l.last[x] = begin
	}
	load := make([]int32, len(p.parts.nodes))
	for t, x := range turns {
		l.before[t], l.start[t] = slices.Clone(load), l.last[x]
		end, tied, err := l.last[x].turn(load)
		if err != nil {
			return nil, err
		}
		if l.end[t], l.last[x] = end, end; tied {
			l.tied[t] = t
		} else {
			l.tied[t] = -1
		}
		p.gain(fate{part: x, failed: -1, state: end}, load, 1)
	}
	l.tied[len(turns)] = len(turns)
	for t := len(turns) - 1; t >= 0; t-- {
		if l.tied[t] < 0 {
			l.tied[t] = l.tied[t+1]
		}
	}
	if len(lost) < 2 { // no failure is asked about after the others
		p.lines[key] = l
	}
	return l, nil
}

// fate is what has become of a part. Where everything is in the end is known when it has no turn left.
type fate struct {
	part, failed int
	state
	turns []int
}

// fail places anew what is placed otherwise than on a line because a resource has failed. It returns the fates of these parts, that of the
// resource's own first.
func (p *Planner) fail(l *line, sc Scenario) ([]fate, error) {
	n := p.number[sc.Failed]
	x := p.parts.of[n]
	begin, err := p.begin(x, sc)
	if err != nil {
		return nil, err
	}
	own := &p.parts.all[x]
	changed := []fate{{x, own.place(n), begin, own.turns}}
	shift := make([]int32, len(p.parts.nodes)) // how many more primitives there are on each node than on the line
	load := make([]int32, len(shift))
	for t := nextTurn(l, changed, shift, 0); t < len(l.start); t = nextTurn(l, changed, shift, t+1) {
		x := p.parts.turns[t]
		i := slices.IndexFunc(changed, func(f fate) bool { return f.part == x })
		f := fate{x, -1, l.start[t], p.parts.all[x].turnsFrom(t)}
		if i >= 0 {
			f = changed[i]
		}
		copy(load, l.before[t])
		for n := range load {
			load[n] += shift[n]
		}
		end, _, err := f.turn(load)
		if err != nil {
			return nil, err
		}
		if i < 0 && end.moment == l.end[t].moment {
			continue
		}
		f.state, f.turns = end, f.turns[1:]
		p.gain(f, shift, 1)
		p.gain(fate{part: x, failed: -1, state: l.end[t]}, shift, -1)
		if i < 0 {
			changed = append(changed, f)
		} else {
			changed[i] = f
		}
	}
	return changed, nil
}

// gain adds what the turn that has just ended has brought to each node, or takes it away.
func (p *Planner) gain(f fate, load []int32, sign int32) {
	own := &p.parts.all[f.part]
	if own.long == nil {
		for slot, more := range f.from.gained {
			load[f.nodes[slot]] += sign * more
		}
		return
	}
	from := 0
	for i, end := range own.ends(f.failed) {
		if slot := f.meant[i]; slot >= 0 {
			load[f.nodes[slot]] += sign * int32(end-from)
		}
		from = end
	}
}

// place is that of something that runs among the names of its part.
func (x *part) place(name int) int {
	i, _ := slices.BinarySearch(x.names, name)
	return i
}

// turnsFrom are those of a part from one of them on.
func (x *part) turnsFrom(t int) []int {
	i, _ := slices.BinarySearch(x.turns, t)
	return x.turns[i:]
}

// nextTurn is the next turn from t on that may not be as on the line.
func nextTurn(l *line, changed []fate, shift []int32, t int) int {
	next := len(l.start)
	if slices.ContainsFunc(shift, func(n int32) bool { return n != 0 }) {
		next = l.tied[t]
	}
	for _, f := range changed {
		if len(f.turns) > 0 {
			next = min(next, f.turns[0])
		}
	}
	return next
}

// partly plans for the parts that a scenario changes.
func (p *Planner) partly(sc Scenario) ([]fate, error) {
	l, err := p.line(sc.Lost)
	if err != nil {
		return nil, err
	}
	if sc.Failed != "" {
		return p.fail(l, sc)
	}
	var all []fate
	for x, last := range l.last {
		all = append(all, fate{part: x, failed: -1, state: last})
	}
	return all, nil
}

// seats are where the resources of some parts are, in the order of the present placement.
func (p *Planner) seats(fates []fate) []seat {
	var all []seat
	for _, f := range fates {
		for i, name := range p.parts.all[f.part].names {
			all = append(all, seat{name, p.places(f, i)})
		}
	}
	slices.SortFunc(all, func(a, b seat) int { return a.name - b.name })
	return all
}

// places are those of one thing that runs.
func (p *Planner) places(f fate, i int) places {
	if x := &p.parts.all[f.part]; x.long != nil {
		i = slices.IndexFunc(x.ends(f.failed), func(end int) bool { return i < end })
	}
	spot := f.spots[i]
	return places{nodes: p.parts.named(spot.nodes, f.nodes), promoted: p.parts.named(spot.promoted, f.nodes)}
}

// named are the names of the nodes in some slots, in order.
func (p *parts) named(slots []int, nodes []status.NodeID) (names []string) {
	for _, s := range slots {
		names = append(names, p.nodes[nodes[s]].Name)
	}
	slices.SortFunc(names, status.CompareNames)
	return names
}
