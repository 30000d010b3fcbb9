package seed

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/option"
	"systole/agents/nofollow"
)

// A copy waits on the file system of the data directory: beside it, or below it if it is a mount point. The name of its directory
// says how far it has come, and changes only when the step before is on the disk.
const (
	copyPartial  = "seed-partial-" // incomplete, and never used
	copyReady    = "seed-ready"    // complete; it may still be discarded
	copyClearing = "seed-clearing" // the old files are leaving the data directory
	copyFilling  = "seed-filling"  // the new files are entering it
	oldFiles     = "seed-old"
)

// workspace is where a copy waits until it replaces the data. Its names are relative to the root.
type workspace struct {
	*os.Root
	data, prefix string
	log          string // the error log's name
}

func (s *Seeder) workspace() (workspace, error) {
	if _, err := nofollow.Stat(s.Server.DataDir); err != nil {
		return workspace{}, err
	}
	data, err := filepath.EvalSymlinks(s.Server.DataDir)
	if err != nil {
		return workspace{}, err
	}
	base, w := filepath.Dir(data), workspace{data: filepath.Base(data), prefix: filepath.Base(data) + ".",
		log: filepath.Base(s.Server.ErrorLog)}
	if isMountPoint(data) {
		base, w.data, w.prefix = data, ".", option.HiddenDir+"/"
	}
	w.Root, err = nofollow.OpenRoot(base)
	return w, err
}

func isMountPoint(dir string) bool {
	var own, parent unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, 0, &own) != nil || unix.Statx(unix.AT_FDCWD, filepath.Dir(dir), 0, 0, &parent) != nil {
		return false
	}
	return own.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || own.Dev_major != parent.Dev_major || own.Dev_minor != parent.Dev_minor
}

func (w workspace) path(name string) string { return filepath.Join(w.Name(), w.prefix+name) }

func (w workspace) has(name string) bool {
	_, err := w.Lstat(w.prefix + name)
	return err == nil
}

func (w workspace) rename(from, to string) error {
	if err := w.Rename(w.prefix+from, w.prefix+to); err != nil {
		return err
	}
	return disk.Sync(filepath.Dir(w.path(to)))
}

// retire keeps a complete copy from being installed.
func (w workspace) retire() error {
	if !w.has(copyReady) {
		return nil
	}
	return w.rename(copyReady, copyPartial+rand.Text())
}

// sweep removes incomplete copies.
func (w workspace) sweep() (errs error) {
	dir, prefix := filepath.Split(w.prefix + copyPartial)
	entries, _ := fs.ReadDir(w.FS(), filepath.Clean(dir)) // it may not exist yet
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			errs = errors.Join(errs, w.RemoveAll(dir+e.Name()))
		}
	}
	return errs
}

// mkdir makes a directory for the server's user.
func (w workspace) mkdir(name string, owner disk.Owner) error {
	err := w.MkdirAll(w.prefix+name, 0o700)
	for dir := w.prefix + name; dir != "." && err == nil; dir = filepath.Dir(dir) {
		err = w.Lchown(dir, owner.UID, owner.GID)
	}
	return err
}

// swap finishes the installation of a copy, from any point at which it was interrupted. It returns the directory with the old
// files, or "" if there was nothing to do.
func (w workspace) swap(owner disk.Owner, now time.Time) (old string, err error) {
	if w.has(copyClearing) {
		if err := errors.Join(w.mkdir(oldFiles, owner), w.Lchown(w.data, owner.UID, owner.GID)); err != nil {
			return "", err
		}
		if err := w.moveFiles(w.data, w.prefix+oldFiles); err != nil {
			return "", err
		}
		if err := w.rename(copyClearing, copyFilling); err != nil {
			return "", err
		}
	}
	if !w.has(copyFilling) {
		return "", nil
	}
	if err := w.moveFiles(w.prefix+copyFilling, w.data); err != nil {
		return "", err
	}
	if w.has(oldFiles) {
		name := disk.OldName(now)
		if err := w.rename(oldFiles, name); err != nil {
			return "", err
		}
		old = w.path(name)
	}
	return old, w.RemoveAll(w.prefix + copyFilling)
}

func (w workspace) moveFiles(from, to string) error {
	entries, err := fs.ReadDir(w.FS(), from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if w.belongsToMachine(e.Name()) {
			continue
		}
		if err := w.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(disk.Sync(filepath.Join(w.Name(), to)), disk.Sync(filepath.Join(w.Name(), from)))
}

// belongsToMachine tells the settings and certificates in a data directory from the data. auto.cnf has the id of MySQL's history.
func (w workspace) belongsToMachine(name string) bool {
	setting := slices.Contains([]string{".cnf", ".pem", ".crt", ".key", ".flag"}, filepath.Ext(name)) && name != "auto.cnf"
	return setting || slices.Contains([]string{"lost+found", option.HiddenDir, w.log}, name)
}
