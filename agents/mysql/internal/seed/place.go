package seed

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file supports servers that keep files of InnoDB or Aria outside the data directory. A copy has all such files at
// its top level, so they are moved to the configured directories when it is installed.

const (
	dataHome = "innodb-data-home-dir"
	redoHome = "innodb-log-group-home-dir"
	undoHome = "innodb-undo-directory"
	ariaHome = "aria-log-dir-path"
)

// maxCrossMountBytes bounds what is copied to other file systems, because that must finish within one operation.
const maxCrossMountBytes = 1 << 30

// place is a directory outside the data directory for the files that match pattern, and the option that configures it.
type place struct{ option, dir, pattern string }

// places returns the configured places, except for those that are the data directory.
func (s *Seeder) places(set optionfile.Settings) (found []place) {
	all := []place{
		{redoHome, set[redoHome], "ib_logfile[0-9]*"},
		{undoHome, set[undoHome], "undo[0-9][0-9][0-9]"},
		{ariaHome, set[ariaHome], "aria_log[._]*"},
	}
	for _, file := range systemFiles(set) {
		p := place{dataHome, filepath.Dir(s.spacePath(set, file)), filepath.Base(file.Name)}
		if p.pattern != file.Name { // the file's name has a directory of its own
			p.option = dataFilePath
		}
		all = append(all, p)
	}
	for _, p := range all {
		p.dir = s.inData(p.dir)
		if !disk.Same(p.dir, s.Server.DataDir) {
			found = append(found, p)
		}
	}
	return found
}

// spacePath returns the path of a tablespace file.
func (s *Seeder) spacePath(set optionfile.Settings, file SpaceFile) string {
	return s.inData(filepath.Join(set[dataHome], file.Name))
}

// pathsFor returns the paths in p.dir for the files of dir that match p.pattern.
func (p place) pathsFor(dir string) (paths []string) {
	names, _ := fs.Glob(os.DirFS(dir), p.pattern) // if a file is missing, the server reports it
	for _, name := range names {
		paths = append(paths, filepath.Join(p.dir, name))
	}
	return paths
}

func (s *Seeder) refusePlace(p place, why string) error {
	return fmt.Errorf("%s on %s names %s, %s; change that, or restore a backup of the primary by hand",
		optionfile.VariableName(p.option), s.Node, p.dir, why)
}

// checkPlaces fails if the settings name a place that seeding does not support, or that the server's user cannot write to.
func (s *Seeder) checkPlaces(set optionfile.Settings) error {
	owner, err := s.Server.Owner()
	if err != nil {
		return err
	}
	for _, p := range s.places(set) {
		switch {
		case p.option == dataFilePath, s.Server.Dialect == dialect.MySQL:
			return s.refusePlace(p, "which is not the data directory")
		case !owner.MayWrite(p.dir):
			return s.refusePlace(p, "where the server cannot write")
		}
	}
	return nil
}

// incoming returns the destinations of the copy's files outside the data directory. It fails if they lack the space.
func (s *Seeder) incoming(set optionfile.Settings, copyDir string) (all []string, err error) {
	var carried int64
	for _, p := range s.places(set) {
		paths := p.pathsFor(copyDir)
		all = append(all, paths...)
		if onOneMount(p.dir, copyDir) {
			continue
		}
		for _, path := range paths {
			carried += disk.Size(filepath.Join(copyDir, filepath.Base(path)))
		}
		if carried > maxCrossMountBytes {
			return nil, s.refusePlace(p, "and at most "+mebibytes(maxCrossMountBytes)+" can go to other file systems")
		}
		if err := s.needRoom(p.dir, 0, demand{p.option, carried}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func onOneMount(a, b string) bool {
	var x, y unix.Statx_t
	err := errors.Join(unix.Statx(unix.AT_FDCWD, a, 0, unix.STATX_MNT_ID, &x),
		unix.Statx(unix.AT_FDCWD, b, 0, unix.STATX_MNT_ID, &y))
	return err == nil && x.Mnt_id == y.Mnt_id && x.Dev_major == y.Dev_major && x.Dev_minor == y.Dev_minor
}

// inPlace calls work with the directory and name of path, and syncs. It fails where the server's user could not write.
func (x swap) inPlace(path string, work func(dir *os.Root, name string) error) error {
	dir, err := nofollow.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	info, err := dir.Lstat(filepath.Base(path))
	isForeign := err == nil && disk.OwnerOf(info).UID != x.owner.UID
	if isForeign || !x.owner.MayWrite(dir.Name()) {
		return fmt.Errorf("%s: %w", path, errForeign)
	}
	return cmp.Or(work(dir, filepath.Base(path)), disk.Sync(dir.Name()))
}

var errForeign = errors.New("it does not belong to the server's user")

// deliver moves a file of the copy into a directory, unless that has been done.
func (x swap) deliver(dir *os.Root, name string) error {
	source := filepath.Join(copyFilling, name)
	if !x.has(source) {
		return nil
	}
	from, err := x.Open(x.prefix + copyFilling)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer to.Close()
	if err := unix.Renameat(int(from.Fd()), name, int(to.Fd()), name); err != unix.EXDEV {
		return os.NewSyscallError("rename "+name, err)
	}
	if err := cmp.Or(x.copyAcross(x.path(source), dir, name), to.Sync()); err != nil {
		return err
	}
	return x.Remove(x.prefix + source)
}

// copyAcross copies a file to another file system, through a temporary name.
func (x swap) copyAcross(source string, dir *os.Root, name string) error {
	const unfinished = ".systole-incoming"
	from, err := nofollow.Open(source)
	if err != nil {
		return err
	}
	defer from.Close()
	_ = dir.Remove(unfinished) // a crash may have left it
	to, err := dir.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o660)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err := cmp.Or(err, to.Chown(x.owner.UID, x.owner.GID), to.Sync(), to.Close()); err != nil {
		return errors.Join(err, dir.Remove(unfinished))
	}
	return dir.Rename(unfinished, name)
}
