package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// This file opens a machine's own directory beneath a mount point. aside.go moves outdated files out of it while the
// cluster runs, and must never touch the files that the cluster mounts on top.

// beneath gives access to a local directory and its siblings, regardless of what is mounted on it now or later.
// Ordinary paths would lead to the service's real data as soon as the cluster mounts the storage.
type beneath struct {
	dir             string // the ordinary path
	parentFD, dirFD int
}

// openBeneath opens a directory through a private copy of its parent's mount, which lacks the mounts below it.
// The caller must close the result.
func openBeneath(dir string) (beneath, error) {
	parent := filepath.Dir(dir)
	parentFD, err := unix.OpenTree(unix.AT_FDCWD, parent, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil { // before Linux 5.2, or in some containers; then only a directory without a mount can be opened
		parentFD, err = unix.Open(parent, unix.O_PATH|unix.O_CLOEXEC, 0)
	}
	if err != nil {
		return beneath{}, &os.PathError{Op: "open", Path: parent, Err: err}
	}
	dirFD, err := unix.Openat(parentFD, filepath.Base(dir), unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		unix.Close(parentFD)
		return beneath{}, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	b := beneath{dir, parentFD, dirFD}
	// A directory that is not on its parent's mount is the mounted one. If that is unknown, it may be.
	if id := mountID(dirFD); id == "" || id != mountID(parentFD) {
		b.close()
		return beneath{}, fmt.Errorf("this machine's own %s is hidden by a mount; "+
			"move the service to the other machine", dir)
	}
	return b, nil
}

// mountID returns the kernel's number for the mount that an open file is on, or "" if that is unknown.
func mountID(fd int) string {
	info, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", fd))
	_, rest, _ := strings.Cut(string(info), "mnt_id:")
	id, _, _ := strings.Cut(rest, "\n")
	return id
}

func (b beneath) close() {
	unix.Close(b.dirFD)
	unix.Close(b.parentFD)
}

// pathOf returns a path for an open directory that child processes can use too. The slash makes lstat follow the link.
func pathOf(fd int) string { return fmt.Sprintf("/proc/%d/fd/%d/", os.Getpid(), fd) }

// self returns a path of the directory itself. It ends with a slash, so a name can be appended.
func (b beneath) self() string { return pathOf(b.dirFD) }

// sibling returns a path of the file beside the directory whose name has this suffix.
func (b beneath) sibling(suffix string) string {
	return pathOf(b.parentFD) + filepath.Base(b.dir) + suffix
}

// followLinks returns a path of the file to which an entry of the directory leads, which is the entry itself unless it
// is a symbolic link. [filepath.EvalSymlinks] would return an ordinary path, which may lead to the mounted files.
func (b beneath) followLinks(name string) string {
	const maxLinks = 40 // the kernel's limit; opening the result reports a loop
	path := b.self() + name
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil { // it is no link, or opening it fails too
			break
		}
		linkDir, _ := filepath.Split(path)
		switch inside, isInside := strings.CutPrefix(target, b.dir+"/"); {
		case isInside:
			path = b.self() + inside
		case filepath.IsAbs(target):
			path = target
		default:
			path = linkDir + target
		}
	}
	return path
}

// withOrdinaryPaths replaces the paths in /proc by the ordinary ones in an error's text.
func (b beneath) withOrdinaryPaths(err error) error {
	if err == nil {
		return nil
	}
	ordinary := strings.NewReplacer(b.self()+"/", b.dir+"/", b.self(), b.dir+"/", b.sibling(""), b.dir)
	return errors.New(ordinary.Replace(err.Error()))
}

// move renames a file or a directory. One that is in the way gets a numbered suffix.
func (h Host) move(ctx context.Context, from, to string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE) == nil {
		return nil
	}
	return h.run(ctx, "mv", "-T", "--backup=numbered", from, to) // unlike rename(2), mv works on overlayfs
}
