// Package lease decides which node may give orders as DC and which nodes may run services. It has the promises of
// the voters ([Voter]), the DC's own lease ([Leader]), the detector of lost nodes ([Detector]), the judge of their work
// ([Health]) and the lease of each node ([NodeLease]).
//
// The caller passes the current time to each method; this package never reads a clock, starts a goroutine
// or takes a lock. A time is a [time.Duration] on the [Clock] of the node. It must never be compared with a
// time of another node. Only one goroutine at a time may use a value: crm/consensus/store uses [Voter] and [Leader]
// under the lock of its gate, crm/node uses [Detector] and [NodeLease].
//
// DESIGN.md beside this file has the protocol, the rules that comments cite (V1 to W5), and why it is safe.
package lease

import "time"

// Clock returns the current time. It must go on whenever this node can act, also across a suspend, and nobody may
// set it: CLOCK_BOOTTIME in the daemon, virtual time with a wrong rate in the simulation.
type Clock func() time.Duration

// Stretch returns how much time may pass on this clock while d passes on the clock of another node. It assumes that
// every clock is at most 10 % too fast or too slow (ρ = 0.1; chrony corrects by at most 8.3 %), so the
// factor is (1+ρ)/(1−ρ) = 11/9, rounded up.
func Stretch(d time.Duration) time.Duration { return (d*11 + 8) / 9 }
