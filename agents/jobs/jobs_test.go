package jobs

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/resources"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_CHILD") == ChildName {
		os.Exit(Child())
	}
	os.Exit(m.Run())
}

const table = "/etc/cron.d/backup"

// machine is one of two that share a storage.
type machine struct {
	Agent
	t      *testing.T
	params map[string]string
}

func newPair(t *testing.T) (a, b machine) {
	params := map[string]string{"store": t.TempDir() + "/jobs", "follow": table}
	return machine{Agent{t.TempDir()}, t, params}, machine{Agent{t.TempDir()}, t, params}
}

func (m machine) do(action resources.Action, want resources.Code) {
	m.t.Helper()
	op := resources.Op{Resource: "web-jobs", Action: action, Interval: 1, Params: m.params}
	if got := m.Execute(m.t.Context(), op); got.Code != want || got.Status != resources.StatusDone {
		m.t.Fatalf("%s: got %+v, want code %d", action, got, want)
	}
}

func (m machine) write(name, text string) {
	m.t.Helper()
	if err := ownFile(text, 0o640).writeTo(m.Root + name); err != nil {
		m.t.Fatal(err)
	}
}

func (m machine) has(name, want string) {
	m.t.Helper()
	if f, err := readFile(m.Root + name); err != nil || f.Content != want || f.exists() && f.Mode != 0o640 {
		m.t.Fatalf("%s: got %+v, %v; want %q", name, f, err, want)
	}
}

const setAside = AsideDir + "/etc_cron.d_backup"

func move(from, to machine) {
	from.do(resources.ActionStop, resources.OK)
	to.do(resources.ActionStart, resources.OK)
}

func TestEditsAndDeletionsFollow(t *testing.T) {
	a, b := newPair(t)
	a.write(table, "first")
	b.write(table, "b's own")
	a.do(resources.ActionStart, resources.OK)
	a.write(table, "edited")
	move(a, b)
	a.do(resources.ActionMonitor, resources.NotRunning)
	a.has(table, "")
	a.has(setAside, "")
	b.has(table, "edited")
	b.has(setAside, "b's own")
	os.Remove(b.Root + table)
	move(b, a)
	a.has(table, "")
}

func TestCrashLeavesNothingToRunAndLosesNoEdit(t *testing.T) {
	a, b := newPair(t)
	a.do(resources.ActionStart, resources.OK)
	a.write(table, "saved")
	a.do(resources.ActionMonitor, resources.OK)
	a.write(table, "unsaved")
	unit, err := os.ReadFile(a.Root + unitDir + "/sysinit.target.wants/systole-web-jobs.service")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(unit)) {
		if command, found := strings.CutPrefix(line, "ExecStart="); found {
			if out, err := exec.Command("sh", "-c", strings.TrimPrefix(command, "-")).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", command, err, out)
			}
		}
	}
	a.has(table, "")
	a.has(setAside, "unsaved")
	b.do(resources.ActionStart, resources.OK)
	b.has(table, "saved")
}

func TestBrokenStorageIsOnlyAWarning(t *testing.T) {
	a, _ := newPair(t)
	a.write(table, "first")
	a.do(resources.ActionStart, resources.OK)
	os.RemoveAll(filepath.Dir(a.params["store"]))
	a.write(table, "edited")
	a.do(resources.ActionMonitor, resources.Degraded)
	a.do(resources.ActionStop, resources.OK)
	a.has(table, "")
	a.has(setAside, "edited")
	a.do(resources.ActionStart, resources.OK)
}

func TestFileThatNoLongerFollowsStays(t *testing.T) {
	a, b := newPair(t)
	a.write(table, "first")
	a.do(resources.ActionStart, resources.OK)
	a.params["follow"] = "/etc/cron.d/other"
	a.do(resources.ActionReloadAgent, resources.OK)
	move(a, b)
	a.has(table, "first")
	b.has(table, "")
}

func TestGiveBack(t *testing.T) {
	a, b := newPair(t)
	a.write(table, "first")
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionStop, resources.OK)
	if err := (Resource{Root: b.Root, Store: b.params["store"]}).GiveBack(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.has(table, "first")
}

func TestOnlyTheCommandsOfATableAreEnded(t *testing.T) {
	tables := plain("30 2 * * * root  /opt/backup 'www' >/dev/null") + "\n"
	for command, want := range map[string]bool{
		"/bin/sh -c /opt/backup 'www' >/dev/null": true,
		"/bin/sh /opt/backup www":                 true,
		"/bin/sh -c /opt/backup":                  false,
		"/bin/sh":                                 false,
	} {
		if got := hasCommand(tables, command); got != want {
			t.Errorf("%q: got %t, want %t", command, got, want)
		}
	}
}
