// Package problem defines [Problem], the form in which all outputs report a fault: the status, the monitor, the console,
// events, alerts, metrics and "crm health". crm/view/health finds problems; a [Book] decides when one is announced as open and as closed.
//
// It is pure, and draws no conclusions about a cluster itself. DESIGN.md says who finds and announces what.
package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Severity is how bad a problem is.
type Severity string

// The severities.
const (
	Warning  Severity = "warning"  // the services run, but the next failure may not be survived
	Critical Severity = "critical" // a service is down, or may be
)

// Handling says who will end a problem.
type Handling string

// The handlings.
const (
	Deliberate  Handling = "deliberate"   // somebody asked for this state, and it lasts until somebody takes that back
	Recovering  Handling = "recovering"   // the cluster is working on it, and is expected to succeed
	Retrying    Handling = "retrying"     // the cluster has failed at it, and keeps trying
	NeedsPerson Handling = "needs-person" // the cluster can do nothing more
)

var handlings = []Handling{Deliberate, Recovering, Retrying, NeedsPerson}

// Sentence describes the handling in one sentence, for users.
func (h Handling) Sentence() string {
	return map[Handling]string{
		Deliberate:  "This was done on purpose.",
		Recovering:  "The cluster is working on it.",
		Retrying:    "The cluster keeps trying.",
		NeedsPerson: "This needs an administrator.",
	}[h]
}

// Problem is a problem that has been detected in the cluster. Each text field is a single line, and may include text
// supplied by agents or users.
//
// Its JSON form is stable.
type Problem struct {
	Kind Kind `json:"kind"`
	// Subject is the node, resource, link or alert that has the problem; empty if the problem applies to the whole
	// cluster.
	Subject string `json:"subject,omitempty"`
	// SeenBy is the node that detected the problem, if the problem is visible only on that node. It is empty for problems
	// that every node can find in the CIB.
	SeenBy   string   `json:"seen_by,omitempty"`
	Severity Severity `json:"severity"`
	// Handling is one of "deliberate" (someone requested this state), "recovering" (the cluster expects to fix the
	// problem), "retrying" (the cluster has failed to fix it and keeps trying) or "needs-person" (an administrator must
	// act).
	Handling Handling `json:"handling"`
	// Summary is a headline with no final period, such as "www is down: its start failed on a".
	Summary string `json:"summary"`
	// Cause is the root cause, in complete sentences, including any message from the agent.
	Cause string `json:"cause,omitempty"`
	// Remedy is advice on how to fix the problem, in complete sentences.
	Remedy string `json:"remedy,omitempty"`
	// Command is the command that the remedy recommends.
	Command string `json:"command,omitempty"`
	// Fix is the same command for programs, if it is one of the common ones. Events do not have it.
	Fix Fix `json:"fix,omitzero"`
	// ActOn is the node on which to repair the fault and run the command. If it is empty, that is the node in seen_by, or
	// else any node. Events do not have it.
	ActOn string `json:"act_on,omitempty"`
	// Services are the names of the services to which the resources belong. Events do not have them.
	Services []string `json:"services,omitempty"`
	// Nodes are the affected nodes.
	Nodes []string `json:"nodes,omitempty"`
	// Resources are the IDs of the affected primitives.
	Resources []string `json:"resources,omitempty"`
	// Since is the time when the problem began, if known.
	Since time.Time `json:"since,omitzero"`
	// Until is the time when the problem ended. It is set only in the notification that the problem is resolved.
	Until time.Time `json:"until,omitzero"`
	// Intermittent tells the [Book] that the problem vanishes whenever a failure expires, whether or not its cause is gone.
	Intermittent bool `json:"-"`
}

// ID returns a key that stays the same while the problem lasts, such as "down:www" or "no-quorum@n2".
func (p Problem) ID() string {
	id := string(p.Kind)
	if p.Subject != "" {
		id += ":" + p.Subject
	}
	if p.SeenBy != "" {
		id += "@" + p.SeenBy
	}
	return id
}

// Over reports whether this is the announcement that the problem has ended.
func (p Problem) Over() bool { return !p.Until.IsZero() }

// Headline returns the summary. For a problem that is over, it begins with "Resolved after" and the duration.
func (p Problem) Headline() string {
	if p.Over() {
		return fmt.Sprintf("Resolved after %s: %s", Length(p.Until.Sub(p.Since)), p.Summary)
	}
	return p.Summary
}

// String returns the whole problem on one line.
func (p Problem) String() string {
	if p.Over() {
		return p.Headline()
	}
	return p.Summary + ". " + p.Explanation()
}

// Lead returns the first line of a report on a sorted list that is not empty: "CRITICAL: www is down (and 1 more)".
func Lead(all []Problem) string {
	line := strings.ToUpper(string(all[0].Severity)) + ": " + all[0].Summary
	if len(all) > 1 {
		line += fmt.Sprintf(" (and %d more)", len(all)-1)
	}
	return line
}

// Brief returns the summary and the cause, without a final period.
func (p Problem) Brief() string { return strings.TrimRight(p.Summary+". "+p.Cause, ". ") }

// Explanation returns the details on one line.
func (p Problem) Explanation() string { return strings.Join(p.Details(), " ") }

// Details returns the sentences below the headline: the cause and the remedy. If there is no remedy and the cluster is
// recovering, a sentence says so instead.
func (p Problem) Details() []string {
	handling := ""
	if p.Handling == Recovering && p.Remedy == "" {
		handling = p.Handling.Sentence()
	}
	return slices.DeleteFunc([]string{p.Cause, handling, p.Remedy}, func(s string) bool { return s == "" })
}

// Graver reports whether p is worse than q: it has a higher severity or, at the same severity, a Handling closer to NeedsPerson.
func (p Problem) Graver(q Problem) bool { return p.urgency() > q.urgency() }

func (p Problem) urgency() int {
	n := slices.Index(handlings, p.Handling)
	if p.Severity == Critical {
		n += len(handlings)
	}
	return n
}

// Compare orders problems for display: open before resolved, then critical before warning, then those that the cluster has failed
// to fix before the others, then by kind.
func Compare(a, b Problem) int {
	rank := func(p Problem) int {
		n := p.Kind.rank()
		if p.Severity != Critical {
			n += 2 * len(table) // each penalty is larger than all lesser ones together
		}
		if p.Handling == Recovering || p.Handling == Deliberate {
			n += len(table)
		}
		if p.Over() {
			n += 4 * len(table)
		}
		return n
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a.ID(), b.ID()))
}

// Attempts are the failed attempts in a row to fence one node, which only the DC knows of.
type Attempts struct {
	Failures int
	Reason   string // of the last failure
	GivenUp  bool
}

// Length formats a duration for users: "45 s", "7 min 34 s", "3 h 5 min", "2 days".
func Length(d time.Duration) string {
	switch s := int(max(d, 0).Round(time.Second).Seconds()); {
	case s < 60:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return fmt.Sprintf("%d min %d s", s/60, s%60)
	case s < 48*3600:
		return fmt.Sprintf("%d h %d min", s/3600, s%3600/60)
	default:
		return fmt.Sprintf("%d days", s/(24*3600))
	}
}
