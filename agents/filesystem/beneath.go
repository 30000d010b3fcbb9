package filesystem

import (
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

// This file finds servers that work on the local files beneath a mount point. Once something is mounted there, each file that
// such a server opens by its path is on the other file system, and it damages that.

// Servers says which processes count. All others, such as an administrator's shell, are left alone.
type Servers struct {
	Units   []string
	Program func(name string) bool
}

// Beneath is what [LookBeneath] has found.
type Beneath struct {
	Mounted bool
	found   []proc.Process
}

// lookWithin bounds a look, which may hang in a file system whose server is gone.
const lookWithin = 2 * time.Second

// LookBeneath looks for servers beneath a directory, whether or not something is mounted on it.
func LookBeneath(ctx context.Context, dir string, servers Servers) (Beneath, error) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	table, err := mounts.Read()
	if err != nil {
		return Beneath{}, err
	}
	answer := make(chan Beneath, 1)
	go func() { answer <- servers.beneath(table, dir) }()
	select {
	case b := <-answer:
		return b, nil
	case <-ctx.Done():
		return Beneath{}, fmt.Errorf("cannot list the processes that use %s: %w", dir, ctx.Err())
	}
}

func (s Servers) beneath(table mounts.Table, dir string) (b Beneath) {
	if _, b.Mounted = table.At(dir); !b.Mounted {
		real, err := filepath.EvalSymlinks(dir)
		if err != nil {
			return b
		}
		dir = real
		_, b.Mounted = table.At(dir)
	}
	units, _ := proc.Systemd()
	inUnit := func(pid int, names []string) bool { return len(names) > 0 && slices.Contains(names, units.Of(pid)) }
	b.found = proc.Select(func(pid int) bool {
		isServer := inUnit(pid, s.Units) || s.Program(proc.Name(pid)) && proc.Beside(pid)
		return isServer && table.Beneath(pid, dir)
	})
	var whole []string // the rest of a unit would shut down in good order, and write
	for _, p := range b.found {
		if inUnit(p.PID, s.Units) {
			whole = append(whole, units.Of(p.PID))
		}
	}
	if whole != nil {
		b.found = append(proc.Select(func(pid int) bool { return inUnit(pid, whole) }), b.found...)
	}
	return b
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
			_ = h.Signal(unix.SIGSTOP) // what counts is its end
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
