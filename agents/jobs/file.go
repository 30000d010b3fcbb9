package jobs

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"systole/agents/support/nofollow"
)

// This file copies one file or symbolic link, with all that cron and systemd look at.

// temporaryName is that of a file while it is written. Cron and run-parts ignore it.
const temporaryName = ".systole-new"

// file is zero for one that does not exist.
type file struct {
	Content  string // of a link, its target
	Mode     fs.FileMode
	UID, GID int
	Modified int64 // in seconds; 0 for a link
}

func ownFile(content string, mode fs.FileMode) file {
	return file{content, mode, os.Getuid(), os.Getgid(), time.Now().Unix()}
}

func (f file) exists() bool { return f != file{} }

func (f file) checksum() string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, f))) }

func readFile(name string) (file, error) {
	info, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return file{}, nil
	} else if err != nil {
		return file{}, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	f := file{Mode: info.Mode(), UID: int(stat.Uid), GID: int(stat.Gid)}
	if f.Mode.Type() == fs.ModeSymlink {
		f.Content, err = os.Readlink(name)
		return f, err
	}
	text, err := nofollow.ReadFile(name)
	f.Content, f.Modified = string(text), info.ModTime().Unix()
	return f, err
}

// writeTo replaces or deletes a file in one step, durably.
func (f file) writeTo(name string) error {
	dir := filepath.Dir(name)
	if !f.exists() {
		if err := os.Remove(name); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		return nofollow.SyncDir(dir)
	}
	temporary := filepath.Join(dir, temporaryName)
	_ = os.Remove(temporary) // a crash may have left it
	if err := errors.Join(os.MkdirAll(dir, 0o755), f.create(temporary)); err != nil {
		return err
	}
	return errors.Join(os.Rename(temporary, name), nofollow.SyncDir(dir))
}

func (f file) create(name string) error {
	if f.Mode.Type() == fs.ModeSymlink {
		return errors.Join(os.Symlink(f.Content, name), os.Lchown(name, f.UID, f.GID))
	}
	out, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = out.WriteString(f.Content)
	modified := time.Unix(f.Modified, 0)
	return errors.Join(err, os.Chtimes(name, modified, modified), out.Chown(f.UID, f.GID), out.Chmod(f.Mode),
		out.Sync(), out.Close())
}

// Rewrite replaces the text of a cron file, which keeps its owner and mode. Only root may read a new one.
func Rewrite(name, text string) error {
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	f, err := readFile(name)
	if err != nil {
		return err
	}
	if !f.exists() {
		f = ownFile("", 0o600)
	}
	f.Content, f.Modified = text, time.Now().Unix()
	return f.writeTo(name)
}
