package pair

import (
	"fmt"
	"strings"
)

// This file words what the next failure would do to a two-node cluster, and what in its network may hinder a takeover.
// A tie-breaker is a third host that a node pings to test its own network.

// reachInWords says which resources each value of two-node-takeover lets a node take without proof that its peer is
// off.
var reachInWords = [...]string{
	Nothing:    "nothing",
	Addresses:  "the virtual IPs and the resources that hold no shared data",
	Everything: "everything",
}

// Outlook says what the failure of a machine would do. means is what the pair can fence with.
func (s Settings) Outlook(means Means) string {
	fails := "If one fails, "
	if s.Fencing && means == NoProof { // for such a node, the outlook is that of a pair without fencing
		s.Fencing = false
		fails = "At least one node has no fence device that can cut its power. If such a node fails, "
	}
	switch {
	case s.Fencing && means == FailedDevice:
		return "A fence device has failed. Until it is repaired, a node that fails may not get fenced, " +
			`and the other node would then wait for "stonith_admin --confirm".`
	case s.Fencing && means == NoDevice && s.Takeover == Nothing:
		return "No fence device is configured, so nothing starts or fails over until you add one. " +
			"To run without fencing, set stonith-enabled=false and choose a value for two-node-takeover."
	case s.Fencing && means == NoDevice:
		return "No fence device is configured, " +
			"so nothing starts or fails over until you add one or set stonith-enabled=false."
	case s.Fencing && s.Takeover == Nothing:
		return fails + "the other fences it and takes over."
	case s.Takeover == Nothing:
		return fails + "the other keeps its own resources running, " +
			`but takes over only after you run "stonith_admin --confirm".`
	}
	takesOver := "takes over " + reachInWords[s.Takeover] + "; " + s.Takeover.Price() + "."
	if s.Fencing {
		return fails + "the other fences it, and meanwhile " + takesOver
	}
	return fails + "the other " + takesOver
}

// Price describes, for users, the drawback of this value of two-node-takeover.
func (r Reach) Price() string {
	return [...]string{
		Nothing: "without a fence device, an administrator must confirm each failure",
		Addresses: "a virtual IP may be active on both nodes if they lose contact on every network, " +
			"including the one that the virtual IP is on",
		Everything: "if all links between the two nodes fail, both may run everything, which destroys shared data",
	}[r]
}

// Warnings are sentences about tie-breakers that would prevent a takeover, although nothing has failed yet.
func (r Report) Warnings() []string {
	switch {
	case r.OwnTieBreaker != "":
		return []string{fmt.Sprintf("The tie-breaker %[3]s is an address of node %[1]s, "+
			"so pinging it does not test %[1]s's network, and %[2]s cannot reach the address when %[1]s fails. "+
			"Set the cluster option two-node-tiebreaker to the address of a third host, such as the gateway.",
			r.Node, r.Peer, r.OwnTieBreaker)}
	case r.TieBreakersSilent:
		return []string{fmt.Sprintf("Node %[1]s gets no answer when it pings the tie-breaker (%[3]s), "+
			"so it will not take over automatically if %[2]s fails. "+
			"Check the network and the firewall, or correct the cluster option two-node-tiebreaker.",
			r.Node, r.Peer, r.TieBreakers)}
	}
	return nil
}

// proxyNote returns the status text about ARP proxies, or "". It is no warning, because the pair copes with them.
func (r Report) proxyNote() string {
	if r.Proxied == "" || r.State != Together {
		return ""
	}
	return " The network also answers ARP or neighbour solicitations for " + r.Proxied +
		"; a failover ignores these answers. " +
		"If the network has no ARP proxy, look for a host with a duplicate address."
}

// blockerNote returns the status text about an answer that blocks the takeover, or "".
func (r Report) blockerNote() string {
	claim := r.Facts.InUse
	wouldStart := r.Facts.Takeover > Nothing || r.State == Listening
	if claim == (Claim{}) || !wouldStart || r.Shown() != ShownWaiting {
		return ""
	}
	result := "is not taking over"
	if r.Facts.Vacancy.any() {
		result = "takes over no data, and only virtual IPs that are free"
	}
	return fmt.Sprintf(" %s %s, because %s answers for the virtual IP %s and may be %s.",
		r.Node, result, claim.MAC, claim.IP, r.Peer)
}

// Notes are the parts of the sentence that a brief status must not drop.
func (r Report) Notes() []string {
	if r.proxyNote() == "" {
		return nil
	}
	return []string{strings.TrimSpace(r.proxyNote())}
}
