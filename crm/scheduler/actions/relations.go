package actions

// effects say what a relation between two steps, a first and a second, carries from one to the other.
type effects uint32

const (
	waits       effects = 1 << iota // the second comes after the first, if both happen
	pulls                           // if the first is needed, so is the second
	completes                       // pulls, even if a live migration replaces the first
	gates                           // if the first is impossible, so is the second
	spares                          // gates, but only a second that is not done yet; see [planner.weakGate]
	holds                           // gates, but only if both are needed, and not what fencing brings about
	calls                           // if the second is needed, so is the first
	forces                          // if the second is impossible, the first is needed
	sticks                          // if the first cannot stop, a needed second is impossible; see [solver.stuck]
	keeps                           // gates, with the reason that the two have to be together
	breaks                          // if the second is needed and not live, the first is no part of a live migration
	hinders                         // breaks, but only if the start that the migration replaces also waits for the second; see [solver.breakCircles]
	counts                          // the second is a milestone that needs the first to be possible
	unlessMoved                     // waits, but not for a second that a live migration replaces
	unlessLive                      // waits, but not for a first that a live migration replaces
	mild                            // waits, but not for the stop of a bundle as a whole
	courtesy                        // waits, unless that closes a circle
)

// ahead are the effects by which a second step learns from the first, back those by which the first learns from the second.
const (
	ahead = pulls | completes | gates | spares | holds | sticks | keeps | counts
	back  = calls | forces | breaks
)

// relation is one row of the table that the solver works on.
type relation struct {
	first, second id
	effects       effects
	// told is the step that reasons name in place of the first; none for the first itself.
	told id
	// asker is the step that asks about it; mostly the second itself.
	asker id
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

// relateFor is a relation about which another step asks.
func (p *planner) relateFor(asker, first, second id, e effects) {
	if asker != none && first != none && second != none && first != second {
		p.relations = append(p.relations, relation{first, second, e, none, asker})
	}
}

// source is the step that reasons name.
func (r *relation) source() id {
	if r.told != none {
		return r.told
	}
	return r.first
}
