package datastep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file sets a machine's own, outdated copy of a service's directories aside, so that no job reads or writes it
// while the service runs elsewhere. For the service pg and the directory /var/lib/postgresql, it uses these names:
//
//	/var/lib/postgresql              the mount point: empty but for the [keptFiles], and write-protected (protect.go)
//	/var/lib/postgresql.before-pg    the old copy
//	/var/lib/postgresql.systole-old  the old copy while it is being moved
//	/var/lib/postgresql.standby-pg   what package scripts have left in the mount point, once the cluster has given it up
//
// The contents move, and the directory stays: the cluster may mount on it at any moment, or has already done so.
//
// Two kinds of files record the state. The "mark" says what was last done with this machine's storage; see [Mark].
// Each directory that is set aside has an [AsideFile].

// StaysInPlace reports whether a directory is never set aside.
// Client programs and package scripts need their settings in /etc.
func StaysInPlace(dir string) bool { return strings.HasPrefix(dir, "/etc/") }

// AsideFile returns the file that exists while a directory is set aside. It has the text [Unfinished] while files are
// being moved, and afterwards the script that protects the mount point.
func AsideFile(markFile, dir string) string {
	return filepath.Join(asideDir(markFile), url.PathEscape(dir))
}

func asideDir(markFile string) string { return markFile + ".aside" }

// Unfinished is the text of an [AsideFile] while files are being moved. dpkg runs that file, so it is a shell comment.
const Unfinished = "# The files are being moved.\n"

// SetAside sets this machine's own files in Dirs aside, whether or not the storage is mounted on them. All other
// directories that were set aside for the service get their files back.
type SetAside struct {
	Service Service
	Dirs    []string // all that the cluster mounts, or is about to
}

// Run can be repeated after an interruption at any point.
func (a SetAside) Run(ctx context.Context, h Host) error {
	return a.Service.locked(ctx, h, a.reconcile)
}

// reconcile sets the outdated directories aside, and puts the files of all others back.
func (a SetAside) reconcile(ctx context.Context, h Host) error {
	s := a.Service
	outdated, err := a.outdatedDirs(ctx, h)
	if err != nil {
		return err
	}
	asideDirs, err := s.dirsSetAside()
	if err != nil {
		return err
	}
	var ops []operation
	for _, dir := range asideDirs { // first, because an update may replace a directory by its parent
		if !slices.Contains(outdated, dir) {
			ops = append(ops, s.withOwnCopy(dir, ownCopy.putBack))
		}
	}
	for _, dir := range outdated {
		if !StaysInPlace(strings.TrimPrefix(dir, h.Root)) {
			ops = append(ops, s.withOwnCopy(dir, ownCopy.setAside))
		}
	}
	return h.inOrder(ctx, append(ops, s.updateDpkgHook, s.updatePostfix(outdated))...)
}

// outdatedDirs returns those of Dirs in which this machine's own files are not the service's data.
// It fails if the mark says that they may be the only current copy, or cannot be read.
func (a SetAside) outdatedDirs(ctx context.Context, h Host) ([]string, error) {
	s := a.Service
	mark, err := os.ReadFile(s.Storage.MarkFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the second machine of a shared disk has no mark
		return nil, fmt.Errorf("the files of %s may be the data of %s: %w", s.Node, s.Name, err)
	}
	// In these two states of the storage, the data has not been copied to it yet, or has been copied back.
	ownFilesMayBeData := string(mark) == Formatted.Text(s.Storage.Source) ||
		string(mark) == Returned.Text(s.Storage.Source)
	if ownFilesMayBeData && len(a.Dirs) > 0 {
		return nil, fmt.Errorf("the files of %s may be the data of %s; finish the last --apply or --remove",
			s.Node, s.Name)
	}
	wasLoaded, err := h.Cluster.AnyNodeHas(ctx, s.Attribute, Origin)
	if err != nil || !wasLoaded { // the standby may be prepared before the cluster has the service
		return a.Dirs, err
	}
	// The owner may have deleted a directory's resource. The units then use the local files, which must stay.
	mountPoints, err := h.Cluster.MountPoints(ctx)
	isUnmanaged := func(dir string) bool { return !slices.Contains(mountPoints, dir) }
	return slices.DeleteFunc(slices.Clone(a.Dirs), isUnmanaged), err
}

