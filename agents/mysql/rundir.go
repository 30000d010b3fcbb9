package mysql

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

// provide makes a directory for the server, or takes over one that a relay has made for root.
func (owner ids) provide(dir string) error {
	if !exists(dir) {
		if err := errors.Join(nofollow.MkdirAll(dir, 0o755), nofollow.Chown(dir, owner.uid, owner.gid)); err != nil {
			return fmt.Errorf("cannot create a directory for mysql: %w", err)
		}
		return nil
	}
	if !owner.mayWrite(dir) && owner.isUnclaimed(dir) {
		_ = nofollow.Chown(dir, owner.uid, owner.gid) // an ACL may admit the server; otherwise it names the directory
	}
	return nil
}

// mayWrite goes by a directory's mode.
func (owner ids) mayWrite(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	its, mode := ownerOf(info), info.Mode()
	return owner.uid == 0 || its.uid == owner.uid || its.gid == owner.gid && mode&0o020 != 0 || mode&0o002 != 0
}

// isUnclaimed tells whether a directory is root's, and has nothing but the sockets of relays, which are open to all,
// and directories that are unclaimed or the server's.
func (owner ids) isUnclaimed(dir string) bool {
	info, err1 := os.Stat(dir)
	entries, err2 := os.ReadDir(dir)
	if err1 != nil || err2 != nil || ownerOf(info).uid != 0 {
		return false
	}
	for _, e := range entries {
		info, err := e.Info()
		switch {
		case err != nil:
			return false
		case info.Mode() == fs.ModeSocket|0o777 && ownerOf(info).uid == 0:
		case e.IsDir() && (ownerOf(info).uid == owner.uid || owner.isUnclaimed(filepath.Join(dir, e.Name()))):
		default:
			return false
		}
	}
	return true
}

func ownerOf(info fs.FileInfo) ids {
	st := info.Sys().(*syscall.Stat_t)
	return ids{int(st.Uid), int(st.Gid)}
}

// removeStaleSocket is for a directory such as /tmp, where the server may not remove what a killed relay has left.
func (s server) removeStaleSocket() {
	if info, err := os.Lstat(s.socket); err == nil && info.Mode().Type() == fs.ModeSocket && !listens(s.socket) {
		_ = nofollow.Remove(s.socket) // the server reports it
	}
}
