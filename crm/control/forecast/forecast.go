// Package forecast says whether each service would fail over if its node failed now: where to and after what wait, or why not.
//
// It is pure, and has no rules of its own: it simulates the loss with the code that the daemon runs. See DESIGN.md.
package forecast

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/api/problem"
)

// Forecast is what would happen to each running service if its node failed now.
//
// Its JSON form is stable.
type Forecast struct {
	Services []Service `json:"services,omitempty"`
	// Conditions has those of each service. It is absent from a plain forecast.
	Conditions []Conditions `json:"conditions,omitempty"`
	// Vital are the nodes without any one of which the cluster would have no quorum, and would stop all services.
	Vital []string `json:"vital,omitempty"`
	// Until is when the forecast may change although the CIB does not; zero for never.
	Until time.Time `json:"-"`
	// Problems are those that [Forecast.Given] has taken into account.
	Problems []problem.Problem `json:"-"`
}

// Service is the forecast for a primitive, a group or a clone that only one node provides.
type Service struct {
	Name string `json:"name"`
	// PartOf is the name of the whole service, if that is not Name. A mirror is part of the service that uses it.
	PartOf string `json:"part_of,omitempty"`
	// Node is where the service runs, or is promoted.
	Node string `json:"node"`
	// Resources are the IDs of its primitives.
	Resources []string `json:"resources"`
	// Verdict is one of "ready", "untested" (as ready, but the fence device has never switched a machine), "at-risk" (the failover would be attempted, but may fail), "manual" (it needs a confirmation, as
	// configured), "follows" (it goes wherever another program puts the primary), "stays" (the service is not meant to fail
	// over), "blocked" (it is meant to, but would not) or "unknown".
	Verdict Verdict `json:"verdict"`
	// To is the node that would take over, if necessary after a confirmation.
	To string `json:"to,omitempty"`
	// WaitMS is the longest time in milliseconds until an automatic takeover begins, not counting the fence device's own time. It is absent if unknown.
	WaitMS int64 `json:"wait_ms,omitempty"`
	// Cause is why the service is not ready.
	Cause Cause `json:"cause,omitzero"`
	// Stuck are the primitives that would not start elsewhere automatically.
	Stuck []string `json:"stuck,omitempty"`
	// Needs are the primitives outside the service that it depends on.
	Needs []string `json:"needs,omitempty"`
	// Fencing are the ways to fence the node, if the takeover waits for a fence device. One of them must work.
	Fencing []Way `json:"fencing,omitempty"`
}

// Whole is the name of the service that this is, or is part of.
func (s Service) Whole() string { return cmp.Or(s.PartOf, s.Name) }

// Wholes returns one forecast for each whole service and node: that of the part with the worst verdict, then the longest wait.
func Wholes(parts []Service) (all []Service) {
	type key struct{ name, node string }
	index := map[key]int{}
	for _, s := range parts {
		k := key{s.Whole(), s.Node}
		if at, listed := index[k]; !listed {
			index[k] = len(all)
			all = append(all, s)
		} else if cmp.Or(Compare(s, all[at]), cmp.Compare(all[at].WaitMS, s.WaitMS)) < 0 {
			all[at] = s
		}
	}
	return all
}

// Wait is WaitMS as a duration.
func (s Service) Wait() time.Duration { return time.Duration(s.WaitMS) * time.Millisecond }

// Way is one way to fence a node.
type Way struct {
	// Discredited is a device that has reported the running node as off, so that this way is no proof.
	Discredited string `json:"-"`
	// Devices are the fence devices that must all succeed.
	Devices []Device `json:"devices"`
}

// Device is a fence device.
type Device struct {
	ID string `json:"id"`
	// Nodes are the surviving nodes that may run it.
	Nodes []string `json:"nodes,omitempty"`
	// Untested is true if it has never switched a machine with its present settings.
	Untested bool `json:"untested,omitempty"`
}

// Verdict is the short answer for a service.
type Verdict string

// The verdicts. Programs read these names.
const (
	Ready    Verdict = "ready"
	Untested Verdict = "untested"
	AtRisk   Verdict = "at-risk"
	Manual   Verdict = "manual"
	Follows  Verdict = "follows"
	Stays    Verdict = "stays"
	Blocked  Verdict = "blocked"
	Unknown  Verdict = "unknown"
)

// Cause is the reason why a service is not ready to fail over.
type Cause struct {
	// Reason is a fixed name, such as "standby" or "no-fence-device".
	Reason Reason `json:"reason"`
	// Subject is the resource, constraint or option value that the reason is about.
	Subject string `json:"subject,omitempty"`
	// Node is the node that the reason is about.
	Node string `json:"node,omitempty"`
	// Setting is what makes a resource unmanaged, such as "maintenance" or "is-managed".
	Setting Setting `json:"setting,omitempty"`
}

