package actions

// effects is a bit set that says how the two steps of a relation, first and second, depend on each other. For example, a
// mandatory "start db, then start web" has waits|pulls|gates: web waits for db, restarts with it, and cannot start without it.
type effects uint32

const (
	waits                 effects = 1 << iota // the second comes after the first, if both happen
	pulls                                     // if the first is needed, so is the second, unless a live migration replaces the first
	pullsAlways                               // like pulls, even if a live migration replaces the first
	gates                                     // if the first is impossible, so is the second
	gatesWeakly                               // like gates, unless the second's goal is already reached; see [solver.weakGate]
	gatesIfNeeded                             // like gates, but only if both are needed and the second's node is not fenced
	pullsBack                                 // if the second is needed, so is the first
	pullsBackIfImpossible                     // if the second is impossible, the first is needed
	gatesIfStuck                              // if the first, a stop, is impossible, so is a needed second; see [solver.stuck]
	gatesColocated                            // like gates, with a colocation as the reason
	cancelsMigration                          // a second that is needed and not live cancels the first's live migration
	mayCancelMigration                        // like cancelsMigration, but only to break a cycle; see [solver.breakCycles]
	counts                                    // the second is a milestone that counts how many of its firsts are possible
	unlessMoved                               // limits waits: not if a live migration replaces the second
	unlessLive                                // limits waits: not if a live migration replaces only the first
	optionalOrder                             // marks an optional order, which does not wait for the stop of a whole bundle
	bestEffort                                // limits waits: dropped if it closes a cycle
)

// forwardEffects propagate from the first step to the second, and backwardEffects from the second to the first.
const (
	forwardEffects  = pulls | pullsAlways | gates | gatesWeakly | gatesIfNeeded | gatesIfStuck | gatesColocated | counts
	backwardEffects = pullsBack | pullsBackIfImpossible | cancelsMigration
)

// relation is an edge between two steps in the solver's dependency graph.
type relation struct {
	first, second id
	effects       effects
	blame         id // the step that the summary names as the cause; none means first
	owner         id // the step whose evaluation applies this relation; usually second
}

func (p *planner) relate(first, second id, e effects) { p.relateFor(second, first, second, e) }

// relateAll relates each of some steps to each of others.
func (p *planner) relateAll(firsts, seconds []id, e effects) {
	for _, x := range firsts {
		for _, y := range seconds {
			p.relate(x, y, e)
		}
	}
}

// relateFor is like relate, but the solver applies the relation when it evaluates owner. It ignores steps that are none.
func (p *planner) relateFor(owner, first, second id, e effects) {
	if owner != none && first != none && second != none && first != second {
		p.relations = append(p.relations, relation{first, second, e, none, owner})
	}
}

// source returns the step that the summary names as the cause.
func (r *relation) source() id {
	if r.blame != none {
		return r.blame
	}
	return r.first
}
