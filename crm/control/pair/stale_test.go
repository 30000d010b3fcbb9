package pair

import (
	"testing"
	"time"
)

func TestStaleWatchFindsRollbacks(t *testing.T) {
	sent := Stamp{Incarnation: 5, Seq: 10}
	heard := func(echo Stamp, shared uint64) (h Heartbeat) {
		h.Echo, h.History.Shared = echo, shared
		return h
	}
	for name, c := range map[string]struct {
		lastIndex uint64
		peer      Heartbeat
		want      bool
	}{
		"a reboot":                 {40, heard(Stamp{4, 900}, 40), false},
		"a log that has shrunk":    {39, heard(Stamp{4, 900}, 40), true},
		"a new machine":            {0, heard(Stamp{}, 40), false},
		"a snapshot of the memory": {40, heard(Stamp{5, 900}, 40), true},
	} {
		w := NewStaleWatch(c.lastIndex)
		if got := w.Hear(sent, c.peer); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
		if w.Hear(sent, heard(sent, 99)) {
			t.Errorf("%s: the growth of the shared log passes for a rollback", name)
		}
	}
}

func TestPauseCountsUntilThePeerAnswers(t *testing.T) {
	var w StaleWatch
	sent := Stamp{Incarnation: 5, Seq: 10}
	expect := func(want bool, after string) {
		t.Helper()
		if at, paused := w.PausedAt(); paused != want || paused && at != 40*time.Second {
			t.Errorf("after %s: paused %t at %v", after, paused, at)
		}
	}
	var h Heartbeat
	w.Resume(time.Second, time.Second, sent)
	expect(false, "a hiccup")
	w.Resume(time.Minute, 20*time.Second, sent)
	h.Echo = sent
	w.Hear(sent, h)
	expect(true, "a heartbeat that had waited in the socket")
	h.Echo.Seq++
	w.Hear(h.Echo, h)
	expect(false, "an answer")
}

func TestPeerMayServe(t *testing.T) {
	good := Survey{Neighbour: Answered}
	for name, c := range map[string]struct {
		together, now Survey
		want          bool
	}{
		"the peer is off":            {good, Survey{TieBreaker: Answered, Neighbour: Answered, PeerAddresses: Unanswered}, false},
		"it answers for its address": {good, Survey{Neighbour: Answered, PeerAddresses: Answered}, true},
		"no carrier":                 {good, Survey{NoCarrier: true}, true},
		"the router is lost":         {good, Survey{Neighbour: Unanswered}, true},
		"the tie-breaker is lost":    {Survey{}, Survey{TieBreaker: Unanswered}, true},
		"only pings are lost":        {good, Survey{TieBreaker: Unanswered, Neighbour: Answered}, false},
		"nobody has ever answered":   {Survey{TieBreaker: Unanswered, Neighbour: Unanswered}, Survey{TieBreaker: Unanswered, Neighbour: Unanswered}, false},
		"no survey yet":              {good, Survey{}, false},
	} {
		if got := c.now.PeerMayServe(c.together); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
