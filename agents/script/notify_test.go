package script

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/support/process"
	"systole/integration/waittest"
	"systole/resources"
)

// Each story is actions with the parameter unpromoted, and what is announced in the end.
func TestStates(t *testing.T) {
	for story, want := range map[string]string{
		"start/BACKUP promote/BACKUP demote/BACKUP stop/BACKUP":                       "[BACKUP MASTER BACKUP STOP]",
		"start/unknown reload-agent/FAULT reload-agent/BACKUP":                        "[FAULT BACKUP]",
		"start/BACKUP promote/BACKUP reload-agent/FAULT demote/FAULT":                 "[BACKUP MASTER FAULT]",
		"start/FAULT promote/BACKUP promote/BACKUP":                                   "[FAULT BACKUP MASTER]",
		"start/BACKUP promote/BACKUP demote/unknown reload-agent/BACKUP start/BACKUP": "[BACKUP MASTER BACKUP]",
		"start/BACKUP promote/BACKUP demote/leaving stop/BACKUP":                      "[BACKUP MASTER STOP]",
		"start/BACKUP promote/BACKUP demote/leaving reload-agent/BACKUP":              "[BACKUP MASTER BACKUP]",
	} {
		var s notifyRecord
		var all []state
		for word := range strings.FieldsSeq(story) {
			action, h, _ := strings.Cut(word, "/")
			var announce []state
			s, announce = s.after(resources.Action(action), state(h), h == "leaving")
			all = append(all, announce...)
		}
		if got := fmt.Sprint(all); got != want {
			t.Errorf("%s: %s, want %s", story, got, want)
		}
	}
}

// await waits until a file has a text.
func await(t *testing.T, file, want string) {
	t.Helper()
	var got []byte
	matches := func() bool {
		got, _ = os.ReadFile(file)
		return string(got) == want
	}
	if !waittest.Within(20*time.Second, 5*time.Millisecond, matches) {
		t.Fatalf("%s has %q, want %q", filepath.Base(file), got, want)
	}
}

