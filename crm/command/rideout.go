package command

import (
	"fmt"
	"strconv"
	"strings"

	"systole/crm/cib"
	"systole/crm/lease"
)

// This file stores a node's ride-out so that a DC of an earlier release waits for it too: the attribute node-lease includes it.
// Such a DC rewrites node-lease and leaves ride-out as it is, so ride-out repeats the node-lease for which it holds.

// attrRideOut has the span, the digest of the quick resources, and that node-lease.
const attrRideOut = "ride-out"

func leaseText(p lease.Record) string { return spanText(p.Lease + p.RideOut.Span) }

func rideOutText(p lease.Record) string {
	return choose(p.RideOut.Supported, fmt.Sprintf("%v %x %v", p.RideOut.Span, p.RideOut.Quick, p.Lease+p.RideOut.Span), "")
}

// withRideOut completes a record whose Lease is as the CIB has it. A text that is outdated or damaged changes nothing.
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

// AllRideOut says whether every node that has ever joined runs a release with the option ride-out.
func AllRideOut(c *cib.CIB) bool {
	for r := range Records(c) {
		if r.Incarnation != 0 && !r.Promise.RideOut.Supported {
			return false
		}
	}
	return true
}
