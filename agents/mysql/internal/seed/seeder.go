package seed

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/session"
	"systole/agents/support/nofollow"
)

// Seeder sends copies of the data (on the primary) and fetches and installs them (on a replica). It lasts for one
// operation or request.
type Seeder struct {
	Node     string
	Resource string           // the key of this instance's job in Jobs
	Server   *dbserver.Server // has the data that is copied or replaced; it is never started or stopped here
	Jobs     *Jobs            // the daemon's background fetches; nil outside a daemon, where no copy can be fetched
	Daemons  rpc.Client       // sends requests to the agent on the primary's node
	Log      *slog.Logger
}

// Progress returns the state of the latest seeding (fetch and installation of a copy). due means that an attempt may begin now.
func (s *Seeder) Progress() (_ Seeding, due bool) {
	if s.Jobs == nil {
		return Seeding{}, false
	}
	return s.Jobs.latest(s.Resource)
}

// Outcome is like Progress, but also returns why a seeding was abandoned, for a command to show. It needs Jobs.
func (s *Seeder) Outcome() Seeding { return s.Jobs.outcome(s.Resource) }

// RecordFailure keeps the error of a start for Outcome, since the stop that follows abandons the seeding.
func (s *Seeder) RecordFailure(err error) {
	s.Jobs.update(s.Resource, func(j *job) {
		if j.Stage == StageReady || j.Stage == StageInstalled {
			j.Error = err.Error()
		}
	})
}

// Begin fetches a copy from a node in the background, unless that is already under way.
func (s *Seeder) Begin(from string) {
	if now, _ := s.Progress(); now.From != from { // a primary that has died never ends its stream
		s.Abandon("the primary has changed")
	}
	own, srv := *s, *s.Server // copy both, because the job outlives the operation
	own.Server = &srv
	s.Jobs.begin(s.Resource, from, func(ctx context.Context, report reporter) error { return own.fetchCopy(ctx, from, report) })
}

// Abandon ends the fetching of a copy. A complete one stays on the disk.
func (s *Seeder) Abandon(why string) {
	if s.Jobs != nil {
		s.Jobs.abandon(s.Resource, why)
	}
}

// HasCopy reports whether a complete copy waits to be installed.
func (s *Seeder) HasCopy() bool {
	w, err := s.workspace()
	if err != nil {
		return false
	}
	defer w.Close()
	return w.has(copyReady)
}

// Discard cancels and deletes a pending copy. Call it at a promotion, after which the copy would be out of date.
func (s *Seeder) Discard() error {
	s.Abandon("the instance was promoted")
	w, err := s.workspace()
	if err != nil {
		return err
	}
	defer w.Close()
	return cmp.Or(w.retire(), w.sweep())
}

// RestorePosition sets the GTID position of a MariaDB server that has started on a fresh copy. The copy's tables have
// only the donor's old position as a replica; the right one is in a file, whose name changed in MariaDB 11.
func (s *Seeder) RestorePosition(ctx context.Context) error {
	files, err := filepath.Glob(filepath.Join(s.Server.DataDir, "*_binlog_info"))
	if err != nil || len(files) == 0 || s.Server.Dialect != dialect.MariaDB {
		return err
	}
	c := s.Server.Connect()
	defer c.Close()
	if logged, err := c.Value(ctx, "SELECT @@global.gtid_binlog_pos"); err != nil || logged != "" { // a position is already set
		return err
	}
	text, err := nofollow.ReadFile(files[0])
	if err != nil {
		return err
	}
	fields := strings.Fields(string(text)) // file, offset, position
	end, err := gtid.ParsePosition(strings.Join(fields[min(2, len(fields)):], ""))
	if err != nil {
		return fmt.Errorf("%s: %w", files[0], err)
	}
	if err := c.Exec(ctx, "SET GLOBAL gtid_slave_pos="+session.Quote(end.String()),
		"SET GLOBAL gtid_binlog_state="+session.Quote(end.String())); err != nil {
		return err
	}
	return os.Remove(files[0])
}
