package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"systole/agents/support/nofollow"
)

// This file provides the directories for the server's socket, pid file and error log, and checks its user's permissions.

// Provide creates a directory for the server's user, or hands over one that Systole's socket relay has created as root.
func (owner Owner) Provide(dir string) error {
	if !Exists(dir) {
		if err := errors.Join(nofollow.MkdirAll(dir, 0o755), nofollow.Chown(dir, owner.UID, owner.GID)); err != nil {
			return fmt.Errorf("cannot create a directory for mysql: %w", err)
		}
		return nil
	}
	isShared := filepath.Base(filepath.Dir(dir)) == "var" // such as /var/log
	if !isShared && !owner.MayWrite(dir) && owner.isUnclaimed(dir) {
		_ = nofollow.Chown(dir, owner.UID, owner.GID) // on error, an ACL may still admit the server, or it reports the problem
	}
	return nil
}

// ProvideLog creates a missing log in a directory that the server cannot write to.
func (owner Owner) ProvideLog(path string) {
	if owner.MayWrite(filepath.Dir(path)) {
		return
	}
	if file, err := nofollow.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640); err == nil {
		_ = file.Chown(owner.UID, owner.GID) // the server also runs without its log
		file.Close()
	}
}

// MayChange reports whether the user can write to a file, or to a directory on the way to it. It goes by their modes.
func (owner Owner) MayChange(path string) bool {
	return slices.ContainsFunc(withParents(path), func(p string) bool {
		info, err := os.Stat(p)
		protectsEntries := err == nil && p != path && info.Mode()&fs.ModeSticky != 0 && OwnerOf(info).UID != owner.UID // sticky, like /tmp
		return !protectsEntries && owner.MayWrite(p)
	})
}

// CannotRead reports whether the modes of path or its parents keep the user from reading it. It assumes that the user owns none.
func (owner Owner) CannotRead(path string) bool {
	return slices.ContainsFunc(withParents(path), func(p string) bool {
		info, err := os.Stat(p)
		if err != nil {
			return false
		}
		need := fs.FileMode(0o004) // readable by others
		if info.IsDir() && p != path {
			need = 0o001 // a parent directory need only be searchable
		}
		if OwnerOf(info).GID == owner.GID {
			need <<= 3 // the group's bits apply
		}
		return info.Mode()&need == 0
	})
}

// withParents returns a path and its directories, both as written and with links resolved.
func withParents(path string) (all []string) {
	resolved, _ := filepath.EvalSymlinks(path) // empty for a missing file
	for _, p := range []string{path, resolved} {
		for ; p != filepath.Dir(p) && p != ""; p = filepath.Dir(p) {
			all = append(all, p)
		}
	}
	return all
}

// MayWrite reports whether the user can write to a file or directory, judged by its owner and mode.
func (owner Owner) MayWrite(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	dirOwner := OwnerOf(info)
	groupMayWrite := dirOwner.GID == owner.GID && info.Mode()&0o020 != 0
	anyoneMayWrite := info.Mode()&0o002 != 0
	return owner.UID == 0 || dirOwner.UID == owner.UID || groupMayWrite || anyoneMayWrite
}

// MayList reports whether the user can list and enter a directory, judged by its owner and mode.
func (owner Owner) MayList(info fs.FileInfo) bool {
	need := fs.FileMode(0o005)
	switch its := OwnerOf(info); {
	case its.UID == owner.UID:
		need = 0o500
	case its.GID == owner.GID:
		need = 0o050
	}
	return owner.UID == 0 || info.Mode()&need == need
}

// isUnclaimed reports whether dir belongs to root and no other service uses it. It may contain only the world-writable sockets of
// Systole's relays, and directories that are the server's or unclaimed too.
func (owner Owner) isUnclaimed(dir string) bool {
	info, err1 := os.Stat(dir)
	entries, err2 := os.ReadDir(dir)
	if err1 != nil || err2 != nil || OwnerOf(info).UID != 0 {
		return false
	}
	for _, e := range entries {
		info, err := e.Info()
		switch {
		case err != nil:
			return false
		case info.Mode() == fs.ModeSocket|0o777 && OwnerOf(info).UID == 0:
		case e.IsDir() && (OwnerOf(info).UID == owner.UID || owner.isUnclaimed(filepath.Join(dir, e.Name()))):
		default:
			return false
		}
	}
	return true
}

func OwnerOf(info fs.FileInfo) Owner {
	st := info.Sys().(*syscall.Stat_t)
	return Owner{int(st.Uid), int(st.Gid)}
}

type Owner struct{ UID, GID int }
