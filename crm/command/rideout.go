package command

import (
	"fmt"
	"strconv"
	"strings"

	"systole/crm/cib"
	"systole/crm/lease"
)

// This file stores a node's ride-out: the extra time, after the node's lease has ended, for which the DC waits before it declares
// a silent node lost. DCs of older releases know only the attribute node-lease, so it stores the sum of lease and ride-out. With
// a lease of 1s and a ride-out of 6s, a node_state has node-lease="7s" and ride-out="6s HASH 7s".

// attrRideOut has three fields: the ride-out, a hash of the resources that fail over without waiting for it, and a copy of
// node-lease. An older DC may rewrite only node-lease; the copy then differs, which shows that this attribute is outdated.
const attrRideOut = "ride-out"

// leaseText returns the value of the attribute node-lease: the lease plus the ride-out.
func leaseText(record lease.Record) string { return spanText(record.Lease + record.RideOut.Span) }

// rideOutText returns the value of attrRideOut; "" for a node whose release has no ride-out.
func rideOutText(record lease.Record) string {
	if !record.RideOut.Supported {
		return ""
	}
	return fmt.Sprintf("%v %x %v", record.RideOut.Span, record.RideOut.Quick, record.Lease+record.RideOut.Span)
}

// withRideOut parses text, the value of attrRideOut, and moves the ride-out from record.Lease, which has the sum, to
// record.RideOut. It returns the record unchanged if the text is outdated or invalid.
func withRideOut(record lease.Record, text string) lease.Record {
	spanField, rest, _ := strings.Cut(text, " ")
	hashField, leaseField, complete := strings.Cut(rest, " ")
	if !complete {
		return record
	}
	span := readSpan(spanField)
	hash, err := strconv.ParseUint(hashField, 16, 64)
	if err != nil || readSpan(leaseField) != record.Lease || span > record.Lease {
		return record
	}
	record.Lease -= span
	record.RideOut = lease.RideOut{Supported: true, Span: span, Quick: hash}
	return record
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
