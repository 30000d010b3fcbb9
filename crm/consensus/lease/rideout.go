package lease

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"
)

// This file has the node's side of the ride-out: a grace period after the end of its lease, so that a short outage does
// not restart a database. When the lease ends, the node stops only its quick resources, those that are cheap to move,
// such as virtual IPs. It keeps the others until the ride-out is over (rule R1 in DESIGN.md).
//
// The DC (the cluster's coordinator) must know what the node will do. So the node describes its ride-out in each beat
// (lease request), and the DC commits that.

// RideOutSpec describes a node's ride-out. The zero value is none: everything is due at the end of the lease.
type RideOutSpec struct {
	Span  time.Duration // the length of the grace period
	Quick Primitives    // the resources that stop at the end of the lease
}

// RideOut is the short form of a [RideOutSpec] that is sent in beats, as a part of the node's [Record].
type RideOut struct {
	Supported bool          // false until the node has asked for a ride-out, even one of 0
	Span      time.Duration // the length of the grace period
	Quick     uint64        // the [Primitives.Digest] of the quick resources
}

// Record returns the form that is sent in beats.
func (r RideOutSpec) Record() RideOut {
	return RideOut{Supported: true, Span: r.Span, Quick: r.Quick.Digest()}
}

// stricter returns a ride-out that satisfies both: it has the shorter span, and the quick resources of either.
func (r RideOutSpec) stricter(other RideOutSpec) RideOutSpec {
	return RideOutSpec{Span: min(r.Span, other.Span), Quick: r.Quick.Union(other.Quick)}
}

// rideOutRequest is the ride-out that a node asks for in its beats.
type rideOutRequest struct {
	spec     RideOutSpec
	record   RideOut // spec in the form that is sent
	firstSeq uint64  // the first beat that carries it
}

// Request sets the ride-out that the next beats ask for, and reports whether that is a change. A shorter span or a
// further quick resource applies at once. Any relaxation applies only after a grant has confirmed that it is committed
// (rule R2).
func (n *NodeLease) Request(r RideOutSpec) (changed bool) {
	hasAskedBefore := n.request.record.Supported
	if hasAskedBefore && n.request.spec == r {
		return false
	}
	n.request = rideOutRequest{spec: r, record: r.Record(), firstSeq: n.seq + 1}
	n.rideOut = n.rideOut.stricter(r)
	return true
}

// confirmRideOut puts the requested ride-out in force once the DC's answer to a beat shows that it is committed. The
// answered beat must have carried the request, and the grant must not be interim (sent while the commit is under way).
func (n *NodeLease) confirmRideOut(g Grant) {
	if g.Seq >= n.request.firstSeq && !g.Interim {
		n.rideOut = n.request.spec
	}
}

// AdoptRideOut takes over the ride-out that was in force for an earlier run of the daemon.
func (n *NodeLease) AdoptRideOut(r RideOutSpec) {
	n.Request(r)
	n.rideOut = r
}

// RideOut returns the ride-out that is in force.
func (n *NodeLease) RideOut() RideOutSpec { return n.rideOut }

// Primitives is a set of ids of primitives (single resources), sorted and separated by spaces: "vip web". It is a
// string so that the structs that contain it can be compared with ==.
type Primitives string

// PrimitivesOf returns the set of the given ids.
func PrimitivesOf(ids ...string) Primitives {
	sorted := slices.Sorted(slices.Values(ids))
	return Primitives(strings.Join(slices.Compact(sorted), " "))
}

// Has reports whether a primitive, or an instance of one ("web:1"), is in the set.
func (p Primitives) Has(instance string) bool {
	primitive, _, _ := strings.Cut(instance, ":")
	for id := range strings.FieldsSeq(string(p)) {
		if id == primitive {
			return true
		}
	}
	return false
}

// Union returns what is in either set.
func (p Primitives) Union(other Primitives) Primitives {
	return PrimitivesOf(strings.Fields(string(p + " " + other))...)
}

// Digest stands for the set in a beat. It is 0 for the empty set.
func (p Primitives) Digest() uint64 {
	if p == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(p))
	return h.Sum64()
}
