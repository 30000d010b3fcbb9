package primary

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/scheduledevents"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// fake is the MariaDB primary on a, and its cluster. It fails the test if commits stop waiting while the note has
// members.
type fake struct {
	driver.Conn   // nil: the methods that are not below are not used
	attrs.Cluster // likewise
	t             *testing.T

	kept      map[string]map[string]string
	transient map[string]string
	active    []string
	noDC      bool

	hosts                   []string
	confirmers, unconfirmed int
	waits                   bool
	silentUntil             time.Time // a commit waits until then
	timeout                 string    // of commits; "" for none
	testWrites              int       // that were confirmed
}

const term = "term=2 nonce=x "

// newFake returns a primary whose commits wait for its member b.
func newFake(t *testing.T) *fake {
	f := &fake{t: t, kept: map[string]map[string]string{}, transient: map[string]string{},
		active: []string{"a", "b"}, hosts: []string{"b"}, confirmers: 1, waits: true}
	f.setNote("a", "primary "+term+"at= gen=4 with=b:4")
	f.setNote("b", "replica "+term+"gen=4 state=in")
	return f
}

func (f *fake) setNote(node, note string) { f.kept[node] = map[string]string{"db-lineage": note} }

func (f *fake) members() string {
	_, with, _ := strings.Cut(f.kept["a"]["db-lineage"], "with=")
	return with
}

func (f *fake) primary(meta map[string]string) *Primary {
	dir, log := f.t.TempDir(), slog.New(slog.DiscardHandler)
	s := &dbserver.Server{DataDir: dir, Socket: filepath.Join(dir, "sock")}
	store := attrs.New(f, resources.Op{Node: "a", Resource: "db", Meta: meta}, "readable")
	return &Primary{Node: "a", Server: s, Attrs: store, SemiSync: true, Log: log,
		Peers: &peer.Group{Node: "a", Server: s, Attrs: store}, Events: &scheduledevents.Manager{Server: s, Log: log}}
}

func (f *fake) monitor(p *Primary) error {
	c := &session.Session{DB: sql.OpenDB(f)}
	defer c.Close()
	return p.Monitor(f.t.Context(), c)
}

func (f *fake) Kept(context.Context, resources.Op) (map[string]map[string]string, error) {
	return f.kept, nil
}
func (f *fake) Active(context.Context, resources.Op) ([]string, error) { return f.active, nil }
func (f *fake) Score(context.Context, resources.Op, int) error         { return nil }

func (f *fake) Transient(context.Context, resources.Op) (map[string]map[string]string, error) {
	return map[string]map[string]string{"a": f.transient}, nil
}

func (f *fake) Set(_ context.Context, _ resources.Op, name, value string) error {
	f.transient[name] = value
	return nil
}

func (f *fake) Keep(_ context.Context, _ resources.Op, name, value string) error {
	if f.noDC {
		return errors.New("there is no DC")
	}
	f.kept["a"][name] = value
	return nil
}

func (f *fake) Connect(context.Context) (driver.Conn, error) { return f, nil }
func (f *fake) Driver() driver.Driver                        { return nil }
func (f *fake) Close() error                                 { return nil }

func (f *fake) silent() bool { return time.Now().Before(f.silentUntil) }

func (f *fake) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	if on, is := strings.CutPrefix(statement, "SET GLOBAL "+dialect.SemiSyncPrimary[dialect.MariaDB]+"="); is {
		f.waits = on == "true"
		if !f.waits && f.members() != "" {
			f.t.Errorf("commits stop waiting while the note has the members %s", f.members())
		}
	}
	if strings.Contains(statement, session.BeatTable) {
		if f.waits && f.confirmers == 0 {
			return nil, context.DeadlineExceeded
		}
		f.testWrites++
	}
	return driver.ResultNoRows, nil
}

func (f *fake) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	var all rows
	switch {
	case strings.HasPrefix(query, "SHOW GLOBAL STATUS"):
		counters := map[string]int{"clients": f.confirmers, "no_tx": f.unconfirmed}
		if f.silent() {
			counters["wait_sessions"] = 1
		}
		for name, n := range counters {
			all = append(all, row{"Variable_name": dialect.SemiSyncStatusPrefix[dialect.MariaDB] + name, "Value": fmt.Sprint(n)})
		}
	case query == dialect.ShowReplicas[dialect.MariaDB]:
		for _, host := range f.hosts {
			all = append(all, row{"Host": host})
		}
	case query == "SELECT @@global."+dialect.SemiSyncPrimary[dialect.MariaDB]:
		all = rows{{"value": map[bool]string{true: "ON", false: "OFF"}[f.waits]}}
	case strings.Contains(query, "@@global.gtid_strict_mode"):
		all = rows{{}}
		for _, o := range optionfile.Required[dialect.MariaDB] {
			all[0][o.Name] = o.Value
		}
		if f.timeout != "" {
			all[0]["rpl-semi-sync-master-timeout"] = f.timeout
		}
	}
	return &all, nil
}

type (
	row  map[string]string
	rows []row
)

func (r *rows) Close() error { return nil }

func (r *rows) Columns() []string {
	if len(*r) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys((*r)[0]))
}

func (r *rows) Next(into []driver.Value) error {
	if len(*r) == 0 {
		return io.EOF
	}
	for i, name := range r.Columns() {
		into[i] = (*r)[0][name]
	}
	*r = (*r)[1:]
	return nil
}
