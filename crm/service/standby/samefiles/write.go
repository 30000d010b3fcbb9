package samefiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
)

// This file creates, replaces or removes one path, atomically and durably.

// tempName is the name of a file while it is being written. Neither "*" nor "*.conf" in a server's configuration matches it, and
// a comparison ignores it as an editor's backup. If a crash leaves it behind, the next copy removes it.
const tempName = ".systole-copy~"

// write makes the path name equal to f, whatever it is now. An absent f removes it.
func write(name string, f file) error {
	dir, err := nofollow.OpenRoot(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.RemoveAll(tempName); err != nil {
		return err
	}
	if err := errors.Join(replace(dir, filepath.Base(name), f), dir.RemoveAll(tempName)); err != nil {
		return fmt.Errorf("cannot write %s: %w", name, err)
	}
	return nofollow.SyncDir(dir.Name())
}

// replace renames the new version into place. It may leave the old version under the name [tempName].
func replace(dir *os.Root, name string, f file) error {
	old, err := dir.Lstat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	exists := err == nil
	switch {
	case f.Kind == Absent && !exists:
		return nil
	case f.Kind == Absent:
		return dir.Rename(name, tempName) // the caller deletes tempName
	case f.Kind == Directory && exists && old.IsDir():
		return setContents(dir, name, syscall.O_DIRECTORY, f)
	}
	if err := stage(dir, f); err != nil {
		return err
	}
	if exists && (old.IsDir() || f.Kind == Directory) { // rename(2) cannot replace a file with a directory, or the reverse
		return exchange(dir, tempName, name)
	}
	return dir.Rename(tempName, name)
}

func exchange(dir *os.Root, a, b string) error {
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer d.Close()
	return unix.Renameat2(int(d.Fd()), a, int(d.Fd()), b, unix.RENAME_EXCHANGE)
}

// stage creates f under the name [tempName].
func stage(dir *os.Root, f file) error {
	switch f.Kind {
	case File:
		return setContents(dir, tempName, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f)
	case Directory:
		if err := dir.Mkdir(tempName, 0o700); err != nil {
			return err
		}
		return setContents(dir, tempName, syscall.O_DIRECTORY, f)
	case Link:
		uid, gid, err := f.ids()
		if err != nil {
			return err
		}
		if err := dir.Symlink(f.Target, tempName); err != nil {
			return err
		}
		return dir.Lchown(tempName, uid, gid)
	}
	return fmt.Errorf("unknown kind of file %q", f.Kind)
}

// setContents opens a file or directory, gives it its contents, owner, mode and time, and syncs it.
func setContents(dir *os.Root, name string, flags int, f file) error {
	uid, gid, err := f.ids()
	if err != nil {
		return err
	}
	out, err := nofollow.OpenFile(filepath.Join(dir.Name(), name), flags|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	if f.Kind == File {
		if _, err := out.Write(f.Contents); err != nil {
			return err
		}
	}
	if err := out.Chown(uid, gid); err != nil { // before the mode, because it clears the set-user-ID bit
		return err
	}
	return errors.Join(unix.Fchmod(int(out.Fd()), f.Mode), dir.Chtimes(name, time.Time{}, f.Modified), out.Sync())
}

// makePrivate durably makes a directory and its parents, for the daemon's user only.
func makePrivate(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := makePrivate(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return nofollow.SyncDir(filepath.Dir(dir))
}
