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

// This file keeps inspections and a template's steps apart. To the other machine, a disk that is being formatted would look like one with
// somebody's data. Steps hold a lock alone, and inspections share it. The lock ends with its process.

const lockFile = ".lock"

// MarkBusy waits for inspections and for other steps. Until the result is closed, the machine is reported as busy. dir is [AnswersDir].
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

// withSharedLock calls look, and says whether no step ran meanwhile.
func withSharedLock(dir string, collect func()) bool {
	path := filepath.Join(dir, lockFile)
	f, err := os.Open(path)
	if err != nil {
		collect()
		_, missing := os.Stat(path)
		created := errors.Is(err, os.ErrNotExist) && missing == nil
		return !created
	}
	defer f.Close()
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	collect()
	return !errors.Is(err, unix.EWOULDBLOCK)
}
