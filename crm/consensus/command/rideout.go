package command

import (
	"fmt"
	"strconv"
	"strings"

	"systole/crm/consensus/lease"
)

// This file stores a node's ride-out: the extra time, after the node's lease has ended, for which the DC waits before it declares
// a silent node lost. The attribute node-lease stores the sum of lease and ride-out. With
// a lease of 1s and a ride-out of 6s, a node_state has node-lease="7s" and ride-out="6s HASH 7s".

// attrRideOut has three fields: the ride-out, a hash of the resources that fail over without waiting for it, and a copy of
// node-lease. The copy differs in a log in which a DC before release 1.3.0 has rewritten only node-lease.
const attrRideOut = "ride-out"

// leaseText returns the value of the attribute node-lease: the lease plus the ride-out.
func leaseText(record lease.Record) string { return spanText(record.Lease + record.RideOut.Span) }

// rideOutText returns the value of attrRideOut; "" for a node that has not asked for one.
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
