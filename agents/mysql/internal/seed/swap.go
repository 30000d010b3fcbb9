package seed

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/mysql/internal/binlog"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file swaps the files in the data directory for those of a copy, and back. The name of the copy's directory is
// the state (see workspace.go), and each step can be repeated after a crash.

// plan lists what a swap moves. It is stored before the first file moves, because the settings may change meanwhile.
type plan struct {
	// Time names the directories with the old files.
	Time time.Time
	// Kept are names in the data directory that stay, besides those that always do.
	Kept []string
	// Outside are the paths of old files that are not in the data directory itself.
	Outside []string
	// Incoming are the destinations outside the data directory for files of the copy. Old files there are also in Outside.
	Incoming []string
}

// keeps reports whether an entry of the data directory belongs to the machine, like an option file or a certificate, and so is
// not swapped. auto.cnf is swapped, because it has MySQL's server UUID.
func (p plan) keeps(name string) bool {
	isSetting := slices.Contains([]string{".cnf", ".my", ".pem", ".crt", ".key", ".flag"}, filepath.Ext(name))
	isFixture := name == "lost+found" || name == optionfile.HiddenDir
	return isSetting && name != "auto.cnf" || isFixture || slices.Contains(p.Kept, name)
}

// swap replaces the data with one copy, or reverts that. No server may run during its steps.
type swap struct {
	workspace
	plan
	owner disk.Owner
	// outsideNow lists the files outside the data directory, such as logs, that belong to the data that is in it now.
	outsideNow func() []string
}

// advance takes the remaining steps, until the data directory has all of the copy, or all of the old files.
func (x swap) advance() error {
	for _, step := range []struct {
		state string
		take  func() error
	}{{copyClearing, x.clear}, {copyFilling, x.fill}, {copyRejecting, x.reject}, {copyRestoring, x.restore}} {
		if !x.has(step.state) {
			continue
		}
		if err := step.take(); err != nil {
			return err
		}
	}
	return nil
}

// clear moves the old files out of the way.
func (x swap) clear() error {
	if err := errors.Join(x.mkdir(oldFiles, x.owner), x.Lchown(x.data, x.owner.UID, x.owner.GID)); err != nil {
		return err
	}
	if err := x.moveOutside(x.Outside, ".", disk.OldName(x.Time)); err != nil {
		return err
	}
	if err := x.moveFiles(x.data, x.prefix+oldFiles); err != nil {
		return err
	}
	return x.rename(copyClearing, copyFilling)
}

// fill moves the copy's files into place, and leaves the copy's directory empty.
func (x swap) fill() error {
	for _, path := range x.Incoming {
		if err := x.inPlace(path, x.deliver); err != nil {
			return err
		}
	}
	if err := x.moveFiles(x.prefix+copyFilling, x.data); err != nil {
		return err
	}
	unwanted, err := fs.ReadDir(x.FS(), x.prefix+copyFilling)
	for _, e := range unwanted {
		err = errors.Join(err, x.RemoveAll(filepath.Join(x.prefix+copyFilling, e.Name())))
	}
	return err
}

// reject moves the copy's files out again, after the server has failed to start on them.
func (x swap) reject() error {
	for _, path := range x.Incoming {
		err := x.inPlace(path, (*os.Root).Remove)
		neverDelivered := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errForeign)
		if err != nil && !neverDelivered {
			return err
		}
	}
	failed := strings.Replace(disk.OldName(x.Time), "old", "failed", 1)
	if err := x.moveOutside(x.outsideNow(), ".", failed); err != nil {
		return err
	}
	if err := x.moveFiles(x.data, x.prefix+copyRejecting); err != nil {
		return err
	}
	return x.rename(copyRejecting, copyRestoring)
}

// restore moves the old files back, and deletes the copy.
func (x swap) restore() error {
	if err := x.moveOutside(x.Outside, disk.OldName(x.Time), "."); err != nil {
		return err
	}
	if x.has(oldFiles) {
		if err := x.moveFiles(x.prefix+oldFiles, x.data); err != nil {
			return err
		}
		if err := x.Remove(x.prefix + oldFiles); err != nil {
			return err
		}
	}
	waste := copyPartial + rand.Text()
	if err := x.rename(copyRestoring, waste); err != nil {
		return err
	}
	return errors.Join(x.RemoveAll(x.prefix+planFile), x.RemoveAll(x.prefix+waste))
}

// onTrial reports whether a swap has begun and can still be reverted, because the old files are kept.
func (w workspace) onTrial() bool {
	return w.has(copyClearing) || w.has(copyFilling) && w.has(oldFiles)
}

// isSwapping reports whether a swap, or its reversal, has any step left.
func (w workspace) isSwapping() bool {
	return slices.ContainsFunc([]string{copyClearing, copyFilling, copyRejecting, copyRestoring}, w.has)
}

// turnBack reverses the direction of a swap, so that the next steps restore the old files.
func (w workspace) turnBack() error {
	if w.has(copyClearing) {
		return w.rename(copyClearing, copyRestoring)
	}
	return w.rename(copyFilling, copyRejecting)
}

// accept makes a swap final, and renames the directory with the old files to old.
func (w workspace) accept(old string) error {
	if left, err := fs.ReadDir(w.FS(), w.prefix+copyFilling); err != nil || len(left) > 0 {
		return errors.New("the server was started while its files were being replaced; restart it through the cluster")
	}
	if w.has(oldFiles) {
		if err := w.rename(oldFiles, old); err != nil {
			return err
		}
	}
	return errors.Join(w.Remove(w.prefix+copyFilling), w.RemoveAll(w.prefix+planFile))
}

// moveFiles moves the entries of one directory to another, except for those that the plan keeps.
func (x swap) moveFiles(from, to string) error {
	entries, err := fs.ReadDir(x.FS(), from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if x.keeps(e.Name()) {
			continue
		}
		if err := x.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(disk.Sync(filepath.Join(x.Name(), to)), disk.Sync(filepath.Join(x.Name(), from)))
}

// moveOutside moves each of files from one subdirectory of its own directory to another; "." is that directory itself.
func (x swap) moveOutside(files []string, from, to string) error {
	for _, file := range files {
		root, err := nofollow.OpenRoot(filepath.Dir(file))
		if err == nil {
			err = x.moveOwn(root, filepath.Base(file), from, to)
			root.Close()
		}
		if err != nil {
			return fmt.Errorf("cannot move %s: %w", file, err)
		}
	}
	return nil
}

// moveOwn moves and replaces only files of the server's user. That user could edit the plan, and have root move other files.
func (x swap) moveOwn(root *os.Root, name, from, to string) error {
	isForeign := func(info fs.FileInfo) bool {
		return disk.OwnerOf(info).UID != x.owner.UID && !strings.HasPrefix(name, binlog.LaunchIDPrefix)
	}
	source, target := filepath.Join(from, name), filepath.Join(to, name)
	switch info, err := root.Lstat(source); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil, isForeign(info):
		return err
	}
	if info, err := root.Lstat(target); err == nil && isForeign(info) {
		return errForeign
	}
	if err := root.MkdirAll(to, 0o700); err != nil {
		return err
	}
	if err := root.Rename(source, target); err != nil {
		return err
	}
	err := errors.Join(disk.Sync(filepath.Join(root.Name(), to)), disk.Sync(filepath.Join(root.Name(), from)))
	_ = root.Remove(from) // succeeds after the last file of a subdirectory
	return err
}
