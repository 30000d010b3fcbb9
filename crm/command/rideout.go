package command

import (
	"fmt"
	"strconv"
	"strings"

	"systole/crm/cib"
	"systole/crm/lease"
)

// This file stores a node's ride-out: the extra time for which the DC waits before it declares the silent node lost.
// Older DCs know only the attribute node-lease, so that includes the ride-out. Such a DC may rewrite node-lease and
// leave the attribute ride-out as it is, so ride-out repeats the node-lease for which it is valid.

// attrRideOut has three fields: the ride-out, a hash of the resources that move without it, and that node-lease.
const attrRideOut = "ride-out"

// leaseText is the value of the attribute node-lease.
func leaseText(p lease.Record) string { return spanText(p.Lease + p.RideOut.Span) }

func rideOutText(p lease.Record) string {
	return choose(p.RideOut.Supported, fmt.Sprintf("%v %x %v", p.RideOut.Span, p.RideOut.Quick, p.Lease+p.RideOut.Span), "")
}

// withRideOut splits the ride-out off a record's Lease, by the text of attrRideOut. An outdated or invalid text is ignored.
func withRideOut(p lease.Record, text string) lease.Record {
	first, rest, _ := strings.Cut(text, " ")
	digest, total, complete := strings.Cut(rest, " ")
	if !complete {
		return p
	}
	span := readSpan(first)
	quick, err := strconv.ParseUint(digest, 16, 64)
	if err != nil || readSpan(total) != p.Lease || span > p.Lease {
		return p
	}
	p.Lease -= span
	p.RideOut = lease.RideOut{Supported: true, Span: span, Quick: quick}
	return p
}

// AllRideOut reports whether every node that has ever joined runs a release with the option ride-out.
func AllRideOut(c *cib.CIB) bool {
	for r := range Records(c) {
		if r.Incarnation != 0 && !r.Promise.RideOut.Supported {
			return false
		}
	}
	return true
}
