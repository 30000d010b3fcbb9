package nofollow

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// This file resolves a path one component at a time. It checks descriptors, never names, so nothing can be swapped
// after the check.

const (
	maxLinks      = 40 // as in the kernel
	traverseFlags = unix.O_PATH | unix.O_DIRECTORY
)

// walk is the resolution of one path.
type walk struct {
	perm  uint32 // for a file that is created
	links int    // symbolic links followed so far
}

func (w *walk) open(from int, path string, flags int) (int, error) {
	slash := strings.LastIndexByte(path, '/')
	if slash < 0 || path == "/" {
		return w.step(from, path, flags)
	}
	dir, err := w.open(from, cmp.Or(path[:slash], "/"), traverseFlags)
	if err != nil {
		return -1, err
	}
	defer unix.Close(dir)
	return w.step(dir, cmp.Or(path[slash+1:], "."), flags)
}

// step opens one entry of a directory.
func (w *walk) step(dir int, name string, flags int) (int, error) {
	entry, err := w.openat(dir, name, unix.O_PATH|unix.O_NOFOLLOW)
	if err != nil {
		return w.openat(dir, name, flags|unix.O_NOFOLLOW)
	}
	defer unix.Close(entry)
	link, err := stat(entry)
	follows := err == nil && link.Mode&unix.S_IFMT == unix.S_IFLNK && flags&(unix.O_NOFOLLOW|unix.O_EXCL) == 0
	switch {
	case !follows:
		return w.openat(dir, name, flags|unix.O_NOFOLLOW)
	case inProc(entry): // the text of such a link need not be a path
		return w.openat(dir, name, flags)
	case w.links == maxLinks:
		return -1, unix.ELOOP
	}
	w.links++
	parent, err1 := stat(dir)
	target, err2 := readLink(entry)
	if err := errors.Join(err1, err2); err != nil {
		return -1, err
	}
	if onlyRootCanLink(parent, link) {
		return w.open(dir, target, flags)
	}
	return w.openHarmless(dir, name, link, target, flags)
}

// openHarmless opens the target of a link that another user may have planted, but only if harmless accepts it.
func (w *walk) openHarmless(dir int, name string, link unix.Stat_t, target string, flags int) (int, error) {
	refusal := fmt.Errorf("%s is %w", name, ErrLink)
	end, err := w.open(dir, target, unix.O_PATH)
	if errors.Is(err, unix.ENOENT) && flags&unix.O_CREAT != 0 {
		return -1, refusal
	}
	if err != nil {
		return -1, err
	}
	defer unix.Close(end)
	if reached, err := stat(end); err != nil || !harmless(link, reached) {
		return -1, refusal
	}
	return w.openat(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", end), flags)
}

// onlyRootCanLink reports whether only root (or this process's user) can have put the link into the directory.
func onlyRootCanLink(dir, link unix.Stat_t) bool {
	shared := dir.Mode&(unix.S_IWGRP|unix.S_IWOTH) != 0
	stickyAndOurs := dir.Mode&unix.S_ISVTX != 0 && trusted(link.Uid)
	return trusted(dir.Uid) && (!shared || stickyAndOurs)
}

// harmless reports whether a link gains its owner nothing: it is root's link to a directory, or leads to the owner's
// own file.
func harmless(link, target unix.Stat_t) bool {
	if trusted(link.Uid) {
		return target.Mode&unix.S_IFMT == unix.S_IFDIR
	}
	return link.Uid == target.Uid
}

// trusted is true for root and this process's user. In a user namespace, root is known by owning "/".
func trusted(uid uint32) bool {
	if uid == 0 || int(uid) == os.Geteuid() {
		return true
	}
	var top unix.Stat_t
	return unix.Stat("/", &top) == nil && top.Uid == uid
}

func (w *walk) openat(dir int, name string, flags int) (int, error) {
	for {
		fd, err := unix.Openat(dir, name, flags|unix.O_CLOEXEC, w.perm)
		if !errors.Is(err, unix.EINTR) {
			return fd, err
		}
	}
}

func stat(fd int) (st unix.Stat_t, err error) {
	err = unix.Fstatat(fd, "", &st, unix.AT_EMPTY_PATH)
	return st, err
}

func readLink(fd int) (string, error) {
	text := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(fd, "", text)
	return string(text[:max(n, 0)]), err
}

func inProc(fd int) bool {
	var mount unix.Statfs_t
	return unix.Fstatfs(fd, &mount) == nil && mount.Type == unix.PROC_SUPER_MAGIC
}
