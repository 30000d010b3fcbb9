package seed

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
)

// This file is the primary's side of seeding a replica: it describes and streams a copy of its data.

// Offer describes the copy that a primary would send.
type Offer struct {
	Series string // such as "MariaDB 10.11"
	Size   int64  // an estimate, in bytes
	Login  string // the password of the agent's account in the copy
	Format Format
	// Release has the contents of the files in which MariaDB records the data's version, by file name.
	Release map[string]string `json:",omitempty"`
}

// OfferCopy describes the copy that SendCopy would send. For both, the caller must know this server to be the primary.
func (s *Seeder) OfferCopy(ctx context.Context) (o Offer, err error) {
	set, err := s.runningLayout(ctx)
	if err != nil {
		return o, err
	}
	if o.Series, err = s.copyable(ctx, set); err != nil {
		return o, err
	}
	o.Format, o.Release = s.dataFormat(set), s.dataRelease()
	o.Login = s.Server.AgentAccount().Password
	if o.Login == "" {
		return o, fmt.Errorf("the agent has no account of its own on %s: give test_user all privileges, and see the daemon's log", s.Node)
	}
	if o.Size, err = s.dataSize(set); err != nil || s.Server.Dialect == dialect.MariaDB { // only MySQL needs a local clone, and the checks below
		return o, err
	}
	if cloning.TryLock() { // remove the clone that a killed daemon may have left
		defer cloning.Unlock()
		_ = os.RemoveAll(s.cloneDir())
	}
	return o, cmp.Or(s.checkEngines(ctx), s.checkTablespaces(ctx), s.needRoom(filepath.Dir(s.cloneDir()), o.Size))
}

// runningLayout returns the running server's settings for its files. The option files may have changed since it started.
func (s *Seeder) runningLayout(ctx context.Context) (optionfile.Settings, error) {
	names := []string{
		pageSize, lowerCase, dataFilePath, dataHome, redoHome, undoHome, ariaHome, "tmpdir", "open-files-limit",
	}
	for i, name := range names {
		names[i] = optionfile.VariableName(name)
	}
	c := s.Server.Connect()
	defer c.Close()
	values, err := c.Show(ctx, "VARIABLES", names...)
	set := optionfile.Settings{}
	for name, value := range values {
		set.Set(name, value)
	}
	return set, err
}

// dataFormat returns the format of this server's data, with the actual sizes of its system tablespace files.
func (s *Seeder) dataFormat(set optionfile.Settings) Format {
	format := formatOf(set)
	for i, file := range format.System {
		format.System[i].Size = disk.Size(s.spacePath(set, file))
	}
	return format
}

func (s *Seeder) dataRelease() map[string]string {
	texts := map[string]string{}
	for _, name := range releaseFiles {
		if text, err := nofollow.ReadFile(s.inData(name)); err == nil {
			texts[name] = string(text)
		}
	}
	return texts
}

// checkTablespaces fails for a tablespace outside the data directory, which a local clone would overwrite. Undo logs
// are exempt, because the clone relocates them.
func (s *Seeder) checkTablespaces(ctx context.Context) error {
	c := s.Server.Connect()
	defer c.Close()
	spaces, err := c.Rows(ctx, "SELECT tablespace_name AS name, file_name AS file FROM information_schema.files "+
		"WHERE file_type = 'TABLESPACE' AND file_name LIKE '/%'")
	for _, space := range spaces {
		if s.entryOf(space["file"]) == "" {
			return s.outsideTable(space["name"])
		}
	}
	return err
}

func (s *Seeder) outsideTable(name string) error {
	return fmt.Errorf("the table %s is outside the data directory on %s, and cannot be copied: "+
		"create it without DATA DIRECTORY, or restore a backup of the primary by hand", name, s.Node)
}

// checkEngines refuses the tables that would be empty in a clone.
func (s *Seeder) checkEngines(ctx context.Context) error {
	c := s.Server.Connect()
	defer c.Close()
	tables, err := c.UserTables(ctx)
	for _, t := range tables {
		isView := t.Engine == ""
		if !isView && !slices.Contains([]string{"InnoDB", "BLACKHOLE", "FEDERATED"}, t.Engine) {
			return fmt.Errorf(`MySQL cannot copy the rows of %s (%s): run "ALTER TABLE %[1]s ENGINE=InnoDB" on the primary`, t, t.Engine)
		}
	}
	return err
}

