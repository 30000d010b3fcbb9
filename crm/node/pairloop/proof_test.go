package pairloop

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/pair"
)

func (f *fixture) hearBoot(from string, boot uint64) {
	stamp := pair.Stamp{Incarnation: incarnation(boot, 0), Seq: 1}
	f.Receive(from, pair.Heartbeat{Stamp: stamp, State: pair.Together}.Encode())
}

// Rule P3. A proof names the boot in which the fencing began, so that a later one makes it void.
func TestWhichFencingIsProof(t *testing.T) {
	for name, c := range map[string]struct {
		node   string
		record *command.Fencing
		want   pair.Proof
	}{
		"a success":    {"b", &command.Fencing{}, pair.Proof{From: pair.Device, Boot: 3}},
		"a failure":    {"b", nil, pair.Proof{}},
		"another node": {"c", &command.Fencing{}, pair.Proof{}},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			f.hearBoot("b", 3)
			end := f.BeginFencing(c.node, pair.Device)
			f.hearBoot("b", 4)
			end(c.record)
			if f.proof != c.want || f.fencingsRunning != 0 {
				t.Errorf("the proof is %+v, with %d fencings running; want %+v and none", f.proof, f.fencingsRunning, c.want)
			}
		})
	}
}

func TestOnlyThePeerIsHeard(t *testing.T) {
	withFixture(t, "pulses of b and c", func(t *testing.T, f *fixture) {
		f.hearBoot("b", 3)
		if boot, lately := f.Heard("b"); boot != 3 || !lately {
			t.Errorf("after b's pulse: got boot %d, lately %t; want 3, true", boot, lately)
		}
		time.Sleep(f.cfg.Timing.DetectWithin)
		synctest.Wait()
		f.hearBoot("c", 4)
		f.NoteTraffic("c")
		if boot, lately := f.Heard("b"); boot != 3 || lately {
			t.Errorf("after c's pulse: got boot %d, lately %t; want 3, false", boot, lately)
		}
	})
}

// A machine that cannot write could not go on alone, so both would be down.
func TestFencingNeedsAWorkingDisk(t *testing.T) {
	stall := func(span time.Duration) func(*fixture) {
		return func(f *fixture) {
			f.disk.Hang(true)
			time.AfterFunc(span, func() { f.disk.Hang(false) })
		}
	}
	for name, c := range map[string]struct {
		change func(*fixture)
		want   bool
	}{
		"it works":         {func(*fixture) {}, true},
		"it is slow":       {stall(900 * time.Millisecond), true},
		"it misses a turn": {stall(1100 * time.Millisecond), false},
		"it is full":       {func(f *fixture) { f.disk.Fill(true) }, false},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			fenced := false
			f.cfg.Fence = func(context.Context, string, string) error {
				fenced = true
				return nil
			}
			c.change(f)
			f.fence(t.Context(), "b", time.Second)
			if fenced != c.want || !f.fenceAttemptEnded {
				t.Errorf("fenced is %t (%s), want %t; the attempt has ended: %t",
					fenced, f.fenceError, c.want, f.fenceAttemptEnded)
			}
		})
	}
}

// Rule P13.
func TestFenceAgentRunsOnlyInItsTurn(t *testing.T) {
	withFixture(t, "from 2 s to 5 s", func(t *testing.T, f *fixture) {
		began := time.Now()
		time.AfterFunc(2*time.Second, func() {
			f.setAndWake(func() { f.turnEndsAt = f.cfg.Clock() + 3*time.Second })
			f.stepDone.Ring()
		})
		turn, end := f.Turn(t.Context())
		defer end()
		from := time.Since(began)
		<-turn.Done()
		if to := time.Since(began); from != 2*time.Second || to != 5*time.Second {
			t.Errorf("the turn is from %v to %v", from, to)
		}
	})
}

// An answer to an earlier question must not count for the next loss of the peer.
func TestEndedJobReportsNothing(t *testing.T) {
	for name, ended := range map[string]bool{"running": false, "ended": true} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			job, endJob := context.WithCancel(t.Context())
			defer endJob()
			f.cfg.SeenOn = func(context.Context) bool { return true }
			f.cfg.AwaitOff = func(context.Context, string) bool {
				if ended {
					endJob()
				}
				return true
			}
			f.askPower(job, "b")
			if want := (pair.Power{PeerOff: !ended, SelfOn: !ended}); f.power != want {
				t.Errorf("got %+v, want %+v", f.power, want)
			}
		})
	}
}
