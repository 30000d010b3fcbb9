package pair

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// This file explores a model of two machines completely. The decisions are the real ones; the log, the network, the device and one resource with
// data are reduced to a few bits. Time is left out: at each step a machine may find its peer silent or not, whatever is true.

type machine struct {
	on, leaving bool
	boot        uint8
	state       State
	armed       bool
	wanted      bool // the mark armed, as the last step wants it on the disk
	voteRole    VoteRole
	promoting   bool // it has given the peer a vote, and the peer does not have that entry yet
	knows       bool // its log has every acknowledged change
	runs, own   bool
	mayFence    bool
	fence       shot
	known       uint8          // the peer's boot when the device was asked
	proof       bool           // what makes it Proven
	last, wire  modelHeartbeat // the newest that it has heard, and one that is on its way to it
}

type shot uint8

const (
	noShot shot = iota
	ordered
	hit // the peer has lost its power, and the device has not answered yet
)

type modelHeartbeat struct {
	sent          bool
	state         State
	boot          uint8
	fresh, echoes bool // it is later than its sender's last resignation; its echo is later than the receiver's
}

// heardAs joins the states that a receiver does not tell apart.
var heardAs = [stateCount]State{Newcomer: Together, Together: Together, Meeting: Together, Resigning: Together, Waiting: Waiting, Proven: Alone, Alone: Alone, Resigned: Resigned}

type world struct {
	m      [2]machine
	record int8 // where the log has the resource; -1 for nowhere
	faults int8 // that may still happen
	has    parts
}

// parts says what a world has besides crashes and cuts. All at once are millions of states.
type parts uint8

const (
	devices parts = 1 << iota
	people
	departures
)

type move struct {
	who    uint8
	what   string
	person bool
	to     world
}

// mirrored is the same world with the names exchanged.
func (w world) mirrored() world {
	if w.m[0], w.m[1] = w.m[1], w.m[0]; w.record >= 0 {
		w.record = 1 - w.record
	}
	return w
}

// shared reports whether the log works with both.
func (w *world) shared() bool {
	return !slices.ContainsFunc(w.m[:], func(m machine) bool { return !m.on || m.state.Disconnected() || m.voteRole != Voter || m.promoting })
}

// outdate is called when machine i resigns or its daemon starts: what the peer has heard of it so far is old.
func (w *world) outdate(i int) {
	me, peer := &w.m[i], &w.m[1-i]
	peer.last.fresh, peer.wire.fresh, me.last.echoes, me.wire.echoes = false, false, false, false
}

func (w *world) restart(i int) {
	m := &w.m[i]
	m.mayFence = false
	m.state, m.wanted, m.leaving, m.fence, m.known, m.proof, m.own, m.last = Unpaired, m.armed, false, noShot, 0, false, false, modelHeartbeat{}
	w.outdate(i)
}

func (w *world) powerOff(i int) {
	m := &w.m[i]
	m.on, m.armed, m.runs = false, false, false
	w.restart(i)
}

// step is one round of machine i's loop.
func (w *world) step(i int, f Facts) {
	m := &w.m[i]
	f.VoteRole, f.Armed, f.ShuttingDown, f.PeerState, f.PeerKnowsWeStay = m.voteRole, m.armed, m.leaving, m.last.state, m.last.echoes
	f.Fencing, f.FenceNow, f.TieBreaker = w.has&devices != 0, true, Answered
	was := m.state
	if m.state = was.After(f); m.state != was {
		m.proof = (f.PeerFenced || f.PeerConfirmedOff) && m.state == Proven
		m.own = m.state.Apart() && (m.own || !was.Apart() && m.runs)
	}
	d := m.state.Actions(f)
	m.armed, m.wanted = m.armed || d.Arm, d.Arm
	m.mayFence = d.Fence
	if m.state == Resigned {
		w.outdate(i)
	}
}

