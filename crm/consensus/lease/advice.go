package lease

import (
	"fmt"
	"slices"
	"time"
)

// This file turns the violations that [Check] finds into warnings and advice for an administrator.
//
// The advice names two options. detect-within is how long a node may be silent before its virtual IPs move; a slow
// machine needs a longer one. ride-out is the grace period after that, before the node is fenced or its other resources
// move.

// These two rules cannot be satisfied by changing detect-within.
const (
	ruleGiveUp = "I8"  // a lost node must have the time to stop its resources
	ruleVoters = "I11" // the voters should be odd in number, and must not get paused
)

// dependsOnDetectWithin reports whether another value of detect-within could remove the violation.
func (v Violation) dependsOnDetectWithin() bool { return v.Name != ruleGiveUp && v.Name != ruleVoters }

func (v Violation) isUnsafe() bool { return !v.Warning }

// violatesAny reports whether the timing has a violation that depends on detect-within, and for which matters is true.
func violatesAny(t Timing, m Measured, matters func(Violation) bool) bool {
	return slices.ContainsFunc(Check(t, m), func(v Violation) bool { return v.dependsOnDetectWithin() && matters(v) })
}

// Smallest returns the smallest detect-within that is safe with these measurements; 0 if none is.
func Smallest(m Measured) time.Duration {
	return firstPassing(MinDetectWithin, m, Violation.isUnsafe)
}

// firstPassing returns the smallest detect-within >= from that has no violation for which matters is true; 0 if there
// is none.
func firstPassing(from time.Duration, m Measured, matters func(Violation) bool) time.Duration {
	for candidate := from; ; candidate += searchStep(candidate) {
		t, err := Derive(candidate)
		if err != nil { // the candidate is out of range
			return 0
		}
		if !violatesAny(t, m, matters) {
			return candidate
		}
	}
}

// searchStep is 10 ms below 5 s, and about 2 % from there on, in steps that keep the suggested value round.
func searchStep(detectWithin time.Duration) time.Duration {
	return max(10*time.Millisecond, (detectWithin / 50).Truncate(100*time.Millisecond))
}

// Remedy says what makes a broken rule hold. A detect-within is named only if it is safe, and this rule holds with it.
func Remedy(t Timing, m Measured, rule string) string {
	switch rule {
	case ruleVoters:
		return "" // the text of the violation has the remedy
	case ruleGiveUp:
		return "configure fencing, or find out why timers fire late here; changing detect-within does not help"
	}
	matters := func(v Violation) bool { return v.isUnsafe() || v.Name == rule }
	if enough := firstPassing(t.DetectWithin, m, matters); enough > 0 {
		return fmt.Sprintf("set detect-within to %v on all nodes, or find out what is keeping this machine busy",
			enough)
	}
	return "find out what is keeping this machine busy; even the largest allowed detect-within would be too short"
}

// Warnings returns sentences about a machine that is too slow, and about the number of voters.
func Warnings(t Timing, m Measured) []string {
	var warnings []string
	for _, v := range Check(t, m) {
		if v.Name == ruleVoters {
			warnings = append(warnings, v.Text)
		}
	}
	if slow := TooSlow(t, m); slow != "" {
		warnings = append(warnings, slow)
	}
	return warnings
}

// TooSlow is the warning about a machine that is too slow for detect-within; "" if it is not.
func TooSlow(t Timing, m Measured) string {
	worst, found := worstViolation(t, m)
	if !found {
		return ""
	}
	// For such a pause, do not suggest a longer detect-within: it would slow every failover down.
	if t.DetectWithin < m.Pause && m.Pause < m.RideOut {
		return fmt.Sprintf("This machine recently stood still for %v. "+
			"That is within ride-out = %v; raise it if you expect longer pauses.", rounded(m.Pause), m.RideOut)
	}
	return fmt.Sprintf("This machine is too slow for detect-within = %v: "+
		"disk writes take %v, timers fire %v late, and the DC answers in %v. "+
		"%s %s; see \"crm cluster timing\" for details.",
		t.DetectWithin, rounded(m.Fsync), rounded(max(m.WakeLag, m.Pause)), rounded(m.RTT),
		consequences(m, worst), Remedy(t, m, worst.Name))
}

// worstViolation returns the last unsafe violation, or else the first warning, among those that depend on
// detect-within.
func worstViolation(t Timing, m Measured) (worst Violation, found bool) {
	for _, v := range Check(t, m) {
		if !v.dependsOnDetectWithin() {
			continue
		}
		if v.isUnsafe() || !found {
			worst, found = v, true
		}
	}
	return worst, found
}

// Endangered reports whether a slow machine needs an administrator: its usual delays are unsafe, or its worst one
// exceeds both detect-within and ride-out.
func Endangered(t Timing, worst, usual Measured) bool {
	if !violatesAny(t, worst, Violation.isUnsafe) {
		return false
	}
	wouldBeLost := worst.longestDelay() > t.DetectWithin && !worst.isWithinRideOut()
	return wouldBeLost || violatesAny(t, usual, Violation.isUnsafe)
}

func (m Measured) longestDelay() time.Duration { return max(m.Pause, m.WakeLag, m.RTT) }

func (m Measured) isWithinRideOut() bool { return m.RideOut > m.longestDelay() }

// consequences says what a violation may lead to. The text ends in the lead-in to a [Remedy].
func consequences(m Measured, v Violation) string {
	switch {
	case m.isWithinRideOut():
		return fmt.Sprintf("Virtual IPs may briefly go silent or move, "+
			"but ride-out = %v protects against fencing and database restarts. "+
			"To keep the virtual IPs steady too,", m.RideOut)
	case m.RideOut > 0:
		return fmt.Sprintf("That is longer than ride-out = %v, so healthy nodes may be declared lost. "+
			"To fix that, raise ride-out,", m.RideOut)
	case v.Warning:
		return "When the DC is lost, services on healthy nodes may stop briefly. To fix that,"
	}
	return "Healthy nodes may be declared lost. To fix that,"
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
