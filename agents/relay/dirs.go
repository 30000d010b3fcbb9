package relay

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"systole/agents/support/nofollow"
)

// This file creates the directories for a relay's Unix sockets, and removes them at its stop. Otherwise a server that later runs
// on this node could not create its socket there: its start script may set up the directory only if that is missing.

// createdMode marks the directories that a relay has made, for any relay and across boots. The sticky bit has no effect
// where only the owner can write.
const createdMode = fs.ModeDir | fs.ModeSticky | 0o755

func makeDir(dir string) error {
	if _, err := nofollow.Stat(dir + "/"); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := nofollow.MkdirAll(dir, createdMode.Perm()); err != nil {
		return err
	}
	f, err := nofollow.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Chmod(createdMode)
}

// removeCreatedDirs removes a directory and its parents, as long as they are empty and were created by a relay.
func removeCreatedDirs(dir string) {
	for createdByRelay(dir) && nofollow.Remove(dir) == nil {
		dir = filepath.Dir(dir)
	}
}

func createdByRelay(dir string) bool {
	info, err := os.Lstat(dir)
	return err == nil && info.Mode() == createdMode && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}