func (w world) moves() (all []move) {
	for i := range 2 {
		me, peer := w.m[i], w.m[1-i]
		try := func(when bool, what string, do func(w *world, me, peer *machine)) {
			if when {
				next := w
				if do(&next, &next.m[i], &next.m[1-i]); next != w {
					all = append(all, move{uint8(i), what, strings.HasPrefix(what, "is told"), next})
				}
			}
		}
		step := func(what string, f Facts) {
			try(me.on, what, func(w *world, _, _ *machine) { w.step(i, f) })
		}
		leads := me.on && me.voteRole == OnlyVoter && !me.state.Disconnected()
		follows := peer.on && peer.voteRole != OnlyVoter && !peer.state.Disconnected()
		step("misses its peer", Facts{LogAllowsArming: leads})
		step("is in touch", Facts{Contact: InTouch, LogAllowsArming: leads || w.shared()})
		if me.state.Apart() || me.state == Meeting && !peer.state.Apart() && (me.last.state != Alone || !me.runs) {
			step("has met its peer", Facts{Contact: InTouch, MeetResult: Settled})
		}
		try(me.on && me.state != Unpaired, "sends a pulse", func(_ *world, me, peer *machine) {
			if peer.on {
				peer.wire = modelHeartbeat{true, heardAs[me.state], me.boot, me.state != Resigned, me.last.fresh}
			}
		})
		try(me.on && me.wire.sent, "hears a pulse and acts on it", func(w *world, me, _ *machine) {
			me.wire.boot = max(me.wire.boot, me.last.boot)
			me.last, me.wire = me.wire, modelHeartbeat{}
			w.step(i, Facts{Contact: InTouch})
		})
		try(me.on && !me.wanted, "disarms", func(_ *world, me, _ *machine) { me.armed = false })
		try(me.state == Proven && me.voteRole != OnlyVoter, "goes alone", func(w *world, me, _ *machine) {
			if me.voteRole, me.promoting = OnlyVoter, false; me.proof && int(w.record) == 1-i {
				w.record = -1
			}
			w.step(i, Facts{})
		})

		try(me.mayFence && me.fence == noShot && peer.boot == 0, "asks the device", func(_ *world, me, _ *machine) { me.fence, me.known = ordered, me.last.boot })
		try(me.fence == ordered && peer.boot == 0, "has its peer switched off", func(w *world, me, _ *machine) { me.fence = hit; w.powerOff(1 - i) })
		try(me.fence != noShot, "gets an error from the device", func(_ *world, me, _ *machine) { me.fence, me.known = noShot, 0 })
		try(me.fence == hit, "gets the device's word", func(w *world, me, _ *machine) {
			valid := me.last.boot <= me.known
			me.fence, me.known = noShot, 0
			w.step(i, Facts{PeerFenced: valid})
		})
		try(me.on && !peer.on && me.knows && peer.voteRole != OnlyVoter && !peer.promoting && w.has&people != 0, "is told that its peer is off", func(w *world, _, _ *machine) { w.step(i, Facts{PeerConfirmedOff: true}) })

		try(leads, "acknowledges a change", func(_ *world, _, peer *machine) { peer.knows = false })
		try(leads && follows, "sends its log", func(_ *world, me, peer *machine) {
			peer.voteRole, peer.knows, peer.promoting = Nonvoter, me.knows, false
		})
		try(leads && follows && me.last.state != Resigned, "gives its peer a vote", func(_ *world, me, _ *machine) { me.voteRole, me.promoting = Voter, true })
		try(me.on && me.promoting && !me.state.Disconnected() && follows, "commits that vote", func(_ *world, me, peer *machine) {
			me.promoting, peer.promoting, peer.voteRole, peer.knows = false, false, Voter, me.knows
		})

		orders := w.shared() || leads || peer.on && peer.voteRole == OnlyVoter && !peer.state.Disconnected() && !me.state.Disconnected() && me.on && me.voteRole == Nonvoter
		try(orders && w.record < 0, "starts the resource", func(w *world, me, peer *machine) {
			me.runs, w.record, peer.last.boot = true, int8(i), me.boot // the log has its boot before any order
		})
		try(orders && int(w.record) == i, "stops the resource", func(w *world, me, _ *machine) { me.runs, w.record = false, -1 })
		try(me.state.Apart() && me.own, "restarts the resource", func(_ *world, me, _ *machine) { me.runs = true })
		try(me.state == Meeting && me.last.state == Alone, "stops everything", func(_ *world, me, _ *machine) { me.runs = false })

		try(!me.on, "boots", func(_ *world, me, _ *machine) { me.on = true; me.boot++ })
		try(me.leaving, "stays after all", func(_ *world, me, _ *machine) { me.leaving = false })
		fault := me.on && w.faults > 0
		try(fault && me.boot == 0, "loses its power", func(w *world, _, _ *machine) { w.faults--; w.powerOff(i) })
		try(fault, "has its daemon killed and started", func(w *world, _, _ *machine) { w.faults--; w.restart(i) })
		try(fault && !me.leaving && w.has&departures != 0, "wants to leave", func(w *world, me, _ *machine) { w.faults--; me.leaving = true })
	}
	return all
}

