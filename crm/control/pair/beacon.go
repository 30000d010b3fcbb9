package pair

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"systole/crm/lease"
)

// This file has the frame by which two machines without a link compare their networks (rule P24). Other releases read
// it, so fields may only be appended.

// AddressSet is some of the cluster's addresses, by their places in the configuration. Beyond 64 they share bits,
// which can only blur which of two damaged machines is better off.
type AddressSet uint64

// With adds the address at a place.
func (s AddressSet) With(place int) AddressSet { return s | 1<<(place%64) }

// Beacon is what a machine broadcasts on the networks of its addresses.
type Beacon struct {
	// Ready says that the sender would take over if its peer gave way.
	Ready bool
	// Lacks and Holds are those of its [Survey].
	Lacks, Holds AddressSet
}

// betterThan says that the sender has every network that its peer has, and one more.
func (b Beacon) betterThan(lacks AddressSet) bool { return b.Lacks&^lacks == 0 && b.Lacks != lacks }

// SenderID tells the beacons of one machine from those of other pairs, and from those about other addresses.
type SenderID [16]byte

// SenderIDOf returns that of a node in a cluster with these virtual IPs.
func SenderIDOf(node string, virtual []string) SenderID {
	sum := sha256.Sum256([]byte(strings.Join(slices.Concat([]string{"systole beacon", node}, virtual), "\n")))
	return SenderID(sum[:])
}

// Encode makes the payload of the frame.
func (b Beacon) Encode(from SenderID) []byte {
	payload, _ := binary.Append(from[:], binary.BigEndian, b) // all fields have a fixed size
	return payload
}

// DecodeBeacon reads a payload; ok is false unless it is a beacon with this call sign.
func DecodeBeacon(payload []byte, from SenderID) (b Beacon, ok bool) {
	if len(payload) < len(from) || SenderID(payload) != from {
		return Beacon{}, false
	}
	_, err := binary.Decode(payload[len(from):], binary.BigEndian, &b)
	return b, err == nil
}

// BeaconEvery is the interval of the beacons.
func BeaconEvery(t lease.Timing) time.Duration { return PingEvery(t) }

// PeerBeacon is the peer's newest beacon. The zero value is none.
type PeerBeacon struct {
	Seen bool
	Age  time.Duration
	Beacon
}

// recent allows for a lost beacon, and for a peer with a longer detect-within.
func (s PeerBeacon) recent() bool { return s.Seen && s.Age <= 1500*time.Millisecond }

// Runs says whether the peer runs the address at a place, as far as a recent beacon tells.
func (s PeerBeacon) Runs(place int) bool { return s.recent() && s.Holds.With(place) == s.Holds }
