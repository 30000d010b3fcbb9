package substitute

import (
	"context"
	"strings"
	"testing"

	"systole/resources"
)

// server is an agent that cannot distinguish its resources.
type server struct {
	Watcher
	running, stuck bool
}

func (s *server) Execute(_ context.Context, op resources.Op) resources.Result {
	switch {
	case op.Action == resources.ActionStart:
		s.running = true
	case op.Action == resources.ActionStop && s.stuck:
		return resources.Result{Code: resources.ErrGeneric}
	case op.Action == resources.ActionStop:
		s.running = false
	case !s.running:
		return resources.Result{Code: resources.NotRunning}
	}
	return resources.Result{}
}

func order(text string) resources.Op {
	action, id, _ := strings.Cut(text, " ")
	op := resources.Op{Resource: id, Action: resources.Action(action), Agent: resources.AgentID{Type: "apache"}, Params: map[string]string{}}
	if id != "web" {
		op.Params[resources.InPlaceOf] = "web"
	}
	return op
}

func TestTakingTurns(t *testing.T) {
	s := &server{}
	a := Agent{Watcher: s, Dir: t.TempDir()}
	for i, step := range []struct {
		order   string
		want    resources.Code
		running bool
	}{
		{"start web", resources.OK, true},
		{"monitor copy", resources.NotRunning, true},
		{"start copy", resources.ErrGeneric, true},
		{"monitor web", resources.OK, true},
		{"stop copy", resources.OK, true},
		{"stop web", resources.OK, false},
		{"start copy", resources.OK, true},
		{"start copy", resources.OK, true},
		{"monitor copy", resources.OK, true},
		{"monitor web", resources.NotRunning, true},
		{"start web", resources.ErrGeneric, true},
		{"start third", resources.ErrGeneric, true},
		{"stop web", resources.OK, true},
		{"stop copy", resources.OK, false},
		{"start web", resources.OK, true},
	} {
		if got := a.Execute(t.Context(), order(step.order)); got.Code != step.want || s.running != step.running {
			t.Fatalf("step %d, %+v: got %+v, and running is %v", i, step, got, s.running)
		}
	}
}

func TestFailedStopKeepsTheClaim(t *testing.T) {
	a := Agent{Watcher: &server{stuck: true}, Dir: t.TempDir()}
	a.Execute(t.Context(), order("start copy"))
	a.Execute(t.Context(), order("stop copy"))
	if got := a.Execute(t.Context(), order("monitor copy")); got.Code != resources.OK {
		t.Errorf("got %+v", got)
	}
}

func TestClaimHidesNoOtherDevice(t *testing.T) {
	a := Agent{Watcher: &server{}, Dir: t.TempDir()}
	a.Execute(t.Context(), order("start copy"))
	probe := order("monitor web")
	probe.Params["device"] = "/dev/drbd0"
	if got := a.Execute(t.Context(), probe); got.Code != resources.OK {
		t.Errorf("the agent was not asked: %+v", got)
	}
}
