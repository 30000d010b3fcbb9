package problem

import (
	"maps"
	"slices"
	"time"
)

// debounce is how long a problem must be present, or absent, before that is announced. A failover briefly passes through
// states that seem hopeless.
const debounce = time.Second

// announceDelay is how long a problem must last before it is announced, so that a slow start or a planned move pages nobody.
var announceDelay = map[Handling]time.Duration{Deliberate: time.Hour, Recovering: 30 * time.Second, Retrying: debounce, NeedsPerson: debounce}

// retryCycle is long enough for a failure to expire, and for the next attempt to show whether it comes back.
const retryCycle = time.Minute

// outageDebounce is how long an outage must be absent to count as over. One cause may end just before the next is found.
const outageDebounce = 3 * time.Second

// relapseWindow is how long a failure must be absent after a retry, because the next monitor may find it again.
const relapseWindow = 10 * time.Second

// openAfter returns how long a problem must last before it is announced.
func (p Problem) openAfter() time.Duration {
	if p.Intermittent && p.Handling == Recovering {
		return retryCycle
	}
	return announceDelay[p.Handling]
}

// closeAfter returns how long a problem must stay away before it is over.
func (p Problem) closeAfter() time.Duration {
	switch {
	case p.Intermittent:
		return retryCycle
	case p.IsOutage():
		return outageDebounce
	}
	return debounce
}

// Book turns the problems that one node detects into announcements for users. It announces a problem when it has lasted for a
// while, when it worsens or stops being critical, and when it has ended. The zero value is an empty Book.
type Book struct {
	entries map[string]*entry
	ends    map[string]Problem // by ID, the last end that was announced; see Reconcile
}

// entry is the Book's state for one problem.
type entry struct {
	found Problem // as it was last found, with the time when it began
	// changed is when its severity or handling last changed. absentSince is zero while the problem exists.
	changed, absentSince time.Time
	announced            *Problem // the last announcement; nil before the first
	merged               bool     // it has continued as part of another problem, and ends with that one
}

// Adopt takes over problems that were announced by an earlier DC or an earlier run of the daemon.
func (b *Book) Adopt(open []Problem) {
	for _, p := range open {
		b.put(&entry{found: p, changed: p.Since, announced: &p})
	}
}

// Reconcile compares the Book with the problems that the history has open, and for which this node is responsible.
// Announcements can reach the history late, twice or not at all, so the two may differ at any time.
//
// It adopts the problems that it has never heard of, so that [Book.Step] ends them unless they are still there. It
// returns the announcements that the history needs again. Their recipients have had them already.
func (b *Book) Reconcile(recorded []Problem) (corrections []Problem) {
	open := map[string]Problem{}
	for _, p := range recorded {
		open[p.ID()] = p
		end, hasEnded := b.ends[p.ID()]
		switch e := b.entries[p.ID()]; {
		case e != nil && e.announced != nil: // it is compared below
		case hasEnded && end.Since.Equal(p.Since):
			corrections = append(corrections, end)
		default:
			b.Adopt([]Problem{p})
		}
	}
	for _, announced := range b.Announced() {
		p, isOpen := open[announced.ID()]
		if !isOpen || !p.Since.Equal(announced.Since) || p.urgency() != announced.urgency() {
			corrections = append(corrections, announced)
		}
	}
	return corrections
}

// Forget drops the selected problems without an announcement, because another node is now responsible for them.
func (b *Book) Forget(which func(Problem) bool) {
	maps.DeleteFunc(b.entries, func(_ string, e *entry) bool { return which(e.found) })
	maps.DeleteFunc(b.ends, func(_ string, end Problem) bool { return which(end) })
}

func (b *Book) put(e *entry) {
	if b.entries == nil {
		b.entries, b.ends = map[string]*entry{}, map[string]Problem{}
	}
	b.entries[e.found.ID()] = e
}

// Step takes all problems that are present now, and returns the announcements that are due, the worst first.
func (b *Book) Step(found []Problem, now time.Time) (announcements []Problem) {
	present := map[string]bool{}
	for _, p := range found {
		present[p.ID()] = true
		b.record(p, now)
	}
	for id, e := range b.entries {
		switch {
		case present[id]:
		case e.announced == nil:
			delete(b.entries, id)
		case e.absentSince.IsZero():
			e.absentSince = now
		}
	}
	b.Prolong(found, now)
	for id, e := range b.entries {
		switch {
		case present[id] && e.due(now) && !b.awaitsOutage(e, now):
			e.announced = new(e.found)
			announcements = append(announcements, e.found)
		case !present[id] && e.resolved(now) && !b.awaitsOutage(e, now):
			over := *e.announced
			over.Until = e.absentSince
			announcements = append(announcements, over)
			b.ends[id] = over
			delete(b.entries, id)
		}
	}
	slices.SortFunc(announcements, Compare)
	return announcements
}

// record creates or updates the entry of a problem that is present now.
func (b *Book) record(p Problem, now time.Time) {
	e := b.entries[p.ID()]
	switch {
	case e == nil:
		e = &entry{changed: now}
		if p.Since.IsZero() {
			p.Since = now
		}
	case p.urgency() != e.found.urgency():
		e.changed = now
		fallthrough
	default:
		p.Since = e.found.Since
	}
	e.found, e.absentSince, e.merged = p, time.Time{}, false
	b.put(e)
}

