package pair

import "slices"

// This file defines the results of the network probes (ping, ARP, carrier) by which a machine distinguishes a dead peer from a
// fault in its own network. crm/node/pairloop sends the probes.

// Answer is the outcome of a probe.
type Answer uint8

const (
	Unasked Answer = iota
	Answered
	Unanswered
)

// Survey is the outcome of one round of probes. It is zero before the first.
type Survey struct {
	// TieBreaker is the result of pinging the configured third hosts. Neighbour is the result of ARP requests to a tie-breaker or
	// router on the network of the virtual IPs. Each is Unasked if there is no such host.
	TieBreaker, Neighbour Answer
	NoCarrier             bool       // this machine's link to that network is down
	PeerAddresses         Answer     // whether the peer may be answering for a virtual IP that does not run here
	PeerAddressesVacant   bool       // the peer had addresses, and nobody answers for them
	Vacancy               Vacancy    // the addresses one by one; zero unless Addresses is Answered
	OwnAddressClaimed     bool       // another host answers for an address of this machine
	InUse                 Claim      // an answer that has made Addresses Answered
	Unrecognizable        bool       // the peer may not recognise this machine by any of its addresses
	Received              uint64     // the uplinks' count of incoming packets
	Lacks, Holds          AddressSet // the addresses whose network this machine has lost, and those that it runs
	Movable               AddressSet // the addresses that the peer would take if this machine stopped them; see [Taker.Movable]
}

func (s Survey) done() bool { return s.PeerAddresses != Unasked }

// Attachment is how a machine is connected to the network of an address, or to its default router.
type Attachment struct {
	Device string // "" if none leads there
	// Down says that the device is switched off or has no carrier.
	Down, Loopback bool
	Neighbours     []string // the tie-breakers and default routers that the device reaches directly
	Received       uint64   // the device's count of incoming packets
}

// Works reports whether an address could be started there.
func (a Attachment) Works() bool { return a.Device != "" && !a.Down }

// Uplinks are the attachments by which a machine serves its clients. A cable that leads only to the peer is not among them.
type Uplinks []Attachment

// ChooseUplinks returns the attachments of the virtual IPs, or else that of the default route.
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

// NoCarrier reports whether there are uplinks, and all of them are down.
func (u Uplinks) NoCarrier() bool {
	return len(u) > 0 && !slices.ContainsFunc(u, func(a Attachment) bool { return !a.Down })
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
