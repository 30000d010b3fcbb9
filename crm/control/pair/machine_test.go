package pair

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/resources"
)

var eitherName = []Names{{"a", "b"}, {"b", "a"}}

// atRest is what a machine sees while the two are together.
func atRest(n Names) Observation {
	return Observation{
		Names: n, Settings: Settings{Fencing: true, Delay: defaultDelay}, VoteRole: Voter, Armed: true, Committed: true, Leased: true, Policy: lease.PolicyIgnore,
		ContactState: ContactState{Contact: InTouch, PeerKnowsWeStay: true, PeerHeartbeat: Heartbeat{Stamp: Stamp{1, 1}, State: Together}},
	}
}

const never = time.Minute

// after parts a machine from its peer, and returns how long it takes until a decision is made.
func after(n Names, change func(*Observation), made func(Decision) bool) time.Duration {
	const pace = 10 * time.Millisecond
	o := atRest(n)
	m, _ := Start(lease.Default(), Voter, true)
	m.Step(0, o)
	o.Contact, o.Leased = Silent, false
	m.Step(0, o)
	o.Survey.PeerAddresses = Unanswered
	change(&o)
	took := time.Duration(0)
	for d := m.Step(0, o); !made(d) && took < never; d = m.Step(pace, o) {
		took += pace
	}
	return took
}

func TestWhoFencesWhen(t *testing.T) {
	const s = time.Second
	heavier, lighter, watchful := Order{Heavier: true, GoesFirst: true}, Order{}, Order{GoesFirst: true}
	for name, c := range map[string]struct {
		order       Order
		survey      Survey
		linksSilent bool
		contact     Contact
		peersDelay  time.Duration
		want        time.Duration
	}{
		"the heavier one":                  {order: heavier},
		"the lighter one":                  {order: lighter, want: 5 * s},
		"behind a delayed device":          {order: lighter, peersDelay: 7 * s, want: 12 * s},
		"without a carrier":                {order: heavier, survey: Survey{NoCarrier: true}, want: 10 * s},
		"signs by the tie-breaker":         {order: watchful, survey: Survey{TieBreaker: Answered, PeerAddressesVacant: true}},
		"but the address answers":          {order: watchful, survey: Survey{TieBreaker: Answered}, want: 10 * s},
		"signs by the links":               {order: watchful, survey: Survey{Neighbour: Answered, PeerAddressesVacant: true}, linksSilent: true},
		"but the address answers there":    {order: watchful, survey: Survey{Neighbour: Answered}, linksSilent: true, want: 10 * s},
		"but the router is silent too":     {order: watchful, survey: Survey{Neighbour: Unanswered, PeerAddressesVacant: true}, linksSilent: true, want: 10 * s},
		"the heavier one of that pair":     {order: Order{Heavier: true}, want: 5 * s},
		"contact is back, the heavier one": {order: heavier, contact: InTouch, want: 10 * s},
		"contact is back, the lighter one": {order: lighter, contact: InTouch, want: 15 * s},
		"unsure of the order":              {order: Order{PeerMayDisagree: true, GoesFirst: true}, want: 30 * s},
	} {
		for _, n := range eitherName {
			got := after(n, func(o *Observation) {
				o.Order, o.Contact = c.order, c.contact
				o.Survey, o.AllLinksSilent = c.survey, c.linksSilent
				o.Survey.PeerAddresses = answer(!c.survey.PeerAddressesVacant)
				o.Settings.PeerDeviceDelay = c.peersDelay
			}, func(d Decision) bool { return d.Actions.Fence })
			if got != c.want {
				t.Errorf("%s: %s fences after %v, want %v", name, n.Self, got, c.want)
			}
		}
	}
}

func TestOneFencingAtATime(t *testing.T) {
	if got := after(eitherName[0], func(o *Observation) { o.DeviceBusy = true }, func(d Decision) bool { return d.Actions.Fence }); got != never {
		t.Errorf("a second fencing begins after %v", got)
	}
}

func TestWhoMustNotFence(t *testing.T) {
	for who, change := range map[string]func(*Observation){
		"has booted since they were together": func(o *Observation) { o.Armed = false },
		"reaches no tie-breaker":              func(o *Observation) { o.Settings.TieBreakers, o.Survey.TieBreaker = gateway, Unanswered },
	} {
		if got := after(eitherName[0], change, func(d Decision) bool { return d.Actions.Fence }); got != never {
			t.Errorf("a machine that %s fences after %v", who, got)
		}
	}
}

