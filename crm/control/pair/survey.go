package pair

import "slices"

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
	// Vacancy has the addresses one by one. It is zero unless Addresses is Answered.
	Vacancy Vacancy
	// Claimed says that somebody else answers for an address of this machine.
	Claimed bool
	// InUse is an answer that has made Addresses Answered.
	InUse Claim
	// Masked says that the peer may not recognise this machine by any of its addresses.
	Masked bool
	// Received counts the packets that have come in on the uplinks.
	Received uint64
	// Lacks are the addresses whose network this machine has lost, Holds those that it runs.
	Lacks, Holds AddressSet
	// Movable are those that the peer would take if this machine gave way; see [Taker.Movable].
	Movable AddressSet
}

func (s Survey) done() bool { return s.Addresses != Unasked }

// Attachment is how a machine is connected to the network of an address, or to its default router.
type Attachment struct {
	// Device is "" if none leads there.
	Device string
	// Down says that the device is switched off or has no carrier.
	Down, Loopback bool
	// Neighbours are the tie-breakers and default routers that the device reaches directly.
	Neighbours []string
	// Received is the device's count of incoming packets.
	Received uint64
}

// Works says whether an address could be started there.
func (a Attachment) Works() bool { return a.Device != "" && !a.Down }

// Uplinks are the attachments by which a machine serves its clients. A cable that leads only to the peer is not among them.
type Uplinks []Attachment

// ChooseUplinks takes those of the cluster's addresses, or else that of the default route.
func ChooseUplinks(addresses []Attachment, defaultRoute Attachment) (u Uplinks) {
	unplaced := false
	for _, a := range addresses {
		switch {
		case a.Device == "":
			unplaced = true
		case !a.Loopback:
			u = append(u, a)
		}
	}
	switch {
	case len(u) > 0:
		return u
	case defaultRoute.Device != "":
		return Uplinks{defaultRoute}
	case unplaced: // the network has not been set up
		return Uplinks{{Down: true}}
	}
	return nil
}

// NoCarrier is [Survey.NoCarrier]. One network that works is enough.
func (u Uplinks) NoCarrier() bool {
	return len(u) > 0 && !slices.ContainsFunc(u, func(a Attachment) bool { return !a.Down })
}

// Received is [Survey.Received].
func (u Uplinks) Received() (sum uint64) {
	for _, a := range u {
		sum += a.Received
	}
	return sum
}

// Neighbour is a third host, and the device that reaches it.
type Neighbour struct{ Device, Host string }

// Neighbours lists whom to ask for [Survey.Neighbour]. A virtual IP is no third host.
func (u Uplinks) Neighbours(virtual []string) (all []Neighbour) {
	for _, a := range u {
		for _, host := range a.Neighbours {
			n := Neighbour{a.Device, host}
			if !slices.Contains(virtual, host) && !slices.Contains(all, n) {
				all = append(all, n)
			}
		}
	}
	return all
}
