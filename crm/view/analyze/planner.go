package analyze

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/planning/status"
)

// Planner predicts the outcomes of scenarios. Where it can, it schedules each part (an independent set of resources) on
// its own, and reuses the result for similar parts. Because of these caches, it is not safe for concurrent use.
type Planner struct {
	*Study
	trees     map[string]*decisionTree // by kind of part, failed resource and node classes; see startOf
	starts    map[startKey]start       // shared by twins: parts that differ only in their names
	baselines map[string]*baseline     // by the names of the lost nodes
	// last caches the unpacked CIB of the tree lastRead. Only one CIB is cached, because all would take too much memory.
	last     *status.Status
	lastRead *decisionTree
	cached   cachedOutcome
	results  []partResult // a buffer that planFailure reuses
}

// Planner returns a new planner with empty caches.
func (s *Study) Planner() *Planner {
	return &Planner{Study: s, trees: map[string]*decisionTree{}, starts: map[startKey]start{}, baselines: map[string]*baseline{}}
}

// startKey identifies a scenario for one part and all its twins.
type startKey struct {
	part     int    // the part's firstIdenticalPart, as an index in partition.all
	lost, on string // the lost nodes, joined by spaces, and the node of the failure
	failed   int    // the failed resource's index in part.names, or -1
}

// start is a cursor at the root of a part's [decisionTree], with its turns. In a turn, one top-level resource is placed.
type start struct {
	cursor
	turns []turn
}

// errNotIndependent means that the parts affect each other by more than their load, so the whole cluster must be scheduled.
var errNotIndependent = errors.New("the parts are tied together")

// startOf finds or creates the decision tree of part x in a scenario. If the root is unexplored, it runs the scheduler with guess
// as the load of the nodes. A good guess explores the branch that is needed next, and so saves a run.
func (p *Planner) startOf(x int, sc Scenario, guess load) (start, error) {
	own := &p.parts.all[x]
	id := startKey{part: own.firstIdenticalPart, lost: strings.Join(sc.Lost, " "), on: sc.On, failed: -1}
	if sc.Failed != "" {
		id.failed = own.indexOf(p.indexOf[sc.Failed])
		if own.long != nil {
			id.failed = own.long.typical[id.failed]
		}
	}
	if s, known := p.starts[id]; known {
		return s, nil
	}
	twin := &p.parts.all[id.part]
	if id.failed >= 0 {
		sc.Failed = p.current.names[twin.names[id.failed]]
	}
	mapping, classes := p.parts.assignSlots(twin, sc)
	key := fmt.Sprint(twin.kind, id.failed, classes)
	if p.trees[key] == nil {
		tree, err := p.newTree(twin, id.failed, sc)
		if err != nil {
			return start{}, err
		}
		tree.slotMap, p.trees[key] = mapping, tree
	}
	tree := p.trees[key]
	begin := start{cursor: cursor{tree.first, mapping}}
	if err := begin.explore(guess, p.parts.empty()); err != nil {
		return begin, err
	}
	for _, t := range tree.turns { // translate the scores from the nodes of the tree's sample part to those of this part
		scores := make([]int32, len(t.Scores))
		for n, points := range t.Scores {
			scores[mapping.nodes[tree.slotMap.slots[n]]] = points
		}
		t.Scores = scores
		begin.turns = append(begin.turns, t)
	}
	p.starts[id] = begin
	return begin, nil
}

// newTree returns an empty decision tree with x as its sample part. It returns errNotIndependent if the failure changes a node's
// state, as with on-fail=fence, because that affects all other parts too.
func (p *Planner) newTree(x *part, failed int, sc Scenario) (*decisionTree, error) {
	tree := &decisionTree{parts: p.parts, part: x}
	tree.first = &vertex{tree: tree}
	abridged := x.abridged(failed)
	for _, i := range abridged.names {
		tree.names = append(tree.names, p.current.names[i])
	}
	tree.read = func() (*status.Status, error) {
		if p.lastRead == tree {
			return p.last, nil
		}
		s, err := p.unpack(abridged, sc)
		if err == nil {
			p.last, p.lastRead, tree.states = s, tree, make([]nodeState, len(s.Nodes))
			for n := range s.Nodes {
				tree.states[n] = stateOf(&s.Nodes[n])
			}
		}
		return s, err
	}
	if failed < 0 {
		return tree, nil
	}
	// Compare the node states with those of the same scenario without the failure, which the baseline has already read.
	before, err := p.startOf(x.firstIdenticalPart, Scenario{Lost: sc.Lost}, p.parts.empty())
	if err == nil {
		_, err = tree.read()
	}
	sameState := func(own, like status.NodeID) bool { return tree.states[own] == before.tree.states[like] }
	if err == nil && !slices.EqualFunc(before.nodes, before.tree.slotMap.nodes, sameState) {
		err = errNotIndependent
	}
	return tree, err
}

// unpack builds and unpacks the CIB of a part, with the scenario's failures injected.
func (p *Planner) unpack(x *part, sc Scenario) (*status.Status, error) {
	root, err := p.inject(p.parts.document(x), sc)
	if err != nil {
		return nil, err
	}
	s := status.Unpack(root, p.now)
	if len(s.Nodes) != len(p.parts.nodes) { // a node was known only from the history of a lost node
		return nil, errNotIndependent
	}
	return s, nil
}

// nodeState holds the properties of a node that decide whether it can run resources.
type nodeState struct {
	online, unclean, pending, standby, standbyOnFail, maintenance, shutdown, reset bool
}

func stateOf(n *status.Node) nodeState {
	return nodeState{n.Online, n.Unclean, n.Pending, n.Standby, n.StandbyOnFail, n.Maintenance, n.Shutdown, n.RemoteReset}
}

// partResult is a part's position in its decision tree. After the part's last turn, the cursor's leaf holds the final placement.
type partResult struct {
	part, failed int // indexes in partition.all and in part.names; failed is -1 if nothing has failed
	cursor
}

// indexOf converts an index in layout.names to one in x.names.
func (x *part) indexOf(name int) int {
	i, _ := slices.BinarySearch(x.names, name)
	return i
}

// planParts plans a scenario part by part, and returns the results of the parts that it can affect.
func (p *Planner) planParts(sc Scenario) ([]partResult, error) {
	l, err := p.baseline(sc.Lost)
	if err != nil {
		return nil, err
	}
	if sc.Failed != "" {
		return p.planFailure(l, sc)
	}
	return l.last, nil
}

// assignments lists where the resources of these parts run, in the order of the configuration.
func (p *Planner) assignments(results []partResult) []assignment {
	var all []assignment
	for _, result := range results {
		for i, name := range p.parts.all[result.part].names {
			all = append(all, assignment{name, p.places(result, i)})
		}
	}
	slices.SortFunc(all, func(a, b assignment) int { return a.name - b.name })
	return all
}

// places returns where the part's resource with the index i runs.
func (p *Planner) places(result partResult, i int) places {
	if x := &p.parts.all[result.part]; x.long != nil {
		i = slices.IndexFunc(x.rangeEnds(result.failed), func(end int) bool { return i < end })
	}
	slots := result.placements[i]
	return places{nodes: p.parts.nodeNames(slots.nodes, result.nodes), promoted: p.parts.nodeNames(slots.promoted, result.nodes)}
}

// nodeNames returns the sorted names of the nodes in some slots.
func (p *partition) nodeNames(slots []int, nodes []status.NodeID) (names []string) {
	for _, s := range slots {
		names = append(names, p.nodes[nodes[s]].Name)
	}
	slices.SortFunc(names, status.CompareNames)
	return names
}
