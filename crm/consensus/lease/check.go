package lease

import (
	"fmt"
	"slices"
	"time"
)

// This file checks whether the times derived from detect-within are safe for this machine and its network.
// "crm cluster timing" and the daemon's warnings show the result.

// Measured is what was measured on this machine and its network. Zero means "not measured";
// such a value never causes a violation.
type Measured struct {
	RTT      time.Duration // r: 99th percentile round trip between nodes
	Fsync    time.Duration // f: 99th percentile fsync of the store
	WakeLag  time.Duration // w: 99.9th percentile of how late a timer fires
	Pause    time.Duration // the most by which a beat of this node was late in the last quarter of an hour
	Apply    time.Duration // longest apply of one batch, or restore of a snapshot
	Voters   int           // voters of the raft configuration
	Watchdog time.Duration // the stonith-watchdog-timeout that is in force, 0 without one
	Stops    time.Duration // the longest sum of stop timeouts that may run one after the other, if nothing faster silences the node
	RideOut  time.Duration // T, as it is in force; it changes the advice, and no rule
	Fencing  bool          // the cluster fences, so no give-up bound is relied on
	Pausable bool          // some voter may be suspended or paused, such as a virtual machine, and there is no fencing
	Waiver   bool          // the administrator has accepted that in writing
}

// Rule is one rule about the times, in words.
type Rule struct{ Name, Text string }

// Rules are all that [Check] checks, in the order of their names.
var Rules = []Rule{
	{"I1", "a voter must not elect another DC until the DC lease has expired on every node's clock"},
	{"I2", "an election must not begin while voters are still bound by their promise not to elect another DC"},
	{"I3", "a node must not be declared lost before its lease has expired on every node's clock"},
	{"I4", "the DC lease must last longer than three heartbeats"},
	{"I5", "a node's lease must last longer than four heartbeats"},
	{"I6", "the heartbeat timeout must be longer than the time needed for four disk writes"},
	{"I7", "replacing a lost DC should not take much longer than detect-within"},
	{"I8", "the wait before a failover (the give-up bound) must be longer than it takes a lost node to stop its resources"},
	{"I9", "a disk write must take much less time than the hung-disk timeout"},
	{"I10", "applying changes or restoring a snapshot must not hold up the heartbeats"},
	{"I11", "a cluster of more than two voters should have an odd number of voters"},
	{"I12", "a node's lease should last longer than the election of a new DC"},
	{"I13", "a new DC must wait until the previous DC's lease to run services has expired"},
	{"I14", "the DC lease must be longer than this machine's longest stall"},
}

func rule(name string) string {
	return Rules[slices.IndexFunc(Rules, func(r Rule) bool { return r.Name == name })].Text
}

// Violation is one rule about the times that is broken. DESIGN.md explains the letters in the formulas.
type Violation struct {
	Name    string // "I1" … "I14"
	Text    string // the rule in words, its formula and the numbers
	Warning bool   // the cluster is safe, but slower or weaker than it should be
}

// String gives "I4: the DC lease must last longer than three heartbeats (L ≥ 3·h + r + w): 320ms is less than 353ms".
func (v Violation) String() string { return v.Name + ": " + v.Text }

// Check returns every broken rule, in order. Only those without Warning make the setting unsafe.
func Check(t Timing, m Measured) []Violation {
	var out []Violation
	atLeast := func(name, formula string, have, need time.Duration) {
		if have < need {
			out = append(out, Violation{Name: name, Text: fmt.Sprintf("%s (%s): %v is less than %v", rule(name), formula, have, need)})
		}
	}
	warn := func(name, format string, args ...any) {
		out = append(out, Violation{Name: name, Text: fmt.Sprintf(format, args...), Warning: true})
	}
	r, f, w := m.RTT, m.Fsync, m.WakeLag

	atLeast("I1", "P ≥ (L + ε)(1+ρ)/(1−ρ)", t.Promise, Stretch(t.DCLease+Grain))
	atLeast("I2", "HB ≥ P", t.Heartbeat, t.Promise)
	atLeast("I3", "D ≥ N(1+ρ)/(1−ρ)", t.DetectWithin, Stretch(t.NodeLease))
	atLeast("I4", "L ≥ 3·h + r + w", t.DCLease, 3*t.Beat+r+w)
	atLeast("I5", "N ≥ 4·h + r + w", t.NodeLease, 4*t.Beat+r+w)
	atLeast("I6", "HB ≥ 4·f + h + w", t.Heartbeat, 4*f+t.Beat+w)
	if took, most := t.Heartbeat+t.Slot*time.Duration(m.Voters+1), t.DetectWithin*12/10; took > most {
		warn("I7", "replacing a lost DC would take too long (required: HB + slot·(voters + 1) ≤ 1.2·D): %v is more than %v", took, most)
	}
	if !m.Fencing {
		atLeast("I8", "G ≥ max(guard + w, watchdog, stops)", t.GiveUp, max(guardGrain+w, m.Watchdog, m.Stops))
	}
	atLeast("I9", "stall bound ≥ 10·f", t.Stall, 10*f)
	atLeast("I10", "HB/4 ≥ longest apply or restore", t.Heartbeat/4, m.Apply)
	if m.Voters > 2 && m.Voters%2 == 0 { // two are a pair
		warn("I11", "a cluster of %d voters stops when it loses %d of them, whereas a cluster of %d stops only when it loses %d: add a voter or a witness", m.Voters, m.Voters/2, m.Voters+1, m.Voters/2+1)
	}
	if m.Pausable && !m.Waiver {
		out = append(out, Violation{Name: "I11", Text: "a voter could get suspended or paused, and there is no fencing: configure fencing, or accept the risk with a dated waiver"})
	}
	atLeast("I13", "F + P ≥ N(1+ρ)/(1−ρ)", t.FormerDC+t.Promise, Stretch(t.NodeLease))
	atLeast("I14", "L ≥ h + pause", t.DCLease, t.Beat+m.Pause)
	if took := t.Heartbeat + t.Slot + t.Beat + r + 2*f + w; took > t.NodeLease {
		warn("I12", "when the DC is lost, healthy nodes may stop their services for a moment (required: N ≥ HB + slot + h + r + 2f + w): %v is less than %v", t.NodeLease, took)
	}
	return out
}
