package inspect

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"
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
	lock := flock.New(filepath.Join(dir, string(l)))
	if _, err := lock.TryLockContext(ctx, 50*time.Millisecond); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return lock, nil
}

// IsHeld reports whether a process holds the lock in dir.
func (l Lock) IsHeld(dir string) bool { return !l.whileShared(dir, func() {}) }

// whileShared calls collect, under the shared lock if that is free. It returns false if the lock may have been held
// meanwhile.
func (l Lock) whileShared(dir string, collect func()) bool {
	path := filepath.Join(dir, string(l))
	lock := flock.New(path, flock.SetFlag(os.O_RDONLY)) // an inspection creates no file
	isFree, err := lock.TryRLock()
	defer lock.Close()
	collect()
	if err != nil { // usually the lock file does not exist, because nobody has held it yet
		_, statErr := os.Stat(path)
		created := errors.Is(err, os.ErrNotExist) && statErr == nil // the first holder has begun meanwhile
		return !created
	}
	return isFree
}
