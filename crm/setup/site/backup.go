package site

import (
	"bufio"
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

	"systole/crm/exit"
)

// This file writes and reads backups. A backup is an ordinary tar archive of the site's files, with a dump among them.

// databaseFiles are the files that a backup may have in place of the database server's directory.
var databaseFiles = []string{dumpFile, othersFile, grantsFile, inPlaceFile}

// contentOf lists what belongs to a site in a directory, without the database and what is transient.
func contentOf(dir string) (names []string, err error) {
	others := append([]string{databaseDir, incomingDir, "sessions", opcacheDir, "lost+found"}, databaseFiles...)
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
	dir, err := realPath(filepath.Dir(archive))
	if err != nil {
		return exit.With(exit.CantCreate, err)
	}
	if err := s.checkOutside(dir); err != nil {
		return err
	}
	full := exit.Errorf(exit.CantCreate, "%s has no room for the backup; free some space, or keep fewer backups", dir)
	return whileRoomIn(ctx, dir, full, func(ctx context.Context) error { return s.writeBackup(ctx, dir, archive) })
}

func (s Site) checkOutside(dir string) error {
	if within(s.Dir, dir) {
		return exit.Errorf(exit.Usage, "a backup in %s would be lost along with the site; choose another directory", s.Dir)
	}
	return nil
}

// workPrefix begins the name of the directory, beside the archive, in which a backup is made.
const workPrefix = ".site-backup-"

func (s Site) writeBackup(ctx context.Context, dir, archive string) error {
	work, err := os.MkdirTemp(dir, workPrefix)
	if err != nil {
		return exit.With(exit.CantCreate, err)
	}
	defer os.RemoveAll(work)
	gap, err := s.saveDatabases(ctx, work)
	if err != nil {
		return err
	}
	dumps := slices.DeleteFunc(slices.Clone(databaseFiles), func(name string) bool { return !exists(filepath.Join(work, name)) })
	names, err := contentOf(s.Dir)
	if err != nil {
		return err
	}
	err = writeLarge(archive, func(w io.Writer) error {
		tar := exec.CommandContext(ctx, "tar", slices.Concat([]string{"--sparse", "-czf", "-", "-C", work}, dumps, []string{"-C", s.Dir, "--"}, names)...)
		tar.Stdout = w
		err := run(tar)
		if status, ok := errors.AsType[*exec.ExitError](err); ok && status.ExitCode() == tarSawChanges {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	if gap != "" {
		return Incomplete{archive, "its database is incomplete, because " + gap + "; repair the site's database, or restore an earlier backup"}
	}
	if path := s.overlongPath(names); path != "" {
		return Incomplete{archive, fmt.Sprintf("a restore leaves out paths of more than %d bytes; shorten the one that begins with %.200q", maxPath, path)}
	}
	return nil
}

// maxPath is the longest path that is restored from a backup. The rest of PATH_MAX is for the directory it is unpacked in.
const maxPath = 3900

// overlongPath returns a path below these entries of the site that exceeds maxPath, or "".
func (s Site) overlongPath(names []string) (found string) {
	for _, name := range names {
		_ = filepath.WalkDir(s.path(name), func(path string, _ fs.DirEntry, _ error) error { // tar has reported what cannot be read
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
	if err := s.saveOthers(ctx, db, a, dir); err != nil {
		return "", err
	}
	switch {
	case a.isKnown():
		return s.currentGap(ctx, db, a.Database)
	case s.wordpressDatabase(a) != "":
		return s.currentGap(ctx, db, s.wordpressDatabase(a))
	case s.hasOnlyPlaceholder() && !exists(filepath.Join(dir, othersFile)):
		return "", exit.Errorf(exit.Unsatisfied,
			"there is no site to back up yet; install one in %s, or bring one in with crm site import", s.path(ownDir))
	}
	return "", nil
}

// Restore replaces the site with a backup: an archive, an unpacked archive, or a previous-* directory of replaced content.
func (s Site) Restore(ctx context.Context, backup string) error {
	backup, err := realPath(backup)
	if err != nil {
		return exit.With(exit.NoInput, err)
	}
	return s.replace(ctx, content{fill: func(ctx context.Context, incoming string) error {
		if err := s.unpack(ctx, backup, incoming); err != nil {
			return err
		}
		if err := secureUnpacked(incoming); err != nil {
			return err
		}
		if s.OnlySite {
			if err := dropAllButSite(incoming); err != nil {
				return err
			}
		}
		if err := checkOthers(ctx, incoming); err != nil {
			return err
		}
		if tree := filepath.Join(incoming, ownDir); s.OwnApp && exists(tree) {
			return s.checkExposure(tree)
		}
		return nil
	}})
}

// dropAllButSite deletes the other databases and the administrator's own directories from an unpacked backup, for --only-site.
func dropAllButSite(incoming string) error {
	if isInPlaceBackup(incoming) {
		return exit.Errorf(exit.Usage,
			"this site was not imported, so the backup does not say which database is its own; leave out --only-site")
	}
	own := []string{dumpFile, accountFile, ownDir, contentDir, ".htaccess", "settings.php", tlsDir, certificatesDir, certbotDir}
	entries, err := os.ReadDir(incoming)
	for _, e := range entries {
		if !slices.Contains(own, e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(incoming, e.Name())))
		}
	}
	return err
}

func (s Site) unpack(ctx context.Context, backup, incoming string) error {
	if isBackup(backup) {
		return run(exec.CommandContext(ctx, "cp", "-aT", backup, incoming))
	}
	overlong := strings.Repeat("?", maxPath+1) + "*" // a tar pattern for any path longer than maxPath
	tar := exec.CommandContext(ctx, "tar", "--record-size=1M", "--anchored", "--exclude="+overlong, "-xf", backup, "-C", incoming)
	tar.Env = append(os.Environ(), "LC_ALL=C") // so that ? is one byte
	if err := run(tar); err != nil {
		return exit.Errorf(exit.DataErr, "%s is damaged, or crm site backup has not made it: %w", backup, err)
	}
	list := exec.CommandContext(ctx, "tar", "--record-size=1M", "--wildcards", "-tf", backup, overlong)
	list.Env = tar.Env
	if paths, _ := list.Output(); len(paths) > 0 { // tar fails if there are none
		s.Notify(fmt.Sprintf("Paths of more than %d bytes are not restored; the first begins with %.200s", maxPath, paths))
	}
	return nil
}

// secureUnpacked restricts the unpacked directory and its dumps to root, because unpacking has set the backup's owners
// and modes. It refuses a dump that is not a regular file.
func secureUnpacked(incoming string) error {
	if err := errors.Join(os.Chown(incoming, os.Geteuid(), -1), os.Chmod(incoming, 0o700)); err != nil {
		return err
	}
	for _, name := range []string{dumpFile, othersFile, grantsFile, accountFile} {
		path := filepath.Join(incoming, name)
		info, err := os.Lstat(path)
		if err != nil { // checkKind says what is missing
			continue
		}
		if !info.Mode().IsRegular() {
			return exit.Errorf(exit.DataErr, "%s in the backup is not a regular file; replace it with a copy", name)
		}
		if err := os.Chmod(path, 0o600); err != nil {
			return err
		}
	}
	return nil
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
