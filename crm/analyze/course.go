package analyze

import (
	"slices"
	"strings"

	"systole/crm/scheduler"
	"systole/crm/status"
)

// course is what becomes of parts of one kind in a scenario. It is found out once for all of them, as far as it is asked for, with the CIB
// of one. Nodes have numbers in it, their slots: each part has its own nodes there.
type course struct {
	nodes  []status.Node
	slots  []status.NodeID // the nodes of the part that the scheduler is asked about
	names  []string        // what runs of that part, as far as it is planned for
	long   bool            // names are a few members of a group, which stand for all
	states []nodeState     // by node of that part, once its CIB is read
	first  *moment
	// read tells what the part's CIB says.
	read func() (*status.Status, error)
}

// moment is a point in a course, up to which the answers of others are known.
type moment struct {
	of     *course
	from   *moment
	answer int // the slot that led here, or endOfTurn
	known  bool
	// What comes next is a tie between nodes, or the end of a turn.
	equal   []int
	current int // where the resource is, -1 for nowhere
	// gained is by slot how many primitives the turn has brought there so far.
	gained []int32
	next   []*moment // by answer
	// spots are by name where resources are in the end, when no turn is left.
	spots []spot
	// meant is by name the slot that a member of a long group was given, -1 for none.
	meant []int
}

const endOfTurn = -1

// spot is where a resource is, by slot.
type spot struct{ nodes, promoted []int }

// after is the moment after an answer.
func (m *moment) after(answer int) *moment {
	if m.next == nil {
		m.next = make([]*moment, len(m.gained)+1)
	}
	next := &m.next[answer+1]
	if *next == nil {
		*next = &moment{of: m.of, from: m, answer: answer}
	}
	return *next
}

// state is a moment in the course of one part, which has these nodes in the slots.
type state struct {
	*moment
	nodes []status.NodeID
}

// turn goes on to the end of a turn, with the number of primitives that were on each node when it began. It tells whether that number
// mattered. What the turn has gained stands in the moment before.
func (s state) turn(load []int32) (end state, tied bool, err error) {
	for {
		if !s.known {
			if err := s.explore(load); err != nil {
				return s, false, err
			}
		}
		if s.equal == nil {
			s.moment = s.after(endOfTurn)
			return s, tied, nil
		}
		tied = true
		s = s.decide(load)
	}
}

// decide finds the node with the fewest primitives; of several the one where the resource is, or the first by name.
func (s state) decide(load []int32) state {
	best := s.equal[0]
	for _, slot := range s.equal[1:] {
		n, o := s.nodes[slot], s.nodes[best]
		x, y := load[n]+s.gained[slot], load[o]+s.gained[best]
		if x < y || x == y && best != s.current && (slot == s.current || strings.Compare(s.of.nodes[n].Name, s.of.nodes[o].Name) < 0) {
			best = slot
		}
	}
	s.moment = s.after(best)
	return s
}

// explore runs the scheduler to see what comes after a moment. What it meets later is kept, too.
func (s state) explore(load []int32) error {
	c := s.of
	cib, err := c.read()
	if err != nil {
		return err
	}
	x := &explorer{state: state{c.first, s.nodes}, load: load, before: make([]int32, len(load)), slots: make([]int, len(load))}
	for slot, n := range c.slots {
		x.slots[n] = slot
	}
	for m := s.moment; m.from != nil; m = m.from {
		x.answers = append(x.answers, m.answer)
	}
	r := scheduler.ScheduleStatus(cib, scheduler.Options{PlanOnly: true, Others: x})
	if x.unsure {
		*c.first = moment{of: c} // to be found out again, with the same end
		return errTied
	}
	slots := map[string]int{}
	for n := range cib.Nodes {
		slots[cib.Nodes[n].Name] = x.slots[n]
	}
	after := placed(r)
	x.known = true
	in := func(names []string) (out []int) {
		for _, n := range names {
			out = append(out, slots[n])
		}
		return out
	}
	for _, name := range c.names {
		x.spots = append(x.spots, spot{nodes: in(after.at[name].nodes), promoted: in(after.at[name].promoted)})
	}
	for i := range r.Status.Resources {
		if c.long && slices.Contains(c.names, r.Status.Resources[i].ID) {
			x.meant = append(x.meant, x.slot(r.Placement.Node[i]))
		}
	}
	return nil
}

// explorer answers the scheduler as others did on the way to a moment, and then guesses.
type explorer struct {
	state
	answers []int // the last one first
	load    []int32
	before  []int32 // the load of the part when the turn began
	slots   []int   // by node
	unsure  bool    // a tie came in the middle of a long group, when the few do not tell the load
}

func (x *explorer) slot(n status.NodeID) int {
	if n == status.NoNode {
		return -1
	}
	return x.slots[n]
}

func (x *explorer) meet(load []int32) {
	if !x.known {
		x.known, x.gained = true, make([]int32, len(load))
		for n := range load {
			x.gained[x.slots[n]] = load[n] - x.before[n]
		}
	}
}

// follow takes the next answer that is known.
func (x *explorer) follow() bool {
	last := len(x.answers) - 1
	if last < 0 {
		return false
	}
	x.moment, x.answers = x.after(x.answers[last]), x.answers[:last]
	return true
}

// Tie implements placement.Others.
func (x *explorer) Tie(load []int32, equal []status.NodeID, current status.NodeID) status.NodeID {
	if x.meet(load); x.equal == nil {
		x.current = x.slot(current)
		for _, n := range equal {
			x.equal = append(x.equal, x.slot(n))
		}
		x.unsure = x.unsure || x.of.long && slices.ContainsFunc(x.gained, func(n int32) bool { return n != 0 })
	}
	if !x.follow() {
		x.state = x.decide(x.load)
	}
	return x.of.slots[x.answer]
}

// Turn implements placement.Others.
func (x *explorer) Turn(load []int32) {
	x.meet(load)
	if !x.follow() {
		x.moment = x.after(endOfTurn)
	}
	x.before = slices.Clone(load)
}
