// Package status interprets a CIB at one moment: which nodes are usable, which
// resource instances exist, where each is active, in what role, and what failed.
//
// [Unpack] is a pure function of the CIB and the time. Its result is immutable
// and dense: nodes and resources are numbered, and every table is a slice
// indexed by those numbers. DESIGN.md shows the stages.
package status

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
)

// Status is the state of a cluster at a moment.
type Status struct {
	Source  *cib.Element
	Config  *model.Config
	Now     time.Time
	Options Options
	// Nodes are all nodes: configured ones in document order, then those that resources imply.
	Nodes []Node
	// NodesByName lists the same nodes in the order of [CompareNames].
	NodesByName []NodeID
	// Resources are all resources; parents come before their children.
	Resources []Resource
	// Roots are the top-level resources in scheduling order: by falling priority, then document
	// order, then orphans as found. Listing keeps document order.
	Roots, Listing []ResID
	// Tickets are by ticket id, sorted.
	Tickets []Ticket
	// Failures are the failed operations worth showing, in the order found.
	Failures []Failure
	// Quorum is true if this partition has quorum. DC is the designated controller, or NoNode if unknown.
	Quorum bool
	DC     NodeID
	// Instances counts the primitives, Blocked those that a failure has blocked, and Disabled those disabled by target-role.
	Blocked, Disabled int
	Instances         int
	// HaveFencing is whether any fencing device (or a watchdog) exists, HaveRemotes any remote or guest node,
	// Unfencing whether any resource asks for unfencing.
	HaveFencing, HaveRemotes, Unfencing bool
	// RecheckBy is when a rule or timeout may next change this status; zero if never. For the cluster options, see Options.Until.
	RecheckBy time.Time
	// Expired are recurring operations whose failure failure-timeout has let expire: they must be scheduled again.
	Expired []*cib.Element
	// Wants are the actions and bans that the operation history requires, in the order found.
	Wants []Want
	// Problems describe the parts of the CIB that were ignored.
	Problems []string

	names   names
	retries []retry
}

// names are the indexes for looking up nodes and resources.
type names struct {
	nodes     map[string]NodeID // by name
	nodeIDs   map[string]NodeID // by XML id, in lower case
	resources map[string]ResID  // by instance name
}

// Failure is one failed operation as crm_mon lists it.
type Failure struct {
	Op   *cib.Element
	Node NodeID
	Res  ResID
}

// Ticket is a cluster ticket.
type Ticket struct {
	ID               string
	Granted, Standby bool
	LastGranted      string
	Attributes       map[string]string
}

// WantKind is what a piece of history calls for.
type WantKind uint8

// The kinds of want, in no order.
const (
	WantStop      WantKind = iota // stop the resource on the node; with NoNode, wherever it runs
	WantDemote                    // demote it there
	WantRecurring                 // a recurring operation is active there
	WantClear                     // clear its fail count there
	WantForget                    // delete its history there
	WantFence                     // fence the node, if something else needs it
	WantScore                     // add Score to the resource on the node; with NoNode, on all nodes
	WantBanAll                    // forget all scores and ban it everywhere
)

// Want is a request that follows from the history, such as "stop db on n1". The scheduler turns it into an action or a score.
type Want struct {
	Kind           WantKind
	Res            ResID
	Node           NodeID
	Task           string // with IntervalMillis: the operation of a WantRecurring
	IntervalMillis uint32
	Score          int32
	Reason         string
	NodeScore      int32 // the node's default score when the request was made
	Origin         BanOrigin
}

// BanOrigin classifies the cause of a ban for programs. Want.Reason describes it for people.
type BanOrigin uint8

// The origins.
const (
	NoFailure BanOrigin = iota
	FailedOperation
	FailedStop
	PermanentError // an exit status that rules out a simple restart
)

// Node finds a node by name.
func (s *Status) Node(name string) (*Node, bool) {
	if n, ok := s.names.nodes[name]; ok {
		return &s.Nodes[n], true
	}
	return nil, false
}

// NameOf returns a node's name, "" for NoNode.
func (s *Status) NameOf(n NodeID) string {
	if n == NoNode {
		return ""
	}
	return s.Nodes[n].Name
}

// Resource finds a resource by its exact id.
func (s *Status) Resource(id string) (*Resource, bool) {
	if r, ok := s.names.resources[id]; ok {
		return &s.Resources[r], true
	}
	return nil, false
}

// Top returns the topmost ancestor of a resource, not counting bundles: the clone or group it is in, or itself.
func (s *Status) Top(r ResID) ResID {
	for p := s.Resources[r].Parent; p != NoRes && s.Resources[p].Kind != model.Bundle; p = s.Resources[p].Parent {
		r = p
	}
	return r
}

// Bundled reports whether the resource lives inside a bundle.
func (s *Status) Bundled(r ResID) bool { return s.Resources[s.Top(r)].Parent != NoRes }

// CurrentNode returns the node on which a resource counts as running, or NoNode. During a live migration, that is the source.
func (s *Status) CurrentNode(r ResID) NodeID {
	if rsc := &s.Resources[r]; rsc.PartialSource != NoNode && rsc.ActiveOn(rsc.PartialSource) {
		return rsc.PartialSource
	}
	return s.Foremost(r)
}

// Foremost is like CurrentNode, but ignores migrations. It returns the first node on which the resource is active. For a resource
// that does not require fencing, it prefers a node that is online and clean.
func (s *Status) Foremost(r ResID) NodeID {
	rsc := &s.Resources[r]
	if !rsc.NeedsFencing {
		if i := slices.IndexFunc(rsc.Active, func(n NodeID) bool { return s.Nodes[n].usable() }); i >= 0 {
			return rsc.Active[i]
		}
	}
	if rsc.IsActive() {
		return rsc.Active[0]
	}
	return NoNode
}

// IsDisabled reports whether target-role keeps a resource from running, or a promotable instance from being promoted.
func (s *Status) IsDisabled(r ResID) bool {
	return s.Resources[r].roleLimit() != RoleUnknown
}

// CanFence reports whether a node can be fenced: it is a guest whose container's nodes can, or fencing is enabled, some
// device exists and the partition is allowed to fence.
func (s *Status) CanFence(n NodeID) bool {
	node := &s.Nodes[n]
	if guest := s.guestOf(node); guest != NoRes {
		for _, host := range slices.Concat(s.Resources[guest].Active, s.Resources[node.Connection].Active) {
			if h := &s.Nodes[host]; !h.Online && (h.Kind == Guest || !s.CanFence(host)) { // guests cannot be nested
				return false
			}
		}
		return true
	}
	switch {
	case !s.Options.Fencing || !s.HaveFencing:
		return false
	case s.Quorum || s.Options.NoQuorum == NoQuorumIgnore:
		return true
	case node.Kind == Remote:
		// Without quorum, another partition may have taken over the remote node, unless all cluster nodes are online.
		return s.Options.Truth("fence-remote-without-quorum") || !slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Kind == Member && !n.Online })
	}
	return node.Online
}

// guestOf returns the resource that a guest node lives in, NoRes for other nodes.
func (s *Status) guestOf(n *Node) ResID {
	if !n.IsRemote() || n.Connection == NoRes {
		return NoRes
	}
	return s.Resources[n.Connection].Container
}

// LacksFencing reports whether fencing is enabled but has no device. Nothing is started or stopped then.
func (s *Status) LacksFencing() bool { return s.Options.Fencing && !s.HaveFencing }
