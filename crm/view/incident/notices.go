package incident

import (
	"slices"
	"strings"
	"time"

	"systole/crm/problem"
	"systole/crm/view/lists"
)

// This file decides when a change in the problems opens or closes an incident, and so is worth a mail.

// Update is the changes that one node announces at one moment, with their context. All of it comes from the event history.
type Update struct {
	At time.Time
	// Before are the announcements that were open until now, whichever node has made them.
	Before []problem.Problem
	// Changed are the problems that have opened, have changed their severity or handling, or have ended.
	Changed []problem.Problem
	// Open are the present problems, announced or not.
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
	// A problem may end after its opening has left the history. A new warning may continue an incident.
	evicted := lists.Filter(u.Changed, func(p problem.Problem) bool { return p.Over() && !has(u.Before, p) })
	successors := lists.Filter(u.Changed, func(p problem.Problem) bool { return !p.Over() && !has(u.Before, p) && p.Severity != problem.Critical })
	for _, in := range Group(slices.Concat(u.Before, evicted, successors)) {
		if first := in.decidingCause(u); !u.end(first).IsZero() {
			in.Problem = first
			in.Until = u.end(first)
			in.Summary, _, _ = strings.Cut(headline(first), "; all services run on ") // they may have moved or stopped since
			notices = append(notices, in)
		}
	}
	return notices, rest
}

// mayMention reports whether a mail may name p. It must not name an unannounced outage, whose end no mail would report.
func (u Update) mayMention(p problem.Problem) bool {
	return has(u.Before, p) || has(u.Changed, p) || !p.IsOutage() && p.Severity != problem.Critical
}

// covers reports whether the mail about known makes one about p, of the same incident, unnecessary.
func covers(known, p problem.Problem) bool {
	switch {
	case known.Severity != p.Severity:
		return known.Severity == problem.Critical
	case !needsAction(p):
		return true
	case !needsAction(known), p.ID() == known.ID() && p.Graver(known):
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

// decidingCause returns the cause whose end closes the incident. For an outage that is the oldest one, which stays open
// until the service serves again, so that only one of several announcing nodes sends the mail. Warnings close with this
// node's last one, unless an older warning of another node has made the opening mail unnecessary.
func (in Incident) decidingCause(u Update) problem.Problem {
	causes := lists.Filter(in.Causes, func(p problem.Problem) bool { return p.Severity == in.Severity })
	slices.SortStableFunc(causes, func(a, b problem.Problem) int { return a.Since.Compare(b.Since) })
	if in.Severity == problem.Critical {
		return append(lists.Filter(causes, problem.Problem.IsOutage), causes...)[0]
	}
	ended := lists.Filter(causes, func(p problem.Problem) bool { return !u.end(p).IsZero() })
	if ended == nil {
		return causes[0]
	}
	lasting := lists.Filter(causes, func(p problem.Problem) bool {
		replacedMail := p.Since.Before(ended[0].Since) && covers(p, ended[0])
		return (p.SeenBy == ended[0].SeenBy || replacedMail) && !has(ended, p)
	})
	return append(lasting, ended...)[0]
}

// end returns when an announced problem has ended or has ceased to be critical; zero if the update says neither.
func (u Update) end(announced problem.Problem) time.Time {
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
