package problem

import (
	"maps"
	"slices"
	"time"
)

// steady is how long a problem must last, or stay away, before that is announced. A failover passes through states that
// look hopeless for a moment.
const steady = time.Second

// patience is how long a problem lasts before it is announced. A slow start or a planned move wakes nobody.
var patience = map[Handling]time.Duration{Deliberate: time.Hour, Recovering: 30 * time.Second, Retrying: steady, NeedsPerson: steady}

// retryCycle is long enough for a failure to expire, and for the next attempt to show whether it comes back.
const retryCycle = time.Minute

// settling is how long an outage must stay away. One of its causes may end a moment before the next is found.
const settling = 3 * time.Second

// relapse is how long a failure must stay away after a retry. The next monitor may find it again.
const relapse = 10 * time.Second

// openAfter is how long a problem must last before it is announced.
func (p Problem) openAfter() time.Duration {
	if p.Intermittent && p.Handling == Recovering {
		return retryCycle
	}
	return patience[p.Handling]
}

// closeAfter is how long a problem must stay away before it is over.
func (p Problem) closeAfter() time.Duration {
	switch {
	case p.Intermittent:
		return retryCycle
	case p.IsOutage():
		return settling
	}
	return steady
}

// Book follows the problems that one node answers for, so that each is announced once when it opens, again only if it gets
// graver or is no longer critical, and once when it is over. The zero value is an empty book.
type Book struct{ pages map[string]*page }

// page is what is known of one problem.
type page struct {
	found Problem // as it was last found, with the time when it began
	// changed is since when it has had its present gravity, gone since when it has not been found.
	changed, gone time.Time
	announced     *Problem // the gravest announcement; nil before the first
	merged        bool     // it has lived on as a part of another problem, and ends with that
}

// Adopt takes over problems that were announced by an earlier DC or an earlier run of the daemon.
func (b *Book) Adopt(open []Problem) {
	for _, p := range open {
		b.put(&page{found: p, changed: p.Since, announced: &p})
	}
}

// Forget drops problems without an announcement, because another node answers for them now.
func (b *Book) Forget(which func(Problem) bool) {
	maps.DeleteFunc(b.pages, func(_ string, pg *page) bool { return which(pg.found) })
}

func (b *Book) put(pg *page) {
	if b.pages == nil {
		b.pages = map[string]*page{}
	}
	b.pages[pg.found.ID()] = pg
}

// Step takes all problems that are found now, and returns what is to be announced, the worst first.
func (b *Book) Step(found []Problem, now time.Time) (news []Problem) {
	present := map[string]bool{}
	for _, p := range found {
		present[p.ID()] = true
		b.note(p, now)
	}
	for id, pg := range b.pages {
		switch {
		case present[id]:
		case pg.announced == nil:
			delete(b.pages, id)
		case pg.gone.IsZero():
			pg.gone = now
		}
	}
	b.Prolong(found, now)
	for id, pg := range b.pages {
		switch {
		case present[id] && pg.due(now) && !b.awaitsOutage(pg, now):
			pg.announced = new(pg.found)
			news = append(news, pg.found)
		case !present[id] && pg.settled(now) && !b.awaitsOutage(pg, now):
			over := *pg.announced
			over.Until = pg.gone
			news = append(news, over)
			delete(b.pages, id)
		}
	}
	slices.SortFunc(news, Compare)
	return news
}

// note writes down that a problem was found.
func (b *Book) note(p Problem, now time.Time) {
	pg := b.pages[p.ID()]
	switch {
	case pg == nil:
		pg = &page{changed: now}
		if p.Since.IsZero() {
			p.Since = now
		}
	case p.gravity() != pg.found.gravity():
		pg.changed = now
		fallthrough
	default:
		p.Since = pg.found.Since
	}
	pg.found, pg.gone, pg.merged = p, time.Time{}, false
	b.put(pg)
}

