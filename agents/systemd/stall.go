package systemd

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// This file distinguishes a hung server from one that waits for a stalled disk, for example to write its access log.

// stalledAfter is far more than a working disk needs for one write.
const stalledAfter = 250 * time.Millisecond

// outlastStall does a test write to the disk with the cluster's state, and waits for it. It returns true if the write was slow
// but succeeded, which means that a disk stall has just ended. The wait delays no recovery, because the cluster could not
// record one during the stall. Other storage, such as a hung NFS mount, is not considered.
func (c Config) outlastStall(ctx context.Context) bool {
	if c.WriteDisk == nil {
		return false
	}
	began := time.Now()
	written := make(chan error, 1)
	go func() { written <- c.WriteDisk() }() // a write cannot be interrupted
	select {
	case err := <-written:
		return err == nil && time.Since(began) >= stalledAfter
	case <-ctx.Done():
		return false
	}
}

// DiskWriter returns a [Config.WriteDisk] for the disk of a directory. It leaves no file behind.
func DiskWriter(dir string) func() error {
	return func() error {
		file, err := os.OpenFile(dir, unix.O_TMPFILE|os.O_WRONLY|os.O_SYNC, 0o600)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = file.WriteString("\n")
		return err
	}
}
