package pair

import "slices"

// This file defines the results of the network probes (ping, ARP, carrier) by which a machine distinguishes a dead peer
// from a fault in its own network. crm/node/pairloop sends the probes.

// Answer is the outcome of a probe.
type Answer uint8

const (
	Unasked Answer = iota
	Answered
	Unanswered
)

// Survey is the outcome of one round of probes. It is zero before the first.
type Survey struct {
	// This machine's own network. TieBreaker and Neighbour are Unasked if there is no such host.
	TieBreaker Answer // to pings of the tie-breakers, the configured third hosts
	Neighbour  Answer // to ARP requests for a tie-breaker or router on the network of the virtual IPs
	NoCarrier  bool   // this machine's link to that network is down
	Received   uint64 // the count of incoming packets on that link

	// The virtual IPs that do not run here.
	PeerAddresses       Answer  // Answered if an answer for any of them may be the peer's
	InUse               Claim   // the first such answer
	Vacancy             Vacancy // which are free nevertheless; zero unless PeerAddresses is Answered
	PeerAddressesVacant bool    // the peer had some, and nobody answers for any

	// The virtual IPs that run here.
	OwnAddressClaimed bool // another host answers for one of them
	Unrecognizable    bool // for each of them, the peer might take this machine's answer for a third host's

	// For comparing this machine's networks with the peer's.
	Lacks   AddressSet // the addresses whose network this machine has lost
	Holds   AddressSet // those that it runs
	Movable AddressSet // those that the peer would take if this machine stopped them; see [Taker.Movable]
}

// done reports whether a round of probes has finished.
func (s Survey) done() bool { return s.PeerAddresses != Unasked }

func (s Survey) thirdHostAnswers() bool { return s.TieBreaker == Answered || s.Neighbour == Answered }

// Attachment is how a machine is connected to the network of an address, or to its default router.
type Attachment struct {
	Device     string // "" if none leads there
	Down       bool   // the device is switched off or has no carrier
	Loopback   bool
	Neighbours []string // the tie-breakers and default routers that the device reaches directly
	Received   uint64   // the device's count of incoming packets
}

// Works reports whether an address could be started there.
func (a Attachment) Works() bool { return a.Device != "" && !a.Down }

// Uplinks are the attachments by which a machine serves its clients. A cable that leads only to the peer is not among
// them.
type Uplinks []Attachment

// ChooseUplinks returns the attachments of the virtual IPs, or else that of the default route.
func ChooseUplinks(addresses []Attachment, defaultRoute Attachment) (u Uplinks) {
	lacksDevice := false
	for _, a := range addresses {
		switch {
		case a.Device == "":
			lacksDevice = true
		case !a.Loopback:
			u = append(u, a)
		}
	}
	switch {
	case len(u) > 0:
		return u
	case defaultRoute.Device != "":
		return Uplinks{defaultRoute}
	case lacksDevice: // the network has not been set up
		return Uplinks{{Down: true}}
	}
	return nil
}

// NoCarrier reports whether there are uplinks, and all of them are down.
func (u Uplinks) NoCarrier() bool {
	isUp := func(a Attachment) bool { return !a.Down }
	return len(u) > 0 && !slices.ContainsFunc(u, isUp)
}

// Received returns the uplinks' total count of incoming packets.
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
