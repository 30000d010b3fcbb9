package mysql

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
	"systole/agents/nofollow"
	"systole/agents/process"
)

// This file is the primary's side of a seeding.

// offer describes the copy that a primary would send.
type offer struct {
	Series string // such as "MariaDB 10.11"
	Size   int64
	Login  string // the password of the agent's account in it
}

func (r *replica) offerCopy(ctx context.Context) (o offer, err error) {
	if _, err := r.asPrimary(ctx); err != nil {
		return o, err
	}
	if o.Series, err = r.copyable(ctx); err != nil {
		return o, err
	}
	if o.Login = r.agentAccount().password; o.Login == "" {
		return o, fmt.Errorf("the agent has no account of its own on %s: give test_user all privileges, and see the daemon's log", r.op.Node)
	}
	if o.Size, err = r.dataSize(); err != nil || r.dialect == mariaDB {
		return o, err
	}
	if cloning.TryLock() { // a daemon that was killed has left its clone behind
		defer cloning.Unlock()
		_ = os.RemoveAll(r.cloneDir())
	}
	return o, cmp.Or(r.checkEngines(ctx), r.needRoom(filepath.Dir(r.cloneDir()), o.Size))
}

// checkEngines refuses the tables that would be empty in a clone.
func (s server) checkEngines(ctx context.Context) error {
	c := s.local()
	defer c.Close()
	tables, err := c.userTables(ctx)
	for _, t := range tables {
		isView := t.engine == ""
		if !isView && !slices.Contains([]string{"InnoDB", "BLACKHOLE", "FEDERATED"}, t.engine) {
			return fmt.Errorf(`MySQL cannot copy the rows of %s (%s): run "ALTER TABLE %[1]s ENGINE=InnoDB" on the primary`, t, t.engine)
		}
	}
	return err
}

// dataSize leaves out the logs and temporary files, as a copy does.
func (s server) dataSize() (total int64, err error) {
	err = fs.WalkDir(os.DirFS(s.datadir), ".", func(path string, e fs.DirEntry, vanished error) error {
		_, unnumbered := strconv.Atoi(strings.TrimPrefix(filepath.Ext(path), "."))
		switch {
		case vanished != nil, unnumbered == nil, path == "ibtmp1", path == "ib_logfile0":
		case e.IsDir() && (path == hiddenDir || strings.HasPrefix(path, "#")):
			return fs.SkipDir
		case filepath.Ext(path) == ".isl":
			return fmt.Errorf("the table %s is outside the data directory, and cannot be copied", strings.TrimSuffix(path, ".isl"))
		default:
			total += size(filepath.Join(s.datadir, path))
		}
		return nil
	})
	return total, err
}

// sendCopy writes a line with a MIME boundary, and two parts: the data, and the reason why it is incomplete, which may be empty.
func (r *replica) sendCopy(ctx context.Context, w io.Writer) error {
	if _, err := r.asPrimary(ctx); err != nil {
		return err
	}
	parts := multipart.NewWriter(w)
	fmt.Fprintln(w, parts.Boundary()) // the next write fails too
	data, err := parts.CreateFormField("data")
	if err != nil {
		return err
	}
	send, failure := r.sendBackup, ""
	if r.dialect == mySQL {
		send = r.sendClone
	}
	if err := send(ctx, data); err != nil {
		failure = err.Error()
	}
	return cmp.Or(parts.WriteField("failure", failure), parts.Close())
}

// sendBackup streams the output of mariadb-backup.
func (r *replica) sendBackup(ctx context.Context, w io.Writer) error {
	c := r.local()
	defer c.Close()
	tmp, err := c.word(ctx, "SELECT SUBSTRING_INDEX(@@global.tmpdir, ':', 1)")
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
	helpers.Go(func() { cancel(c.guardClients(ctx, &sent)) })
	helpers.Go(func() {
		defer out.Close()
		_, unsent = io.Copy(w, io.TeeReader(out, meter(func(n int64) { sent.Add(n) })))
	})
	err = r.runTool(ctx, backupTool, process.Command{
		Args: []string{"--no-defaults", "--backup", "--stream=mbstream", "--user=" + agentUser, "--socket=" + r.socket, "--datadir=" + r.datadir, "--target-dir=" + tmp},
		Env:  []string{"MYSQL_PWD=" + r.agentAccount().password, "TMPDIR=" + tmp}, Output: in,
	})
	in.Close()
	cancel(nil)
	helpers.Wait()
	return cmp.Or(unsent, err)
}

// guardClients returns an error when clients wait for the lock of a backup that does not get on.
func (c *session) guardClients(ctx context.Context, sent *atomic.Int64) error {
	const blocked = "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'Waiting for backup lock' AND time >= 4 AND user <> '" + agentUser + "'"
	for before := sent.Load(); retry.Sleep(ctx, time.Second); before = sent.Load() {
		if sent.Load() > before {
			continue
		}
		if clients, err := c.word(ctx, blocked); err == nil && clients != "0" {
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
func (s server) cloneDir() string {
	data, _ := filepath.EvalSymlinks(s.datadir)
	return cmp.Or(data, s.datadir) + ".seed-clone"
}

// sendClone has the clone plugin make a local copy, and streams that as a tar archive.
func (r *replica) sendClone(ctx context.Context, w io.Writer) error {
	if !cloning.TryLock() {
		return errors.New("another replica is being seeded")
	}
	defer cloning.Unlock()
	owner, err := r.owner()
	if err != nil {
		return err
	}
	dir := r.cloneDir()
	defer os.RemoveAll(dir)
	if err := errors.Join(nofollow.MkdirAll(dir, 0o700), nofollow.Chown(dir, owner.uid, owner.gid)); err != nil {
		return err
	}
	c := r.local()
	defer c.Close()
	if err := c.exec(ctx, "CLONE LOCAL DATA DIRECTORY="+quote(filepath.Join(dir, "data"))); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askWithin)
		defer cancel()
		_ = c.kill(ctx, "user = '"+agentUser+"' AND info LIKE 'CLONE LOCAL%'") // it would go on without its client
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
