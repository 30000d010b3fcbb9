package inspect

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file has the locks by which an inspection sees what "crm template" is doing on a machine. The command holds
// them exclusively, and inspections try a shared lock.

// Lock is the name of a lock file.
type Lock string

const (
	// StepLock is held while steps change the machine, and is reported as [Machine.Busy]. Without it, an inspection
	// could mistake a disk that is being formatted for one with data.
	StepLock Lock = ".lock"
	// CommandLock is held by a command that works on all machines, or wants to. See [Machine.HasCommand].
	CommandLock Lock = ".command"
	// JobLock is held by a job that works here for a command on another machine. See [Machine.HasJob].
	JobLock Lock = ".job"
)

// Hold takes the lock in dir ([AnswersDir]) exclusively, until the result is closed.
func (l Lock) Hold(ctx context.Context, dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, string(l)), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errors.Join(err, f.Close())
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(context.Cause(ctx), f.Close())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// IsHeld reports whether a process holds the lock in dir.
func (l Lock) IsHeld(dir string) bool { return !l.whileShared(dir, func() {}) }

// whileShared calls collect, under the shared lock if that is free. It returns false if the lock may have been held
// meanwhile.
func (l Lock) whileShared(dir string, collect func()) bool {
	path := filepath.Join(dir, string(l))
	f, err := os.Open(path)
	if err != nil { // usually the lock file does not exist, because nobody has held it yet
		collect()
		_, statErr := os.Stat(path)
		created := errors.Is(err, os.ErrNotExist) && statErr == nil // the first holder has begun meanwhile
		return !created
	}
	defer f.Close()
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	collect()
	return !errors.Is(err, unix.EWOULDBLOCK)
}
