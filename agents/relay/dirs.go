package relay

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"systole/agents/nofollow"
)

// This file makes the directories of sockets, and removes them again. A server that has the socket next could not
// write to them, and its unit or agent may create only a directory that is missing.

// madeMode marks the directories that a relay has made, for any relay and across boots. The sticky bit has no effect
// where only the owner can write.
const madeMode = fs.ModeDir | fs.ModeSticky | 0o755

func makeDir(dir string) error {
	if _, err := nofollow.Stat(dir + "/"); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := nofollow.MkdirAll(dir, madeMode.Perm()); err != nil {
		return err
	}
	f, err := nofollow.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Chmod(madeMode)
}

// removeMadeDirs removes a directory and those above it, as far as they are empty and still a relay's.
func removeMadeDirs(dir string) {
	for isMade(dir) && nofollow.Remove(dir) == nil {
		dir = filepath.Dir(dir)
	}
}

func isMade(dir string) bool {
	info, err := os.Lstat(dir)
	return err == nil && info.Mode() == madeMode && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}
