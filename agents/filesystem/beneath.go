package filesystem

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/proc"
)

// This file finds servers that use the local files hidden beneath a mount point. Once something is mounted there, each
// file that such a server opens by its path is on the mounted file system, which the server would damage.

// Servers selects the processes to search. All others, such as an administrator's shell, are left alone.
type Servers struct {
	Units []string
	// Program reports whether a process name is a server's. If it is nil, only the processes of the systemd Units are read.
	Program func(name string) bool
}

// Beneath is what [LookBeneath] has found.
type Beneath struct {
	Mounted bool // something is mounted on the directory
	found   []proc.Process
}

// resolveTimeout bounds the lookup of a path, which may hang in a file system whose server is gone.
const resolveTimeout = 2 * time.Second

// LookBeneath finds the servers that use local files below dir, whether or not something is mounted on it. After an
// error, the caller must assume that there may be some.
func LookBeneath(ctx context.Context, dir string, servers Servers) (b Beneath, err error) {
	table, err := mounts.Read()
	if err != nil {
		return b, err
	}
	real := dir
	if _, mounted := table.At(dir); !mounted {
		real, err = resolve(ctx, dir)
	}
	if real != "" {
		_, b.Mounted = table.At(real)
		b.found, err = unlessDone(ctx, func() []proc.Process { return servers.beneath(ctx, table, real) })
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return Beneath{}, fmt.Errorf("cannot list the processes that use %s: %w", dir, err)
	}
	return b, nil
}

// resolve returns dir with its symbolic links resolved, or "" if it does not exist.
func resolve(ctx context.Context, dir string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	return unlessDone(ctx, func() string {
		real, _ := filepath.EvalSymlinks(dir)
		return real
	})
}

// unlessDone returns the result of query, or ctx's error if that comes first. A query that hangs in the kernel is abandoned.
func unlessDone[T any](ctx context.Context, query func() T) (found T, err error) {
	answer := make(chan T, 1)
	go func() { answer <- query() }()
	select {
	case found = <-answer:
		return found, nil
	case <-ctx.Done():
		return found, ctx.Err()
	}
}

// beneath returns the servers that use the files beneath dir, with all other processes of their units; nil if ctx ends.
func (s Servers) beneath(ctx context.Context, table mounts.Table, dir string) []proc.Process {
	units, _ := proc.Systemd()
	var affectedUnits []string // killed entirely: surviving processes would shut down cleanly, and write files
	var found []int
	members := units.Members(s.Units...)
	candidates := slices.Values(members)
	if s.Program != nil {
		candidates = proc.All()
	}
	for pid := range candidates {
		if ctx.Err() != nil {
			return nil
		}
		_, inUnit := slices.BinarySearch(members, pid)
		isServer := inUnit || s.Program(proc.Name(pid)) && proc.OutsideContainers(pid)
		if !isServer || !table.Beneath(pid, dir) {
			continue
		}
		found = append(found, pid)
		if inUnit {
			affectedUnits = append(affectedUnits, units.Of(pid))
		}
	}
	return proc.Living(append(units.Members(affectedUnits...), found...))
}

// Server names one of the processes; "" if there are none.
func (b Beneath) Server() string {
	if len(b.found) == 0 {
		return ""
	}
	return proc.Describe(b.found[0])
}

// Kill ends the processes. All are stopped first, so that none reacts to the end of another.
func (b Beneath) Kill(ctx context.Context) error {
	var errs []error
	handles := map[proc.Process]*proc.Handle{}
	for _, p := range b.found {
		switch h, err := proc.Open(p.PID); {
		case err == nil:
			defer h.Close()
			handles[p] = h
			_ = h.Signal(unix.SIGSTOP) // the wait below reports a process that survives
		case !errors.Is(err, unix.ESRCH):
			errs = append(errs, err)
		}
	}
	for _, h := range handles {
		_ = h.Signal(unix.SIGKILL)
	}
	for p, h := range handles {
		if !h.Wait(ctx) {
			errs = append(errs, fmt.Errorf("%s cannot be killed", proc.Describe(p)))
		}
	}
	return errors.Join(errs...)
}