func TestLaterBootVoidsProof(t *testing.T) {
	for peerBoot, wantValid := range map[uint64]bool{1: true, 2: false} {
		fenced := func(o *Observation) { o.Proof, o.PeerBoot = Proof{From: Device, Boot: 1}, peerBoot }
		valid := after(eitherName[0], fenced, func(d Decision) bool { return d.State == Proven }) != never
		if valid != wantValid {
			t.Errorf("the peer is in boot %d; proof for boot 1 counts: %v", peerBoot, valid)
		}
	}
}

func TestDirtyMachineKeepsItsVote(t *testing.T) {
	for dirty, want := range map[bool]State{false: Resigning, true: Together} {
		if got := Together.After(Facts{VoteRole: Voter, Armed: true, Contact: InTouch, PeerState: Together, ShuttingDown: true, Dirty: dirty}); got != want {
			t.Errorf("dirty: %v; it is %v, want %v", dirty, got, want)
		}
	}
}

func TestWeight(t *testing.T) {
	service, device := resources.AgentID{Class: resources.ClassOCF, Type: "mysql"}, resources.AgentID{Class: resources.ClassStonith}
	var primary, busy, idle Rank
	primary.Add(service, true)
	for range 3 {
		busy.Add(service, false)
		idle.Add(device, false)
		idle.Add(device, false)
	}
	for _, n := range eitherName {
		if !n.order(primary, busy).Heavier || !n.order(busy, idle).Heavier || n.order(idle, idle).Heavier != (n.Self == "a") {
			t.Errorf("for %s the order is not: promoted resources, resources, the lower name", n.Self)
		}
	}
}

// The standings of both change twice, and any of the heartbeats is lost.
func TestTwoThatAreSureAgreeOnTheOrder(t *testing.T) {
	ranks := []Rank{{}, {HasThirdHost: true, RideOut: time.Second}, {Weight: Weight{0, 1}}, {Weight{0, 2}, true, true, 0}}
	sure := 0
	for story := range 1 << 16 {
		draw := func(n int) int {
			drawn := story % n
			story /= n
			return drawn
		}
		detectors := [2]Detector{NewDetector(lease.Default(), 1, 0), NewDetector(lease.Default(), 1, 0)}
		for turn := range 6 {
			from, to := &detectors[turn%2], &detectors[1-turn%2]
			p := from.Next(0, Heartbeat{Rank: ranks[draw(4)], Echo: from.Last.Stamp})
			if turn < 2 || draw(2) == 0 {
				to.Receive(0, p)
			}
		}
		a, b := detectors[0].order(eitherName[0]), detectors[1].order(eitherName[1])
		if a.PeerMayDisagree == b.PeerMayDisagree && a.GoesFirst == b.GoesFirst {
			t.Fatalf("both have the same turn: %+v", detectors)
		}
		if !a.PeerMayDisagree && !b.PeerMayDisagree {
			sure++
		}
		if !a.PeerMayDisagree && a.RideOut > b.RideOut || !b.PeerMayDisagree && b.RideOut > a.RideOut {
			t.Fatalf("one that is sure begins later than the other expects: %+v", detectors)
		}
	}
	if sure == 0 {
		t.Error("they are never sure")
	}
}

func TestWhoYieldsAnAddress(t *testing.T) {
	for n, want := range map[Names]time.Duration{{"b", "a"}: 0, {"a", "b"}: claimWait(lease.Default())} {
		got := after(n, func(o *Observation) { o.Settings.Takeover, o.Survey.OwnAddressClaimed = Addresses, true }, func(d Decision) bool { return d.State == Yielded })
		if got != want {
			t.Errorf("%s yields after %v, want %v", n.Self, got, want)
		}
	}
}

func TestWhoGivesUpWithoutATieBreaker(t *testing.T) {
	for peerHadNone, want := range map[bool]time.Duration{false: 0, true: never} {
		got := after(eitherName[0], func(o *Observation) {
			o.Settings.Takeover, o.Settings.TieBreakers = Addresses, gateway
			o.Survey.TieBreaker, o.PeerHeartbeat.NoTieBreaker = Unanswered, peerHadNone
		}, func(d Decision) bool { return d.State == Isolated })
		if got != want {
			t.Errorf("the peer had none either: %v; isolated after %v", peerHadNone, got)
		}
	}
}

