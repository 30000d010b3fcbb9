package nfs

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/daemon"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/support/process"
)

// This file starts, finds and stops the daemons of nfs-utils. The kernel has one NFS server per network namespace, so a
// daemon is identified by its name, namespace and root directory, whoever started it.

// daemons returns the living processes of a name, outside of containers.
func daemons(name string) []proc.Process {
	return proc.Select(func(pid int) bool { return isNamed(pid, name) && proc.OutsideContainers(pid) })
}

func isNamed(pid int, name string) bool {
	return daemon.IsNamed(proc.Process{Name: proc.Name(pid)}, name)
}

// checkDaemon fails unless the named daemon runs, and keeps its state where this server does.
func (a *Server) checkDaemon(name string) error {
	found := daemons(name)
	if len(found) == 0 {
		return fmt.Errorf("%s is not running", name)
	}
	for _, p := range found {
		if place := a.foreignStatePath(p); place != "" {
			return fmt.Errorf("%s keeps its state in %s, separately from this NFS server, so clients would not be able to reclaim their locks after a failover; "+
				"disable the unit that started that process", proc.Describe(p), place)
		}
	}
	return nil
}

// foreignStatePath returns where a daemon keeps its state, if that is not this server's directory or is hidden beneath it.
func (a *Server) foreignStatePath(p proc.Process) string {
	var links []string
	switch p.Name {
	case "nfsdcld":
		links, _ = filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.PID))
	case "rpc.statd": // it works in its state directory
		links = []string{fmt.Sprintf("/proc/%d/cwd", p.PID)}
	}
	for _, link := range links {
		actual, _ := os.Readlink(link)
		want := actual
		if p.Name == "nfsdcld" {
			if filepath.Base(actual) != clientDatabase {
				continue
			}
			want = filepath.Join(a.paths.state("nfsdcld"), clientDatabase)
		}
		opened, openedErr := os.Stat(link)
		expected, expectedErr := os.Stat(want)
		if openedErr == nil && (expectedErr != nil || !os.SameFile(opened, expected)) {
			return actual
		}
	}
	return ""
}

// clientDatabase is the file in which nfsdcld records the clients that may reclaim their locks after a restart.
const clientDatabase = "main.sqlite"

// spawn starts a daemon in the foreground, unless one is running. It waits until ready accepts the daemon's open files,
// because an earlier request would get no answer.
func spawn(ctx context.Context, name string, ready func(files []string) bool, args ...string) error {
	if len(daemons(name)) > 0 {
		return nil
	}
	transcript, err := process.NewTranscript()
	if err != nil {
		return err
	}
	defer transcript.Close()
	pid, err := process.Spawn(ctx, process.Command{Path: tool(name), Args: args, Env: environment, Said: transcript, Service: true})
	if err != nil {
		return err
	}
	return retry.Until(ctx, pollInterval, func(context.Context) error {
		if ready(proc.Files(pid)) {
			return nil
		}
		_, alive := proc.Find(pid)
		reason := cmp.Or(transcript.Text(), "see the system log for the reason")
		if !alive {
			return retry.Final(fmt.Errorf("%s %s exited immediately: %s", name, strings.Join(args, " "), reason))
		}
		return fmt.Errorf("%s was started but is not ready: %s", name, reason)
	})
}

// pollInterval is the pause between two checks for something that takes milliseconds.
const pollInterval = 10 * time.Millisecond

// hasOpen returns a test for spawn that passes once a file with part in its name is open.
func hasOpen(part string) func([]string) bool {
	return func(files []string) bool {
		return slices.ContainsFunc(files, func(f string) bool { return strings.Contains(f, part) })
	}
}

// How long a daemon gets to exit after each signal. All its state is in files, so these are short.
const (
	termGrace = 3 * time.Second
	killGrace = 2 * time.Second
)

// stopDaemons stops the named daemons in order, and then the rest of the resource's systemd scope. With spareOthers, it leaves
// daemons that belong to other systemd services alone: the NFS client has an rpc.statd too.
func stopDaemons(ctx context.Context, spareOthers bool, names ...string) error {
	scope := process.ScopeOf(ctx)
	for _, name := range names {
		for _, p := range daemons(name) {
			if spareOthers && scope.Rival(p.PID) != "" {
				continue
			}
			if !endProcess(ctx, p.PID) {
				return fmt.Errorf("%s (process %d) did not exit", name, p.PID)
			}
		}
	}
	// rpcbind keeps running, because other programs may have registered with it.
	return scope.EndExcept(ctx, func(pid int) bool { return isNamed(pid, "rpcbind") })
}

func endProcess(ctx context.Context, pid int) (ended bool) {
	h, err := proc.Open(pid)
	if err != nil {
		return true
	}
	defer h.Close()
	return h.End(ctx, proc.Step{Signal: unix.SIGTERM, Grace: termGrace}, proc.Step{Signal: unix.SIGKILL, Grace: killGrace})
}

func (s server) stopOrder() []string {
	names := []string{"rpc.mountd", "nfsdcld", "rpc.idmapd"}
	if s.v3 {
		names = append(names, "sm-notify", "rpc.statd")
	}
	return names
}
