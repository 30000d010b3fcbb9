package pair

import (
	"cmp"
	"strings"
	"time"

	"systole/crm/lease"
	"systole/crm/options"
)

// This file reads the options of a pair, and has the times that follow from them. None of these times matters for proof.

// Reach is what a machine takes without proof.
type Reach uint8

// The values of two-node-takeover.
const (
	Nothing Reach = iota
	Addresses
	Everything
)

var reachNames = [...]string{"fenced", "addresses", "everything"}

// String is the value of the option.
func (r Reach) String() string { return reachNames[r] }

// Settings are the options that a pair goes by.
type Settings struct {
	Fencing     bool
	Takeover    Reach
	TieBreakers []string
	// Delay is how long the lighter machine waits before it fences.
	Delay time.Duration
}

// defaultDelay is longer than a management controller needs to cut the power.
const defaultDelay = 5 * time.Second

// Read returns the settings. A value of two-node-takeover that is not known means fenced.
func Read(o options.Options) Settings {
	s := Settings{Fencing: o.Fencing(), Delay: cmp.Or(o.Span("priority-fencing-delay"), defaultDelay),
		TieBreakers: strings.Fields(strings.ReplaceAll(o.Text("two-node-tiebreaker"), ",", " "))}
	for reach, name := range reachNames {
		if strings.EqualFold(o.Text("two-node-takeover"), name) {
			s.Takeover = Reach(reach)
		}
	}
	return s
}

// Race is what decides when a machine on a branch fences.
type Race struct {
	First bool
	// Dead says that there are independent signs of the peer's death.
	Dead    bool
	Contact Contact
}

// Wait is how long after parting the machine fences.
func (s Settings) Wait(r Race, t lease.Timing) (wait time.Duration) {
	if r.Contact == InTouch { // they try to meet first
		wait = t.Patience
	}
	if !r.First && !(r.Dead && r.Contact == Silent) {
		wait += s.Delay
	}
	return wait
}

// BootWait is how long a daemon that has just started listens for its peer before it serves addresses alone.
func BootWait(t lease.Timing) time.Duration { return max(3*time.Second, 2*t.DetectWithin) }

// ClaimWait is how long the machine with the lower name waits for another claimant of its addresses to give way.
func ClaimWait(t lease.Timing) time.Duration { return 5 * t.DetectWithin }
