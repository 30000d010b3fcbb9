package site

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

	"systole/crm/api/exit"
	"systole/crm/setup/template/datastep"
)

// This file writes backups. A backup is an ordinary tar archive of the site's files, with the dumps and the servers' configuration among them.

// addedFiles are the entries that a backup may have besides the site's files.
var addedFiles = []string{dumpFile, othersFile, grantsFile, inPlaceFile, configurationDir}

// contentOf lists what belongs to a site in a directory, without the database and what is transient.
func contentOf(dir string) (names []string, err error) {
	others := append([]string{databaseDir, incomingDir, "sessions", opcacheDir, unfinishedFile, "lost+found"}, addedFiles...)
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !slices.Contains(others, e.Name()) && !strings.HasPrefix(e.Name(), previousPrefix) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Incomplete is the error of a backup that has been written, but from which a restore would not get the whole site.
type Incomplete struct{ archive, defect string }

func (e Incomplete) Error() string { return e.archive + " is written, but " + e.defect }

// Backup writes an archive while the site runs. It dumps the database first, so that every upload in the dump is included.
func (s Site) Backup(ctx context.Context, archive string) error {
	_, err := s.backUpTo(ctx, destination{complete: archive, incomplete: archive, reserve: reserve})
	return err
}

// destination says where a backup is written.
type destination struct {
	complete, incomplete string // the archive's path in either case; both are in one directory
	reserve              uint64 // the bytes that must stay free on its file system
}

// ErrNoSite is the error of a backup if nothing has been installed or imported yet.
var ErrNoSite = errors.New("there is no site to back up yet")

// backUpTo writes an archive, and returns the most bytes that it took meanwhile.
func (s Site) backUpTo(ctx context.Context, to destination) (roomUsed uint64, _ error) {
	dir, err := realPath(filepath.Dir(to.complete))
	if err != nil {
		return 0, exit.With(exit.CantCreate, err)
	}
	if err := s.checkOutside(dir); err != nil {
		return 0, err
	}
	room := room{dir: dir, reserve: to.reserve}
	room.full = exit.Errorf(exit.CantCreate, "%s has no room for the backup, which leaves %d MiB free; free some space, or choose another directory", dir, to.reserve>>20)
	err = room.during(ctx, func(ctx context.Context) error {
		roomUsed, err = s.writeBackup(ctx, room, to)
		return err
	})
	return roomUsed, err
}

func (s Site) checkOutside(dir string) error {
	if within(s.Dir, dir) {
		return exit.Errorf(exit.Usage, "a backup in %s would be lost along with the site; choose another directory", s.Dir)
	}
	return nil
}

// workPrefix begins the name of the directory, beside the archive, in which a backup is made.
const workPrefix = ".site-backup-"

func (s Site) writeBackup(ctx context.Context, room room, to destination) (roomUsed uint64, _ error) {
	datastep.RemoveProbes(s.Dir, s.ServedDir())
	work, err := os.MkdirTemp(room.dir, workPrefix)
	if err != nil {
		return 0, exit.With(exit.CantCreate, err)
	}
	defer os.RemoveAll(work)
	gap, err := s.saveDatabases(ctx, work)
	if err != nil {
		return 0, err
	}
	if err := s.saveConfiguration(ctx, filepath.Join(work, configurationDir)); err != nil {
		return 0, err
	}
	added := slices.DeleteFunc(slices.Clone(addedFiles), func(name string) bool { return !exists(filepath.Join(work, name)) })
	names, err := contentOf(s.Dir)
	if err != nil {
		return 0, err
	}
	// The name is chosen first, so that a command that is killed leaves no incomplete archive under the name of a complete one.
	archive, defect := to.complete, s.defect(gap, names)
	if defect != "" {
		archive = to.incomplete
	}
	err = writeLarge(archive, func(w io.Writer) error {
		tar := exec.CommandContext(ctx, "tar", slices.Concat([]string{"--sparse", "-czf", "-", "-C", work}, added, []string{"-C", s.Dir, "--"}, names)...)
		tar.Stdout = w
		err := run(tar)
		if status, ok := errors.AsType[*exec.ExitError](err); ok && status.ExitCode() == tarSawChanges {
			err = nil
		}
		return cmp.Or(room.check(), err) // a small backup ends before the next periodic check
	})
	if err != nil {
		return 0, err
	}
	if defect != "" {
		return 0, Incomplete{archive, defect}
	}
	return diskUsage(archive) + diskUsage(work), nil
}

// defect says why a restore would not get the whole site, or is "". gap is from [Site.saveDatabases], and names are the site's entries.
func (s Site) defect(gap string, names []string) string {
	if gap != "" {
		return "its database is incomplete, because " + gap + "; repair the site's database, or restore an earlier backup"
	}
	if path := s.overlongPath(names); path != "" {
		return fmt.Sprintf("a restore leaves out paths of more than %d bytes; shorten the one that begins with %.200q", maxPath, path)
	}
	return ""
}

// maxPath is the longest path that is restored from a backup. The rest of PATH_MAX is for the directory it is unpacked in.
const maxPath = 3900

// overlongPath returns a path below these entries of the site that exceeds maxPath, or "".
func (s Site) overlongPath(names []string) (found string) {
	for _, name := range names {
		_ = filepath.WalkDir(s.path(name), func(path string, _ fs.DirEntry, _ error) error { // tar reports what cannot be read
			if len(path)-len(s.Dir+"/") <= maxPath {
				return nil
			}
			found = path
			return fs.SkipAll
		})
	}
	return found
}

// tarSawChanges is tar's exit status if files were written while it read them.
const tarSawChanges = 1

// saveDatabases dumps all databases and accounts into dir. gap says what the site's database lacks ("it lacks wp_posts").
func (s Site) saveDatabases(ctx context.Context, dir string) (gap string, _ error) {
	db, err := s.connect(ctx)
	if err != nil {
		return "", err
	}
	defer db.Close()
	a, err := s.currentAccount(ctx, db)
	if err != nil {
		return "", err
	}
	if a.isKnown() {
		if err := s.dump(ctx, a.Database, filepath.Join(dir, dumpFile)); err != nil {
			return "", err
		}
	}
	others, err := db.otherDatabases(ctx, a.Database)
	if err != nil {
		return "", err
	}
	if err := s.saveOthers(ctx, db, a, others, dir); err != nil {
		return "", err
	}
	switch {
	case a.isKnown():
		return s.currentGap(ctx, db, a.Database)
	case s.wordpressDatabase(a) != "":
		return s.currentGap(ctx, db, s.wordpressDatabase(a))
	case s.hasOnlyPlaceholder() && !exists(filepath.Join(dir, othersFile)):
		return "", exit.Errorf(exit.Unsatisfied, "%w; install one in %s, or bring one in with crm site import", ErrNoSite, s.path(ownDir))
	}
	return "", nil
}

// writeLarge writes a file atomically; only root can read it. It buffers large blocks, because the storage may be mounted with
// the option sync, which makes each write slow.
func writeLarge(path string, write func(io.Writer) error) error {
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)))
	if err != nil {
		return err
	}
	defer file.Cleanup()
	buffer := bufio.NewWriterSize(struct{ io.Writer }{file}, 1<<20) // a bare file would bypass the buffer with ReadFrom
	if err := errors.Join(write(buffer), buffer.Flush()); err != nil {
		return err
	}
	return file.CloseAtomicallyReplace()
}
