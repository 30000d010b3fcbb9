package problem

import "slices"

// This file defines the columns of the table in kinds.go. No zero value is valid, so that none is chosen by accident.

// Traits are what all problems of one kind have in common. Get them from [Kind.Traits], and branch on an effect instead
// of listing kinds.
type Traits struct {
	Kind Kind
	// Worst is the highest severity that such a problem can have.
	Worst Severity
	// Label is a few words to put beside an affected resource, such as "down"; empty if screens only mark it.
	Label    string
	Topics   Topics
	Drill    DrillEffect
	Move     MoveEffect
	Forecast ForecastEffect
	// Meaning is for the manual: sentences in Markdown, with links that start from docs/reference.
	Meaning string
}

// Kinds returns the traits of all kinds that this release knows, in the order of their rank.
func Kinds() []Traits { return slices.Clone(table) }

// Traits returns the traits of a kind. A kind that only a later release knows prevents a drill, and has no other effect.
func (k Kind) Traits() Traits {
	if i := k.rank(); i >= 0 {
		return table[i]
	}
	return Traits{Kind: k, Worst: Critical, Topics: OfResources, Drill: BarsDrill, Move: AllowsMove, Forecast: NoRisk}
}

// rank returns the kind's position in the table. It is -1 for an unknown kind, which therefore sorts first.
func (k Kind) rank() int { return slices.IndexFunc(table, func(t Traits) bool { return t.Kind == k }) }

// Label is a few words to put beside an affected resource: "down".
func (k Kind) Label() string { return k.Traits().Label }

// Topics is a set of the things that a problem is about. An alert that selects one of them receives the problem.
type Topics uint

// The topics.
const (
	OfNodes Topics = 1 << iota
	OfFencing
	OfResources
)

// Has reports whether a topic is in the set.
func (t Topics) Has(topic Topics) bool { return t&topic != 0 }

// DrillEffect is a set of flags that say how a problem affects a drill: a deliberate test failover of a service.
type DrillEffect uint

// A kind has exactly one of the first three, which say whether a drill may begin.
const (
	AllowsDrill      DrillEffect = 1 << iota
	BarsFencingDrill             // prevents only a drill that fences a node
	BarsDrill
	FailsDrill   // the drill fails if a moved service has the problem, and it does not end soon
	DelaysReturn // the services are not moved back while the problem lasts, as with any critical problem
)

// Has reports whether any of some effects is in the set.
func (e DrillEffect) Has(effects DrillEffect) bool { return e&effects != 0 }

// MoveEffect says whether a problem is a reason not to move its resource (Subject) to the node that reports it (SeenBy).
type MoveEffect int

// The effects on a move.
const (
	AllowsMove MoveEffect = iota + 1
	DiscouragesMove
)

// ForecastEffect says which failovers a problem puts at risk, in the forecast of what would happen if a node failed now.
type ForecastEffect int

// Each comment names the failovers at risk. A failover involves the service's resources and their prerequisites.
const (
	NoRisk              ForecastEffect = iota + 1
	RiskStandby                        // those that involve the subject, and go to one of the problem's nodes
	RiskStandbyOrDevice                // the same, and those that need the subject for fencing
	RiskFiles                          // as RiskStandby, because files differ
	RiskRetried                        // as RiskStandby, because the subject has failed there
	RiskHeld                           // those that involve the subject, and leave the node that has seen the problem
	RiskDegraded                       // those that involve the subject
	RiskMachine                        // those that go to the faulty machine, or need its tie-breaker
	RiskUnfenced                       // all, because the subject has yet to be fenced
	RiskDrill                          // those that involve the resources whose drill has failed
	RiskLeftBehind                     // those that involve the subject, because some of its data is local
	RiskUnchecked                      // those that involve the subject, whose check has no result
)
