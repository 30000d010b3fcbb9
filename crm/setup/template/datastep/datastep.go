// Package datastep has the steps of a template that format, copy, move or delete data, or that change the cluster.
//
// A step is a struct of plain values. A template plans it as an [Action], and [Do] carries it out on this machine.
// The plan may be hours old by then, so each step checks again whatever it relies on. A step that has failed or was
// interrupted can be repeated. No step deletes data that a service may have written, and none holds a password.
package datastep

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Action is a step. Compare actions with reflect.DeepEqual, because == panics on those that contain slices.
type Action interface {
	// Run returns when the step's programs have exited and it has cleaned up, also after ctx has ended.
	Run(ctx context.Context, h Host) error
}

type Host struct {
	Cluster  Cluster
	Programs Programs
	// CopyAccounts carries out that step through the daemon.
	CopyAccounts func(context.Context, CopyAccounts) error
	// Root is put before the system's own paths, such as /etc/fstab, but not before those in a step. Only tests set it.
	Root string

	lock *os.File // the service's lock file, which child processes inherit; may be nil
}

// Cluster has the cluster operations that steps use. After an error, a change may or may not have been made.
type Cluster interface {
	// AnyNodeHas reports whether a permanent attribute has this value on some node.
	AnyNodeHas(ctx context.Context, attribute, value string) (bool, error)
	// MountPoints returns the directories on which the configured resources mount a file system.
	MountPoints(ctx context.Context) ([]string, error)
	Secret(ctx context.Context, resource, parameter string) (string, error)

	// Start, Stop and Move wait for the result.
	Start(ctx context.Context, resources []string) error
	Stop(ctx context.Context, resources []string) error
	Move(ctx context.Context, resource, node string) error
	// RequestStart does not wait. It fails if a resource does not exist.
	RequestStart(ctx context.Context, resources []string) error
	// ClearMove removes the constraint of a Move.
	ClearMove(ctx context.Context, resource string) error

	// StopFrom stops a member of a group and those after it, and waits for that.
	StopFrom(ctx context.Context, member string) error
	// ClearTargetRole undoes a StopFrom, so that the members may start again. It ignores members that do not exist.
	ClearTargetRole(ctx context.Context, members []string) error

	// Delete removes stopped resources in one commit.
	Delete(ctx context.Context, resources []string) error

	SetProperty(ctx context.Context, name, value string) error
	// SetAttribute and DeleteAttribute change a permanent attribute of a node. The latter waits for what then stops or moves.
	SetAttribute(ctx context.Context, node, name, value string) error
	DeleteAttribute(ctx context.Context, node, name string) error
}

// Do carries out a step with the umask 022, which it sets for the whole process.
func Do(ctx context.Context, a Action, h Host) error {
	previous := syscall.Umask(0o022)
	defer syscall.Umask(previous)
	return a.Run(ctx, h)
}

// operation is one part of a step. Steps are built by passing operations to [Host.inOrder].
type operation func(context.Context, Host) error

// inOrder runs ops until one fails or ctx is canceled.
func (h Host) inOrder(ctx context.Context, ops ...operation) error {
	for _, p := range ops {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := p(ctx, h); err != nil {
			return err
		}
	}
	return nil
}

// cleanupTimeout limits the work after an interrupt, in case the cluster or a file server does not answer.
const cleanupTimeout = 5 * time.Minute

// uninterrupted runs p with a context that outlives the cancellation of ctx by cleanupTimeout. It is for cleanups and critical
// sections, which must finish even after Ctrl-C.
func (h Host) uninterrupted(ctx context.Context, p operation) error {
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(cleanupTimeout):
			cancel()
		case <-extended.Done():
		}
	})
	defer stop()
	return p(extended, h)
}

func (h Host) systemPath(names ...string) string {
	return filepath.Join("/", h.Root, filepath.Join(names...))
}

// exists reports whether a path exists, even as a dangling link. A path that cannot be examined is an error.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
