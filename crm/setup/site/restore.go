package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
)

// This file restores the backup of a web site: its files, and the SQL dumps of its databases.
//
// A backup may also have databases and directories besides the site's own, called "others". They may belong to other
// sites, so by default they are restored only where they are missing or empty; see [Scope].
//
// An imported site has a recorded [Account], "own", which names its database; that one is in dumpFile, and the others
// are in othersFile. An application that was "installed in place", without an import, has no such record. All its
// backup's databases are in othersFile, and the restore must work out which of them is the site's.
//
// [Site.replace] calls the steps in this order: fill unpacks the backup into the incoming directory, plan chooses
// what to restore, and loadSite and loadRest load the dumps. Dumps are loaded as root and unchanged, because their
// views and triggers may belong to any account, and use any database.

// Scope says what a restore takes back besides the site's own files and database. With the zero value, it restores only
// the others that are missing or empty, so it replaces no other site's data.
type Scope struct {
	// All replaces all others, and the settings of the database accounts.
	All bool
	// Also names the databases and directories to replace.
	Also []string
	// OnlySite leaves out the missing ones too, and the accounts.
	OnlySite bool
}

// includes reports whether another database or directory is restored. hasData is true if that would replace data.
func (scope Scope) includes(name string, hasData bool) bool {
	if scope.All || slices.Contains(scope.Also, name) {
		return true
	}
	return !hasData && !scope.OnlySite
}

// Restore replaces the site with a backup: an archive, an unpacked archive,
// or a previous-* directory of replaced content.
func (s Site) Restore(ctx context.Context, backup string) error {
	backup, err := realPath(backup)
	if err != nil {
		return exit.With(exit.NoInput, err)
	}
	return s.replace(ctx, &restoration{Site: s, backup: backup})
}

// restoration is the [content] of a backup.
type restoration struct {
	Site
	backup string
	// chosen has the backup's databases that are restored.
	chosen []dumpedDatabase
	// untouched names the others that the backup has, but that stay as they are.
	untouched []string
}

// dumpedDatabase is one database in the incoming directory.
type dumpedDatabase struct {
	name        string
	siteMayNeed bool   // it is the site's database, or may be, so the site must not start without it
	file        string // dumpFile or othersFile
	index       dumpIndex
}

// spans returns the database's sections of one kind.
func (d dumpedDatabase) spans(kind sectionKind) []span {
	if d.file == dumpFile { // the dump of a single database does not name it
		return d.index.spans(kind, "")
	}
	return d.index.spans(kind, d.name)
}

// fill unpacks the backup into the incoming directory.
func (r *restoration) fill(ctx context.Context, incoming string) error {
	if err := r.unpack(ctx, r.backup, incoming); err != nil {
		return err
	}
	if err := secureUnpacked(incoming); err != nil {
		return err
	}
	if tree := filepath.Join(incoming, ownDir); r.OwnApp && exists(tree) {
		return r.checkExposure(tree)
	}
	return nil
}

// plan checks the dumps, chooses what to restore, and returns the databases that will be replaced.
// All that stays in the incoming directory replaces the site's files, so plan deletes the unwanted directories there.
func (r *restoration) plan(ctx context.Context, db server, own Account) (databases []string, _ error) {
	if own.isKnown() { // if not, the application was installed in place, and its database is among the others
		if err := r.chooseOwnDatabase(ctx, db, own); err != nil {
			return nil, err
		}
	}
	directories, err := otherDirectories(r.path(incomingDir))
	if err != nil {
		return nil, err
	}
	var others dumpIndex
	if mayExist(r.path(incomingDir, othersFile)) {
		if others, err = r.readOthers(ctx, db, own); err != nil {
			return nil, err
		}
	}
	for _, name := range r.Scope.Also {
		if !slices.Contains(directories, name) && !slices.Contains(others.databases(), name) {
			return nil, exit.Errorf(exit.Usage, "the backup has no other database or directory named %q", name)
		}
	}
	hasOtherDirectories := len(directories) > 0
	err = errors.Join(r.chooseDatabases(ctx, db, own, others, hasOtherDirectories), r.chooseDirectories(directories))
	if err != nil {
		return nil, err
	}
	if r.untouched != nil {
		r.Notify("These stay as they are, although the backup has them: " + strings.Join(r.untouched, ", ") +
			". To take one back too, add --also NAME, or --all.")
	}
	for _, d := range r.chosen {
		databases = append(databases, d.name)
	}
	if r.DryRun {
		return databases, r.compareConfiguration(r.path(incomingDir, configurationDir), "")
	}
	return databases, nil
}

// chooseOwnDatabase chooses the database of an imported site. It refuses an incomplete one, unless it is forced.
func (r *restoration) chooseOwnDatabase(ctx context.Context, db server, own Account) error {
	index, err := r.readDump(ctx, db, dumpFile)
	if err != nil {
		return err
	}
	if gap := r.dumpGap(index.tables); gap != "" && !r.Force {
		return exit.Errorf(exit.DataErr, "the backup's database is incomplete, because %s; "+
			"use an earlier backup, or go on regardless with crm -F", gap)
	}
	r.chosen = []dumpedDatabase{{name: own.Database, siteMayNeed: true, file: dumpFile, index: index}}
	return nil
}

