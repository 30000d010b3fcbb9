package pair

// This file decides whether a NIC that has its carrier leads nowhere. With one link that ends all contact, and the
// rules for a lost peer apply. With a second link the two stay together, so the NIC itself must count as down.

// Silence is the verdict on the NIC of a virtual IP.
type Silence int

const (
	// Heard means that a host answers on the NIC, or that nothing speaks against it.
	Heard Silence = iota
	// Unproven means that the NIC has been down, and the peer has not been heard on it since. No address fails back to
	// it.
	Unproven
	// CutOff means that nobody answers on the NIC, while the peer reaches a third host on that network. It counts as
	// down.
	CutOff
)

// PeersView is what the peer finds on the network of a virtual IP at this moment.
type PeersView struct {
	Holds     bool   `json:"holds"`      // it has the address, on a NIC with a carrier
	ThirdHost Answer `json:"third_host"` // whether a tie-breaker or router answers it there
}

// Next judges a NIC again, by whether the peer and a third host, such as a router, have answered on it. Each is Unasked
// if there is no such host to ask.
func (last Silence) Next(peer, thirdHost Answer, theirs PeersView) Silence {
	switch {
	case peer == Answered:
		return Heard
	case thirdHost == Unanswered && theirs.ThirdHost == Answered: // the network works for the peer only
		return CutOff
	// The NIC was down, and the peer, which now has the address there, still does not answer on it.
	case last != Heard && peer == Unanswered && theirs.Holds:
		return Unproven
	}
	return Heard
}
