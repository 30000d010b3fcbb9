package vipclaim

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/resources"
	"systole/resources/executor"
)

// world is node a with its agent and its provider. Times are since its beginning.
type world struct {
	t       *testing.T
	claimer *Claimer
	began   time.Time

	mu                  sync.Mutex
	unleased, unmanaged bool
	view                View
	open                []problem.Problem
	active              []*executor.Active
	code                resources.Code // of the agent
	refuses, hangs      bool
	apart               bool
	calling             bool
	log                 []string
}

func story(t *testing.T, want string, play func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, began: time.Now(), view: View{Others: map[string]Presence{"b": {true, true, 1}}}}
		w.claimer = New(Config{Name: "a", Node: w, RunCommand: w.runCommand, Log: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.claimer.Run(ctx) })
		play(w)
		time.Sleep(time.Minute)
		cancel()
		running.Wait()
		if got := strings.Join(w.log, ", "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

func locked[T any](w *world, read func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return read()
}

// at makes a change just after a second of the story.
func (w *world) at(second time.Duration, change func()) {
	time.Sleep(time.Until(w.began.Add(second*time.Second + time.Millisecond)))
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) note(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = append(w.log, fmt.Sprint(what, " ", time.Since(w.began).Truncate(time.Second)))
}

func (w *world) Remaining() time.Duration {
	if locked(w, func() bool { return w.unleased }) {
		return 0
	}
	return time.Second
}

func (w *world) Manages(string) bool { return locked(w, func() bool { return !w.unmanaged }) }

func (w *world) PeerMayHoldAddresses() bool { return locked(w, func() bool { return w.apart }) }

func (w *world) Active() []*executor.Active {
	return locked(w, func() []*executor.Active { return w.active })
}

func (w *world) OpenProblems() []problem.Problem {
	return locked(w, func() []problem.Problem { return w.open })
}

func (w *world) View() View {
	return locked(w, func() View {
		s := w.view
		s.Others = maps.Clone(s.Others)
		return s
	})
}

func (w *world) Remind(context.Context, string) (resources.Result, error) {
	w.note("remind")
	return resources.Result{}, nil
}

func (w *world) MetaData(context.Context) ([]byte, error) { return nil, nil }

func (w *world) Execute(_ context.Context, op resources.Op) resources.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	if op.Action == resources.ActionStop && w.calling {
		w.t.Error("the address is stopped during a call")
	}
	return resources.Result{Code: w.code}
}

func (w *world) runCommand(ctx context.Context, _ resources.Op) resources.Result {
	w.note("call")
	w.mu.Lock()
	refuses, hangs := w.refuses, w.hangs
	w.calling = true
	w.mu.Unlock()
	defer locked(w, func() bool { w.calling = false; return false })
	if hangs {
		<-ctx.Done()
		w.note("killed")
	}
	if refuses || hangs {
		return resources.Result{Code: resources.ErrGeneric, Reason: "exited with status 22",
			Output: "first\nerror:\t429\n"}
	}
	return resources.Result{}
}

func (w *world) do(action resources.Action) {
	id := resources.AgentID{Class: resources.ClassOCF, Provider: "systole", Type: "IPaddr2"}
	a, _ := w.claimer.Agents(func(resources.AgentID) (resources.Agent, error) { return w, nil })(id)
	a.Execute(w.t.Context(), resources.Op{Resource: "vip", Action: action, Params: map[string]string{"claim": "/claim"}})
	synctest.Wait()
}

func (w *world) addMaster() {
	id := resources.AgentID{Class: resources.ClassOCF, Provider: "systole", Type: "notify"}
	master := &executor.Active{ID: "n", Op: resources.Op{Agent: id}, Role: executor.RolePromoted}
	w.at(0, func() { w.active = []*executor.Active{master} })
}

func TestHolderCallsOnce(t *testing.T) {
	for _, first := range []resources.Action{"start", "monitor"} { // a new daemon has only the monitor
		story(t, "call 0s", func(w *world) {
			w.do(first)
			w.at(5, func() {})
			w.do("monitor")
		})
	}
}

func TestOthersNeverCall(t *testing.T) {
	story(t, "", func(w *world) {
		w.do("validate-all")
		w.at(1, func() { w.code = resources.NotRunning })
		w.do("monitor")
		w.at(2, func() { w.code = resources.ErrGeneric })
		w.do("start")
		w.at(3, func() { w.view.Reunions.All++ })
	})
}

func TestFailuresBackOffAndAreAProblem(t *testing.T) {
	story(t, "call 0s, call 1s, call 3s, call 7s, call 15s, call 31s, call 1m1s, call 1m31s", func(w *world) {
		expect := func(want string) {
			if got := fmt.Sprint(w.claimer.Problems()); !strings.Contains(got, want) {
				t.Errorf("the problems are %s, want %q", got, want)
			}
		}
		w.at(0, func() { w.refuses = true })
		w.do("start")
		expect("exited with status 22: error: 429. Check the provider's status")
		w.at(70, func() { w.refuses = false })
		if got := w.claimer.Problems(); len(got) != 1 || got[0].Handling != problem.Retrying {
			t.Errorf("the problems are %v, want one that is being retried", got)
		}
		w.at(92, func() {})
		expect("[]")
	})
}

