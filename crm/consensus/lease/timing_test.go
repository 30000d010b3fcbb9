package lease

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

func TestDerive(t *testing.T) {
	for _, c := range []struct {
		d                                             time.Duration
		beat, hb, dcLease, nodeLease, ct, slot, stall time.Duration
	}{
		{200 * ms, 20 * ms, 120 * ms, 93 * ms, 160 * ms, 20 * ms, 10 * ms, 100 * ms},
		{500 * ms, 50 * ms, 300 * ms, 240 * ms, 400 * ms, 50 * ms, 20 * ms, 250 * ms},
		{1000 * ms, 75 * ms, 450 * ms, 363 * ms, 800 * ms, 50 * ms, 40 * ms, 500 * ms},
		{2000 * ms, 125 * ms, 750 * ms, 609 * ms, 1600 * ms, 50 * ms, 80 * ms, 1000 * ms},
	} {
		got, err := Derive(c.d)
		if err != nil {
			t.Fatal(err)
		}
		want := Timing{
			DetectWithin: c.d, Beat: c.beat, Heartbeat: c.hb, Promise: c.hb, DCLease: got.DCLease,
			NodeLease: c.nodeLease, FormerDC: Stretch(c.nodeLease) - c.hb, CommitTimeout: c.ct, Slot: c.slot, Stall: c.stall, GiveUp: 30 * ms,
			NoProgressTimeout: 5*time.Second + 2*c.d,
		}
		if got != want || (got.DCLease-c.dcLease).Abs() > ms {
			t.Errorf("Derive(%v) = %+v\nwant %+v with a DC lease of %v", c.d, got, want, c.dcLease)
		}
	}
	for _, d := range []time.Duration{0, 99 * ms, time.Minute + 1, -time.Second} {
		if _, err := Derive(d); err == nil {
			t.Errorf("Derive(%v) is accepted", d)
		}
	}
}

// Every derived timing is safe by itself: only what is measured can spoil it.
func TestDerivedTimingsAreSafe(t *testing.T) {
	for d := MinDetectWithin; d <= MaxDetectWithin; d += 7 * ms {
		timing, err := Derive(d)
		if err != nil {
			t.Fatal(err)
		}
		if v := Check(timing, Measured{}); slices.ContainsFunc(v, func(v Violation) bool { return !v.Warning }) {
			t.Fatalf("detect-within %v: %v", d, v)
		}
	}
}

func TestCheckNamesTheInequality(t *testing.T) {
	with := func(change func(*Timing)) Timing {
		timing := derive(proportionalUpTo)
		change(&timing)
		return timing
	}
	for _, c := range []struct {
		name    string
		timing  Timing
		m       Measured
		text    string
		warning bool
	}{
		{"I1", with(func(t *Timing) { t.DCLease = 330 * ms }), Measured{}, "300ms is less than 409.4", false},
		{"I2", with(func(t *Timing) { t.Heartbeat = 299 * ms }), Measured{}, "299ms is less than 300ms", false},
		{"I3", with(func(t *Timing) { t.NodeLease = 420 * ms }), Measured{}, "500ms is less than 513.", false},
		{"I4", derive(proportionalUpTo), Measured{RTT: 91 * ms}, "240.454545ms is less than 241ms", false},
		{"I5", with(func(t *Timing) { t.Beat = 100 * ms; t.DCLease = 305 * ms }), Measured{WakeLag: 1 * ms}, "400ms is less than 401ms", false},
		{"I6", derive(proportionalUpTo), Measured{Fsync: 90 * ms}, "300ms is less than 410ms", false},
		{"I7", derive(proportionalUpTo), Measured{Voters: 15}, "620ms is more than 600ms", true},
		{"I8", derive(proportionalUpTo), Measured{WakeLag: 25 * ms}, "30ms is less than 35ms", false},
		{"I8", derive(proportionalUpTo), Measured{Watchdog: 10 * time.Second}, "30ms is less than 10s", false},
		{"I9", derive(proportionalUpTo), Measured{Fsync: 26 * ms}, "250ms is less than 260ms", false},
		{"I10", derive(proportionalUpTo), Measured{Apply: 76 * ms}, "75ms is less than 76ms", false},
		{"I11", derive(proportionalUpTo), Measured{Voters: 4}, "add a voter or a witness", true},
		{"I11", derive(proportionalUpTo), Measured{Pausable: true}, "there is no fencing", false},
		{"I13", with(func(t *Timing) { t.FormerDC = 188 * ms }), Measured{}, "488ms is less than 488.88", false},
		{"I12", derive(proportionalUpTo), Measured{WakeLag: 31 * ms}, "400ms is less than 401ms", true},
	} {
		found := false
		for _, v := range Check(c.timing, c.m) {
			found = found || v.Name == c.name && strings.Contains(v.String(), c.text) && v.Warning == c.warning
		}
		if !found {
			t.Errorf("%s with %+v: %v, want one with %q", c.name, c.m, Check(c.timing, c.m), c.text)
		}
	}
	if v := Check(derive(proportionalUpTo), Measured{Pausable: true, Waiver: true, Voters: 1}); len(v) > 0 {
		t.Errorf("waived: %v", v)
	}
}

func TestFit(t *testing.T) {
	m := Measured{RTT: 10 * ms, Fsync: 5 * ms, WakeLag: 40 * ms}
	got := derive(proportionalUpTo).Fit(m)
	if got.Slot != 60*ms || got.GiveUp != 50*ms {
		t.Errorf("slot %v, give-up %v; want 60ms and 50ms", got.Slot, got.GiveUp)
	}
	for _, v := range Check(got, m) {
		if v.Name == "I8" {
			t.Errorf("a fitted timing violates %v", v)
		}
	}
}

func TestStretchRoundsUp(t *testing.T) {
	for d := time.Duration(0); d < 50; d++ {
		if got := Stretch(d); got*9 < d*11 || (got-1)*9 >= d*11 {
			t.Errorf("Stretch(%d) = %d, want the least above 11/9", d, got)
		}
	}
}

func TestPolicy(t *testing.T) {
	for _, c := range []struct {
		text   string
		want   Policy
		proves bool
	}{
		{"stop", PolicyStop, true}, {"suicide", PolicySuicide, true}, {"fence", PolicySuicide, true},
		{"demote", PolicyDemote, false}, {"freeze", PolicyFreeze, false}, {"ignore", PolicyIgnore, false},
	} {
		got, err := ParsePolicy(c.text)
		if err != nil || got != c.want || got.StopsAll() != c.proves {
			t.Errorf("ParsePolicy(%q) = %v, %v; proves %v", c.text, got, err, got.StopsAll())
		}
	}
	for _, bad := range []string{"", "Stop", "stopp"} {
		if _, err := ParsePolicy(bad); err == nil {
			t.Errorf("ParsePolicy(%q) is accepted", bad)
		}
	}
}

func TestTheFirstCandidateLeavesTimeForTheElection(t *testing.T) {
	for d, want := range map[time.Duration][2]time.Duration{
		100 * ms: {0, 20 * ms},
		150 * ms: {5 * ms, 20 * ms},
		350 * ms: {14 * ms, 28 * ms},
	} {
		if got := [2]time.Duration{derive(d).Turn(0), derive(d).Turn(1)}; got != want {
			t.Errorf("detect-within %v: the candidates wait %v, want %v", d, got, want)
		}
	}
}