// broken says which claim of DESIGN.md does not hold; "" if all do.
func (w world) broken() string {
	a, b := w.m[0], w.m[1]
	switch {
	case a.voteRole == OnlyVoter && !a.knows || b.voteRole == OnlyVoter && !b.knows:
		return "an acknowledged change is lost"
	case a.voteRole == OnlyVoter && b.voteRole == OnlyVoter:
		return "both are alone"
	case a.runs && b.runs:
		return "the resource runs twice"
	}
	return ""
}

// explore visits every world, nearest first. It returns how many there are, and the shortest story that breaks a claim or after which the
// two never come together again by themselves.
func explore(has parts, faults int8) (int, string) {
	m := machine{on: true, state: Together, armed: true, wanted: true, voteRole: Voter, knows: true, last: modelHeartbeat{true, Together, 0, true, true}}
	type visit struct {
		world
		from  int32
		who   uint8
		what  string
		leads []int32 // the worlds from which this one is reached without a person
	}
	seen, index := []visit{{world: world{[2]machine{m, m}, -1, faults, has}}}, map[world]int32{}
	index[seen[0].world] = 0
	story := func(at int32, end string) string {
		for ; at > 0; at = seen[at].from {
			end = string('a'+rune(seen[at].who)) + " " + seen[at].what + "\n" + end
		}
		return end
	}
	var good []int32
	for at := int32(0); int(at) < len(seen); at++ {
		w := seen[at].world
		if why := w.broken(); why != "" {
			return len(seen), story(at, why)
		}
		if w.shared() && w.m[0].state == Together && w.m[1].state == Together {
			good = append(good, at)
		}
		for _, m := range w.moves() {
			to, known := index[m.to]
			if !known {
				to, known = index[m.to.mirrored()]
			}
			if !known {
				to = int32(len(seen))
				index[m.to], seen = to, append(seen, visit{world: m.to, from: at, who: m.who, what: m.what})
			}
			if !m.person {
				seen[to].leads = append(seen[to].leads, at)
			}
		}
	}
	heals := make([]bool, len(seen))
	for len(good) > 0 {
		at := good[len(good)-1]
		if good = good[:len(good)-1]; !heals[at] {
			heals[at], good = true, append(good, seen[at].leads...)
		}
	}
	if at := slices.Index(heals, false); at >= 0 {
		return len(seen), story(int32(at), fmt.Sprintf("they never come together again: %+v", seen[at].world))
	}
	return len(seen), ""
}

func TestEveryOrderOfEvents(t *testing.T) {
	for name, c := range map[string]struct {
		has    parts
		faults int8
		long   bool
	}{
		"devices":                {devices, 0, false},
		"people":                 {people, 1, false},
		"departures":             {departures, 1, false},
		"devices and a crash":    {devices, 1, true},
		"departures and a crash": {departures, 2, true},
		"everything":             {devices | people | departures, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.long && os.Getenv("SYSTOLE_LONG") == "" {
				t.Skip("a long test: make long runs it")
			}
			worlds, story := explore(c.has, c.faults)
			if story != "" {
				t.Fatal("\n" + story)
			}
			t.Logf("%d states", worlds)
		})
	}
}
