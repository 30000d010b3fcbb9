package problem

import (
	"maps"
	"slices"
	"time"
)

// debounce is how long a problem must last, or stay away, before that is announced. A failover passes through states that
// look hopeless for a moment.
const debounce = time.Second

// announceDelay is how long a problem lasts before it is announced. A slow start or a planned move wakes nobody.
var announceDelay = map[Handling]time.Duration{Deliberate: time.Hour, Recovering: 30 * time.Second, Retrying: debounce, NeedsPerson: debounce}

// retryCycle is long enough for a failure to expire, and for the next attempt to show whether it comes back.
const retryCycle = time.Minute

// outageDebounce is how long an outage must stay away. One of its causes may end a moment before the next is found.
const outageDebounce = 3 * time.Second

// relapseWindow is how long a failure must stay away after a retry. The next monitor may find it again.
const relapseWindow = 10 * time.Second

// openAfter is how long a problem must last before it is announced.
func (p Problem) openAfter() time.Duration {
	if p.Intermittent && p.Handling == Recovering {
		return retryCycle
	}
	return announceDelay[p.Handling]
}

// closeAfter is how long a problem must stay away before it is over.
func (p Problem) closeAfter() time.Duration {
	switch {
	case p.Intermittent:
		return retryCycle
	case p.IsOutage():
		return outageDebounce
	}
	return debounce
}

// Book follows the problems that one node answers for, so that each is announced once when it opens, again only if it gets
// graver or is no longer critical, and once when it is over. The zero value is an empty book.
type Book struct{ entries map[string]*entry }

// entry is what is known of one problem.
type entry struct {
	found Problem // as it was last found, with the time when it began
	// changed is since when it has had its present gravity, gone since when it has not been found.
	changed, gone time.Time
	announced     *Problem // the gravest announcement; nil before the first
	merged        bool     // it has lived on as a part of another problem, and ends with that
}

// Adopt takes over problems that were announced by an earlier DC or an earlier run of the daemon.
func (b *Book) Adopt(open []Problem) {
	for _, p := range open {
		b.put(&entry{found: p, changed: p.Since, announced: &p})
	}
}

// Forget drops problems without an announcement, because another node answers for them now.
func (b *Book) Forget(which func(Problem) bool) {
	maps.DeleteFunc(b.entries, func(_ string, e *entry) bool { return which(e.found) })
}

func (b *Book) put(e *entry) {
	if b.entries == nil {
		b.entries = map[string]*entry{}
	}
	b.entries[e.found.ID()] = e
}

// Step takes all problems that are found now, and returns what is to be announced, the worst first.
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
		case e.gone.IsZero():
			e.gone = now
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
			over.Until = e.gone
			announcements = append(announcements, over)
			delete(b.entries, id)
		}
	}
	slices.SortFunc(announcements, Compare)
	return announcements
}

// record writes down that a problem was found.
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
	e.found, e.gone, e.merged = p, time.Time{}, false
	b.put(e)
}

// due says whether the problem is to be announced now.
func (e *entry) due(now time.Time) bool {
	p := e.found
	if e.downgraded() {
		return now.Sub(e.changed) >= outageDebounce
	}
	if e.announced != nil && !p.Graver(*e.announced) {
		return false
	}
	flapping := e.announced == nil && p.Handling != Deliberate && now.Sub(p.Since) >= 2*announceDelay[Recovering]
	return flapping || now.Sub(e.changed) >= p.openAfter()
}

// downgraded says whether a problem that was announced as critical has become a warning, and is no outage.
func (e *entry) downgraded() bool {
	return e.announced != nil && e.announced.Severity == Critical && e.found.Severity != Critical && !e.found.IsOutage()
}

// resolved says whether an announced problem has stayed away for long enough.
func (e *entry) resolved(now time.Time) bool {
	if mayRelapse := e.found.Kind == Failed && e.found.Handling == Retrying && !e.merged; mayRelapse && now.Sub(e.gone) < relapseWindow {
		return false
	}
	return now.Sub(e.gone) >= max(e.found.closeAfter(), e.announced.closeAfter())
}

// awaitsOutage delays an announcement for another page. A warning waits while a failover is under way, so that it can say how
// that has ended. The causes of an outage end together.
func (b *Book) awaitsOutage(e *entry, now time.Time) bool {
	opensWarning := e.announced == nil && e.found.Severity != Critical
	endsOutage := e.announced != nil && e.announced.IsOutage() && (e.downgraded() || !e.gone.IsZero())
	for _, other := range b.entries {
		switch q := other.found; {
		case q.Severity != Critical:
		case opensWarning && other.announced == nil && q.ComingUp() && (e.found.Kind == NodeOffline || e.found.SharesService(q)):
			return true
		case endsOutage && !other.gone.IsZero() && !other.resolved(now) && e.announced.SharesService(q):
			return true
		}
	}
	return false
}

// partOf says whether p has only merged into another problem. It is not over then: an outage lasts until its service serves,
// whatever the cause is by then, and a resource that failed is no better for running nowhere.
func (p Problem) partOf(q Problem) bool {
	switch {
	case !p.IsOutage():
		return q.Severity == Critical && (slices.Contains(q.Resources, p.Subject) || q.Subject == p.Subject)
	case q.Kind == Maintenance: // it hides what is in the CIB
		return p.SeenBy == "" || p.foundWhileCutOff()
	}
	return (q.Severity == Critical || q.ComingUp()) && p.SharesService(q)
}

// foundWhileCutOff says whether this is an outage that a node has found while it was cut off.
func (p Problem) foundWhileCutOff() bool {
	return p.SeenBy != "" && (p.Kind == Down || p.Kind == Blocked || p.Kind == NoQuorum || p.Kind == PairWaits)
}

// AwaitsRepair says whether the book has an outage, whose end depends on the problems in the CIB.
func (b *Book) AwaitsRepair() bool {
	for _, e := range b.entries {
		if e.announced != nil && e.announced.IsOutage() {
			return true
		}
	}
	return false
}

// Prolong keeps announcements open while they are part of one of these problems, which another node may answer for.
func (b *Book) Prolong(found []Problem, now time.Time) {
	for _, e := range b.entries {
		switch {
		case e.announced == nil, e.gone.IsZero() && !e.downgraded():
		case !slices.ContainsFunc(found, e.announced.partOf) && !slices.ContainsFunc(found, e.found.partOf):
		case e.gone.IsZero():
			e.changed = now
		default:
			e.gone, e.merged = now, true
		}
	}
}

// Open returns the problems of the last step, also those that are not announced yet.
func (b *Book) Open() (all []Problem) {
	for _, e := range b.entries {
		if e.gone.IsZero() {
			all = append(all, e.found)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}

// Merge is the list that a node shows. It has found some problems itself. From the announcements that are still open it takes
// when these began, what the DC knows better, and the problems that only other nodes can see, if those nodes are there.
func Merge(found, announced []Problem, isPresent func(node string) bool) []Problem {
	all := append([]Problem{}, found...)
	for _, a := range announced {
		switch i := slices.IndexFunc(found, func(p Problem) bool { return p.ID() == a.ID() }); {
		case i >= 0 && a.Kind == Unfenced && a.Graver(found[i]): // only the DC knows of failed attempts
			all[i] = a
			all[i].Fix = Fix{Action: Confirm, Target: a.Subject}
		case i >= 0:
			all[i].Since = a.Since
		case a.foundWhileCutOff(): // whoever is in contact with that node finds it in the CIB
		case a.SeenBy != "" && isPresent(a.SeenBy):
			all = append(all, a)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}