// dataSize estimates the size of a copy: tablespaces and databases, also behind links, but no logs or foreign files.
func (s *Seeder) dataSize(set optionfile.Settings) (total int64, err error) {
	for _, file := range s.dataFormat(set).System {
		total += file.Size
	}
	for _, p := range s.places(set) {
		if p.option == undoHome || p.option == ariaHome {
			for _, path := range p.pathsFor(p.dir) {
				total += disk.Size(path)
			}
		}
	}
	entries, err := os.ReadDir(s.Server.DataDir)
	for _, e := range entries {
		name, path := e.Name(), s.inData(e.Name())
		isTablespace := strings.HasPrefix(name, "undo") || slices.Contains([]string{".ibd", ".ibu"}, filepath.Ext(name))
		if isTablespace || strings.HasPrefix(name, "aria_log") {
			total += disk.Size(path)
		}
		if strings.HasPrefix(name, "#") || !hasDataFiles(path) {
			continue
		}
		files, _ := os.ReadDir(path) // it may have been dropped
		for _, file := range files {
			if table, isLink := strings.CutSuffix(file.Name(), ".isl"); isLink { // an .isl file points to a table elsewhere
				return 0, s.outsideTable(name + "/" + table)
			}
			total += disk.Size(filepath.Join(path, file.Name()))
		}
	}
	return total, err
}

// SendCopy writes a line with a MIME boundary, and two parts: the data, and the reason why it is incomplete, which may be empty.
func (s *Seeder) SendCopy(ctx context.Context, w io.Writer) error {
	parts := multipart.NewWriter(w)
	fmt.Fprintln(w, parts.Boundary()) // on error, the next write fails too
	data, err := parts.CreateFormField("data")
	if err != nil {
		return err
	}
	send, failure := s.sendBackup, ""
	if s.Server.Dialect == dialect.MySQL {
		send = s.sendClone
	}
	if err := send(ctx, data); err != nil {
		failure = err.Error()
	}
	return cmp.Or(parts.WriteField("failure", failure), parts.Close())
}

// meter is a writer that discards its input, and calls the function with the number of bytes.
type meter func(bytes int64)

func (m meter) Write(p []byte) (int, error) {
	m(int64(len(p)))
	return len(p), nil
}

// cloning allows one clone at a time, because all of them use cloneDir.
var cloning sync.Mutex

// cloneDir returns where MySQL writes its copy, which it refuses to do in the data directory.
func (s *Seeder) cloneDir() string {
	data, _ := filepath.EvalSymlinks(s.Server.DataDir)
	return cmp.Or(data, s.Server.DataDir) + ".seed-clone"
}

// sendClone has the clone plugin make a local copy, and streams that as a tar archive.
func (s *Seeder) sendClone(ctx context.Context, w io.Writer) error {
	if !cloning.TryLock() {
		return errors.New("another replica is being seeded")
	}
	defer cloning.Unlock()
	owner, err := s.Server.Owner()
	if err != nil {
		return err
	}
	dir := s.cloneDir()
	defer os.RemoveAll(dir)
	if err := errors.Join(nofollow.MkdirAll(dir, 0o700), nofollow.Chown(dir, owner.UID, owner.GID)); err != nil {
		return err
	}
	c := s.Server.Connect()
	defer c.Close()
	if err := c.Exec(ctx, "CLONE LOCAL DATA DIRECTORY="+session.Quote(filepath.Join(dir, "data"))); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timing.QueryTimeout)
		defer cancel()
		_ = c.Kill(ctx, "user = '"+dbserver.AgentUser+"' AND info LIKE 'CLONE LOCAL%'") // it would go on without its client
		return err
	}
	clone, err := nofollow.OpenRoot(filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	defer clone.Close()
	archive := tar.NewWriter(w)
	return cmp.Or(archive.AddFS(clone.FS()), archive.Close())
}
