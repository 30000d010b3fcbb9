package pair

// This file has what a machine finds out by asking its networks.

// Answer is the outcome of a question to the network.
type Answer uint8

// The answers.
const (
	Unasked Answer = iota
	Answered
	Unanswered
)

// Survey is the outcome of one round of questions. It is zero before the first.
type Survey struct {
	// TieBreaker is about pings. Neighbour is about ARP, for a tie-breaker or router on the network of the cluster's addresses.
	// Both are Unasked if there is no such host.
	TieBreaker, Neighbour Answer
	// NoCarrier says that this machine's link to that network is down.
	NoCarrier bool
	// Addresses is about the cluster's addresses that are not on this machine.
	Addresses Answer
	// Vacant says that the peer had addresses, and nobody answers for them.
	Vacant bool
	// Claimed says that somebody else answers for an address of this machine.
	Claimed bool
}

func (s Survey) done() bool { return s.Addresses != Unasked }
