package seed

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// A copy of the primary's data is staged on the file system of the data directory: beside it, or inside it if it is a mount
// point. The name of the copy's directory records the state of the installation, and changes only after the previous step is
// synced.
const (
	copyPartial   = "seed-partial-"  // incomplete, and never used
	copyReady     = "seed-ready"     // complete; it may still be discarded
	copyClearing  = "seed-clearing"  // the old files are leaving the data directory
	copyFilling   = "seed-filling"   // the new files are entering it; this can be undone while oldFiles exists
	copyRejecting = "seed-rejecting" // the new files are leaving it again
	copyRestoring = "seed-restoring" // the old files are returning
	planFile      = "seed-plan"      // the file that lists what is moved
	oldFiles      = "seed-old"       // the directory with the replaced files
)

// workspace is the directory in which a copy waits until it replaces the data.
type workspace struct {
	*os.Root
	data, prefix string // relative to Root: the data directory, and the prefix of the names above
}

// workspace opens the staging directory. The caller must close it.
func (s *Seeder) workspace() (workspace, error) {
	if _, err := nofollow.Stat(s.Server.DataDir); err != nil {
		return workspace{}, err
	}
	data, err := filepath.EvalSymlinks(s.Server.DataDir)
	if err != nil {
		return workspace{}, err
	}
	base, w := filepath.Dir(data), workspace{data: filepath.Base(data), prefix: filepath.Base(data) + "."}
	if isMountPoint(data) {
		base, w.data, w.prefix = data, ".", optionfile.HiddenDir+"/"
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

// retire renames a complete copy to a partial one, so that it is never installed and the next sweep deletes it.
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
