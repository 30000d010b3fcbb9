package controller

import (
	"errors"
	"testing"
	"time"

	"systole/crm/consensus/command"
)

// withholding returns a DC that has begun to wait for the watchdog of b, which has a timeout of 5 s.
func withholding(t *testing.T, options ...string) *script {
	s := newScript(t, "a b", options...)
	s.apply(command.Entry{Kind: command.KindNode, Node: command.SetWatchdog("b", 5*time.Second)})
	s.elect("a", "b")
	s.step(LeaseWithheld{Target: "b", Caller: "me"})
	return s
}

func TestWaitForAWatchdog(t *testing.T) {
	for timeout, wait := range map[string]time.Duration{"-1": 10 * time.Second, "3s": 10 * time.Second, "30s": 30 * time.Second} {
		s := withholding(t, "stonith-watchdog-timeout", timeout)
		if s.pass(wait - 1); len(s.dogs) > 0 {
			t.Errorf("stonith-watchdog-timeout=%s: %v before %v had passed", timeout, s.dogs, wait)
		}
		if s.pass(1); len(s.dogs) != 1 || s.dogs[0] != (WatchdogDone{Caller: "me"}) {
			t.Errorf("stonith-watchdog-timeout=%s: %v after %v, want one success", timeout, s.dogs, wait)
		}
	}
	if s := withholding(t, "stonith-watchdog-timeout", "0"); len(s.dogs) != 1 || s.dogs[0].Err == nil {
		t.Errorf("stonith-watchdog-timeout=0: %v, want one error", s.dogs)
	}
}

// Another DC may give the node a lease, and then its watchdog does not reset it.
func TestWatchdogProvesNothingAfterTheTerm(t *testing.T) {
	s := withholding(t, "stonith-watchdog-timeout", "-1")
	s.step(Deposed{Cause: "a test"})
	s.step(LeaseWithheld{Target: "b"})
	s.elect("a", "b")
	s.step(LeaseWithheld{Target: "b"})
	s.elect("a", "b")
	s.pass(time.Minute)
	if len(s.dogs) != 3 {
		t.Errorf("%d answers, want 3", len(s.dogs))
	}
	for i, done := range s.dogs {
		if !errors.Is(done.Err, ErrDeposed) {
			t.Errorf("answer %d is %v, want %v", i, done.Err, ErrDeposed)
		}
	}
}
