package lease

import (
	"fmt"
	"slices"
	"time"
)

// This file checks whether a [Timing] is safe for this machine and its network, given their measured delays. "crm
// cluster timing" and the daemon's warnings show the result.
//
// Each rule is an inequality between times. [Rules] has them in words. Users also see the formula, which writes each
// time as a letter; the fields of [Timing] and [Measured] name their letters. The DC is the node that coordinates the
// cluster.

// Measured is what was measured on this machine and its network, and the settings that the rules depend on. Zero means
// "not measured"; such a value never causes a violation.
type Measured struct {
	RTT     time.Duration // r: 99th percentile round trip between nodes
	Fsync   time.Duration // f: 99th percentile fsync of the store
	WakeLag time.Duration // w: 99.9th percentile of how late a timer fires
	Pause   time.Duration // the most by which a lease request of this node was late in the last quarter of an hour
	Apply   time.Duration // longest apply of one batch of the log, or restore of a snapshot
	Voters  int           // voters of the raft configuration

	Watchdog time.Duration // the stonith-watchdog-timeout that is in force, 0 without one
	// Stops is the longest sum of stop timeouts that may run one after the other, if nothing faster silences the node.
	Stops time.Duration
	// RideOut is T, the grace period after the end of a lease. It changes the advice (advice.go), and no rule.
	RideOut  time.Duration
	Fencing  bool // the cluster fences, so it does not rely on a lost node's stopping its resources in time
	Pausable bool // some voter may be suspended or paused, such as a virtual machine, and there is no fencing
	Waiver   bool // the administrator has accepted the risk of Pausable in writing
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
	{"I8", "the wait before a failover (the give-up bound) must be longer " +
		"than it takes a lost node to stop its resources"},
	{"I9", "a disk write must take much less time than the hung-disk timeout"},
	{"I10", "applying changes or restoring a snapshot must not hold up the heartbeats"},
	{"I11", "a cluster of more than two voters should have an odd number of voters"},
	{"I12", "a node's lease should last longer than the election of a new DC"},
	{"I13", "a new DC must wait until the previous DC's lease to run services has expired"},
	{"I14", "the DC lease must be longer than this machine's longest stall"},
}

func ruleText(name string) string {
	return Rules[slices.IndexFunc(Rules, func(r Rule) bool { return r.Name == name })].Text
}

// Violation is one rule about the times that is broken.
type Violation struct {
	Name    string // "I1" … "I14"
	Text    string // the rule in words, its formula and the numbers
	Warning bool   // the cluster is safe, but slower or weaker than it should be
}

// String gives, for example:
//
//	I4: the DC lease must last longer than three heartbeats (L ≥ 3·h + r + w): 320ms is less than 353ms
func (v Violation) String() string { return v.Name + ": " + v.Text }

// Check returns every broken rule. Only those without Warning make the setting unsafe.
func Check(t Timing, m Measured) []Violation {
	var found violations

	// Whoever waits for a lease must outlast it, although clocks run at different speeds.
	found.requireAtLeast("I1", "P ≥ (L + ε)(1+ρ)/(1−ρ)", t.Promise, Stretch(t.DCLease+Grain))
	found.requireAtLeast("I2", "HB ≥ P", t.Heartbeat, t.Promise)
	found.requireAtLeast("I3", "D ≥ N(1+ρ)/(1−ρ)", t.DetectWithin, Stretch(t.NodeLease))

	// Leases and timeouts must outlast the usual delays.
	found.requireAtLeast("I4", "L ≥ 3·h + r + w", t.DCLease, 3*t.Beat+m.RTT+m.WakeLag)
	found.requireAtLeast("I5", "N ≥ 4·h + r + w", t.NodeLease, 4*t.Beat+m.RTT+m.WakeLag)
	found.requireAtLeast("I6", "HB ≥ 4·f + h + w", t.Heartbeat, 4*m.Fsync+t.Beat+m.WakeLag)

	slowestElection := t.Heartbeat + t.Slot*time.Duration(m.Voters+1)
	if allowed := t.DetectWithin * 12 / 10; slowestElection > allowed {
		found.warn("I7", "replacing a lost DC would take too long "+
			"(required: HB + slot·(voters + 1) ≤ 1.2·D): %v is more than %v", slowestElection, allowed)
	}
	if !m.Fencing {
		timeToStop := max(guardGrain+m.WakeLag, m.Watchdog, m.Stops)
		found.requireAtLeast("I8", "G ≥ max(guard + w, watchdog, stops)", t.GiveUp, timeToStop)
	}
	found.requireAtLeast("I9", "stall bound ≥ 10·f", t.Stall, 10*m.Fsync)
	found.requireAtLeast("I10", "HB/4 ≥ longest apply or restore", t.Heartbeat/4, m.Apply)
	found.checkVoters(m)
	found.requireAtLeast("I13", "F + P ≥ N(1+ρ)/(1−ρ)", t.FormerDC+t.Promise, Stretch(t.NodeLease))
	found.requireAtLeast("I14", "L ≥ h + pause", t.DCLease, t.Beat+m.Pause)

	untilNewDCGrants := t.Heartbeat + t.Slot + t.Beat + m.RTT + 2*m.Fsync + m.WakeLag
	if untilNewDCGrants > t.NodeLease {
		found.warn("I12", "when the DC is lost, healthy nodes may stop their services for a moment "+
			"(required: N ≥ HB + slot + h + r + 2f + w): %v is less than %v", t.NodeLease, untilNewDCGrants)
	}
	return found
}

// violations collects the result of Check.
type violations []Violation

// requireAtLeast adds an unsafe violation if have is less than need. formula is only shown.
func (found *violations) requireAtLeast(name, formula string, have, need time.Duration) {
	if have < need {
		text := fmt.Sprintf("%s (%s): %v is less than %v", ruleText(name), formula, have, need)
		*found = append(*found, Violation{Name: name, Text: text})
	}
}

func (found *violations) warn(name, format string, args ...any) {
	*found = append(*found, Violation{Name: name, Text: fmt.Sprintf(format, args...), Warning: true})
}

// checkVoters warns of an even number of voters, except for two, which have a protocol of their own. A voter that may
// be paused is unsafe, because its clock stands still meanwhile.
func (found *violations) checkVoters(m Measured) {
	if m.Voters > 2 && m.Voters%2 == 0 {
		found.warn("I11", "a cluster of %d voters stops when it loses %d of them, "+
			"whereas a cluster of %d stops only when it loses %d: add a voter or a witness",
			m.Voters, m.Voters/2, m.Voters+1, m.Voters/2+1)
	}
	if m.Pausable && !m.Waiver {
		const text = "a voter could get suspended or paused, and there is no fencing: " +
			"configure fencing, or accept the risk with a dated waiver"
		*found = append(*found, Violation{Name: "I11", Text: text})
	}
}
