package mountguard

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/systemd"
	"systole/crm/config/cib"
	"systole/resources"
	"systole/resources/executor"
)

const site = `<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes><node id="1" uname="a"/></nodes>
<resources><group id="g"><primitive id="fs" class="ocf" provider="systole" type="Filesystem">
<instance_attributes id="p"><nvpair id="d" name="directory" value="%s"/></instance_attributes></primitive>
<primitive id="db" class="lsb" type="db"/></group></resources><constraints/></configuration><status/></cib>`

// machine is a node without systemd, and all its agents.
type machine struct {
	Node
	resources.Agent
	probe, stop resources.Code
	unmanaged   bool
	knownUntil  time.Time // when the cluster's own stop of db ends

	doc  *cib.CIB
	done []string
}

func (m *machine) CIB() *cib.CIB       { return m.doc }
func (m *machine) Manages(string) bool { return !m.unmanaged }
func (m *machine) Departed() bool      { return false }

func (m *machine) Active() []*executor.Active {
	if time.Now().Before(m.knownUntil) {
		return []*executor.Active{{ID: "db", Role: executor.RoleStarted}}
	}
	return nil
}

func (m *machine) Execute(_ context.Context, op resources.Op) resources.Result {
	if op.IsProbe() {
		return resources.Result{Code: m.probe}
	}
	m.done = append(m.done, fmt.Sprint(op.Action, " ", op.Resource))
	return resources.Result{Code: m.stop}
}

// mount starts the file system, and returns what the agents have done.
func (m *machine) mount(t *testing.T, dir string) string { return m.mountWithin(t.Context(), t, dir) }

func (m *machine) mountWithin(ctx context.Context, t *testing.T, dir string) string {
	var err error
	if m.doc, err = cib.ParseCIB(fmt.Appendf(nil, site, dir)); err != nil {
		t.Fatal(err)
	}
	g := New(Config{Name: "a", Node: m, Log: slog.New(slog.DiscardHandler), Lookup: func(resources.AgentID) (resources.Agent, error) { return m, nil },
		Systemd: systemd.Config{GuardDir: t.TempDir(), Dial: func(context.Context) (systemd.Bus, error) { return nil, systemd.ErrNoSystemd }}})
	op := resources.Op{Resource: "fs", Agent: resources.AgentID{Type: "Filesystem"}, Action: resources.ActionStart, Params: map[string]string{"directory": dir}}
	agent, _ := g.Lookup(op.Agent)
	agent.Execute(ctx, op)
	return strings.Join(m.done, ", ")
}

func TestStrayIsStoppedBeforeTheMount(t *testing.T) {
	for name, row := range map[string]struct {
		machine
		want string
	}{
		"stopped":         {machine{probe: resources.NotRunning}, "start fs"},
		"lacks its files": {machine{probe: resources.ErrInstalled}, "start fs"},
		"running":         {machine{}, "stop db, start fs"},
		"does not stop":   {machine{stop: resources.ErrGeneric}, "stop db"},
		"unmanaged":       {machine{unmanaged: true}, "start fs"},
	} {
		if got := row.mount(t, t.TempDir()); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestMountWaitsForTheClustersStop(t *testing.T) {
	for takes, want := range map[time.Duration]time.Duration{3 * time.Second: 3 * time.Second, time.Hour: resources.DefaultTimeout / 2} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			done := (&machine{probe: resources.NotRunning, knownUntil: began.Add(takes)}).mount(t, t.TempDir())
			if waited := time.Since(began); done != "start fs" || waited != want {
				t.Errorf("a stop of %v: %q after %v, want the mount after %v", takes, done, waited, want)
			}
		})
	}
}

// server runs a program of some name in a directory. The result says whether it has survived.
func server(t *testing.T, name, dir string) (survived func() bool) {
	program := filepath.Join(t.TempDir(), name)
	if err := os.Symlink("/bin/sh", program); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-c", "echo; read line; exit 0")
	cmd.Dir = dir
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = out.Read(make([]byte, 1))
	return func() bool {
		in.Close()
		return cmd.Wait() == nil
	}
}

func TestOnlyADatabaseBeneathIsKilled(t *testing.T) {
	for unmanaged, want := range map[bool]string{false: "start fs", true: ""} {
		synctest.Test(t, func(t *testing.T) { // so that a busy computer does not cut the scan short
			dir := t.TempDir()
			stray, shell, elsewhere := server(t, "postgres", dir), server(t, "sh", dir), server(t, "postgres", t.TempDir())
			done := (&machine{probe: resources.NotRunning, unmanaged: unmanaged}).mount(t, dir)
			if alive := [3]bool{stray(), shell(), elsewhere()}; alive != [3]bool{unmanaged, true, true} || done != want {
				t.Errorf("unmanaged %v: got %q, want %q; survivors: %v", unmanaged, done, want, alive)
			}
		})
	}
}

func TestOnlyAPossibleDatabaseSearchesTheMachine(t *testing.T) {
	for id, want := range map[resources.AgentID]bool{
		{Class: resources.ClassOCF, Provider: "systole", Type: "mysql"}:     true,
		{Class: resources.ClassOCF, Provider: "acme", Type: "wordpress"}:    true,
		{Class: resources.ClassSystemd, Type: "postgresql@15-main"}:         true,
		{Class: resources.ClassSystemd, Type: "shop"}:                       true,
		{Class: resources.ClassSystemd, Type: "nginx"}:                      false,
		{Class: resources.ClassOCF, Provider: "systole", Type: "apache"}:    false,
		{Class: resources.ClassOCF, Provider: "systole", Type: "php-fpm"}:   false,
		{Class: resources.ClassOCF, Provider: "systole", Type: "wordpress"}: false,
	} {
		if got := adoptable(id) != nil; got != want {
			t.Errorf("%v: got %v, want %v", id, got, want)
		}
	}
}

func TestAnUnfinishedScanPreventsTheMount(t *testing.T) {
	m := &machine{probe: resources.NotRunning}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if done := m.mountWithin(ctx, t, t.TempDir()); done != "" {
		t.Errorf("got %q", done)
	}
}
