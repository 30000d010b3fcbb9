package filesystem

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/ocferr"
)

// This file finds and repairs the errors that the kernel has recorded in an ext file system.

// The superblock of the ext family (Linux, Documentation/filesystems/ext4/super.rst).
const (
	superblockAt   = 1024
	superblockSize = 0x198
	magicAt        = 0x38
	magic          = 0xef53
	stateAt        = 0x3a
	stateErrors    = 0x2
	incompatAt     = 0x60
	incompatMMP    = 0x100
	errorCountAt   = 0x194
)

// extFlags are what a start must know about a superblock. Any other file system has none.
type extFlags int

const (
	// multiMountProtected makes the kernel refuse a mount while another node has the file system mounted.
	multiMountProtected extFlags = 1 << iota
	errorsRecorded
)

func readSuperblock(b []byte) (flags extFlags) {
	le := binary.LittleEndian
	if len(b) < superblockSize || le.Uint16(b[magicAt:]) != magic {
		return 0
	}
	if le.Uint32(b[incompatAt:])&incompatMMP != 0 {
		flags |= multiMountProtected
	}
	if le.Uint16(b[stateAt:])&stateErrors != 0 || le.Uint32(b[errorCountAt:]) != 0 {
		flags |= errorsRecorded
	}
	return flags
}

// repair runs e2fsck for at most half of the remaining time. The caller mounts the file system whatever the outcome: it was in
// use until now, and the monitor reports the errors that remain.
func (a *Agent) repair(ctx context.Context, device string) {
	if end, bounded := ctx.Deadline(); bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/2)
		defer cancel()
	}
	exit, err := run(ctx, "e2fsck", "-f", "-p", device)
	a.cfg.Log.Warn("ran e2fsck, because the file system has recorded errors",
		"device", device, "rc", exit.Code, "reason", exit.Text(), "err", err)
}

// checkJournal fails if the kernel has aborted the journal of an ext file system after an error. It then refuses all writes,
// but some kernels, such as Debian 12's, go on listing it as read-write.
func (a *Agent) checkJournal(ctx context.Context, dir string) error {
	ctx, cancel := withExamineTimeout(ctx)
	defer cancel()
	if _, err := a.inChild(ctx, "journal", dir); errors.Is(err, unix.EROFS) || errors.Is(err, unix.EIO) {
		return fmt.Errorf(`the file system on %s has failed: it refuses all writes after an error; see "journalctl -k"`, dir)
	}
	return nil
}

// beginTransaction needs the journal, but changes nothing: it removes an attribute that does not exist.
func beginTransaction(dir string) error { return unix.Removexattr(dir, absentAttribute) }

// recordedErrors warns if the kernel has counted errors in an ext file system since the last e2fsck. It skips bind mounts.
func (c config) recordedErrors(m mounts.Mount, resource string) error {
	if c.kind() != onBlock || !strings.HasPrefix(m.Type, "ext") {
		return nil
	}
	device, _ := os.Readlink("/sys/dev/block/" + m.Dev)
	count, err := os.ReadFile(filepath.Join("/sys/fs/ext4", filepath.Base(device), "errors_count"))
	if err != nil || strings.TrimSpace(string(count)) == "0" {
		return nil
	}
	return ocferr.NeedsAdminf(`the kernel has recorded errors in the file system %s; see "journalctl -k", then run `+
		`"crm resource restart %s" to check it. If this warning stays, stop the resource and run "e2fsck -f %s"`,
		c.dir, resource, m.Source)
}