// dirsSetAside returns the directories that have an [AsideFile].
func (s Service) dirsSetAside() (dirs []string, err error) {
	entries, err := os.ReadDir(asideDir(s.Storage.MarkFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		if dir, _ := url.PathUnescape(entry.Name()); filepath.IsAbs(dir) { // others are temporary files
			dirs = append(dirs, dir)
		}
	}
	return dirs, err
}

// Unprotect makes the mount points ordinary directories again, for --remove. The old copies stay aside.
type Unprotect struct{ Service Service }

func (u Unprotect) Run(ctx context.Context, h Host) error {
	s := u.Service
	return s.locked(ctx, h, func(ctx context.Context, h Host) error {
		asideDirs, err := s.dirsSetAside()
		if err != nil {
			return err
		}
		var ops []operation
		for _, dir := range asideDirs {
			ops = append(ops, s.withOwnCopy(dir, ownCopy.release))
		}
		return h.inOrder(ctx, append(ops, s.updateDpkgHook, s.updatePostfix(nil))...)
	})
}

// ownCopy is this machine's own directory, beneath whatever the cluster mounts on it.
type ownCopy struct {
	beneath
	service   Service
	asideFile string // its [AsideFile], which records how far the work has got
}

const movingSuffix = ".systole-old"

func (s Service) oldCopySuffix() string   { return ".before-" + s.Name }
func (s Service) leftoversSuffix() string { return ".standby-" + s.Name }

// withOwnCopy returns an operation that calls do with the directory, which it creates if necessary.
func (s Service) withOwnCopy(dir string, do func(ownCopy, context.Context, Host) error) operation {
	return func(ctx context.Context, h Host) error {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		local, err := openBeneath(dir)
		if err != nil {
			return err
		}
		defer local.close()
		return local.withOrdinaryPaths(do(ownCopy{local, s, AsideFile(s.Storage.MarkFile, dir)}, ctx, h))
	}
}

// setAside moves the old files to the old copy, and write-protects the directory.
func (c ownCopy) setAside(ctx context.Context, h Host) error {
	return h.inOrder(ctx, c.moveFilesOut, c.nameOldCopy(), c.runProtection(writeProtect))
}

// moveFilesOut moves the old files out of the directory.
// It does that only once, since what appears there later is no part of the old copy.
func (c ownCopy) moveFilesOut(ctx context.Context, h Host) error {
	text, err := os.ReadFile(c.asideFile)
	if isDone := err == nil && string(text) != Unfinished; isDone {
		return nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	kept, err := h.keptIn(c.beneath)
	if err != nil {
		return err
	}
	return h.inOrder(ctx,
		c.writeAsideFile(Unfinished),
		moveContents(c.self(), c.sibling(movingSuffix), kept),
		syncOp(c.self()),
		c.writeAsideFile(h.protectionScript(ctx, c.beneath, kept)))
}

// putBack undoes setAside. It first completes an interrupted setAside or putBack as a setAside, so that it always
// begins from the same state.
func (c ownCopy) putBack(ctx context.Context, h Host) error {
	kept, err := h.keptIn(c.beneath)
	if err != nil {
		return err
	}
	moving, leftovers := c.sibling(movingSuffix), c.sibling(c.service.leftoversSuffix())
	return h.inOrder(ctx,
		// Gather all old files in the old copy.
		c.moveFilesOut, c.nameOldCopy(),
		// Clear the directory of what has appeared in it since.
		c.runProtection(allowWrites),
		moveContents(c.self(), leftovers, kept), removeIfEmpty(leftovers),
		// Move the old files back.
		c.renameSibling(c.service.oldCopySuffix(), movingSuffix),
		c.writeAsideFile(Unfinished),
		moveContents(moving, c.self(), keptFiles{}), removeIfEmpty(moving),
		syncOp(c.self()),
		c.removeAsideFile)
}

// release lifts the write protection, and forgets that the directory was set aside.
func (c ownCopy) release(ctx context.Context, h Host) error {
	return h.inOrder(ctx, c.nameOldCopy(), c.runProtection(allowWrites), c.removeAsideFile)
}

// nameOldCopy gives the directory that has received the old files its final name.
func (c ownCopy) nameOldCopy() operation {
	return c.renameSibling(movingSuffix, c.service.oldCopySuffix())
}

// renameSibling renames a sibling of the directory, if it exists. One that is in the way gets a numbered suffix.
func (c ownCopy) renameSibling(fromSuffix, toSuffix string) operation {
	return func(ctx context.Context, h Host) error {
		if found, err := exists(c.sibling(fromSuffix)); !found {
			return err
		}
		return h.move(ctx, c.sibling(fromSuffix), c.sibling(toSuffix))
	}
}

func (c ownCopy) writeAsideFile(text string) operation {
	return func(context.Context, Host) error { return writeDurably(c.asideFile, text) }
}

func (c ownCopy) removeAsideFile(context.Context, Host) error { return os.Remove(c.asideFile) }

// moveContents moves all but the kept files from one directory into another, which only root may enter if it is new. It
// merges directories that exist in both. It does nothing if from does not exist.
func moveContents(from, to string, kept keptFiles) operation {
	return func(ctx context.Context, h Host) error {
		entries, err := os.ReadDir(from)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !isDirectory(to) {
			err = os.Mkdir(to, 0o700)
		}
		for _, entry := range entries {
			if err == nil {
				err = h.moveEntry(ctx, from+"/"+entry.Name(), to+"/"+entry.Name(), kept.below(entry.Name()))
			}
		}
		return err
	}
}

// moveEntry moves a file or a directory. The paths in kept are relative to it.
func (h Host) moveEntry(ctx context.Context, from, to string, kept keptFiles) error {
	switch {
	case slices.Contains(kept.whole, "."): // the entry itself is kept
		return nil
	case isDirectory(from) && !kept.isEmpty(): // something below it is kept
		return h.inOrder(ctx, moveContents(from, to, kept), removeIfEmpty(to))
	case isDirectory(from) && isDirectory(to): // merge them
		return h.inOrder(ctx, moveContents(from, to, kept), removeIfEmpty(from))
	}
	return h.move(ctx, from, to)
}

// isDirectory is false for a symbolic link to one.
func isDirectory(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

func removeIfEmpty(dir string) operation {
	return func(context.Context, Host) error {
		_ = os.Remove(dir) // it fails unless the directory is empty
		return nil
	}
}
