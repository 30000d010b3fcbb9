package controller

import (
	"slices"
	"testing"
	"time"
)

const detectWithin = 400 * time.Millisecond // of every script

// suspecting returns a DC of five voters that has just lost b. adjust changes what it hears at that moment.
func suspecting(t *testing.T, adjust func(h *HeartbeatReport)) *script {
	s := newScript(t, "a b c d e")
	s.hearing.Voters = []string{"a", "b", "c", "d", "e"}
	s.elect("a", "b", "c", "d", "e")
	adjust(&s.hearing)
	s.next(chain("stonith b"))
	s.step(NodeLost{Node: "b"})
	s.commit()
	return s
}

// fencesAfter checks that the one fencing is ordered after exactly this time.
func (s *script) fencesAfter(wait time.Duration) {
	s.t.Helper()
	if wait > 0 {
		if s.pass(wait - 1); len(s.fences) > 0 {
			s.t.Fatalf("fenced before %v had passed", wait)
		}
		s.pass(1)
	}
	if len(s.fences) != 1 {
		s.t.Fatalf("%d fencings after %v, want one", len(s.fences), wait)
	}
}

func wasLate(h *HeartbeatReport) { h.SinceStall = detectWithin / 2 }

func TestRecheckBeforeFencing(t *testing.T) {
	for name, c := range map[string]struct {
		adjust func(*HeartbeatReport)
		wait   time.Duration
	}{
		"one node is silent":            {func(*HeartbeatReport) {}, 0},
		"another has long been silent":  {func(h *HeartbeatReport) { h.Ages["c"] = time.Minute }, 0},
		"two fell silent together":      {func(h *HeartbeatReport) { h.Ages["c"] = detectWithin - h.Beat }, detectWithin},
		"the DC was late":               {wasLate, detectWithin},
		"the DC was late before a beat": {func(h *HeartbeatReport) { h.SinceStall = 2 * detectWithin }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := suspecting(t, c.adjust)
			s.fencesAfter(c.wait)
			if asked := slices.Contains(s.saw(), "ask b"); asked != (c.wait > 0) {
				t.Errorf("b was asked for a beat: %v", asked)
			}
		})
	}
}

func TestWhoAnswersIsSpared(t *testing.T) {
	for _, answer := range []Event{NodeReady{Node: "b", Incarnation: 65536}, NodeLeft{Node: "b"}} {
		s := suspecting(t, wasLate)
		s.pass(detectWithin / 2)
		s.step(answer)
		s.commit()
		if s.pass(time.Minute); len(s.fences) > 0 || !s.ctl.Snapshot().Settled() {
			t.Errorf("after %T: %d fencings, and the DC is %v", answer, len(s.fences), s.ctl.Snapshot().State)
		}
	}
}

// When the network returns, one node is always heard before the other. The other still gets its second chance.
func TestFirstAnswerDoesNotEndTheWaitForOthers(t *testing.T) {
	for apart, wait := range map[time.Duration]time.Duration{detectWithin / 8: detectWithin, detectWithin * 3 / 4: 0} {
		s := suspecting(t, wasLate)
		s.pass(apart)
		s.step(NodeLost{Node: "c"})
		s.commit()
		s.hearing.SinceStall, s.hearing.Ages["b"] = time.Minute, 0
		s.next(chain("stonith c"))
		s.step(NodeReady{Node: "b", Incarnation: 65536})
		s.commit()
		s.fencesAfter(wait)
	}
}

// Beats alone do not spare a node. They only give it more time to get ready.
func TestWhoAnswersAndDoesNotGetReadyIsFenced(t *testing.T) {
	s := suspecting(t, wasLate)
	s.hearing.Ages["b"] = 0
	s.fencesAfter(detectWithin + firstBeatTimeout)
}

func TestNoFencingWhileTheDCHearsAMinority(t *testing.T) {
	s := suspecting(t, func(h *HeartbeatReport) { h.Ages["c"], h.Ages["d"] = time.Minute, time.Minute })
	s.pass(30 * time.Second)
	s.hearing.Ages["c"] = 0
	s.fencesAfter(s.hearing.Beat + detectWithin)
}

func TestNodeThatWasNeverSeenGetsTimeForItsFirstBeat(t *testing.T) {
	s := newScript(t, "a b", "dc-deadtime", "7s")
	s.next(chain("stonith b"))
	s.elect("a")
	s.fencesAfter(7*time.Second + firstBeatTimeout)
}
