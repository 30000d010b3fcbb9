package analyze

import (
	"slices"

	"systole/crm/planning/scheduler"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// This file lets similar parts (independent sets of resources) share scheduler runs. Example: a virtual IP that loses its node
// goes to b or c, whichever has fewer resources. A decision tree records that choice once, with a branch for b and one for c.
// Every similar IP then follows a branch instead of running the scheduler.

// decisionTree caches the scheduler's decisions for one kind of part in one scenario. It branches wherever the choice of a node
// depends on the load that other parts cause, and grows on demand by running the scheduler on one sample part. Nodes appear as
// slots (anonymous numbers), which each part translates to its real nodes with a [slotMap].
type decisionTree struct {
	parts    *partition
	part     *part       // the sample part
	slotMap  *slotMap    // of the sample part
	names    []string    // the sample's resources; of a long group, only those that are scheduled
	states   []nodeState // by node; set by read
	turns    []turn      // set by the first run of the scheduler
	first    *vertex     // the root
	unusable bool        // the decisions depend on more than the other parts' load, so they cannot be cached
	// read unpacks the sample part's CIB.
	read func() (*status.Status, error)
}

// turn is the step in which the scheduler places one top-level resource of a part.
type turn struct {
	placement.Turn
	top int // the index in part.tops
}

// vertex is a point in a [decisionTree]: either a choice between nodes, the end of a turn, or a leaf.
type vertex struct {
	tree   *decisionTree
	parent *vertex
	answer int       // the slot that was chosen at the parent; nowhere if the parent ended a turn
	known  bool      // a scheduler run has reached this vertex, so the fields below are set
	choice *choice   // the choice to make here; nil at the end of a turn
	gained load      // the load that this turn has added to each slot so far
	next   []*vertex // the children, by answer+1
	*leaf
}

// leaf is the final placement of a part, after its last turn.
type leaf struct {
	placements []slotPlacement // by index in decisionTree.names
	assigned   []int           // likewise, the slot assigned to each member of a long group, even if it cannot start
	base       []bool          // two entries for each resource of partition.base: whether it has a node, and whether it will run
}

// slotPlacement is [places] with slots instead of node names.
type slotPlacement struct{ nodes, promoted []int }

// child returns the vertex that follows an answer, and creates it if necessary.
func (v *vertex) child(answer int) *vertex {
	if v.next == nil {
		v.next = make([]*vertex, len(v.tree.parts.nodes)+1)
	}
	next := &v.next[answer+1]
	if *next == nil {
		*next = &vertex{tree: v.tree, parent: v, answer: answer}
	}
	return *next
}

// cursor is one part's position in a shared [decisionTree].
type cursor struct {
	*vertex
	*slotMap
}

// takeTurn walks to the end of the current turn, and makes each choice as if the nodes had the load before+shift. The
// load that the turn has added is in the parent of the vertex that it returns.
func (c cursor) takeTurn(before, shift load) (end cursor, depends dependence, err error) {
	v := loadView{capacities: c.tree.parts.capacities, slotMap: c.slotMap, before: before, shift: shift}
	for {
		if err := c.explore(before, shift); err != nil {
			return c, depends, err
		}
		if c.choice == nil {
			c.vertex = c.child(nowhere)
			return c, depends, nil
		}
		v.gained = c.gained
		slot, d := v.decide(c.choice)
		c.vertex, depends = c.child(slot), max(depends, d)
	}
}

// explore runs the scheduler if the cursor's vertex is still unknown, and adds the whole path of that run to the tree.
func (c cursor) explore(before, shift load) error {
	tree := c.tree
	if !c.known && !tree.unusable {
		cib, err := tree.read()
		if err != nil {
			return err
		}
		caps := tree.parts.capacities
		x := &explorer{decisionTree: tree, cib: cib, at: tree.first, own: loadView{capacities: caps, slotMap: c.slotMap, before: before, shift: shift},
			base: loadView{caps, tree.slotMap, caps.empty(), caps.empty(), caps.empty()}}
		for m := c.vertex; m.parent != nil; m = m.parent {
			x.answers = append(x.answers, m.answer)
		}
		tree.turns = tree.turns[:0]
		x.finish(scheduler.ScheduleStatus(cib, scheduler.Options{PlanOnly: true, Others: x}))
	}
	if tree.unusable {
		return errNotIndependent
	}
	return nil
}

// explorer implements [placement.Others] to record one scheduler run in a tree. It first repeats the choices that lead to the
// unknown vertex, and then chooses by the current load. The resources of partition.base are in every part's CIB; their choices
// are not recorded, and are made as if all nodes were empty.
type explorer struct {
	*decisionTree
	cib       *status.Status
	at        *vertex   // the current position
	answers   []int     // the slots still to choose on the way to the unknown vertex, the next one last
	own, base loadView  // the loads that the part and the base see
	active    *loadView // own or base, whichever has the current turn
}

func (x *explorer) Turn(t placement.Turn) {
	x.endTurn()
	top := slices.Index(x.part.ids, x.cib.Resources[t.Resource].ID)
	x.active = &x.base
	if top >= 0 {
		x.active, x.own.gained = &x.own, x.own.empty()
		x.turns = append(x.turns, turn{t, top})
	}
}

func (x *explorer) endTurn() {
	if x.active == &x.own {
		x.step(nil)
	}
}

func (x *explorer) Choose(asked placement.Choice) status.NodeID {
	c := x.parts.choice(asked, x.slotMap)
	if x.active == &x.base {
		slot, _ := x.base.decide(c)
		return x.slotMap.node(slot)
	}
	if x.part.long != nil && slices.Max(x.own.gained) > 0 { // a shortened group has too few members to give the true load
		x.Unsure()
	}
	x.step(c)
	return x.slotMap.node(x.at.answer)
}

func (x *explorer) Count(r status.ResID, n status.NodeID, more int) {
	x.parts.add(x.active.gained, x.slotMap.slots[n], x.cib.Resources[r].Utilization, more)
}

func (x *explorer) Unsure() { x.unusable = true }

// step records a choice, or with nil the end of a turn, and advances to the next vertex.
func (x *explorer) step(c *choice) {
	if !x.at.known {
		x.at.known, x.at.choice, x.at.gained = true, c, slices.Clone(x.own.gained)
	}
	answer := nowhere
	if last := len(x.answers) - 1; last >= 0 {
		answer, x.answers = x.answers[last], x.answers[:last]
	} else if c != nil {
		answer, _ = x.own.decide(c)
	}
	x.at = x.at.child(answer)
}

// finish records the scheduler's final placement as a leaf.
func (x *explorer) finish(r *scheduler.Result) {
	x.endTurn()
	toSlots := func(names []string) (out []int) {
		for _, n := range names {
			out = append(out, x.slotMap.slots[x.parts.known[n]])
		}
		return out
	}
	final, after := &leaf{}, layoutOf(r)
	for _, name := range x.names {
		final.placements = append(final.placements, slotPlacement{nodes: toSlots(after.at[name].nodes), promoted: toSlots(after.at[name].promoted)})
	}
	for i, goes := range r.Goes() {
		id, assigned := x.cib.Resources[i].ID, r.Placement.Node[i]
		if x.part.long != nil && slices.Contains(x.names, id) {
			final.assigned = append(final.assigned, x.slotMap.slot(assigned))
		}
		if x.parts.inBase[id] {
			final.base = append(final.base, assigned != status.NoNode, goes != status.NoNode)
		}
	}
	x.at.known, x.at.leaf = true, final
}
