package pair

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestGlimpseOfThePeer(t *testing.T) {
	for name, c := range map[string]struct {
		contacts []Contact
		unsure   bool
	}{
		"it dies":                {contacts: []Contact{OneWay, Silent}},
		"it returns deaf":        {contacts: []Contact{Silent, OneWay}},
		"both were in touch":     {contacts: []Contact{Silent, OneWay, InTouch, OneWay, Silent}},
		"it may have heard this": {contacts: []Contact{Silent, OneWay, Silent}, unsure: true},
	} {
		r, o := newRace(), atRest(eitherName[0])
		o.Order, o.Survey.PeerAddresses = Order{Heavier: true, GoesFirst: true}, Unanswered
		for _, o.Contact = range c.contacts {
			r.step(0, false, o, lease.Default())
		}
		took := time.Duration(0)
		for !r.step(time.Second, true, o, lease.Default()) && took < never {
			took += time.Second
		}
		if took == never || (took > 30*time.Second) != c.unsure {
			t.Errorf("%s: it fences after %v", name, took)
		}
	}
}

// To the standby, a cut link looks like the death that Foresee plays.
func TestActiveMachineFencesFirstWithSBD(t *testing.T) {
	active := Side{Name: "b", Runs: Rank{Weight: Weight{1, 5}, HasAddress: true}}
	standby := Side{Name: "a"}
	for agent, want := range map[string]bool{"fence_sbd": true, "fence_ipmilan": false} {
		c := onPaper(t, "b", "property stonith-enabled=true two-node-tiebreaker=192.0.2.1\nprimitive f stonith:"+agent)
		s := Configure(c.Root(), paperTime)
		byActive := Foresee(lease.Default(), s, active, standby).Fences
		byStandby := Foresee(lease.Default(), s, standby, active).Fences
		if (byActive < byStandby) != want {
			t.Errorf("%s: the active machine fences after %v, the standby after %v", agent, byActive, byStandby)
		}
	}
}

// An attempt that begins late would be killed before its device has answered, and a peer with release 1.1.0 does not expect it.
func TestAttemptBeginsOnlyWithTimeToFinish(t *testing.T) {
	const s = time.Second
	first := Order{Heavier: true, GoesFirst: true}
	for name, c := range map[string]struct {
		order                      Order
		deviceDelay, readyAt, want time.Duration
	}{
		"in the opening":          {order: first, readyAt: s, want: s},
		"after the opening":       {order: first, readyAt: 2 * s, want: 10 * s},
		"with a delayed device":   {order: first, deviceDelay: 7 * s, readyAt: 2 * s, want: 17 * s},
		"early in the ride-out":   {order: Order{RideOut: 6 * s}, readyAt: 2 * s, want: 2 * s},
		"late in the ride-out":    {order: Order{RideOut: 6 * s}, readyAt: 3 * s, want: 11 * s},
		"delayed in the ride-out": {order: Order{RideOut: 6 * s}, deviceDelay: 7 * s, readyAt: s, want: 11 * s},
	} {
		r, o := newRace(), atRest(eitherName[0])
		o.Contact, o.Order, o.Survey.PeerAddresses = Silent, c.order, Unanswered
		o.Power = Power{PeerOff: true, SelfOn: true}
		o.Settings.DeviceDelay = c.deviceDelay
		o.DeviceBusy = true
		took := time.Duration(0)
		for !r.step(s/10, true, o, lease.Default()) && took < never {
			took += s / 10
			o.DeviceBusy = took < c.readyAt
		}
		if took != c.want {
			t.Errorf("%s: it fences after %v, want %v", name, took, c.want)
		}
	}
}

// A peer that has restarted misses this machine after detect-within, while this one still waits for the grant.
func TestLeftoverRestartGrant(t *testing.T) {
	const s, grant = time.Second, 5 * time.Second
	for name, c := range map[string]struct {
		lastRun uint64
		grant   time.Duration
		unsure  bool
	}{
		"it dies in its restart":           {lastRun: 1, grant: grant},
		"it has restarted":                 {lastRun: 2},
		"the grant has outlasted the need": {lastRun: 2, grant: grant, unsure: true},
	} {
		timing := lease.Default()
		d := NewDetector(timing, 1, 0)
		d.Receive(0, Heartbeat{Stamp: Stamp{1, 1}})
		d.ContactState(0, 0, Names{})
		d.ContactState(s, grant, Names{})
		d.Receive(2*s, Heartbeat{Stamp: Stamp{c.lastRun, 2}})
		r, o := newRace(), atRest(eitherName[0])
		o.ContactState = d.ContactState(10*s, c.grant, Names{})
		o.Order, o.Survey.PeerAddresses = Order{Heavier: true, GoesFirst: true}, Unanswered
		took := time.Duration(0)
		for !r.step(s, true, o, timing) && took < never {
			took += s
		}
		if took == never || (took >= 30*s) != c.unsure {
			t.Errorf("%s: it fences after %v", name, took)
		}
	}
}
