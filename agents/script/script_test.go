package script

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/resources"
)

// node is where the agent runs: it remembers the attributes.
type node struct {
	*Agent
	attributes map[string]string
}

func newNode(t *testing.T) node {
	n := node{attributes: map[string]string{}}
	n.Agent = New(Config{Dir: filepath.Join(t.TempDir(), "state"), Attribute: func(_ context.Context, _ resources.Op, name, value string) error {
		n.attributes[name] = value
		return nil
	}})
	return n
}

func (n node) run(t *testing.T, action resources.Action, want resources.Code, params map[string]string) resources.Result {
	t.Helper()
	op := resources.Op{Resource: "r", Action: action, Node: "n1", Params: params}
	if action == resources.ActionMonitor {
		op.Interval = time.Second
	}
	res := n.Execute(t.Context(), op)
	if res.Code != want {
		t.Errorf("%s = %d (%s), want %d", action, res.Code, res.Reason, want)
	}
	return res
}

// What begins and ends is announced to programs, once each; that one fails stops nothing.
func TestStartAndStop(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	params := map[string]string{"start": "/bin/sh -c 'echo begins >>" + log + "; echo one; echo two; exit 3'", "stop": "/bin/sh -c 'echo ends >>" + log + "'"}
	n := newNode(t)
	n.run(t, "monitor", resources.NotRunning, params)
	if res := n.run(t, "start", resources.OK, params); res.Reason != "/bin/sh: exit status 3: two" || !strings.Contains(res.Output, "one") {
		t.Errorf("the result does not tell the exit status: %+v", res)
	}
	n.run(t, "start", resources.OK, params)
	n.run(t, "monitor", resources.OK, params)
	n.run(t, "stop", resources.OK, params)
	n.run(t, "stop", resources.OK, params)
	n.run(t, "monitor", resources.NotRunning, params)
	if got, _ := os.ReadFile(log); string(got) != "begins\nends\n" {
		t.Errorf("told: %q", got)
	}
}

// A failed stop gets the node fenced, so a state file that something else has removed meanwhile must not fail it.
func TestStateFileVanishesDuringStop(t *testing.T) {
	n := newNode(t)
	file := n.cfg.state("script", resources.Op{Resource: "r"})
	params := map[string]string{"stop": "/bin/rm " + string(file)}
	n.run(t, "start", resources.OK, params)
	if res := n.run(t, "stop", resources.OK, params); res.Reason != "" {
		t.Errorf("the stop reports %q", res.Reason)
	}
	n.run(t, "monitor", resources.NotRunning, params)
}

// While the state file is there, the instance does not count as stopped.
func TestStopFailsIfStateFileStays(t *testing.T) {
	n := newNode(t)
	file := string(n.cfg.state("script", resources.Op{Resource: "r"}))
	// Not even root can remove a directory that is not empty.
	params := map[string]string{"stop": "/bin/sh -c 'rm " + file + "; mkdir -p " + file + "/entry'"}
	n.run(t, "start", resources.OK, params)
	n.run(t, "stop", resources.ErrGeneric, params)
}

// The check's result is the node's attribute after as many in a row as rise and fall say; without an attribute it is the resource's own.
func TestCheck(t *testing.T) {
	file := filepath.Join(t.TempDir(), "well")
	params := map[string]string{"check": "/usr/bin/test -e " + file, "attribute": "disk", "fall": "2", "rise": "2"}
	n := newNode(t)
	n.run(t, "start", resources.OK, params)
	for i, step := range []struct {
		well bool
		want string
	}{{false, "0"}, {true, "0"}, {true, "1"}, {false, "1"}, {true, "1"}, {false, "1"}, {false, "0"}} {
		if os.Remove(file); step.well {
			if err := os.WriteFile(file, nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if n.run(t, "monitor", resources.OK, params); n.attributes["disk"] != step.want {
			t.Errorf("step %d: disk=%s, want %s", i, n.attributes["disk"], step.want)
		}
	}
	if n.run(t, "stop", resources.OK, params); n.attributes["disk"] != "" {
		t.Error("the attribute stays after the stop")
	}
	own := map[string]string{"check": params["check"]}
	n.run(t, "start", resources.OK, own)
	n.run(t, "monitor", resources.ErrGeneric, own)
}

// A program that hangs has failed before the operation's time is over.
func TestCheckThatHangs(t *testing.T) {
	params := map[string]string{"check": "/bin/sleep 60", "attribute": "disk"}
	n := newNode(t)
	n.run(t, "start", resources.OK, params)
	ctx, cancel := context.WithTimeout(t.Context(), margin+100*time.Millisecond)
	defer cancel()
	if res := n.Execute(ctx, resources.Op{Resource: "r", Action: "monitor", Interval: time.Second, Params: params}); res.Code != resources.OK || n.attributes["disk"] != "0" {
		t.Errorf("%+v, disk=%s", res, n.attributes["disk"])
	}
}

func TestWrongParameters(t *testing.T) {
	for _, params := range []map[string]string{{"start": "master.sh"}, {"check": "'/bin/true"}, {"rise": "0"}} {
		newNode(t).run(t, "start", resources.ErrConfigured, params)
	}
}
