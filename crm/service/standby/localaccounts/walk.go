package localaccounts

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file walks a directory, and collects the numbers of the owners. It reads no file's contents.

// walk is a directory, and how many levels below it are searched; negative for all.
type walk struct {
	Dir    string
	Levels int
}

// owners are the numbers that own files, or appear in their ACLs.
type owners struct {
	UIDs, GIDs map[uint32]bool
	Files      int
}

func (w walk) run() (owners, error) {
	found := owners{UIDs: map[uint32]bool{}, GIDs: map[uint32]bool{}}
	top, err := filepath.EvalSymlinks(w.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	before, err := os.Stat(w.Dir)
	if err != nil {
		return found, err
	}
	if err := found.add(top, before.Sys().(*syscall.Stat_t).Dev, w.Levels); err != nil {
		return found, err
	}
	if after, err := os.Stat(w.Dir); err != nil || !os.SameFile(before, after) {
		return found, errors.New("it was unmounted or replaced meanwhile")
	}
	return found, nil
}

// add notes a path, and what is below it on the same device.
func (o *owners) add(path string, device uint64, levels int) error {
	var st syscall.Stat_t
	if err := syscall.Lstat(path, &st); err != nil {
		return unlessHarmless(&fs.PathError{Op: "stat", Path: path, Err: err})
	}
	o.Files++
	o.UIDs[st.Uid], o.GIDs[st.Gid] = true, true
	o.addACL(path, "system.posix_acl_access")
	if st.Mode&syscall.S_IFMT != syscall.S_IFDIR || st.Dev != device || levels == 0 {
		return nil
	}
	o.addACL(path, "system.posix_acl_default")
	children, err := os.ReadDir(path)
	for _, child := range children {
		if err := o.add(path+"/"+child.Name(), device, levels-1); err != nil {
			return err
		}
	}
	return unlessHarmless(err)
}

// unlessHarmless drops the errors that the running service or its users can cause: a file that is gone, a path that is
// too long, and a directory that a FUSE or NFS server hides from root.
func unlessHarmless(err error) error {
	for _, harmless := range []error{fs.ErrNotExist, fs.ErrPermission, syscall.ENOTDIR, syscall.ENAMETOOLONG} {
		if errors.Is(err, harmless) {
			return nil
		}
	}
	return err
}

func (o *owners) addACL(path, attribute string) {
	if size, _ := unix.Lgetxattr(path, attribute, nil); size > 0 {
		acl := make([]byte, size)
		size, _ = unix.Lgetxattr(path, attribute, acl)
		o.addACLEntries(acl[:max(size, 0)])
	}
}

// addACLEntries adds the named users and groups of a POSIX ACL, in the kernel's xattr format.
func (o *owners) addACLEntries(acl []byte) {
	const header, entry, namedUser, namedGroup = 4, 8, 0x02, 0x08
	for at := header; at+entry <= len(acl); at += entry {
		id := binary.LittleEndian.Uint32(acl[at+4:])
		switch binary.LittleEndian.Uint16(acl[at:]) {
		case namedUser:
			o.UIDs[id] = true
		case namedGroup:
			o.GIDs[id] = true
		}
	}
}