// due reports whether the problem is to be announced now.
func (e *entry) due(now time.Time) bool {
	p := e.found
	if e.downgraded() {
		return now.Sub(e.changed) >= outageDebounce
	}
	if e.announced != nil && !p.Graver(*e.announced) {
		return false
	}
	// A problem whose severity or handling keeps changing would otherwise never be announced.
	flapping := e.announced == nil && p.Handling != Deliberate && now.Sub(p.Since) >= 2*announceDelay[Recovering]
	return flapping || now.Sub(e.changed) >= p.openAfter()
}

// downgraded reports whether a problem that was announced as critical has become a warning, and is not an outage.
func (e *entry) downgraded() bool {
	return e.announced != nil && e.announced.Severity == Critical && e.found.Severity != Critical && !e.found.IsOutage()
}

// resolved reports whether an announced problem has stayed away for long enough.
func (e *entry) resolved(now time.Time) bool {
	mayRelapse := e.found.Kind == Failed && e.found.Handling == Retrying && !e.merged
	if mayRelapse && now.Sub(e.absentSince) < relapseWindow {
		return false
	}
	return now.Sub(e.absentSince) >= max(e.found.closeAfter(), e.announced.closeAfter())
}

// awaitsOutage reports whether e's announcement must wait for another entry. A new warning waits for a failover in
// progress, so that it can report the result. The end of an outage waits until the other causes of that outage have ended too.
func (b *Book) awaitsOutage(e *entry, now time.Time) bool {
	opensWarning := e.announced == nil && e.found.Severity != Critical
	endsOutage := e.announced != nil && e.announced.IsOutage() && (e.downgraded() || !e.absentSince.IsZero())
	for _, other := range b.entries {
		switch q := other.found; {
		case q.Severity != Critical:
		case opensWarning && other.announced == nil && q.ComingUp() && (e.found.Kind == NodeOffline || e.found.SharesService(q)):
			return true
		case endsOutage && !other.absentSince.IsZero() && !other.resolved(now) && e.announced.SharesService(q):
			return true
		}
	}
	return false
}

// partOf reports whether p continues as part of q, and so is not over. For example, "start failed on a" continues as "www
// is down". An outage lasts until its service works again, even if the cause changes.
func (p Problem) partOf(q Problem) bool {
	switch {
	case !p.IsOutage():
		return q.Severity == Critical && (slices.Contains(q.Resources, p.Subject) || q.Subject == p.Subject)
	case q.Kind == Maintenance: // maintenance hides the problems that are found in the CIB
		return p.SeenBy == "" || p.foundWhileCutOff()
	}
	return (q.Severity == Critical || q.ComingUp()) && p.SharesService(q)
}

// foundWhileCutOff reports whether this is an outage that a node has found while it was cut off.
func (p Problem) foundWhileCutOff() bool {
	return p.SeenBy != "" && (p.Kind == Down || p.Kind == Blocked || p.Kind == NoQuorum || p.Kind == PairWaits)
}

// AwaitsRepair reports whether an announced outage is open. Its end then depends on the problems in the CIB; see Prolong.
func (b *Book) AwaitsRepair() bool {
	for _, e := range b.entries {
		if e.announced != nil && e.announced.IsOutage() {
			return true
		}
	}
	return false
}

// Prolong postpones the end of announced problems that continue as part of a problem in found (see partOf). found may include
// problems that another node announces.
func (b *Book) Prolong(found []Problem, now time.Time) {
	for _, e := range b.entries {
		switch {
		case e.announced == nil, e.absentSince.IsZero() && !e.downgraded(): // it is not about to end
		case !slices.ContainsFunc(found, e.continuesAs):
		case e.absentSince.IsZero(): // postpone the downgrade
			e.changed = now
		default: // postpone the end
			e.absentSince, e.merged = now, true
		}
	}
}

// continuesAs reports whether an announced problem is part of q, as it was announced or as it was last found. An outage of which
// nobody was notified does not keep a mere warning open.
func (e *entry) continuesAs(q Problem) bool {
	unannouncedOutage := e.found.IsOutage() && !e.announced.IsOutage()
	return e.announced.partOf(q) || !unannouncedOutage && e.found.partOf(q)
}

// Open returns the problems of the last step, also those that are not announced yet.
func (b *Book) Open() (all []Problem) {
	for _, e := range b.entries {
		if e.absentSince.IsZero() {
			all = append(all, e.found)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}

// Announced returns the last announcement of each problem that has not been announced as over.
func (b *Book) Announced() (all []Problem) {
	for _, e := range b.entries {
		if e.announced != nil {
			all = append(all, *e.announced)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}

// Merge returns the problems that a node displays: those that it has found itself, plus information from the open announcements.
// These add the start times, the DC's failed fencing attempts, and problems that only another node can detect, if
// isPresent(node).
func Merge(found, announced []Problem, isPresent func(node string) bool) []Problem {
	all := append([]Problem{}, found...)
	for _, a := range announced {
		switch i := slices.IndexFunc(found, func(p Problem) bool { return p.ID() == a.ID() }); {
		case i >= 0 && a.Kind == Unfenced && a.Graver(found[i]): // only the DC knows of failed attempts
			all[i] = a
			all[i].Fix = Fix{Action: Confirm, Target: a.Subject}
		case i >= 0:
			all[i].Since = a.Since
		case a.foundWhileCutOff(): // skipped: once that node is reachable again, the CIB shows the outage
		case a.SeenBy != "" && isPresent(a.SeenBy):
			all = append(all, a)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}
