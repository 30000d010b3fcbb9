package ipvs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/kernel"
	"systole/agents/support/process"
)

// This file finds, starts and kills a director's process for the agent's operations. It never changes the kernel's table.

// process returns the PID of this resource's director process, and whether that process is alive.
func (i instance) process() (pid int, alive bool) {
	pid = proc.ReadPIDFile(i.pidfile())
	mine := func(pid int) bool {
		return proc.StartedWithEnv(pid, "SYSTOLE_CHILD="+ChildName, envResource+"="+i.name, envDir+"="+i.dir)
	}
	if _, err := os.Stat(i.recordFile()); err != nil || pid != 0 {
		return pid, mine(pid)
	}
	// The state file exists but the pid file is missing, so search for the process.
	found := proc.Select(func(pid int) bool { return proc.SessionOf(pid) == pid && proc.OutsideContainers(pid) && mine(pid) })
	if len(found) == 0 {
		return 0, false
	}
	return found[0].PID, true
}

// ensureProcess starts the process, unless one runs and answers.
func (i instance) ensureProcess(ctx context.Context) error { return i.spawnUnlessAlive(ctx) }

// respawnProcess is like ensureProcess, but the new process records that it replaces one that has died.
func (i instance) respawnProcess(ctx context.Context) error {
	return i.spawnUnlessAlive(ctx, envRespawned+"=1")
}

// spawnUnlessAlive creates the socket before the process, so that requests wait for it.
func (i instance) spawnUnlessAlive(ctx context.Context, extraEnv ...string) error {
	if err := i.killIfHung(ctx); err != nil {
		return err
	}
	if _, alive := i.process(); alive {
		return nil
	}
	k, err := kernel.Open() // a child would exit with a less useful error
	if err != nil {
		return err
	}
	k.Close()
	if err := os.MkdirAll(i.dir, 0o755); err != nil {
		return err
	}
	file, err := i.listen()
	if err != nil {
		return err
	}
	defer file.Close()
	env := []string{"SYSTOLE_CHILD=" + ChildName, envResource + "=" + i.name, envDir + "=" + i.dir, "PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	env = append(env, extraEnv...)
	pid, err := process.Spawn(ctx, process.Command{Path: cmp.Or(i.cfg.Self, "/proc/self/exe"), Env: env, Files: []*os.File{file}, Service: true})
	if err != nil {
		return err
	}
	if err := os.WriteFile(i.pidfile(), []byte(strconv.Itoa(pid)+"\n"), 0o644); err != nil {
		unix.Kill(pid, unix.SIGKILL) // nobody would find it again
		return err
	}
	if _, err := i.ask(ctx, control.Request{Do: control.Show}); err != nil {
		return fmt.Errorf("the director's process is not responding; see the system log (systole-ipvs): %w", err)
	}
	return nil
}

// killIfHung kills a process that does not answer within half of the operation's remaining time. The rest is for the restart.
func (i instance) killIfHung(ctx context.Context) error {
	pid, alive := i.process()
	if !alive {
		return nil
	}
	h, err := openProcess(pid)
	if h == nil {
		return err
	}
	defer h.Close()
	limited, cancel := context.WithTimeout(ctx, i.halfTime(ctx))
	defer cancel()
	_, err = i.ask(limited, control.Request{Do: control.Show})
	if err == nil {
		return nil
	}
	if ctx.Err() != nil { // no time is left for a successor
		return err
	}
	if !h.End(ctx, proc.Step{Signal: unix.SIGKILL}) {
		return fmt.Errorf("the director's process (%d) does not answer, and did not exit when it was killed", pid)
	}
	return nil
}

// listen makes the socket, which only root may use.
func (i instance) listen() (*os.File, error) {
	if err := os.Remove(i.socket()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	// Create the socket under a temporary name, so that it never appears at its real path with looser permissions.
	temporary := filepath.Join(i.dir, "."+filepath.Base(strings.TrimSuffix(i.socket(), ".sock")))
	os.Remove(temporary)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: temporary, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	defer l.Close()
	if err := errors.Join(os.Chmod(temporary, 0o600), os.Rename(temporary, i.socket())); err != nil {
		return nil, err
	}
	return l.File()
}

func (i instance) await(ctx context.Context, pid int) error {
	h, err := openProcess(pid)
	if h == nil {
		return err
	}
	defer h.Close()
	if !h.Wait(ctx) {
		return fmt.Errorf("the director's process (%d) did not exit", pid)
	}
	return nil
}

// openProcess returns neither a handle nor an error if the process is gone.
func openProcess(pid int) (*proc.Handle, error) {
	h, err := proc.Open(pid)
	if errors.Is(err, unix.ESRCH) || errors.Is(err, unix.EINVAL) {
		return nil, nil
	}
	return h, err
}