// No operation waits for a program, and the programs of MASTER wait for those of BACKUP.
func TestProgramsRunInTurn(t *testing.T) {
	dir := t.TempDir()
	log, gate := filepath.Join(dir, "log"), filepath.Join(dir, "gate")
	params := map[string]string{
		"backup":   "/bin/sh -c 'for i in $(seq 500); do test -e " + gate + " && break; sleep 0.02; done; echo backup >>" + log + "'",
		"master":   "/bin/sh -c 'echo master >>" + log + "; exit 1'",
		"any":      "/bin/sh -c 'echo $0 $* >>" + log + ".any' INSTANCE WEB",
		"priority": "110",
	}
	do := func(action resources.Action, want resources.Code) {
		t.Helper()
		if res := NewNotifier(Config{Dir: dir}).Execute(t.Context(), resources.Op{Resource: "n", Action: action, Params: params}); res.Code != want {
			t.Fatalf("%s: %+v", action, res)
		}
	}
	do("monitor", resources.NotRunning)
	n := NewNotifier(Config{Dir: dir})
	for _, action := range []resources.Action{"start", "promote"} {
		ctx, cancel := context.WithCancel(t.Context())
		if res := n.Execute(ctx, resources.Op{Resource: "n", Action: action, Params: params}); res.Code != resources.OK {
			t.Fatalf("%s: %+v", action, res)
		}
		cancel()
	}
	await(t, log+".any", "INSTANCE WEB BACKUP 110\n")
	if err := os.WriteFile(gate, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	await(t, log, "backup\nmaster\n")
	await(t, log+".any", "INSTANCE WEB BACKUP 110\nINSTANCE WEB MASTER 110\n")
	do("monitor", resources.RunningPromoted) // another daemon knows it, and announces nothing again
	do("stop", resources.OK)
	await(t, log+".any", "INSTANCE WEB BACKUP 110\nINSTANCE WEB MASTER 110\nINSTANCE WEB STOP 110\n")
}

// The program of a start or stop that takes too long is not killed.
func TestSlowProgramEnds(t *testing.T) {
	done := filepath.Join(t.TempDir(), "done")
	ctx, cancel := context.WithTimeout(t.Context(), margin+10*time.Millisecond)
	defer cancel()
	res := newNode(t).Execute(ctx, resources.Op{Resource: "r", Action: "start", Params: map[string]string{"start": "/bin/sh -c 'sleep 0.2; echo yes >" + done + "'"}})
	if res.Code != resources.OK || res.Status != resources.StatusDone {
		t.Errorf("%+v", res)
	}
	await(t, done, "yes\n")
}

// Such a program outlives the daemon, however much it writes, and the next daemon does not kill it either.
func TestSlowProgramOutlivesTheDaemon(t *testing.T) {
	if dir := os.Getenv("DAEMON_DIR"); dir != "" {
		ctx, cancel := context.WithTimeout(resources.WithMark(t.Context(), dir+"/r"), margin+10*time.Millisecond)
		defer cancel()
		New(Config{Dir: dir}).Execute(ctx, resources.Op{Resource: "r", Action: "start", Params: map[string]string{"start": "/bin/sh -ec 'cd " + dir +
			"; echo yes >begun; until test -e gate; do test -e begun; sleep 0.02; done; echo one >/dev/stderr; head -c 2000000 /dev/zero; head -c 2000000 /dev/zero >&2; echo yes >done'"}})
		await(t, dir+"/begun", "yes\n")
		return
	}
	for _, next := range []bool{false, true} {
		dir := t.TempDir()
		daemon := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
		daemon.Env = append(os.Environ(), "DAEMON_DIR="+dir)
		if out, err := daemon.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if next {
			wait := process.Outlived(dir + "/")["r"]
			if wait == nil {
				t.Fatal("the next daemon does not find the program")
			}
			if err := wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(dir+"/gate", nil, 0o644); err != nil {
			t.Fatal(err)
		}
		await(t, dir+"/done", "yes\n")
	}
}

// A script may write wherever it likes, and what it leaves in the background goes on after it.
func TestProgramsMayWrite(t *testing.T) {
	done := filepath.Join(t.TempDir(), "done")
	n := NewNotifier(Config{Dir: t.TempDir()})
	defer n.Close()
	n.Execute(t.Context(), resources.Op{Resource: "r", Action: "start", Params: map[string]string{
		"backup": "/bin/sh -ec 'echo one >/dev/stderr; echo two; (sleep 0.05; head -c 100000 /dev/zero; echo yes >" + done + ") &'"}})
	await(t, done, "yes\n")
}

// An attribute that cannot be written is no failure: the restart would remove it, and the addresses would move.
func TestAttributeIsNotWritten(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Attribute: func(context.Context, resources.Op, string, string) error { return os.ErrDeadlineExceeded }}
	for _, agent := range []resources.Agent{New(cfg), NewTracker(cfg)} {
		for _, action := range []resources.Action{"start", "monitor", "stop"} {
			op := resources.Op{Resource: "r", Action: action, Interval: time.Second, Params: map[string]string{"attribute": "x", "check": "/bin/true"}}
			if res := agent.Execute(t.Context(), op); res.Failed(op) || action != "start" && !strings.Contains(res.Reason, "attribute x") {
				t.Errorf("%T %s: %+v", agent, action, res)
			}
		}
	}
}

// When a pair meets again, the cluster may forget a node's attributes and probe its resources. Without the attribute, the addresses would leave.
func TestProbeWritesTheAttribute(t *testing.T) {
	n := newNode(t)
	for _, agent := range []resources.Agent{n.Agent, NewTracker(n.cfg)} {
		for _, action := range []resources.Action{"start", "monitor", "monitor"} {
			clear(n.attributes)
			agent.Execute(t.Context(), resources.Op{Resource: "r", Action: action, Params: map[string]string{"attribute": "x", "check": "/bin/true"}})
			if action == "monitor" && n.attributes["x"] != "1" {
				t.Errorf("%T: after a probe x=%q", agent, n.attributes["x"])
			}
		}
	}
}

func TestOnlyAMasterIsReminded(t *testing.T) {
	dir := t.TempDir()
	log := filepath.Join(dir, "log")
	params := map[string]string{"any": "/bin/sh -c 'echo $0 >>" + log + "'"}
	n := NewNotifier(Config{Dir: dir})
	for _, action := range []resources.Action{"start", "remind", "promote", "remind", "demote", "remind", "stop"} {
		if res := n.Execute(t.Context(), resources.Op{Resource: "n", Action: action, Params: params}); res.Code != 0 {
			t.Fatalf("%s: %+v", action, res)
		}
	}
	await(t, log, "BACKUP\nMASTER\nMASTER\nBACKUP\nSTOP\n")
}
