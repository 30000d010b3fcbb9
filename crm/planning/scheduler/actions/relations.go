package actions

// effects is a bit set that says how the two steps of a relation, first and second, depend on each other. For example, a
// mandatory "start db, then start web" has secondWaits|forcesSecond|blocksSecond: web waits for db, restarts with it,
// and cannot start without it. A step runs if it is needed and not impossible.
type effects uint32

const (
	secondWaits             effects = 1 << iota // the second comes after the first, if both happen
	forcesSecond                                // if the first is needed, so is the second, unless a live migration replaces the first
	forcesSecondAlways                          // like forcesSecond, even if a live migration replaces the first
	blocksSecond                                // if the first is impossible, so is the second
	blocksUnlessReached                         // like blocksSecond, unless the second's goal is already reached
	blocksIfNeeded                              // like blocksSecond, but only if both are needed and the second's node is not fenced
	forcesFirst                                 // if the second is needed, so is the first
	forcesFirstIfImpossible                     // if the second is impossible, the first is needed
	blocksIfStuck                               // if the first, a stop, is impossible, so is a needed second; see [solver.stuck]
	blocksColocated                             // like blocksSecond, with a colocation as the reason
	cancelsMigration                            // a second that is needed and not live cancels the first's live migration
	mayCancelMigration                          // like cancelsMigration, but only to break a cycle; see [solver.breakCycles]
	countedBySecond                             // the second is a milestone that counts how many of its firsts are possible
	unlessSecondMigrates                        // no wait if a live migration replaces the second
	unlessFirstMigrates                         // no wait if a live migration replaces only the first
	optionalOrder                               // marks an optional order, which does not wait for the stop of a whole bundle
	bestEffort                                  // the wait is dropped if it closes a cycle
)

// forwardEffects propagate from the first step to the second, and backwardEffects from the second to the first.
const (
	forwardEffects = forcesSecond | forcesSecondAlways | blocksSecond | blocksUnlessReached | blocksIfNeeded |
		blocksIfStuck | blocksColocated | countedBySecond
	backwardEffects = forcesFirst | forcesFirstIfImpossible | cancelsMigration
)

// relation is an edge between two steps in the solver's dependency graph.
type relation struct {
	first, second stepID
	effects       effects
	blame         stepID // the step that the summary names as the cause; noStep means first
	owner         stepID // the step whose evaluation applies this relation; usually second
}

func (p *planner) relate(first, second stepID, e effects) { p.relateFor(second, first, second, e) }

// relateAll relates each of some steps to each of others.
func (p *planner) relateAll(firsts, seconds []stepID, e effects) {
	for _, x := range firsts {
		for _, y := range seconds {
			p.relate(x, y, e)
		}
	}
}

// relateFor is like relate, but the solver applies the relation when it evaluates owner. It ignores steps that are noStep.
func (p *planner) relateFor(owner, first, second stepID, e effects) {
	if owner != noStep && first != noStep && second != noStep && first != second {
		p.relations = append(p.relations, relation{first, second, e, noStep, owner})
	}
}

// source returns the step that the summary names as the cause.
func (r *relation) source() stepID {
	if r.blame != noStep {
		return r.blame
	}
	return r.first
}
