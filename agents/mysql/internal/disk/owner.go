package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"systole/agents/nofollow"
)

// This file provides the directories for the server's socket, pid file and error log.

// Provide makes a directory for the server, or takes over one that a relay has made for root.
func (owner Owner) Provide(dir string) error {
	if !Exists(dir) {
		if err := errors.Join(nofollow.MkdirAll(dir, 0o755), nofollow.Chown(dir, owner.UID, owner.GID)); err != nil {
			return fmt.Errorf("cannot create a directory for mysql: %w", err)
		}
		return nil
	}
	if !owner.MayWrite(dir) && owner.isUnclaimed(dir) {
		_ = nofollow.Chown(dir, owner.UID, owner.GID) // an ACL may admit the server; otherwise it names the directory
	}
	return nil
}

// MayWrite goes by a directory's mode.
func (owner Owner) MayWrite(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	its, mode := OwnerOf(info), info.Mode()
	return owner.UID == 0 || its.UID == owner.UID || its.GID == owner.GID && mode&0o020 != 0 || mode&0o002 != 0
}

// MayList goes by a directory's mode.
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

// isUnclaimed tells whether a directory is root's, and has nothing but the sockets of relays, which are open to all,
// and directories that are unclaimed or the server's.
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

// OwnerOf returns a file's user and group.
func OwnerOf(info fs.FileInfo) Owner {
	st := info.Sys().(*syscall.Stat_t)
	return Owner{int(st.Uid), int(st.Gid)}
}

// Owner is the system user and group of the server's files.
type Owner struct{ UID, GID int }
