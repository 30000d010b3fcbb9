package gfs2

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// This file has the programs that run in the nodes. They are this test's own binary, called by the name "inside".

const (
	insideName = "inside"
	mountPoint = "/srv/shared"
	// pause keeps the writers from using up the processors.
	pause = 200 * time.Millisecond
)

var programs = map[string]func() error{"write": write, "count": count, "read": read, "lock": lock, "die": die}

// content is that of a file, made from its name. It is too large for the inode.
func content(name string) string { return strings.Repeat(name+"\n", 5000/len(name)) }

// write makes files in the directory that all nodes share, and prints the name of each when it is on the disk.
func write() error {
	dir, err := os.Open(mountPoint + "/files")
	for ; err == nil; time.Sleep(pause) {
		name := fmt.Sprintf("%s-%d", os.Args[2], time.Now().UnixNano())
		var f *os.File
		if f, err = os.Create(filepath.Join(dir.Name(), name)); err == nil {
			_, err = f.WriteString(content(name))
			if err = errors.Join(err, f.Sync(), f.Close(), dir.Sync()); err == nil {
				fmt.Println("stored", name)
			}
		}
	}
	return err
}

// read checks the files whose names are its input.
func read() error {
	names, err := io.ReadAll(os.Stdin)
	for name := range strings.FieldsSeq(string(names)) {
		if text, bad := os.ReadFile(mountPoint + "/files/" + name); bad != nil || string(text) != content(name) {
			err = errors.Join(err, fmt.Errorf("%s has %d bytes (%v)", name, len(text), bad))
		}
	}
	return err
}

// count draws numbers from a file under a POSIX lock, and prints each when it is on the disk.
func count() error {
	f, err := os.OpenFile(mountPoint+"/counter", os.O_RDWR, 0)
	for ; err == nil; time.Sleep(pause) {
		if err = fcntl(f, unix.F_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
			break
		}
		text := make([]byte, 10)
		if _, err = f.ReadAt(text, 0); err != nil {
			break
		}
		n, _ := strconv.Atoi(string(text))
		time.Sleep(pause / 4) // for another node to read the same, if it can
		_, err = f.WriteAt(fmt.Appendf(nil, "%010d", n+1), 0)
		if err = errors.Join(err, f.Sync()); err == nil {
			fmt.Println("drawn", n+1)
			err = fcntl(f, unix.F_SETLK, &unix.Flock_t{Type: unix.F_UNLCK})
		}
	}
	return err
}

func fcntl(f *os.File, command int, l *unix.Flock_t) (err error) {
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.FcntlFlock(f.Fd(), command, l)
	}
	return err
}

// lock takes ten bytes from an offset on: "try" does not wait, "hold" waits and keeps them, "test" only asks.
func lock() error {
	f, err := os.OpenFile(mountPoint+"/locked", os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	l := unix.Flock_t{Type: unix.F_WRLCK, Len: 10}
	l.Start, _ = strconv.ParseInt(os.Args[3], 10, 64)
	how := map[string]int{"try": unix.F_SETLK, "hold": unix.F_SETLKW, "test": unix.F_GETLK}[os.Args[2]]
	switch err := fcntl(f, how, &l); {
	case err != nil:
		fmt.Println(unix.ErrnoName(err.(unix.Errno)))
	case how == unix.F_GETLK && l.Type == unix.F_UNLCK:
		fmt.Println("free")
	case how == unix.F_GETLK:
		fmt.Printf("taken %d+%d\n", l.Start, l.Len)
	default:
		fmt.Println("granted")
	}
	if how == unix.F_SETLKW {
		time.Sleep(time.Hour)
	}
	return nil
}

// die switches the machine off as soon as its kernel has begun the next recovery.
func die() error {
	fmt.Println("armed")
	for stopped := false; ; time.Sleep(5 * time.Millisecond) {
		status, err := os.ReadFile("/sys/kernel/dlm/shared/recover_status")
		switch {
		case os.IsNotExist(err), string(status) == "0\n":
			stopped = true
		case err != nil:
			return err
		case stopped:
			fmt.Printf("dies at %s", status)
			return unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
		}
	}
}
