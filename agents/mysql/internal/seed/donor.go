package seed

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/option"
	"systole/agents/mysql/internal/server"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/nofollow"
	"systole/agents/process"
)

// This file is the primary's side of a seeding.

// Offer describes the copy that a primary would send.
type Offer struct {
	Series string // such as "MariaDB 10.11"
	Size   int64
	Login  string // the password of the agent's account in it
}

// OfferCopy describes the copy that SendCopy would send. For both, the caller must know this server to be the primary.
func (s *Seeder) OfferCopy(ctx context.Context) (o Offer, err error) {
	if o.Series, err = s.copyable(ctx); err != nil {
		return o, err
	}
	if o.Login = s.Server.AgentAccount().Password; o.Login == "" {
		return o, fmt.Errorf("the agent has no account of its own on %s: give test_user all privileges, and see the daemon's log", s.Node)
	}
	if o.Size, err = s.dataSize(); err != nil || s.Server.Dialect == dialect.MariaDB {
		return o, err
	}
	if cloning.TryLock() { // a daemon that was killed has left its clone behind
		defer cloning.Unlock()
		_ = os.RemoveAll(s.cloneDir())
	}
	return o, cmp.Or(s.checkEngines(ctx), s.needRoom(filepath.Dir(s.cloneDir()), o.Size))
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

// dataSize leaves out the logs and temporary files, as a copy does.
func (s *Seeder) dataSize() (total int64, err error) {
	err = fs.WalkDir(os.DirFS(s.Server.DataDir), ".", func(path string, e fs.DirEntry, vanished error) error {
		_, unnumbered := strconv.Atoi(strings.TrimPrefix(filepath.Ext(path), "."))
		switch {
		case vanished != nil, unnumbered == nil, path == "ibtmp1", path == "ib_logfile0":
		case e.IsDir() && (path == option.HiddenDir || strings.HasPrefix(path, "#")):
			return fs.SkipDir
		case filepath.Ext(path) == ".isl":
			return fmt.Errorf("the table %s is outside the data directory, and cannot be copied", strings.TrimSuffix(path, ".isl"))
		default:
			total += disk.Size(filepath.Join(s.Server.DataDir, path))
		}
		return nil
	})
	return total, err
}

// SendCopy writes a line with a MIME boundary, and two parts: the data, and the reason why it is incomplete, which may be empty.
func (s *Seeder) SendCopy(ctx context.Context, w io.Writer) error {
	parts := multipart.NewWriter(w)
	fmt.Fprintln(w, parts.Boundary()) // the next write fails too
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

// sendBackup streams the output of mariadb-backup.
func (s *Seeder) sendBackup(ctx context.Context, w io.Writer) error {
	c := s.Server.Connect()
	defer c.Close()
	tmp, err := c.Value(ctx, "SELECT SUBSTRING_INDEX(@@global.tmpdir, ':', 1)")
	if err != nil {
		return err
	}
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var sent atomic.Int64
	var unsent error
	var helpers sync.WaitGroup
	helpers.Go(func() { cancel(guardClients(ctx, c, &sent)) })
	helpers.Go(func() {
		defer out.Close()
		_, unsent = io.Copy(w, io.TeeReader(out, meter(func(n int64) { sent.Add(n) })))
	})
	err = s.runTool(ctx, backupTool, process.Command{
		Args: []string{"--no-defaults", "--backup", "--stream=mbstream", "--user=" + server.AgentUser,
			"--socket=" + s.Server.Socket, "--datadir=" + s.Server.DataDir, "--target-dir=" + tmp},
		Env: []string{"MYSQL_PWD=" + s.Server.AgentAccount().Password, "TMPDIR=" + tmp}, Output: in,
	})
	in.Close()
	cancel(nil)
	helpers.Wait()
	return cmp.Or(unsent, err)
}

// guardClients returns an error when clients wait for the lock of a backup that does not get on.
func guardClients(ctx context.Context, c *session.Session, sent *atomic.Int64) error {
	const blocked = "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'Waiting for backup lock' AND time >= 4 AND user <> '" + server.AgentUser + "'"
	for before := sent.Load(); retry.Sleep(ctx, time.Second); before = sent.Load() {
		if sent.Load() > before {
			continue
		}
		if clients, err := c.Value(ctx, blocked); err == nil && clients != "0" {
			return errors.New("it had stalled, and was holding up the primary's clients")
		}
	}
	return nil
}

// meter is a writer that only counts.
type meter func(bytes int64)

func (m meter) Write(p []byte) (int, error) {
	m(int64(len(p)))
	return len(p), nil
}

// cloning lets one replica at a time use the room for a clone.
var cloning sync.Mutex

// cloneDir is where MySQL writes its copy, which it refuses to do in the data directory.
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
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timing.AskWithin)
		defer cancel()
		_ = c.Kill(ctx, "user = '"+server.AgentUser+"' AND info LIKE 'CLONE LOCAL%'") // it would go on without its client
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