// readOthers returns the index of the other databases, which is empty if none of them can be wanted.
func (r *restoration) readOthers(ctx context.Context, db server, own Account) (dumpIndex, error) {
	if !own.isKnown() { // the site's database is among them, so even --only-site needs this dump
		return r.readDump(ctx, db, othersFile)
	}
	if r.Scope.OnlySite && len(r.Scope.Also) == 0 {
		return dumpIndex{}, nil
	}
	index, err := r.readDump(ctx, db, othersFile)
	if err != nil {
		return index, fmt.Errorf("%w, or add --only-site", err)
	}
	return index, nil
}

// readDump indexes an incoming dump, and refuses one that this server cannot load.
func (r *restoration) readDump(ctx context.Context, db server, name string) (dumpIndex, error) {
	file, err := nofollow.Open(r.path(incomingDir, name))
	if err != nil {
		return dumpIndex{}, err
	}
	defer file.Close()
	index, err := indexDump(cancellableReader{ctx, file})
	if err != nil {
		return index, exit.Errorf(exit.DataErr, "%s in the backup cannot be used: %w; use another backup",
			name, err)
	}
	known := db.collations(ctx)
	for _, collation := range index.collations {
		if !slices.Contains(known, collation) {
			return index, exit.Errorf(exit.DataErr, "%s in the backup needs the collation %s, "+
				"which this database server lacks; unpack the backup, and bring in its www and %s with crm site import",
				name, collation, dumpFile)
		}
	}
	return index, nil
}

// chooseDatabases adds each database in the dump of the others to r.chosen or to r.untouched. It refuses to leave out
// one that may be the site's, unless the user has named the wanted ones with --also.
func (r *restoration) chooseDatabases(
	ctx context.Context, db server, own Account, others dumpIndex, hasOtherDirectories bool,
) error {
	unfinished, err := r.unfinishedDatabases()
	if err != nil {
		return err
	}
	siteDatabase := own.Database
	if !own.isKnown() {
		siteDatabase = r.inPlaceDatabase(others.databases(), hasOtherDirectories)
	}
	for _, name := range others.databases() {
		hasContent, err := db.hasContent(ctx, name)
		if err != nil {
			return err
		}
		isSite := name == siteDatabase
		// If it is not known which database is the site's, each one that is restored may be.
		mayBeSite := isSite || siteDatabase == ""
		hasData := hasContent && !slices.Contains(unfinished, name) // half of an earlier restore may be replaced
		if isSite || r.Scope.includes(name, hasData) {
			database := dumpedDatabase{name: name, siteMayNeed: mayBeSite, file: othersFile, index: others}
			r.chosen = append(r.chosen, database)
			continue
		}
		if mayBeSite && len(r.Scope.Also) == 0 {
			return exit.Errorf(exit.Usage, "this site was not imported, "+
				"so the backup does not say which of its databases (%s) is the site's; "+
				"name that one with --also NAME, or take all back with --all", strings.Join(others.databases(), ", "))
		}
		r.untouched = append(r.untouched, "the database "+name)
	}
	return nil
}

// inPlaceDatabase returns the database of an incoming application that was installed in place,
// or "" if that is not known.
func (r *restoration) inPlaceDatabase(dumped []string, hasOtherDirectories bool) string {
	if name := r.settingsIn(r.path(incomingDir, ownDir))["DB_NAME"]; slices.Contains(dumped, name) {
		return name
	}
	if len(dumped) == 1 && !hasOtherDirectories { // there is no other site to which it could belong
		return dumped[0]
	}
	return ""
}

// otherDirectories returns the entries of an unpacked backup that do not belong to the site itself.
// Some may be plain files.
func otherDirectories(dir string) ([]string, error) {
	own := []string{
		accountFile, ownDir, contentDir, htaccessFile, settingsFile,
		tlsDir, certificatesDir, certbotDir, challengesDir,
	}
	names, err := contentOf(dir)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(own, name) }), err
}

// chooseDirectories deletes the incoming copy of each other directory that is not to be restored, so that the swap
// leaves the present one alone.
func (r *restoration) chooseDirectories(names []string) error {
	for _, name := range names {
		entries, err := os.ReadDir(r.path(name) + "/") // with the slash, a named pipe fails instead of blocking
		isEmptyDirectory := err == nil && len(entries) == 0
		hasData := mayExist(r.path(name)) && !isEmptyDirectory
		if r.Scope.includes(name, hasData) {
			continue
		}
		r.untouched = append(r.untouched, r.path(name))
		if err := os.RemoveAll(r.path(incomingDir, name)); err != nil {
			return err
		}
	}
	return nil
}

// unfinishedDatabases returns the databases that an earlier restore began to load, and did not finish.
// They have tables, but are no site's data.
func (s Site) unfinishedDatabases() (names []string, _ error) {
	text, err := nofollow.ReadFile(s.path(unfinishedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &names)
	}
	return names, err
}

