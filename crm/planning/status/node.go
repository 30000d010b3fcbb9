package status

import (
	"time"

	"systole/crm/config/cib"
)

// NodeID numbers the nodes of one Status; NoNode is none.
type NodeID int32

// NoNode is the absence of a node.
const NoNode NodeID = -1

// NodeKind is what sort of node this is.
type NodeKind uint8

// The kinds of node.
const (
	Member NodeKind = iota // runs the daemon itself
	Remote                 // reached through an ocf:pacemaker:remote connection resource
	Guest                  // a remote node inside a resource (remote-node meta attribute or bundle container)
	Ping                   // an old kind that only answers pings: never used
)

// Node is one node's state.
type Node struct {
	Index NodeID
	// ID is the XML id; for remote and guest nodes the same as Name.
	ID, Name string
	Kind     NodeKind

	Online, Unclean, Pending bool // Unclean: its state is unknown, so it must be fenced; Pending: it is still joining
	Standby, StandbyOnFail   bool
	Maintenance, Shutdown    bool
	Unseen                   bool // never seen by the cluster
	Expected                 bool // expected to be a member
	Unproven                 bool // lost, without proof that nothing runs there any more
	// ProofBy is when a timeout guarantees that an Unproven node has stopped its resources; zero if there is no such time.
	ProofBy         time.Time
	RemoteReset     bool // a guest or remote node that must be reset before it is used again
	RemoteWasFenced bool
	IsDC            bool
	DiscoveryOff    bool // resource-discovery-enabled=false
	Unpacked        bool // its history has been read
	// UncleanReason says why the node is unclean, "" if it is not or the reason is unknown.
	UncleanReason string
	// Attributes are the permanent and transient node attributes together.
	Attributes map[string]string
	// Utilization is the node's capacity by name.
	Utilization map[string]int
	Connection  ResID   // the connection resource of a remote or guest node
	Active      []ResID // primitives active here, in the order found
	// Score is the node's default score for every resource. BundleOnly marks the guest node of a bundle, which nothing else may
	// use.
	Score      int32
	BundleOnly bool
	// BundleOnlyFrom is the first resource that was created after BundleOnly was set. Pacemaker's scores depend on that.
	BundleOnlyFrom ResID
	// ConfigScore is the default score before the node's state was known.
	ConfigScore int32
	// Priority is the sum of the priorities of what runs here (priority-fencing-delay).
	Priority int32
	State    *cib.Element // the node_state entry; nil if there is none
	// Absent parallels History: the resource whose entry is only a "not running" probe, or else NoRes. It is empty until
	// Unpacked.
	Absent []ResID
	// Feature is the feature set the node last announced.
	Feature string
}

// IsRemote reports whether the node is reached through a connection resource (remote or guest).
func (n *Node) IsRemote() bool { return n.Kind == Remote || n.Kind == Guest }

// usable reports whether resources may run on the node as far as its own state says.
func (n *Node) usable() bool { return n.Online && !n.Unclean }

// NodeSet is a set of nodes.
type NodeSet []uint64

// Has reports whether the node is in the set.
func (s NodeSet) Has(n NodeID) bool {
	return n >= 0 && int(n/64) < len(s) && s[n/64]>>(n%64)&1 == 1
}

// with returns the set with n added. Like append, it may modify s.
func (s NodeSet) with(n NodeID) NodeSet {
	for int(n/64) >= len(s) {
		s = append(s, 0)
	}
	s[n/64] |= 1 << (n % 64)
	return s
}

// History returns the node's lrm_resource elements, each of which holds the operation history of one resource.
func (n *Node) History() []*cib.Element {
	if list := n.State.Path("lrm", "lrm_resources"); list != nil {
		return list.Children()
	}
	return nil
}
