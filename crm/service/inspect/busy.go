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

// This file has the lock between inspections and the steps of "crm template", which change the machine. Without it, an
// inspection could mistake a disk that is being formatted for one with data. Steps lock exclusively, and inspections take a shared lock.

const lockFile = ".lock"

// MarkBusy takes the lock in dir ([AnswersDir]) exclusively. Inspections report Busy until the result is closed.
func MarkBusy(ctx context.Context, dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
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

// withSharedLock calls collect, under the shared lock if that is free. It returns false if a step may have run meanwhile.
func withSharedLock(dir string, collect func()) bool {
	path := filepath.Join(dir, lockFile)
	f, err := os.Open(path)
	if err != nil { // usually the lock file does not exist, because no step has run yet
		collect()
		_, statErr := os.Stat(path)
		created := errors.Is(err, os.ErrNotExist) && statErr == nil // the first step has begun meanwhile
		return !created
	}
	defer f.Close()
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	collect()
	return !errors.Is(err, unix.EWOULDBLOCK)
}
