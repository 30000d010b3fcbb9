package systemd

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// remaining is an active one-shot unit with one process, which has a port.
func remaining(t *testing.T) (f *fake, cfg Config, kill func()) {
	child := exec.Command("sleep", "60")
	socket, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	file, err := socket.File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	child.ExtraFiles = []*os.File{file}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	pids := []int{child.Process.Pid}
	kill = func() {
		_ = child.Process.Kill()
		_ = child.Wait()
		pids = nil
	}
	t.Cleanup(kill)
	f, cfg = rig(t)
	cfg.StateDir, cfg.members = t.TempDir(), func() []int { return pids }
	*f.units["web.service"] = State{Load: "loaded", Active: "active", launch: launch{oneshot: true, remains: true}}
	run(t, cfg, "web", resources.ActionMonitor, resources.OK)
	return f, cfg, kill
}

func TestDeadDaemonInActiveUnit(t *testing.T) {
	f, cfg, kill := remaining(t)
	kill()
	synctest.Test(t, func(t *testing.T) {
		run(t, cfg, "web", resources.ActionMonitor, resources.ErrGeneric)
		run(t, cfg, "web", resources.ActionStart, resources.OK)
		if !slices.Contains(f.calls, "stop web.service replace") {
			t.Errorf("the unit was not restarted: %q", f.calls)
		}
	})
}

func TestNextRun(t *testing.T) {
	for why, c := range map[string]struct {
		last runRecord
		want processKind
	}{
		"a daemon is restarted by hand": {runRecord{Occupant: portlessDaemon}, candidate},
		"a process has ended young":     {runRecord{Occupant: candidate, Died: time.Now()}, job},
		"that is known already":         {runRecord{Occupant: job}, job},
	} {
		next := c.last.forRun(State{Invocation: "2"}).Occupant
		if next != c.want || next.after(candidate) != c.want || next.after(portServer) != portServer {
			t.Errorf("%s: %q, want %q until it proves to be a daemon", why, next, c.want)
		}
	}
}

func TestDaemonLeavesItsGroup(t *testing.T) {
	_, cfg, _ := remaining(t)
	cfg.members = func() []int { return nil }
	run(t, cfg, "web", resources.ActionMonitor, resources.OK)
}

func TestDaemonReplacesItself(t *testing.T) {
	_, cfg, kill := remaining(t)
	kill()
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(respawnGrace / 2)
		cfg.members = func() []int {
			if time.Now().Before(back) {
				return nil
			}
			return []int{os.Getpid()}
		}
		run(t, cfg, "web", resources.ActionMonitor, resources.OK)
	})
}

func TestDaemonWithoutPort(t *testing.T) {
	forking := State{launch: launch{forking: true}}
	for name, c := range map[string]struct {
		st   State
		age  time.Duration
		want processKind
	}{
		"young fork": {forking, 2 * time.Second, candidate},
		"fork":       {forking, 10 * time.Second, portlessDaemon},
		"straggler":  {State{}, 100 * time.Millisecond, undecided},
		"one-shot":   {State{}, time.Minute, portlessDaemon},
		"long job":   {State{MainPID: 9}, time.Hour, undecided},
	} {
		if got := c.st.classify(c.age, false); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestRecoveryMustBringTheServerBack(t *testing.T) {
	dead := runRecord{Invocation: "1", Occupant: portServer, Died: time.Now()}
	for later, want := range map[time.Duration]processKind{time.Second: portServer, time.Hour: undecided} {
		if got := dead.forRun(State{Invocation: "2", Since: dead.Died.Add(later)}); got.Occupant != want {
			t.Errorf("a start after %v: %+v", later, got)
		}
	}
}
