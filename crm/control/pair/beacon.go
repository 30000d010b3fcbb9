package pair

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"systole/crm/consensus/lease"
)

// This file encodes beacons: Ethernet broadcasts by which two machines that have lost their cluster link report
// which networks they still have (rule P24). Other releases read them, so fields may only be appended.

// AddressSet is a bit set of virtual IPs, indexed by their position in the configuration. Addresses beyond the 64th
// share bits. At worst, that misjudges which of two machines with network faults has the better networks.
type AddressSet uint64

// With returns the set with the address at that position added.
func (s AddressSet) With(place int) AddressSet { return s | 1<<(place%64) }

// Beacon is what a machine broadcasts on the networks of its addresses.
type Beacon struct {
	Ready        bool       // the sender would take over if its peer gave up its addresses
	Lacks, Holds AddressSet // the addresses whose network the sender has lost, and those that it runs
}

// betterThan reports whether the networks that the sender has lost are a strict subset of lacks, the receiver's lost
// ones.
func (b Beacon) betterThan(lacks AddressSet) bool { return b.Lacks&^lacks == 0 && b.Lacks != lacks }

// SenderID distinguishes one machine's beacons from those of other pairs, or of another list of addresses.
type SenderID [16]byte

// SenderIDOf returns the SenderID of a node in a cluster with these virtual IPs.
func SenderIDOf(node string, virtual []string) SenderID {
	sum := sha256.Sum256([]byte(strings.Join(slices.Concat([]string{"systole beacon", node}, virtual), "\n")))
	return SenderID(sum[:])
}

// Encode makes the payload of the frame.
func (b Beacon) Encode(from SenderID) []byte {
	payload, _ := binary.Append(from[:], binary.BigEndian, b) // all fields have a fixed size
	return payload
}

// DecodeBeacon reads a payload. ok is false unless it is a beacon from this sender.
func DecodeBeacon(payload []byte, from SenderID) (b Beacon, ok bool) {
	if len(payload) < len(from) || SenderID(payload) != from {
		return Beacon{}, false
	}
	_, err := binary.Decode(payload[len(from):], binary.BigEndian, &b)
	return b, err == nil
}

// BeaconEvery is the interval of the beacons.
func BeaconEvery(t lease.Timing) time.Duration { return PingEvery(t) }

// PeerBeacon is the newest beacon received from the peer. Seen is false if there has been none.
type PeerBeacon struct {
	Seen bool
	Age  time.Duration
	Beacon
}

// recent reports whether the beacon still counts. The limit allows for a lost one, and for a slower peer.
func (s PeerBeacon) recent() bool { return s.Seen && s.Age <= 1500*time.Millisecond }

// Runs reports whether a recent beacon says that the peer runs the address at that position.
func (s PeerBeacon) Runs(place int) bool { return s.recent() && s.Holds.With(place) == s.Holds }
