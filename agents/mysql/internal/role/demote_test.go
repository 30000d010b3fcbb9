package role

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	wire "github.com/go-sql-driver/mysql"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// recorded is a server that answers as one of its version does. It remembers the statements.
type recorded struct {
	readOnly   []string // the values of read_only it knows, the present one first
	clients    []string // ids of connections
	statements []string
}

func (r *recorded) session() *session.Session {
	return &session.Session{DB: sql.OpenDB(r)}
}

func (r *recorded) Connect(context.Context) (driver.Conn, error) { return r, nil }

func (r *recorded) Driver() driver.Driver { return nil }

func (r *recorded) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }

func (r *recorded) Begin() (driver.Tx, error) { return nil, errors.ErrUnsupported }

func (r *recorded) Close() error { return nil }

func (r *recorded) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	r.statements = append(r.statements, statement)
	if value, ok := strings.CutPrefix(statement, "SET GLOBAL read_only="); ok {
		i := slices.Index(r.readOnly, value)
		if i < 0 {
			return nil, &wire.MySQLError{Number: 1231, Message: "Variable 'read_only' can't be set to the value of '" + value + "'"}
		}
		r.readOnly[0], r.readOnly[i] = r.readOnly[i], r.readOnly[0]
	}
	if id, ok := strings.CutPrefix(statement, "KILL "); ok {
		r.clients = slices.DeleteFunc(r.clients, func(c string) bool { return c == id })
	}
	return driver.ResultNoRows, nil
}

func (r *recorded) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	switch {
	case strings.Contains(query, "@@global.read_only AS ro"):
		return &answer{names: []string{"logged", "applied", "ro"}, rows: [][]string{{"", "", r.readOnly[0]}}}, nil
	case strings.Contains(query, "processlist"):
		a := &answer{names: []string{"id"}}
		for _, id := range r.clients {
			a.rows = append(a.rows, []string{id})
		}
		return a, nil
	}
	return &answer{}, nil
}

type answer struct {
	names []string
	rows  [][]string
}

func (a *answer) Columns() []string { return a.names }

func (a *answer) Close() error { return nil }

func (a *answer) Next(into []driver.Value) error {
	if len(a.rows) == 0 {
		return io.EOF
	}
	for i, v := range a.rows[0] {
		into[i] = v
	}
	a.rows = a.rows[1:]
	return nil
}

// MariaDB 12 answers with names where earlier ones say 0 and 1.
func TestReadOnlyInAnyVersion(t *testing.T) {
	for value, want := range map[string]bool{
		"0": false, "1": true, "OFF": false, "ON": true, "NO_LOCK": true, "NO_LOCK_NO_ADMIN": true,
	} {
		i, err := (&recorded{readOnly: []string{value}}).session().Instance(t.Context(), "a")
		if err != nil || i.ReadOnly != want {
			t.Errorf("read_only %s: read-only %t, %v", value, i.ReadOnly, err)
		}
	}
}

// Administrators may write on a server that is read-only: who was connected at a demotion is not
// any more, and where the server can refuse them too, it does.
func TestDemotionEndsExemptWriters(t *testing.T) {
	for _, c := range []struct {
		version string
		knows   []string
		want    string
	}{
		{"10.11", []string{"OFF", "ON"}, "ON"},
		{"12.3", []string{"OFF", "ON", "NO_LOCK", "NO_LOCK_NO_ADMIN"}, "NO_LOCK_NO_ADMIN"},
	} {
		s := &recorded{readOnly: c.knows, clients: []string{"7", "8"}}
		if err := New(dbserver.Server{}, Config{}).closeWrites(t.Context(), s.session(), lineage.Instance{}); err != nil {
			t.Errorf("%s: %v", c.version, err)
		}
		if s.readOnly[0] != c.want || len(s.clients) > 0 {
			t.Errorf("%s: read_only is %s, want %s; connections %v are left\n%s", c.version, s.readOnly[0], c.want, s.clients, strings.Join(s.statements, "\n"))
		}
	}
}

func TestDemoteSaysThatTheServerDied(t *testing.T) {
	dir := t.TempDir()
	r := Operation{server: &dbserver.Server{DataDir: dir, PIDFile: filepath.Join(dir, "pid"), Socket: filepath.Join(dir, "sock"), ErrorLog: "error.log"}}
	if err := r.demote(t.Context()); !ocferr.Is(err, resources.NotRunning) || strings.Contains(err.Error(), "crashed") {
		t.Errorf("after a clean shutdown: %v", err)
	}
	if err := os.WriteFile(r.server.PIDFile, []byte("99999999\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := r.demote(t.Context()); !ocferr.Is(err, resources.NotRunning) || !strings.Contains(err.Error(), "crashed or was killed; see error.log") {
		t.Errorf("after a crash: %v", err)
	}
}
