package analyze

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/status"
)

// Planner predicts the outcomes of scenarios, part by part where it can. It has caches, so it is not safe for concurrent use.
type Planner struct {
	*Study
	courses map[string]*course  // by kind, failed resource and node classes
	begins  map[event]beginning // shared by parts that are alike
	lines   map[string]*line    // by the names of the lost nodes
	// last is the unpacked CIB of the tree lastRead. Only one is cached, because all would take too much memory.
	last     *status.Status
	lastRead *course
	told     told
	fates    []fate // a buffer that planFailure reuses
}

func (s *Study) Planner() *Planner {
	return &Planner{Study: s, courses: map[string]*course{}, begins: map[event]beginning{}, lines: map[string]*line{}}
}

// startKey identifies a scenario as it affects all parts that are alike.
type event struct {
	part     int // part.alike
	lost, on string
	failed   int // the failed resource's index in part.names, or -1
}

// start is a cursor at the root of a part's decision tree, with the turns that the part will take.
type beginning struct {
	state
	turns []turn
}

// errTied means that the parts affect each other by more than their load, so the whole cluster must be scheduled.
var errTied = errors.New("the parts are tied together")

// startOf finds or creates the decision tree of part x in a scenario. A good guess of the load saves a scheduler run.
func (p *Planner) begin(x int, sc Scenario, guess load) (beginning, error) {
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
	seating, standings := p.parts.arrange(like, sc)
	key := fmt.Sprint(like.kind, e.failed, standings)
	if p.courses[key] == nil {
		c, err := p.course(like, e.failed, sc)
		if err != nil {
			return beginning{}, err
		}
		c.seating, p.courses[key] = seating, c
	}
	c := p.courses[key]
	b := beginning{state: state{c.first, seating}}
	if err := b.explore(guess, p.parts.empty()); err != nil {
		return b, err
	}
	for _, t := range c.turns {
		scores := make([]int32, len(t.Scores))
		for n, points := range t.Scores {
			scores[seating.nodes[c.seating.slots[n]]] = points
		}
		t.Scores = scores
		b.turns = append(b.turns, t)
	}
	p.begins[e] = b
	return b, nil
}

// newTree returns an empty decision tree with x as its sample. It returns errTied if the failure changes a node's state.
func (p *Planner) course(x *part, failed int, sc Scenario) (*course, error) {
	c := &course{parts: p.parts, part: x}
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
	// Compare the node states with those of the same scenario without the failure, which the baseline has already read.
	before, err := p.begin(x.alike, Scenario{Lost: sc.Lost}, p.parts.empty())
	if err == nil {
		_, err = c.read()
	}
	sameState := func(own, like status.NodeID) bool { return c.states[own] == before.of.states[like] }
	if err == nil && !slices.EqualFunc(before.nodes, before.of.seating.nodes, sameState) {
		err = errTied
	}
	return c, err
}

// unpack builds and unpacks the CIB of a part, with the scenario's failures injected.
func (p *Planner) unpack(x *part, sc Scenario) (*status.Status, error) {
	root, err := p.happen(p.parts.document(x), sc)
	if err != nil {
		return nil, err
	}
	s := status.Unpack(root, p.now)
	if len(s.Nodes) != len(p.parts.nodes) { // a node was known only from the history of a lost node
		return nil, errTied
	}
	return s, nil
}

// nodeState says whether a node can take resources.
type nodeState struct {
	online, unclean, pending, standby, standbyOnFail, maintenance, shutdown, reset bool
}

func stateOf(n *status.Node) nodeState {
	return nodeState{n.Online, n.Unclean, n.Pending, n.Standby, n.StandbyOnFail, n.Maintenance, n.Shutdown, n.RemoteReset}
}

// partResult is how far a part has got in a scenario. After its last turn, the cursor's leaf has its placement.
type fate struct {
	part, failed int // indexes in partition.all and in part.names; failed is -1 if nothing has failed
	state
}

// indexOf converts an index in layout.names to one in x.names.
func (x *part) place(name int) int {
	i, _ := slices.BinarySearch(x.names, name)
	return i
}

// planParts plans a scenario part by part, and returns the results of the parts that it can affect.
func (p *Planner) partly(sc Scenario) ([]fate, error) {
	l, err := p.line(sc.Lost)
	if err != nil {
		return nil, err
	}
	if sc.Failed != "" {
		return p.fail(l, sc)
	}
	return l.last, nil
}

// assignments lists where the resources of these parts run, in the order of the configuration.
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

// places returns where the part's resource with the index i runs.
func (p *Planner) places(f fate, i int) places {
	if x := &p.parts.all[f.part]; x.long != nil {
		i = slices.IndexFunc(x.ends(f.failed), func(end int) bool { return i < end })
	}
	spot := f.spots[i]
	return places{nodes: p.parts.named(spot.nodes, f.nodes), promoted: p.parts.named(spot.promoted, f.nodes)}
}

// nodeNames returns the sorted names of the nodes in some slots.
func (p *parts) named(slots []int, nodes []status.NodeID) (names []string) {
	for _, s := range slots {
		names = append(names, p.nodes[nodes[s]].Name)
	}
	slices.SortFunc(names, status.CompareNames)
	return names
}