// loadSite loads the tables of the site's own database, or of each database that may be the site's.
func (r *restoration) loadSite(ctx context.Context, db server, own Account) error {
	if own.isKnown() {
		if err := r.create(ctx, db, own); err != nil {
			return err
		}
	}
	for _, d := range r.chosen {
		if !d.siteMayNeed {
			continue
		}
		if err := r.loadTables(ctx, db, d); err != nil {
			return err
		}
	}
	return nil
}

// loadRest loads the other databases, then the accounts, whose grants need the tables, and then the views,
// which need their definers.
func (r *restoration) loadRest(ctx context.Context, db server, own Account) error {
	var failures []error
	for _, d := range r.chosen {
		if !d.siteMayNeed {
			failures = append(failures, r.loadTables(ctx, db, d))
		}
	}
	// An application that was installed in place has no other record of its account.
	if !r.Scope.OnlySite || !own.isKnown() {
		failures = append(failures, r.loadAccounts(ctx, db, own))
	}
	for _, d := range r.chosen {
		for _, view := range d.spans(viewSection) {
			failures = append(failures, r.loadView(ctx, db, d, view))
		}
	}
	failures = append(failures, r.keepConfiguration())
	if err := errors.Join(failures...); err != nil {
		return fmt.Errorf("the site is restored, but %w\nfix the cause, and run the command again", err)
	}
	return nil
}

// missingForView matches the client's message that a view's database, table, column or function does not exist, or that
// another view that it uses is stale. Its group is the server's explanation.
const missingForView = `ERROR (?:1049|1054|1146|1305|1356|1630) \(\w+\)[^:]*: (.*)`

// loadView creates a view. One that needs something that no longer exists is only named: it stores no data, and no
// second restore would bring it back.
func (r *restoration) loadView(ctx context.Context, db server, d dumpedDatabase, view span) error {
	err := r.loadSpans(ctx, db, d, []span{view}, "--database="+d.name)
	if err == nil {
		return nil
	}
	name := d.name + "." + d.index.viewAt(view)
	missing := regexp.MustCompile(missingForView).FindStringSubmatch(err.Error())
	if missing == nil {
		return fmt.Errorf("the view %s is not restored: %w", name, err)
	}
	r.Notify("The view " + name + " is not restored, because something that it needs no longer exists: " +
		missing[1] + ".")
	return nil
}

// loadTables loads a database without its views. It is listed in unfinishedFile until it is complete.
func (r *restoration) loadTables(ctx context.Context, db server, d dumpedDatabase) error {
	var options []string
	if d.file == dumpFile { // the dump of the others creates and selects its databases itself
		options = []string{"--database=" + d.name}
	}
	unfinished, err := r.unfinishedDatabases()
	if err != nil {
		return err
	}
	unfinished = slices.DeleteFunc(unfinished, func(name string) bool { return name == d.name })
	if err := r.recordUnfinished(append(unfinished, d.name)); err != nil {
		return err
	}
	if err := r.loadSpans(ctx, db, d, d.spans(dataSection), options...); err != nil {
		return fmt.Errorf("the database %s is not restored: %w", d.name, err)
	}
	return r.recordUnfinished(unfinished)
}

// recordUnfinished saves the list that [Site.unfinishedDatabases] returns.
func (s Site) recordUnfinished(databases []string) error {
	if len(databases) == 0 {
		return os.Remove(s.path(unfinishedFile))
	}
	text, _ := json.Marshal(databases) // it has nothing but strings
	return renameio.WriteFile(s.path(unfinishedFile), text, 0o600, renameio.WithTempDir(s.Dir))
}

// loadSpans runs parts of an incoming dump as the database's root. The options are for the database client.
func (r *restoration) loadSpans(
	ctx context.Context, db server, d dumpedDatabase, spans []span, options ...string,
) error {
	file, err := nofollow.Open(r.path(incomingDir, d.file))
	if err != nil {
		return err
	}
	defer file.Close()
	return r.execute(ctx, db, r.Root, d.index.statements(file, spans...), options...)
}

// unpack copies or extracts a backup into incoming. It leaves out, and reports, an archive's paths that are too long.
func (s Site) unpack(ctx context.Context, backup, incoming string) error {
	if isBackup(backup) { // a directory, which needs no unpacking
		return run(exec.CommandContext(ctx, "cp", "-aT", backup, incoming))
	}
	overlong := strings.Repeat("?", maxPath+1) + "*" // a tar pattern for any path longer than maxPath
	tar := exec.CommandContext(ctx, "tar", "--record-size=1M", "--anchored", "--exclude="+overlong,
		"-xf", backup, "-C", incoming)
	tar.Env = append(os.Environ(), "LC_ALL=C") // so that ? is one byte
	if err := run(tar); err != nil {
		return exit.Errorf(exit.DataErr, "%s is damaged, or crm site backup has not made it: %w", backup, err)
	}
	list := exec.CommandContext(ctx, "tar", "--record-size=1M", "--wildcards", "-tf", backup, overlong)
	list.Env = tar.Env
	if paths, _ := list.Output(); len(paths) > 0 { // tar fails if there are none
		s.Notify(fmt.Sprintf("Paths of more than %d bytes are not restored; the first begins with %.200s",
			maxPath, paths))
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
