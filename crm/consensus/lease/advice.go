package lease

import (
	"fmt"
	"slices"
	"time"
)

// This file turns the broken rules of check.go into advice for people.

// These two rules cannot be satisfied by changing detect-within.
const (
	ruleGiveUp = "I8"
	ruleVoters = "I11"
)

// Smallest returns the smallest detect-within that is safe with these measurements; 0 if none is.
func Smallest(m Measured) time.Duration {
	return firstPassing(MinDetectWithin, m, func(v Violation) bool { return !v.Warning })
}

// firstPassing returns the smallest detect-within >= from that causes no violation for which matters is true; 0 if there is none.
func firstPassing(from time.Duration, m Measured, matters func(Violation) bool) time.Duration {
	for d := from; ; d += max(10*time.Millisecond, (d / 50).Truncate(100*time.Millisecond)) {
		t, err := Derive(d)
		if err != nil {
			return 0
		}
		if !slices.ContainsFunc(Check(t, m), func(v Violation) bool { return v.Name != ruleGiveUp && v.Name != ruleVoters && matters(v) }) {
			return d
		}
	}
}

// Remedy says what makes a broken rule hold. A detect-within is named only if it is safe, and this rule holds with it.
func Remedy(t Timing, m Measured, rule string) string {
	switch rule {
	case ruleVoters:
		return ""
	case ruleGiveUp:
		return "configure fencing, or find out why timers fire late here; changing detect-within does not help"
	}
	if d := firstPassing(t.DetectWithin, m, func(v Violation) bool { return !v.Warning || v.Name == rule }); d > 0 {
		return fmt.Sprintf("set detect-within to %v on all nodes, or find out what is keeping this machine busy", d)
	}
	return "find out what is keeping this machine busy; even the largest allowed detect-within would be too short"
}

// Warnings returns sentences about a machine that is too slow, and about the number of voters.
func Warnings(t Timing, m Measured) []string {
	var out []string
	for _, v := range Check(t, m) {
		if v.Name == ruleVoters {
			out = append(out, v.Text)
		}
	}
	if slow := TooSlow(t, m); slow != "" {
		out = append(out, slow)
	}
	return out
}

// TooSlow is the warning about a machine that is too slow for detect-within; "" if it is not.
func TooSlow(t Timing, m Measured) string {
	var worst Violation
	for _, v := range Check(t, m) {
		if v.Name != ruleVoters && v.Name != ruleGiveUp && (!v.Warning || worst.Name == "") {
			worst = v
		}
	}
	if worst.Name == "" {
		return ""
	}
	if t.DetectWithin < m.Pause && m.Pause < m.RideOut { // a detect-within that covers it would slow every failover down
		return fmt.Sprintf("This machine recently stood still for %v. That is within ride-out = %v; raise it if you expect longer pauses.", rounded(m.Pause), m.RideOut)
	}
	return fmt.Sprintf("This machine is too slow for detect-within = %v: disk writes take %v, timers fire %v late, and the DC answers in %v. "+
		"%s %s; see \"crm cluster timing\" for details.",
		t.DetectWithin, rounded(m.Fsync), rounded(max(m.WakeLag, m.Pause)), rounded(m.RTT), danger(m, worst), Remedy(t, m, worst.Name))
}

// Endangered reports whether a slow machine needs an administrator: its usual delays are unsafe, or its worst one exceeds both detect-within and ride-out.
func Endangered(t Timing, worst, usual Measured) bool {
	unsafe := func(m Measured) bool {
		return slices.ContainsFunc(Check(t, m), func(v Violation) bool { return !v.Warning && v.Name != ruleGiveUp && v.Name != ruleVoters })
	}
	lost := max(worst.Pause, worst.WakeLag, worst.RTT) > t.DetectWithin && !worst.riddenOut()
	return unsafe(worst) && (lost || unsafe(usual))
}

func (m Measured) riddenOut() bool { return m.RideOut > max(m.Pause, m.WakeLag, m.RTT) }

// danger returns the sentence about the consequences of a violation. It ends in the lead-in to a [Remedy].
func danger(m Measured, v Violation) string {
	switch {
	case m.riddenOut():
		return fmt.Sprintf("Virtual IPs may briefly go silent or move, but ride-out = %v protects against fencing and database restarts. "+
			"To keep the virtual IPs steady too,", m.RideOut)
	case m.RideOut > 0:
		return fmt.Sprintf("That is longer than ride-out = %v, so healthy nodes may be declared lost. To fix that, raise ride-out,", m.RideOut)
	case v.Warning:
		return "When the DC is lost, services on healthy nodes may stop briefly. To fix that,"
	}
	return "Healthy nodes may be declared lost. To fix that,"
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
