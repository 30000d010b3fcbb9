package analyze

import (
	"strings"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/crm/control/division"
	"systole/crm/control/pair"
)

// This file reports the ride-out: how long the cluster waits for an unresponsive node to return before it fails over. Quick
// resources are those that fail over without this wait.

// RideOut is the time that a node which stops responding has to return.
type RideOut struct {
	// Span is the cluster option ride-out, such as "6s".
	Span string `json:"span"`
	// Quick are the resources that fail over without waiting for it.
	Quick []string `json:"quick,omitempty"`
}

func (s *Study) readRideOut() *RideOut {
	layout := division.Majority
	if s.pair != nil {
		layout = division.Pair
	}
	v := effective.Read(s.root, s.now)
	rideOut := division.RideOut(v, layout)
	if layout == division.Pair {
		rideOut = pair.ReadBudget(lease.Default(), v.Options()).Shorten(rideOut)
	}
	if rideOut.Span == 0 {
		return nil
	}
	r := &RideOut{Span: rideOut.Span.String()}
	policy, _ := lease.ParsePolicy(v.Options().NoQuorumPolicy()) // the option has only valid values
	if layout == division.Pair || policy.StopsAll() {
		r.Quick = strings.Fields(string(rideOut.Quick))
	}
	return r
}

func (r RideOut) sentence() string {
	text := "A node that stops responding has " + r.Span + " to return (ride-out)."
	if len(r.Quick) == 0 {
		return text
	}
	return text + " These resources fail over without waiting: " + abbreviated(r.Quick) + "."
}

// pairWait returns a sentence on how long a two-node cluster waits before a takeover, or "" if s.waits has more precise times.
func (s *Study) pairWait() string {
	wait := pair.DescribeWait(effective.Read(s.root, s.now))
	if wait == "" || s.waits != nil || s.pair.Takeover != pair.Everything {
		return ""
	}
	return " " + wait + "."
}
