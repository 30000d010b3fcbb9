// Package lease decides which node may give orders, and which nodes may run services.
//
// Both need a lease: a permission that ends by itself unless it is renewed. A node that is cut off therefore stops on
// its own, and the others know how long to wait for that. There are two kinds:
//
//   - The DC (designated coordinator) is the raft leader that plans and gives orders. It holds the DC lease, which
//     rests on promises by a majority of the raft voters to elect nobody else. [Voter] keeps such a promise, and
//     [Leader] counts them.
//   - Each node holds a node lease ([NodeLease]). It asks for a renewal in a datagram called a beat, which the DC
//     answers with a grant. On the DC, [Detector] answers the beats and finds the nodes that are lost, and [Health]
//     finds those that send beats but do no work.
//
// The caller passes the current time to each method; this package never reads a clock, starts a goroutine or takes a
// lock. A time is a [time.Duration] on the [Clock] of the node. It must never be compared with a time of another node.
// Only one goroutine at a time may use a value.
//
// DESIGN.md beside this file has the protocol, the rules that comments cite (V1 to W7), and why it is safe.
package lease

import "time"

// Clock returns the current time. It must go on whenever this node can act, also across a suspend, and nobody may
// set it: CLOCK_BOOTTIME in the daemon, virtual time with a wrong rate in the simulation.
type Clock func() time.Duration

// Stretch returns how much time may pass on this clock while d passes on the clock of another node. It assumes that
// every clock is at most 10 % too fast or too slow (ρ = 0.1; chrony corrects by at most 8.3 %), so the
// factor is (1+ρ)/(1−ρ) = 11/9, rounded up.
func Stretch(d time.Duration) time.Duration { return (d*11 + 8) / 9 }
