package pair

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestDataIsTakenAtTheDeadline(t *testing.T) {
	const s = time.Second
	for _, c := range []struct{ detectWithin, deadline, rideOut, want time.Duration }{
		{s / 2, 10 * s, 10 * s, 10 * s},
		{s / 2, 10 * s, 0, 10 * s},
		{s / 2, 300 * s, 6 * s, 300 * s},
		{s, 1, 6 * s, 5 * s},
		{6 * s, 10 * s, 10 * s, 20 * s},
	} {
		timing, _ := lease.Derive(c.detectWithin)
		b := splitDeadline(timing, c.deadline, c.rideOut)
		promise := lease.Record{GiveUp: b.GiveUp, RideOut: b.Shorten(lease.RideOutSpec{Span: c.rideOut}).Record()}
		scopes := Foresee(timing, Settings{Takeover: Everything, Delay: defaultDelay}, Side{Name: "a", Promise: promise}, Side{Name: "b", Promise: promise}).Scopes
		got := scopes[len(scopes)-1].After
		if WholeSeconds(got) != c.want || b.Wait != c.want || b.GiveUp < minStopTime+c.detectWithin {
			t.Errorf("%+v: after %v, with %+v", c, got, b)
		}
	}
}

func TestFromDeadtime(t *testing.T) {
	for _, deadtime := range []time.Duration{time.Millisecond, 2 * time.Second, 10 * time.Second, 2 * time.Minute} {
		b := FromDeadtime(deadtime)
		if b.Wait < deadtime || b.Wait > deadtime+5*time.Second || splitDeadline(lease.Default(), b.Wait, b.RideOut) != b {
			t.Errorf("%v: %+v", deadtime, b)
		}
	}
}

// Such a peer runs release 1.0.0, or has not seen the option yet.
func TestPeerWithoutTheDeadlineGetsItsTime(t *testing.T) {
	got := after(eitherName[0], func(o *Observation) {
		o.Settings = Settings{Takeover: Everything, Deadline: 5 * time.Second, Delay: defaultDelay}
		o.Promise.GiveUp = 4 * time.Second
		o.PeerPromise.GiveUp = 40 * time.Second
	}, func(d Decision) bool { return d.DataWaitOver })
	if got < 40*time.Second {
		t.Errorf("after %v", got)
	}
}

func TestWhenAnIsolatedMachineKills(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct{ forceAfter, rideOut, unheard, want time.Duration }{
		"no deadline":         {0, s, 2 * s, never},
		"within the ride-out": {2 * s, 6 * s, s, never},
		"after it":            {2 * s, s, 2 * s, 2 * s},
		"no ride-out":         {2 * s, 0, s, 2*s - lease.DefaultDetectWithin},
		"a new daemon":        {2 * s, s, noEcho, 0},
	} {
		got := after(eitherName[0], func(o *Observation) {
			o.Settings.Takeover = Everything
			o.Settings.TieBreakers = []string{"192.0.2.1"}
			o.Survey.TieBreaker = Unanswered
			o.Promise.RideOut.Span, o.PeerHeartbeat.RideOut = c.rideOut, c.rideOut
			o.ForceAfter, o.EchoAge = c.forceAfter, c.unheard
		}, func(d Decision) bool { return d.Actions.KillGivenUp })
		if got != c.want {
			t.Errorf("%s: after %v, want %v", name, got, c.want)
		}
	}
}
