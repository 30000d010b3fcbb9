package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/resources"
)

// succeedNow answers the orders so far, and those that follow from them, without letting time pass.
func (s *script) succeedNow() (done []string) {
	for lines := s.saw(); len(lines) > 0; lines = s.saw() {
		for _, line := range lines {
			if what, ordered := strings.CutPrefix(line, "order "); ordered {
				s.answer(what, s.orders[what].Key.TargetRC, command.NotFailed)
				done = append(done, what)
			}
		}
	}
	return done
}

// failAndRestart has r fail on b, and returns how long it takes until it is started there again.
func (s *script) failAndRestart() time.Duration {
	s.t.Helper()
	began := s.now
	s.answer("monitor r b", resources.ErrGeneric, command.Counted)
	for !slices.Contains(s.succeedNow(), "start r b") {
		if s.pass(time.Second); s.now.Sub(began) > time.Minute {
			s.t.Fatal("r is not restarted")
		}
	}
	return s.now.Sub(began)
}

func failingOften(t *testing.T) (s *script, pauses []time.Duration) {
	s = scheduled(t, "primitive r ocf:t:T op monitor interval=5s\nlocation l r 10: b")
	for range 8 {
		pauses = append(pauses, s.failAndRestart())
	}
	return s, pauses
}

func TestRestartsInPlaceBackOff(t *testing.T) {
	s, pauses := failingOften(t)
	if got, want := fmt.Sprint(pauses), "[0s 0s 1s 2s 4s 8s 16s 16s]"; got != want {
		t.Errorf("the pauses are %s, want %s", got, want)
	}
	s.pass(30 * time.Second)
	if pause := s.failAndRestart(); pause != 0 {
		t.Errorf("after running for a while, r waits %v", pause)
	}
}

func TestPauseHoldsUpNoMove(t *testing.T) {
	s, _ := failingOften(t)
	s.answer("monitor r b", resources.ErrGeneric, command.Counted)
	if got := s.succeedNow(); !slices.Equal(got, []string{"stop r b"}) {
		t.Fatalf("ordered %q, want only the stop", got)
	}
	s.apply(command.Entry{Kind: command.KindCIB, Time: s.now, Change: &command.Change{Ops: []command.Op{
		{Kind: cib.OpCreate, Section: "constraints",
			Data: `<rsc_location id="ban" rsc="r" node="b" score="-INFINITY"/>`},
	}}})
	s.step(CIBChanged{CIB: s.cib, Index: s.index})
	s.commit()
	if got := s.succeedNow(); !slices.Contains(got, "start r a") {
		t.Errorf("ordered %q, want the start on a at once", got)
	}
}