// Reason is a kind of cause.
type Reason string

// The reasons. Programs read these names.
const (
	SingleNode Reason = "single-node" // no other node runs resources
	Confined   Reason = "confined"    // constraints allow Subject on no other node

	FollowsPrimary Reason = "follows-primary" // it goes where the check Subject passes

	Unconfirmed Reason = "needs-confirmation" // a pair without fencing, or unfenced-takeover=confirm; Subject is what two-node-takeover=addresses leaves behind

	NoQuorum       Reason = "no-quorum"           // the other voters are too few; Node is one that is absent
	Policy         Reason = "no-quorum-policy"    // with the policy Subject, waiting proves nothing
	NoTakeover     Reason = "no-takeover"         // a pair relies on no-quorum-policy=ignore
	UnknownService Reason = "unknown-service"     // an address is tied to Subject, which may hold shared data
	NoDevice       Reason = "no-fence-device"     // nothing can fence Node; without Node, there is no device at all
	DeviceFailed   Reason = "fence-device-failed" // Subject
	DeviceWrong    Reason = "fence-device-wrong"  // Subject, Node
	Joining        Reason = "joining"             // the nodes have yet to agree on their rules
	Offline        Reason = "offline"             // Node
	Standby        Reason = "standby"             // Node
	Maintenance    Reason = "maintenance"         // Node
	Unmanaged      Reason = "unmanaged"           // by Setting; without one, Subject is blocked
	Banned         Reason = "banned"              // by the temporary constraint Subject
	Attribute      Reason = "attribute"           // a rule about a transient attribute keeps Subject off Node
	Failed         Reason = "failed"              // Subject, on Node
	Outdated       Reason = "outdated"            // the disk on Node, according to DRBD's constraint Subject
	NotPromotable  Reason = "not-promotable"      // Subject, on Node
	NoPlace        Reason = "no-place"            // the scheduler finds no node for Subject

	NotReady    Reason = "not-ready"   // the check of Subject fails on Node
	Held        Reason = "held"        // the file system Subject cannot be unmounted on Node
	LeftBehind  Reason = "left-behind" // some data of Subject is local
	FilesDiffer Reason = "files"       // those of Subject
	Degraded    Reason = "degraded"    // Subject
	TieBreaker  Reason = "tie-breaker" // Node has no usable one
	Retried     Reason = "retried"     // Subject has failed on Node, and would be tried there again
	DrillFailed Reason = "drill-failed"
	NodeFault   Reason = "node-trouble" // Node does not work properly, or is yet to be fenced

	DeviceUntested Reason = "fence-device-untested" // Subject

	// PagesUnchecked means that the sites of the address Subject cannot be requested on the standby Node.
	PagesUnchecked Reason = "pages-unchecked"
	TooLarge       Reason = "too-large" // the loss was not simulated
	Unchecked      Reason = "unchecked" // the check of Subject on Node did not finish; without Subject, none of its checks did
)

// Verdict is that of a service with this reason.
func (r Reason) Verdict() Verdict {
	switch r {
	case "":
		return Ready
	case DeviceUntested:
		return Untested
	case SingleNode, Confined:
		return Stays
	case FollowsPrimary:
		return Follows
	case Unconfirmed:
		return Manual
	case NotReady, Held, LeftBehind, FilesDiffer, Degraded, TieBreaker, NodeFault, Retried, DrillFailed:
		return AtRisk
	case TooLarge, Unchecked, PagesUnchecked:
		return Unknown
	}
	return Blocked
}

// With returns the services that have one of some verdicts.
func (f Forecast) With(verdicts ...Verdict) []Service {
	return slices.DeleteFunc(slices.Clone(f.Services), func(s Service) bool { return !slices.Contains(verdicts, s.Verdict) })
}

// Group is the services that have the same cause.
type Group struct {
	Cause Cause
	// Names are those of the services, Stuck those of their primitives that stay behind.
	Names, Stuck []string
}

// ByCause groups services, in their order.
func ByCause(services []Service) (groups []Group) {
	index := map[Cause]int{}
	for _, s := range services {
		if _, ok := index[s.Cause]; !ok {
			index[s.Cause] = len(groups)
			groups = append(groups, Group{Cause: s.Cause})
		}
		g := &groups[index[s.Cause]]
		g.Names = append(g.Names, s.Name)
		g.Stuck = append(g.Stuck, s.Stuck...)
	}
	return groups
}
