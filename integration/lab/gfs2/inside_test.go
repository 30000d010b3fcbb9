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
	// These files steer a node's writers until it reboots: they create no more files, and they do not pause.
	doomedMark = "/run/doomed"
	hurryMark  = "/run/hurry"
)

var programs = map[string]func() error{"write": write, "count": count, "read": read, "lock": lock, "die": die}

// content is that of a record, made from its name. It is too large for the inode.
func content(name string) string { return strings.Repeat(name+"\n", 5000/len(name)) }

// write stores records in the directory that all nodes share, and prints the name of each when it is on the disk. A record gets a new
// file. Once the node is doomed, it is appended to the last file instead, and its name is a hard link. The name ends with the offset.
func write() error {
	if err := os.Chdir(mountPoint + "/files"); err != nil {
		return err
	}
	var file string
	var offset int
	for {
		appends := file != "" && exists(doomedMark)
		if !appends {
			offset = 0
		}
		name := fmt.Sprintf("%s-%d@%d", os.Args[2], time.Now().UnixNano(), offset)
		if !appends {
			file = name
		} else if err := os.Link(file, name); err != nil {
			return err
		}
		if err := store(name); err != nil {
			return err
		}
		offset += len(content(name))
		fmt.Println("stored", name)
		if appends {
			fmt.Println("appended", name)
		}
		if !exists(hurryMark) {
			time.Sleep(pause)
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// store appends a record to the file of its name, and syncs the file and the directory.
func store(name string) error {
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content(name))
	return errors.Join(err, f.Sync(), f.Close(), dir.Sync())
}

// read checks the records whose names are its input.
func read() error {
	names, err := io.ReadAll(os.Stdin)
	for name := range strings.FieldsSeq(string(names)) {
		err = errors.Join(err, checkRecord(name))
	}
	return err
}

func checkRecord(name string) error {
	_, digits, _ := strings.Cut(name, "@")
	offset, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return err
	}
	f, err := os.Open(mountPoint + "/files/" + name)
	if err != nil {
		return err
	}
	defer f.Close()
	text := make([]byte, len(content(name)))
	n, err := f.ReadAt(text, offset)
	if string(text) != content(name) {
		return fmt.Errorf("%s is wrong, and has %d bytes (%v)", name, n, err)
	}
	return nil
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
