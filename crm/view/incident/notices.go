package incident

import (
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/view/lists"
)

// This file decides when a change in the problems opens or closes an incident, and so needs a mail. A node announces a problem by
// writing it to the event history.

// Update is the changes that one node announces at one moment, with their context. All of it comes from the event history.
type Update struct {
	At time.Time
	// Before are the announced problems that were open before this update, whichever node has announced them.
	Before []problem.Problem
	// Changed are the problems that have opened, have changed their severity or handling, or have ended.
	Changed []problem.Problem
	// Open are all problems that are open now, whether or not they have been announced.
	Open []problem.Problem
}

// Only returns the update with just the problems that a recipient has selected.
func (u Update) Only(selected func(problem.Problem) bool) Update {
	return Update{u.At, lists.Filter(u.Before, selected), lists.Filter(u.Changed, selected), lists.Filter(u.Open, selected)}
}

// Notices returns the incidents to mail about: those that have begun, have become worse or need another action, and
// then those that have ended. rest are the other open incidents.
func (u Update) Notices() (notices, rest []Incident) {
	for _, in := range Group(lists.Filter(u.Open, u.mayMention)) {
		known := lists.Filter(u.Before, in.Includes)
		isNew := func(p problem.Problem) bool {
			return !p.Over() && has(in.Causes, p) && !slices.ContainsFunc(known, func(k problem.Problem) bool { return covers(k, p) })
		}
		if slices.ContainsFunc(u.Changed, isNew) {
			notices = append(notices, in)
		} else {
			rest = append(rest, in)
		}
	}
	// Find the ended incidents. evicted are problems whose opening has already dropped out of the event history. successors are new
	// warnings, which keep an incident open if they belong to it.
	evicted := lists.Filter(u.Changed, func(p problem.Problem) bool { return p.Over() && !has(u.Before, p) })
	successors := lists.Filter(u.Changed, func(p problem.Problem) bool { return !p.Over() && !has(u.Before, p) && p.Severity != problem.Critical })
	for _, in := range Group(slices.Concat(u.Before, evicted, successors)) {
		if deciding := in.decidingCause(u); !u.endTime(deciding).IsZero() {
			in.Problem = deciding
			in.Until = u.endTime(deciding)
			in.Summary, _, _ = strings.Cut(headline(deciding), "; all services run on ") // they may have moved or stopped since
			notices = append(notices, in)
		}
	}
	return notices, rest
}

// mayMention reports whether a mail may name p. It must not name an unannounced outage, whose end no mail would report.
func (u Update) mayMention(p problem.Problem) bool {
	return has(u.Before, p) || has(u.Changed, p) || !p.IsOutage() && p.Severity != problem.Critical
}

// covers reports whether the mail that was sent about known makes a mail about p, of the same incident, unnecessary.
func covers(known, p problem.Problem) bool {
	switch {
	case known.Severity != p.Severity:
		return known.Severity == problem.Critical
	case !needsAction(p):
		return true
	case !needsAction(known), p.ID() == known.ID() && p.Graver(known): // a person is needed only now, or the problem got worse
		return false
	case p.Severity == problem.Critical:
		spreads := slices.ContainsFunc(p.Services, func(name string) bool { return !slices.Contains(known.Services, name) })
		return !spreads && (p.Command == known.Command || p.Since.Sub(known.Since).Abs() < sameFaultWindow)
	}
	return p.ID() == known.ID() || p.Since.Sub(known.Since).Abs() < sameIncidentWindow
}

// sameFaultWindow is how soon after an outage another critical problem is taken for a symptom of it.
const sameFaultWindow = 2 * time.Second

func needsAction(p problem.Problem) bool {
	return p.Handling == problem.Retrying || p.Handling == problem.NeedsPerson
}

// decidingCause returns the cause whose end closes the incident. For an outage that is the oldest cause, which stays open until
// the service is back; so only one of several announcing nodes sends the closing mail. An incident of warnings closes when this
// node's last warning ends. But if an older warning of another node has suppressed this node's opening mail, that warning
// decides.
func (in Incident) decidingCause(u Update) problem.Problem {
	causes := lists.Filter(in.Causes, func(p problem.Problem) bool { return p.Severity == in.Severity })
	slices.SortStableFunc(causes, func(a, b problem.Problem) int { return a.Since.Compare(b.Since) })
	if in.Severity == problem.Critical {
		return append(lists.Filter(causes, problem.Problem.IsOutage), causes...)[0]
	}
	ended := lists.Filter(causes, func(p problem.Problem) bool { return !u.endTime(p).IsZero() })
	if ended == nil {
		return causes[0]
	}
	stillOpen := lists.Filter(causes, func(p problem.Problem) bool {
		suppressedMail := p.Since.Before(ended[0].Since) && covers(p, ended[0])
		return (p.SeenBy == ended[0].SeenBy || suppressedMail) && !has(ended, p)
	})
	return append(stillOpen, ended...)[0]
}

// endTime returns when an announced problem has ended or has ceased to be critical; zero if the update says neither.
func (u Update) endTime(announced problem.Problem) time.Time {
	for _, p := range u.Changed {
		switch {
		case p.ID() != announced.ID():
		case p.Over():
			return p.Until
		case announced.Graver(p):
			return u.At
		}
	}
	return time.Time{}
}

func has(all []problem.Problem, p problem.Problem) bool {
	return slices.ContainsFunc(all, func(q problem.Problem) bool { return q.ID() == p.ID() })
}