func TestArming(t *testing.T) {
	for lacks, change := range map[string]func(*Observation){
		"nothing":           func(*Observation) {},
		"a vote":            func(o *Observation) { o.VoteRole = Nonvoter },
		"a committed vote":  func(o *Observation) { o.Committed = false },
		"a lease":           func(o *Observation) { o.Leased = false },
		"the policy ignore": func(o *Observation) { o.Policy = lease.PolicyStop },
	} {
		o := atRest(eitherName[0])
		o.Armed = false
		change(&o)
		m, _ := Start(lease.Default(), o.VoteRole, false)
		d := m.Step(0, o)
		if shown := (Report{State: d.State, Facts: d.Facts}).Shown(); d.Actions.Arm != (lacks == "nothing") || shown != ShownJoining {
			t.Errorf("a machine that lacks %s is %s, and arms: %v", lacks, shown, d.Actions.Arm)
		}
	}
}

func TestWhoIsOverruled(t *testing.T) {
	alone := func(h History) Heartbeat { return Heartbeat{State: Alone, History: h} }
	for name, c := range map[string]struct{ loser, winner Heartbeat }{
		"restored":                   {alone(History{Fork: 5, Fresh: true, Waited: proofDelayAfterBoot}), Heartbeat{State: Listening, History: History{Shared: 6, Fork: 9}}},
		"still listening":            {Heartbeat{State: Listening, History: History{Fork: 9, Waited: proofDelayAfterBoot}}, alone(History{Fork: 5})},
		"proof from an earlier boot": {alone(History{Fork: 9, Waited: proofDelayAfterBoot}), alone(History{Fork: 5, Fresh: true})},
		"confirmed sooner":           {alone(History{Fork: 5, Waited: time.Second}), alone(History{Fork: 5, Waited: time.Hour})},
	} {
		for _, n := range eitherName {
			loses := func(mine, theirs Heartbeat) bool {
				return Observation{Names: n, VoteRole: OnlyVoter, ContactState: ContactState{Contact: InTouch, PeerHeartbeat: theirs}}.superseded(mine)
			}
			if !loses(c.loser, c.winner) || loses(c.winner, c.loser) {
				t.Errorf("%s: %s does not see who loses", name, n.Self)
			}
		}
	}
}

func TestOusted(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Observation)
		want   State
	}{
		"restored with its memory":       {func(o *Observation) { o.LastIndex, o.PeerHeartbeat.History.Shared = 5, 6 }, Overruled},
		"restored with its clock behind": {func(o *Observation) { o.LaterIncarnation = 7 }, Overruled},
		"removed":                        {func(o *Observation) { o.Contact, o.Revoked = Silent, true }, Removed},
	} {
		o := atRest(eitherName[0])
		c.change(&o)
		m, _ := Start(lease.Default(), Voter, true)
		if d := m.Step(0, o); d.State != c.want || !d.Actions.StopAll || d.Actions.DiscardLog {
			t.Errorf("%s: %v, %+v", name, d.State, d.Actions)
		}
	}
}

// A peer that has removed this machine still answers its heartbeats, as one does that has lost its store.
func TestOnlyVoterBootsBesideAnUnpairedPeer(t *testing.T) {
	for busy, want := range map[bool]State{false: Alone, true: Listening} {
		o := atRest(eitherName[0])
		o.VoteRole, o.Armed = OnlyVoter, false
		o.History.Fork, o.Survey.PeerAddresses = 1, Unanswered
		o.PeerHeartbeat.State, o.PeerHeartbeat.RunsServices = Unpaired, busy
		m, _ := Start(lease.Default(), OnlyVoter, false)
		if first, later := m.Step(0, o), m.Step(never, o); first.State != Listening || !first.Actions.CheckRevoked || later.State != want {
			t.Errorf("the peer is busy: %v; this machine is %v, and then %v", busy, first.State, later.State)
		}
	}
}

func TestMaintenance(t *testing.T) {
	const on = `<instance_attributes id="i"><nvpair id="m" name="maintenance" value="on"/></instance_attributes>`
	for _, c := range []struct {
		cluster, forever, untilReboot string
		fencing                       bool
		takeover                      Reach
	}{{"false", "", "", true, Everything}, {"true", "", "", false, Nothing}, {"false", on, "", true, Nothing}, {"false", "", on, true, Nothing}} {
		doc, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config>
			<cluster_property_set id="o"><nvpair id="t" name="two-node-takeover" value="everything"/>
			<nvpair id="c" name="maintenance-mode" value="` + c.cluster + `"/></cluster_property_set></crm_config>
			<nodes><node id="1" uname="a"/><node id="2" uname="b">` + c.forever + `</node></nodes><resources/><constraints/></configuration><status>
			<node_state id="1" uname="a"><transient_attributes id="1">` + c.untilReboot + `</transient_attributes></node_state></status></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		if s := Configure(doc.Root(), time.Now()); s.Fencing != c.fencing || s.Takeover != c.takeover {
			t.Errorf("%+v: %+v", c, s)
		}
	}
}
