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

// This file has the lock that "crm template" holds while its steps change a machine. An inspection tries a shared lock, and
// reports [Machine.Busy]. Without it, a plan could mistake a disk that is being formatted for one with data.

const stepLock = ".lock"

// HoldStepLock takes the lock in dir ([AnswersDir]) exclusively, until the result is closed.
func HoldStepLock(ctx context.Context, dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock := flock.New(filepath.Join(dir, stepLock))
	if _, err := lock.TryLockContext(ctx, 50*time.Millisecond); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return lock, nil
}

// whileShared calls collect, under the shared lock if that is free. It returns false if the lock may have been held
// meanwhile.
func whileShared(dir string, collect func()) bool {
	path := filepath.Join(dir, stepLock)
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