// due says whether the problem is to be announced now.
func (pg *page) due(now time.Time) bool {
	p := pg.found
	if pg.eased() {
		return now.Sub(pg.changed) >= settling
	}
	if pg.announced != nil && !p.Graver(*pg.announced) {
		return false
	}
	restless := pg.announced == nil && p.Handling != Deliberate && now.Sub(p.Since) >= 2*patience[Recovering]
	return restless || now.Sub(pg.changed) >= p.openAfter()
}

// eased says whether a problem that was announced as critical has become a warning, and is no outage.
func (pg *page) eased() bool {
	return pg.announced != nil && pg.announced.Severity == Critical && pg.found.Severity != Critical && !pg.found.IsOutage()
}

// settled says whether an announced problem has stayed away for long enough.
func (pg *page) settled(now time.Time) bool {
	if mayRelapse := pg.found.Kind == Failed && pg.found.Handling == Retrying && !pg.merged; mayRelapse && now.Sub(pg.gone) < relapse {
		return false
	}
	return now.Sub(pg.gone) >= max(pg.found.closeAfter(), pg.announced.closeAfter())
}

// awaitsOutage delays an announcement for another page. A warning waits while a failover is under way, so that it can say how
// that has ended. The causes of an outage end together.
func (b *Book) awaitsOutage(pg *page, now time.Time) bool {
	opensWarning := pg.announced == nil && pg.found.Severity != Critical
	endsOutage := pg.announced != nil && pg.announced.IsOutage() && (pg.eased() || !pg.gone.IsZero())
	for _, other := range b.pages {
		switch q := other.found; {
		case q.Severity != Critical:
		case opensWarning && other.announced == nil && q.ComingUp() && (pg.found.Kind == NodeOffline || pg.found.SharesService(q)):
			return true
		case endsOutage && !other.gone.IsZero() && !other.settled(now) && pg.announced.SharesService(q):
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
		return p.SeenBy == "" || p.foundApart()
	}
	return (q.Severity == Critical || q.ComingUp()) && p.SharesService(q)
}

// foundApart says whether this is an outage that a node has found while it was cut off.
func (p Problem) foundApart() bool {
	return p.SeenBy != "" && (p.Kind == Down || p.Kind == Blocked || p.Kind == NoQuorum || p.Kind == PairWaits)
}

// AwaitsRepair says whether the book has an outage, whose end depends on the problems in the CIB.
func (b *Book) AwaitsRepair() bool {
	for _, pg := range b.pages {
		if pg.announced != nil && pg.announced.IsOutage() {
			return true
		}
	}
	return false
}

// Prolong keeps announcements open while they are part of one of these problems, which another node may answer for.
func (b *Book) Prolong(found []Problem, now time.Time) {
	for _, pg := range b.pages {
		switch {
		case pg.announced == nil, pg.gone.IsZero() && !pg.eased():
		case !slices.ContainsFunc(found, pg.announced.partOf) && !slices.ContainsFunc(found, pg.found.partOf):
		case pg.gone.IsZero():
			pg.changed = now
		default:
			pg.gone, pg.merged = now, true
		}
	}
}

// Open returns the problems of the last step, also those that are not announced yet.
func (b *Book) Open() (all []Problem) {
	for _, pg := range b.pages {
		if pg.gone.IsZero() {
			all = append(all, pg.found)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}

// Merge is the list that a node shows. It has found some problems itself. From the announcements that are still open it takes
// when these began, what the DC knows better, and the problems that only other nodes can see, if those nodes are there.
func Merge(found, announced []Problem, there func(node string) bool) []Problem {
	all := append([]Problem{}, found...)
	for _, a := range announced {
		switch i := slices.IndexFunc(found, func(p Problem) bool { return p.ID() == a.ID() }); {
		case i >= 0 && a.Kind == Unfenced && a.Graver(found[i]): // only the DC knows of failed attempts
			all[i] = a
			all[i].Fix = Fix{Action: Confirm, Target: a.Subject}
		case i >= 0:
			all[i].Since = a.Since
		case a.foundApart(): // whoever is in contact with that node finds it in the CIB
		case a.SeenBy != "" && there(a.SeenBy):
			all = append(all, a)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}
