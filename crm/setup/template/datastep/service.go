package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file has the lock that all steps of crm template service take, and the steps that start, stop or move a service.

// Service identifies a site of crm template service for a step on this machine.
type Service struct {
	Name string
	Node string // this machine
	// Attribute is the node attribute that marks a machine as prepared. It also names the lock file.
	Attribute string
	Group     string
	Volume    string // the resource that mounts the storage
	Disks     string // the clone of the mirror, if there is one
	Storage   Storage
}

// The directories on a service's storage.
const (
	filesDir    = "files"    // has each directory of the service under its full path
	incomingDir = "incoming" // has a copy until it is complete
)

func (s Service) onStorage(names ...string) string {
	return filepath.Join(s.Storage.Mount, filepath.Join(names...))
}

// topLevelResources returns the resources that start or stop the whole service.
func (s Service) topLevelResources() []string {
	if s.Storage.Kind == Mirrored {
		return []string{s.Group, s.Disks}
	}
	return []string{s.Group}
}

// lockPoll is how often a step tries the lock. A blocking flock could not be interrupted.
const lockPoll = 50 * time.Millisecond

// locked runs ops while holding the service's lock file. Child processes inherit the lock, so a new step waits for a cp that a
// killed command has left running. The scripts of release 1.2 take the same lock.
func (s Service) locked(ctx context.Context, h Host, ops ...operation) error {
	lock, err := os.OpenFile(h.systemPath("run", "systole-"+s.Attribute+".lock"), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer lock.Close()
	for {
		err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			h.lock = lock
			return h.inOrder(ctx, ops...)
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return &os.PathError{Op: "lock", Path: lock.Name(), Err: err}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lockPoll):
		}
	}
}

func (s Service) checkMounted(ctx context.Context, h Host) error {
	if mounted, err := h.isMounted(ctx, s.Storage.Mount); mounted || err != nil {
		return err
	}
	return fmt.Errorf("the storage of %s is not mounted on %s; see crm explain %s", s.Name, s.Node, s.Volume)
}

// firstMounted returns the first of the directories that is a mount point, or "".
func (h Host) firstMounted(ctx context.Context, dirs ...string) (string, error) {
	for _, dir := range dirs {
		if mounted, err := h.isMounted(ctx, dir); err != nil {
			return "", err
		} else if mounted {
			return dir, nil
		}
	}
	return "", nil
}

// Fetch starts a service, and moves it to this machine. It leaves no constraint behind.
type Fetch struct{ Service Service }

func (f Fetch) Run(ctx context.Context, h Host) error { return f.Service.locked(ctx, h, f.fetch) }

func (f Fetch) fetch(ctx context.Context, h Host) error {
	s := f.Service
	if err := h.Cluster.Start(ctx, s.topLevelResources()); err != nil {
		return err
	}
	if mounted, err := h.isMounted(ctx, s.Storage.Mount); mounted || err != nil {
		return err
	}
	move := func(ctx context.Context, h Host) error { return h.Cluster.Move(ctx, s.Group, s.Node) }
	clearMove := func(ctx context.Context, h Host) error { return h.Cluster.ClearMove(ctx, s.Group) }
	err := h.inOrder(ctx, move, s.checkMounted)
	return errors.Join(err, h.uninterrupted(ctx, clearMove))
}

// Pause stops all resources of a service except its storage, which must be mounted on this machine. [Resume] undoes it.
type Pause struct {
	Service Service
	First   string   // the resource that mounts the first of Dirs
	Dirs    []string // all directories that the cluster mounts for the service
}

func (p Pause) Run(ctx context.Context, h Host) error {
	stop := func(ctx context.Context, h Host) error { return h.Cluster.StopFrom(ctx, p.First) }
	return p.Service.locked(ctx, h, stop, p.Service.checkMounted, p.checkStopped)
}

func (p Pause) checkStopped(ctx context.Context, h Host) error {
	if dir, err := h.firstMounted(ctx, p.Dirs...); dir == "" {
		return err
	}
	return fmt.Errorf("%s has not stopped; see crm explain %s", p.Service.Name, p.First)
}

// Resume lets a service start again after a [Pause].
type Resume struct {
	Mounts []string // the resources that mounted its directories; some may be gone
}

func (r Resume) Run(ctx context.Context, h Host) error {
	return h.Cluster.ClearTargetRole(ctx, r.Mounts)
}
