// Package incident groups problems for people: one incident for each affected service, with one opening and one closing
// mail. Programs get the plain list of problems instead.
//
// It does no I/O. See crm/api/problem/DESIGN.md.
package incident

import (
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/resources/plaintext"
)

// Incident is all that is wrong with a service, or with several that share a cause, or with a node. Get them from [Group].
type Incident struct {
	// Problem is the worst cause. Its Summary says the effect on users, and its Since is when that effect began.
	problem.Problem
	// Causes are all its problems, the root cause first.
	Causes []problem.Problem
}

// sameIncidentWindow is how far apart in time a fault and its effect may be noticed.
const sameIncidentWindow = time.Minute

// Group puts each problem into exactly one incident, and returns the worst first.
func Group(problems []problem.Problem) (all []Incident) {
	for _, p := range slices.SortedFunc(slices.Values(problems), problem.Compare) {
		i := slices.IndexFunc(all, func(in Incident) bool { return in.Includes(p) })
		if i < 0 {
			i = len(all)
			all = append(all, Incident{Problem: p})
			all[i].Summary = headline(p)
		}
		all[i].add(p)
	}
	for i := range all {
		all[i].preferKnownCause()
	}
	return all
}

// preferKnownCause handles a virtual IP that does not answer because of another problem of the incident, such as a stopped
// server. It drops the address's remedy, which is only a guess, and moves the explaining problem in front of it.
func (in *Incident) preferKnownCause() {
	for i := range in.Causes {
		noAnswer := &in.Causes[i]
		at := slices.IndexFunc(in.Causes, func(p problem.Problem) bool { return explains(p, *noAnswer) })
		if at < 0 {
			continue
		}
		noAnswer.Remedy, noAnswer.Command = "", ""
		if noAnswer.ID() == in.ID() {
			in.Remedy, in.Command = "", ""
		}
		if cause := in.Causes[at]; at > i {
			in.Causes = slices.Insert(slices.Delete(in.Causes, at, at+1), i, cause)
		}
	}
}

func explains(cause, effect problem.Problem) bool {
	serverIsDown := cause.IsOutage() && !isNoAnswer(cause) && cause.Kind != problem.Certificate
	stopsAnswers := cause.Kind == problem.Duplicate || serverIsDown
	return isNoAnswer(effect) && stopsAnswers && cause.SharesService(effect)
}

func isNoAnswer(p problem.Problem) bool {
	return p.Kind == problem.Unanswered || p.Kind == problem.Unreachable
}

// Includes reports whether p belongs to the incident: it must be related to one of the causes with the highest severity.
func (in Incident) Includes(p problem.Problem) bool {
	return slices.ContainsFunc(in.Causes, func(q problem.Problem) bool { return q.Severity == in.Severity && related(p, q) })
}

// add appends a cause, or puts it first if it is the likely root cause.
func (in *Incident) add(p problem.Problem) {
	at := len(in.Causes)
	if in.isLikelyRootCause(p) {
		at = 0
	}
	in.Causes = slices.Insert(in.Causes, at, p)
	if in.beganWith(p) {
		in.Since = p.Since
	}
}

// beganWith reports whether p shows that the incident began earlier. An old warning of another kind does not.
func (in Incident) beganWith(p problem.Problem) bool {
	if p.Severity != in.Severity || p.Since.IsZero() {
		return false
	}
	sameEvent := p.Severity == problem.Critical || p.Kind == in.Kind || in.Since.Sub(p.Since) < sameIncidentWindow
	return in.Since.IsZero() || sameEvent && p.Since.Before(in.Since)
}

// isLikelyRootCause reports whether a problem is a fault of a machine or a disk that appeared along with the incident.
func (in Incident) isLikelyRootCause(p problem.Problem) bool {
	isFault := p.Kind == problem.Machine || p.Kind == problem.Advisory
	return isFault && p.Kind != in.Kind && !p.Since.IsZero() && p.Since.Sub(in.Since).Abs() < sameIncidentWindow
}

// related reports whether two problems concern the same service or node, or one may have caused the other.
func related(p, q problem.Problem) bool {
	sameNode := aboutNode(p) && aboutNode(q) && sharesNode(p, q)
	return p.ID() == q.ID() || p.SharesService(q) || sameNode || mayCause(p, q) || mayCause(q, p)
}

func aboutNode(p problem.Problem) bool {
	return p.Kind.Traits().Topics.Has(problem.OfNodes) && p.Kind != problem.Undelivered && p.Kind != problem.Votes
}

func sharesNode(p, q problem.Problem) bool {
	return slices.ContainsFunc(p.Nodes, func(node string) bool { return slices.Contains(q.Nodes, node) })
}

// mayCause reports whether a node's problem (cause) can explain a service's problem (effect). It cannot if it began much later.
func mayCause(cause, effect problem.Problem) bool {
	if !effect.Since.IsZero() && cause.Since.Sub(effect.Since) > sameIncidentWindow {
		return false
	}
	switch cause.Kind {
	case problem.NodeOffline:
		lacksNode := effect.IsOutage() && (effect.Nodes == nil || sharesNode(cause, effect))
		return lacksNode || effect.Kind == problem.Degraded || effect.Kind == problem.NoFailover
	case problem.Machine:
		return effect.IsOutage() && sharesNode(cause, effect)
	}
	return false
}

// headline returns p's summary. For a lost quorum or an unfenced node it puts the services first: "www may be down: ...".
func headline(p problem.Problem) string {
	const shown = 3
	if p.Severity != problem.Critical || len(p.Services) == 0 || p.Kind != problem.NoQuorum && p.Kind != problem.Unfenced {
		return p.Summary
	}
	ofNode, _, _ := strings.Cut(p.Summary, "; ")
	return plaintext.Some(p.Services, shown) + " may be down: " + ofNode
}

// Lead is the first line of a report on incidents, of which there is at least one: "CRITICAL: www is down (and 1 more)".
func Lead(all []Incident) string {
	worst := make([]problem.Problem, len(all))
	for i, in := range all {
		worst[i] = in.Problem
	}
	return problem.Lead(worst)
}
