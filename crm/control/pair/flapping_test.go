package pair

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestWhoIsBlamedForFlapping(t *testing.T) {
	const s = time.Second
	vacant := Survey{Neighbour: Answered, PeerAddressesVacant: true}
	for name, c := range map[string]struct {
		surveys [2]Survey
		contact time.Duration
		blamed  bool
	}{
		"the peer's network":  {[2]Survey{vacant, vacant}, s, true},
		"once a minute":       {[2]Survey{vacant, vacant}, time.Minute, false},
		"both networks":       {[2]Survey{{Neighbour: Unanswered, PeerAddressesVacant: true}, vacant}, s, false},
		"only the link":       {[2]Survey{{Neighbour: Answered}, {Neighbour: Answered}}, s, false},
		"no third host knows": {[2]Survey{{PeerAddressesVacant: true}, {PeerAddressesVacant: true}}, s, false},
	} {
		var account flapping
		var blamed bool
		o, f := atRest(eitherName[0]), Facts{Armed: true}
		o.PeerPromise.RideOut.Span = usualRideOut
		for range 10 {
			account.update(c.contact, o, f, lease.Default())
			o.Contact = Silent
			for _, o.Survey = range c.surveys {
				account.update(2*s, o, f, lease.Default())
			}
			o.Contact = InTouch
			blamed = account.update(0, o, f, lease.Default())
		}
		if blamed != c.blamed {
			t.Errorf("%s: blamed is %v", name, blamed)
		}
	}
}

func TestWithdrawalNeedsASuccessorAndEnds(t *testing.T) {
	for name, c := range map[string]struct {
		settings  Settings
		withdraws bool
	}{
		"fencing":         {Settings{Fencing: true, Delay: defaultDelay}, true},
		"everything":      {Settings{Takeover: Everything}, true},
		"manual failover": {Settings{}, false},
		"standby":         {Settings{Fencing: true, FailoverMayBeBlocked: true}, false},
	} {
		o := atRest(eitherName[0])
		o.Settings = c.settings
		o.Runs.Active = 1
		o.PeerHeartbeat.PeerFlaps = true
		m, _ := Start(lease.Default(), Voter, true)
		if d := m.Step(0, o); d.Facts.Withdrawn != c.withdraws || d.State.Apart() != c.withdraws {
			t.Errorf("%s: withdrawn is %v in the state %s", name, d.Facts.Withdrawn, d.State)
		}
		o.Contact = Silent
		if m.Step(2*time.Minute, o).Facts.Withdrawn {
			t.Errorf("%s: it is still withdrawn", name)
		}
	}
}
