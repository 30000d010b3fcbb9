package substitute

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/retry"
	"systole/agents/support/process"
	"systole/resources"
)

// This file keeps a dead NFS server from blocking a failover. The standby must stop its substitutes before it can take
// the storage over, but every operation that touches their NFS mount would hang. So the server is probed by TCP first.

const (
	dialTimeout   = 500 * time.Millisecond
	probeInterval = 200 * time.Millisecond
	abortEvery    = 20 * time.Millisecond
	// attributeCache is for how long a mount with actimeo=1 may still show a replaced file.
	attributeCache = time.Second
	// changeTolerance is how long a start or a reload waits for a server that does not answer.
	changeTolerance = 5 * time.Second
	// monitorTolerance is how long monitors ignore such a server. It is more than a move of the storage takes.
	monitorTolerance = 30 * time.Second
)

// share is a substitute's NFS mount.
type share struct{ dir, server string }

// readMounts is replaced by tests, which cannot mount NFS.
var readMounts = mounts.Read

func (a Agent) shares() (all []share) {
	table, _ := readMounts() // without a mount table there are no shares, and the wrapped agent runs unguarded
	files, _ := filepath.Glob(filepath.Join(a.Dir, "*.json"))
	for _, file := range files {
		c, _ := readClaim(file)
		m, _ := table.At(c.Directory)
		if server, isNFS := m.NFSServer(); c.Directory != "" && isNFS {
			all = append(all, share{c.Directory, server.String()})
		}
	}
	return all
}

// silentShare returns a share whose server accepts no connection.
func (a Agent) silentShare(ctx context.Context) (share, bool) {
	dialer := net.Dialer{Timeout: dialTimeout}
	for _, s := range a.shares() {
		conn, err := dialer.DialContext(ctx, "tcp", s.server)
		if err != nil {
			return s, ctx.Err() == nil
		}
		conn.Close()
	}
	return share{}, false
}

// unlessSilent runs any operation but a stop, and probes the NFS server meanwhile. If the server is silent (accepts no
// connection), it returns without waiting for the wrapped agent, and cancels that agent's context.
func (a Agent) unlessSilent(ctx context.Context, op resources.Op) resources.Result {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if op.Action == resources.ActionReload && a.shares() != nil {
		retry.Sleep(ctx, attributeCache)
	}
	done := make(chan resources.Result, 1)
	begin := sync.OnceFunc(func() { go func() { done <- a.Watcher.Execute(ctx, op) }() })
	isStartOrReload := op.Action == resources.ActionStart || op.Action == resources.ActionReload
	for lastAnswer := time.Now(); !a.isExcused(op); {
		switch s, silent := a.silentShare(context.WithoutCancel(ctx)); {
		case !silent:
			lastAnswer = time.Now()
			os.Remove(a.silenceMark()) // mostly there is none
			begin()
		case !isStartOrReload || time.Since(lastAnswer) > changeTolerance:
			return s.blockedResult(op, a.silentFor())
		}
		select {
		case res := <-done:
			if !a.isExcused(op) {
				return res
			}
		case <-time.After(probeInterval):
		}
	}
	return resources.Result{}
}

// isExcused reports whether op is a recurring monitor while a gate is closed. The gate resource already reports that fault.
func (a Agent) isExcused(op resources.Op) bool {
	return op.Action == resources.ActionMonitor && !op.IsProbe() && a.Gates != nil && a.Gates.AnyClosed()
}

// silenceMark returns the path of a directory whose modification time is when the server stopped answering.
func (a Agent) silenceMark() string { return filepath.Join(a.Dir, "silent") }

func (a Agent) silentFor() time.Duration {
	_ = os.Mkdir(a.silenceMark(), 0o755) // it may exist
	mark, err := os.Stat(a.silenceMark())
	if err != nil {
		return monitorTolerance
	}
	return time.Since(mark.ModTime())
}

// blockedResult returns the result of an operation that cannot run, because the server has not answered for a time.
func (s share) blockedResult(op resources.Op, silence time.Duration) resources.Result {
	why := "it is waiting for the NFS server " + s.server + ", which does not answer"
	switch {
	case op.IsProbe(), op.Action == resources.ActionMonitor && silence < monitorTolerance:
		return resources.Result{}
	case op.Action == resources.ActionMonitor:
		return resources.Result{Code: resources.Degraded, Reason: why, Impact: resources.ImpactCutOff}
	}
	return resources.Result{Code: resources.ErrGeneric, Reason: why}
}

// stop runs the wrapped agent's stop, which decides the result. It first aborts what would hang on a dead NFS server.
func (a Agent) stop(ctx context.Context, op resources.Op) resources.Result {
	dir := claimOf(op).Directory
	if dir == "" {
		return a.stopServer(ctx, op)
	}
	if s, silent := a.silentShare(ctx); silent && s.dir == dir {
		s.unmount(unix.MNT_FORCE | unix.MNT_DETACH)
	}
	return a.Watcher.Execute(ctx, op)
}

// stopServer kills the server if its share is silent, or falls silent during the stop.
func (a Agent) stopServer(ctx context.Context, op resources.Op) resources.Result {
	stopping, stopped := context.WithCancel(ctx)
	done := make(chan resources.Result, 1)
	go func() {
		defer stopped()
		done <- a.Watcher.Execute(ctx, op)
	}()
	s, silent := a.awaitSilence(stopping)
	if !silent {
		return <-done
	}
	endAborting := s.keepAborting(ctx)
	defer endAborting()
	_ = process.Kill(stopping) // the agent finds what is left
	if res := <-done; !res.Failed(op) {
		return res
	}
	return a.Watcher.Execute(ctx, op) // the kill also hits the programs that the agent runs for its stop
}

// awaitSilence returns false if ctx ends first.
func (a Agent) awaitSilence(ctx context.Context) (share, bool) {
	s, silent := a.silentShare(ctx)
	for !silent && retry.Sleep(ctx, probeInterval) {
		s, silent = a.silentShare(ctx)
	}
	return s, silent
}

// keepAborting makes the mount's calls fail until end is called. Even a killed process waits for the server when it closes its files.
func (s share) keepAborting(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var aborting sync.WaitGroup
	aborting.Go(func() {
		for retry.Sleep(ctx, abortEvery) {
			s.unmount(unix.MNT_FORCE)
		}
	})
	return func() {
		cancel()
		aborting.Wait()
	}
}

// unmount never blocks, because it holds the mount open, and the kernel contacts the server only when the last user is
// gone. MNT_FORCE alone therefore just makes the pending calls fail.
func (s share) unmount(flags int) {
	user, err := unix.Open(s.dir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	_ = unix.Unmount(s.dir, flags) // the agent checks the result
	go unix.Close(user)
}
