package filesystem

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
	"systole/agents/support/process"
)

// This file runs all system calls that touch a file system or a device. They can hang while a server or a cable is
// missing, and then not even the signal KILL ends the process. So the agent's actions never make such calls themselves:
// they call inChild, which starts this program again as a child. If the child hangs, inChild leaves it behind and
// returns errHangs.

// ChildName is the value of the environment variable SYSTOLE_CHILD for the child.
const ChildName = "filesystem"

// unknownError is the child's exit status for an error that is not an errno.
const unknownError = 255

// inChild runs one of the verbs of work in a child process, and returns its output. A failed system call gives its errno.
func (a *Agent) inChild(ctx context.Context, args ...string) (string, error) {
	exit, err := process.Run(ctx, process.Command{Path: a.cfg.Self, Args: args, Env: []string{"SYSTOLE_CHILD=" + ChildName}})
	switch {
	case errors.Is(err, process.ErrStuck):
		return "", fmt.Errorf("%s: %w: %w", strings.Join(args, " "), errHangs, err)
	case err != nil:
		return "", fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	case exit.Killed:
		return "", fmt.Errorf("%s: %w", strings.Join(args, " "), errHangs)
	case exit.Code == 0:
		return strings.TrimSuffix(string(exit.Stdout), "\n"), nil
	case exit.Code < 0 || exit.Code == unknownError:
		return "", fmt.Errorf("%s: %s", strings.Join(args, " "), exit.Text())
	}
	return "", fmt.Errorf("%s: %w", strings.Join(args, " "), unix.Errno(exit.Code))
}

// errHangs means that the operation did not end in time.
var errHangs = errors.New("the operation hangs")

// Child is the main function of the child. agents.RunChild calls it. It returns the exit status.
func Child() int {
	err := errors.New("usage: the child process needs an operation name")
	if len(os.Args) > 2 {
		err = work(os.Args[1], os.Args[2:])
	}
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, err)
	if errno, ok := errors.AsType[syscall.Errno](err); ok && errno < unknownError {
		return int(errno)
	}
	return unknownError
}

func work(verb string, args []string) error {
	switch verb {
	case "unmount":
		return unmount(args)
	case "claim":
		return claim(args[0])
	case "locking":
		return printLocking(args[0])
	case "mkdir":
		return nofollow.MkdirAll(args[0], 0o755)
	case "reach":
		_, err := nofollow.Stat(args[0])
		return err
	case "realpath":
		path, err := filepath.EvalSymlinks(args[0])
		if err == nil {
			fmt.Println(path)
		}
		return err
	case "examine":
		return printShortage(args[0], args[len(args)-1])
	case "journal":
		return beginTransaction(args[0])
	case "read":
		return readSome(args[0])
	case "write":
		return writeTest(args[0], args[len(args)-1])
	}
	return fmt.Errorf("unknown child process operation %q", verb)
}

// unmount unmounts a directory. The first argument has the flags for umount2(2).
func unmount(args []string) error {
	flags, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	return unix.Unmount(args[len(args)-1], flags|unix.UMOUNT_NOFOLLOW)
}

// claim tests whether a block device is free: it opens the device exclusively. That fails with EBUSY while the
// device is mounted in any namespace of this kernel, or is part of another device. It also prints the [extFlags].
func claim(device string) error {
	f, err := os.OpenFile(device, os.O_RDONLY|unix.O_EXCL, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	block := make([]byte, superblockAt+superblockSize)
	if _, err := io.ReadFull(f, block); err != nil {
		return nil // too small for a file system
	}
	_, err = fmt.Println(readSuperblock(block[superblockAt:]))
	return err
}

// firstBytes is how much the read test reads from a device: 16 blocks of 4 KiB.
const firstBytes = 16 * 4096

// readSome reads the beginning of a device, without the page cache, or an entry of a directory.
func readSome(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.IsDir() {
		d, err := os.Open(path)
		if err != nil {
			return err
		}
		defer d.Close()
		if _, err = d.ReadDir(1); errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("cannot open %s: %w", path, err)
	}
	defer unix.Close(fd)
	buf, err := unix.Mmap(-1, 0, firstBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // aligned, as O_DIRECT wants it
	if err != nil {
		return err
	}
	if _, err := unix.Read(fd, buf); err != nil {
		return fmt.Errorf("cannot read %s: %w", path, err)
	}
	return nil
}

// createStatusFile creates the file for the write test, replacing any old one. If a user has put a link or anything else in the
// way, it creates a temporary, unlinked file in the mount point top instead: the file system works, so the monitor must not
// fail.
func createStatusFile(file, top string) (*os.File, error) {
	if obstructed(file, top) {
		file = filepath.Join(top, ".systole-"+rand.Text())
		defer nofollow.Remove(file)
	}
	if err := nofollow.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return nil, err
	}
	if err := nofollow.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return nofollow.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
}

func obstructed(file, top string) bool {
	for dir := filepath.Dir(file); len(dir) > len(top); dir = filepath.Dir(dir) {
		if info, err := os.Lstat(dir); err == nil && !info.IsDir() {
			return true
		}
	}
	info, err := os.Lstat(file)
	return err == nil && info.IsDir()
}

// writeTest writes a file below the top directory of a mount to the disk or server, and reads it back.
func writeTest(file, top string) error {
	want := fmt.Sprintf("%d %d\n", os.Getpid(), time.Now().UnixNano())
	f, err := createStatusFile(file, top)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteString(want); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, 0); err != nil {
		return err
	}
	if string(got) != want {
		return fmt.Errorf("%s: the text that was read back does not match what was written", file)
	}
	return nil
}