func TestStopKillsTheCall(t *testing.T) {
	story(t, "call 0s, killed 2s", func(w *world) {
		w.at(0, func() { w.hangs = true })
		w.do("start")
		w.at(2, func() {})
		w.do("stop")
		w.at(3, func() { w.view.Reunions.All++ })
	})
}

func TestCallWaitsForTheLeaseAndTheEndOfMaintenance(t *testing.T) {
	story(t, "call 0s, killed 2s, call 20s", func(w *world) {
		w.at(0, func() { w.hangs = true })
		w.do("start")
		w.at(2, func() { w.unleased, w.hangs = true, false })
		w.at(10, func() { w.unleased, w.unmanaged = false, true })
		w.at(20, func() { w.unmanaged = false })
	})
}

func TestReunionEndsAPauseAndACallThatHangs(t *testing.T) {
	story(t, "call 0s, call 1s, call 3s, call 7s, call 9s, killed 14s, call 15s", func(w *world) {
		w.at(0, func() { w.refuses = true })
		w.do("start")
		w.at(8, func() { w.view.Reunions.All, w.hangs = 1, true })
		w.at(10, func() { w.view.Reunions.All, w.hangs, w.refuses = 2, false, false })
	})
}

func TestUnansweredAddressIsClaimedRarely(t *testing.T) {
	unanswered := func(subject, holder string) problem.Problem {
		return problem.Problem{Kind: problem.Unanswered, Subject: subject, Nodes: []string{holder}}
	}
	story(t, "call 0s, call 10s, call 40s, call 1m40s", func(w *world) {
		w.at(0, func() { w.open = []problem.Problem{unanswered("other", "a"), unanswered("vip", "b")} })
		w.do("start")
		w.at(10, func() { w.open = []problem.Problem{unanswered("vip", "a")} })
		w.at(200, func() { w.open = nil })
	})
}

func TestTheTwoOfASplitPairTakeTurns(t *testing.T) {
	story(t, "call 0s, call 40s, call 1m40s, call 2m40s", func(w *world) {
		w.do("start")
		w.at(10, func() { w.apart = true })
		w.at(170, func() { w.apart = false })
	})
	story(t, "call 10s, call 1m10s, call 2m10s", func(w *world) {
		unanswered := problem.Problem{Kind: problem.Unanswered, Subject: "vip", Nodes: []string{"a"}}
		w.at(10, func() { w.apart, w.open = true, []problem.Problem{unanswered} })
		w.do("start")
		w.at(160, func() { w.open = nil })
		w.at(170, func() { w.apart = false })
	})
}

func TestPeerThatStaysOffCostsFewCalls(t *testing.T) {
	var s schedule
	var calls int
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for now := began; now.Sub(began) < 48*time.Hour; now = now.Add(time.Second) {
		s.followSplit(true, now)
		if s.isDue(now) {
			s.begin()
			s.succeed(now)
			calls++
		}
	}
	if perHour := calls / 48; perHour != 12 {
		t.Errorf("%d calls an hour, want 12", perHour)
	}
}

func TestWhatIsAReunion(t *testing.T) {
	const nothing, again, both = "call 0s", "call 0s, call 11s", "call 0s, remind 11s, call 11s"
	away, back, rebooted := Presence{Incarnation: 1}, Presence{true, true, 1}, Presence{true, true, 2}
	for name, c := range map[string]struct {
		peer          string
		during, after Presence
		change        func(*View)
		want          string
	}{
		"a node is lost":            {"", away, away, nil, nothing},
		"it returns":                {"", away, back, nil, both},
		"it has rebooted":           {"", away, rebooted, nil, again},
		"it rides out":              {"", Presence{false, true, 1}, back, nil, again},
		"the lease returns":         {"", back, back, func(s *View) { s.LeaseLapses++ }, again},
		"the peer is heard":         {"b", away, back, func(s *View) { s.LeaseLapses++ }, nothing},
		"the peer has rebooted":     {"b", away, rebooted, func(s *View) { s.Reunions.All++ }, again},
		"the pair ends its meeting": {"b", away, back, func(s *View) { s.Reunions.All++; s.Reunions.Splits++ }, both},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, c.want, func(w *world) {
				w.addMaster()
				w.at(0, func() { w.view.Peer = c.peer })
				w.do("start")
				w.at(5, func() { w.view.Others["b"] = c.during })
				w.at(10, func() {
					if w.view.Others["b"] = c.after; c.change != nil {
						c.change(&w.view)
					}
				})
			})
		})
	}
}
