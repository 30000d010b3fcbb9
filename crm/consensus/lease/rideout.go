package lease

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"
)

// This file has the node's side of the ride-out: a grace period after the end of its lease, in which it stops only the
// quick resources, such as virtual IPs, and keeps the costly ones (rules R1 to R3 in DESIGN.md).

// RideOut is the part of a [Record] that says what a node keeps running after the end of its lease, and for how long.
type RideOut struct {
	Supported bool          // false until the node has asked for a ride-out, even one of 0
	Span      time.Duration // T: the node's policy is due this long after the end of its lease
	Quick     uint64        // the [Primitives.Digest] of the resources that stop at the end of the lease
}

// RideOutSpec is a [RideOut] with the ids of the quick resources in place of their digest. A node keeps this form, and sends
// [RideOutSpec.Record] in its beats. The zero value is no ride-out: the policy is due at the end of the lease.
type RideOutSpec struct {
	Span  time.Duration
	Quick Primitives
}

// Record returns the form that is sent in beats.
func (r RideOutSpec) Record() RideOut {
	return RideOut{Supported: true, Span: r.Span, Quick: r.Quick.Digest()}
}

// stricter returns a ride-out that keeps two promises at once.
func (r RideOutSpec) stricter(other RideOutSpec) RideOutSpec {
	return RideOutSpec{min(r.Span, other.Span), r.Quick.Union(other.Quick)}
}

// Primitives is a set of ids that can be compared: they are sorted, and separated by spaces.
type Primitives string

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

// request is the ride-out that a node asks for in its beats.
type request struct {
	RideOutSpec
	record RideOut
	since  uint64 // the first beat that carries it
}

// Request sets the ride-out that the next beats ask for, and reports whether that is a change. A shorter span or a further quick
// resource applies at once. Any relaxation applies only after a grant has confirmed that it is committed (rule R2).
func (n *NodeLease) Request(r RideOutSpec) (changed bool) {
	if n.request.record.Supported && n.request.RideOutSpec == r {
		return false
	}
	n.request = request{r, r.Record(), n.seq + 1}
	n.rideOut = n.rideOut.stricter(r)
	return true
}

// AdoptRideOut takes over the ride-out that was in force for an earlier run of the daemon.
func (n *NodeLease) AdoptRideOut(r RideOutSpec) {
	n.Request(r)
	n.rideOut = r
}

// confirmRideOut puts the requested ride-out in force once a grant shows that it is committed.
func (n *NodeLease) confirmRideOut(g Grant) {
	if g.Seq >= n.request.since && !g.Interim {
		n.rideOut = n.request.RideOutSpec
	}
}

// RideOut returns the ride-out that is in force.
func (n *NodeLease) RideOut() RideOutSpec { return n.rideOut }
