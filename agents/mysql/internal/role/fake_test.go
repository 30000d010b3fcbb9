package role

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// In these tests the agent runs on b. Node a became the primary in term 2, whose nonce is x.
const (
	primaryWithB = "primary term=2 nonce=x state=in at=0-1-5 gen=4 with=b:4"
	primaryAlone = "primary term=2 nonce=x state=in at=0-1-5 gen=4 with="
	demoted      = "demoted term=2 nonce=x state=in at=0-1-9"
	replicaIn    = "replica term=2 nonce=x gen=4 state=in"
	replicaAcks  = "replica term=2 nonce=x gen=4 state=acking"
	replicaOut   = "replica term=2 nonce=x gen=4 state=out"
)

// notesOf parses the notes of a, b and c. "" is a node without one.
func notesOf(t *testing.T, texts ...string) map[string]lineage.Note {
	t.Helper()
	notes := map[string]lineage.Note{}
	for i, text := range texts {
		if text == "" {
			continue
		}
		note, err := lineage.ParseNote(text)
		if err != nil {
			t.Fatal(err)
		}
		notes[string(rune('a'+i))] = note
	}
	return notes
}

// instanceOf returns b's read-only instance, whose newest row names a node.
func instanceOf(term uint64, nonce, writer string) lineage.Instance {
	row := lineage.Promotion{Term: term, Nonce: nonce, Node: writer}
	return lineage.Instance{Node: "b", Term: term, Nonce: nonce, ReadOnly: true, History: []lineage.Promotion{row}}
}

// journal lists the statements that a server has run, and the notes that were written, in their order.
type journal []string

// inOrder fails unless there are entries that begin with these texts, and their first ones are in this order.
func (j journal) inOrder(t *testing.T, prefixes ...string) {
	t.Helper()
	var places []int
	for _, prefix := range prefixes {
		matches := func(entry string) bool { return strings.HasPrefix(entry, prefix) }
		places = append(places, slices.IndexFunc(j, matches))
	}
	if slices.Contains(places, -1) || !slices.IsSorted(places) {
		t.Errorf("want %q in this order, got:\n%s", prefixes, strings.Join(j, "\n"))
	}
}

// fakeCluster keeps node attributes in memory.
type fakeCluster struct {
	*journal
	kept, transient map[string]map[string]string
	active, offline []string
	refusal         error // of permanent attributes
}

var errNoDC = errors.New("there is no DC")

func (f *fakeCluster) Score(ctx context.Context, op resources.Op, score int) error {
	return f.Set(ctx, op, "master-db", strconv.Itoa(score))
}

func (f *fakeCluster) ScoreLater(ctx context.Context, op resources.Op, score int, _ time.Duration) error {
	return f.Score(ctx, op, score)
}

func (f *fakeCluster) Set(_ context.Context, op resources.Op, name, value string) error {
	f.transient[op.Node][name] = value
	return nil
}

func (f *fakeCluster) Keep(_ context.Context, op resources.Op, name, value string) error {
	if f.refusal == nil {
		f.kept[op.Node][name] = value
		*f.journal = append(*f.journal, value)
	}
	return f.refusal
}

func (f *fakeCluster) Transient(context.Context, resources.Op) (map[string]map[string]string, error) {
	return f.transient, nil
}

func (f *fakeCluster) Kept(context.Context, resources.Op) (map[string]map[string]string, error) {
	return f.kept, nil
}

func (f *fakeCluster) Active(context.Context, resources.Op) ([]string, error)  { return f.active, nil }
func (f *fakeCluster) Offline(context.Context, resources.Op) ([]string, error) { return f.offline, nil }

func (f *fakeCluster) note() string  { return f.kept["b"]["db-lineage"] }
func (f *fakeCluster) score() string { return f.transient["b"]["master-db"] }

// fakeServer is a MariaDB replica. It applies its backlog when it is waited for, and discards it when both threads
// stop.
type fakeServer struct {
	recorded
	*journal
	fetcher, applier  int // thread IDs; 0 for a stopped thread
	applied, received int // transactions of server 1
	locked            bool
	applyError        string // keeps it from applying
	confirms, empty   bool
	writer            string            // the node in the row of term 2
	origin            map[string]string // the row of OriginTable
}

func (s *fakeServer) Connect(context.Context) (driver.Conn, error) { return s, nil }

func (s *fakeServer) ExecContext(
	ctx context.Context, statement string, args []driver.NamedValue,
) (driver.Result, error) {
	*s.journal = append(*s.journal, statement)
	newThread := 100 + len(*s.journal)
	switch statement {
	case "STOP SLAVE IO_THREAD", fmt.Sprint("KILL ", s.fetcher):
		s.fetcher = 0
	case "STOP SLAVE SQL_THREAD":
		s.applier = 0
	case "START SLAVE IO_THREAD":
		s.fetcher = newThread
	case "START SLAVE SQL_THREAD":
		s.applier = newThread
	case "SET GLOBAL rpl_semi_sync_slave_enabled=true", "SET GLOBAL rpl_semi_sync_slave_enabled=false":
		s.confirms = strings.HasSuffix(statement, "true")
	}
	if s.fetcher == 0 && s.applier == 0 {
		s.received = s.applied
	}
	return s.recorded.ExecContext(ctx, statement, args)
}

func (s *fakeServer) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	running := map[bool]string{true: "Yes", false: "No"}
	blocked := s.locked && len(s.clients) > 0
	switch has := func(part string) bool { return strings.Contains(query, part) }; {
	case query == dialect.AskPosition[dialect.MariaDB]:
		return rowOf(map[string]string{"logged": "", "applied": position(s.applied), "ro": s.readOnly[0]}), nil
	case has("@@global.gtid_slave_pos"):
		return valueOf(position(s.received)), nil
	case has("FROM " + session.TermTable):
		return rowOf(map[string]string{"term": "2", "nonce": "x", "node": s.writer, "at": "0-1-5"}), nil
	case query == dialect.ShowReplica[dialect.MariaDB]:
		return rowOf(map[string]string{
			"Slave_IO_Running": running[s.fetcher != 0], "Slave_SQL_Running": running[s.applier != 0],
			"Gtid_IO_Pos": position(s.received), "Last_SQL_Error": s.applyError,
		}), nil
	case query == dialect.AwaitPosition[dialect.MariaDB]:
		if s.applier != 0 && !blocked && s.applyError == "" {
			s.applied = s.received
		}
		if s.applied == s.received {
			return valueOf("0"), nil
		}
		synctest.Wait() // it panics unless the time is virtual
		time.Sleep(time.Second)
		return valueOf("-1"), nil
	case query == askBlocked && blocked:
		return valueOf("1"), nil
	case query == askBlocked, query == dialect.AskSealed[dialect.MariaDB]:
		return valueOf("0"), nil
	case has("command = 'Slave_IO'"):
		return threadsOf(s.fetcher), nil
	case has(dialect.ReplicaThreads[dialect.MariaDB]):
		return threadsOf(s.fetcher, s.applier), nil
	case has("@@global.gtid_strict_mode"):
		settings := map[string]string{}
		for _, o := range optionfile.Required[dialect.MariaDB] {
			settings[o.Name] = o.Value
		}
		return rowOf(settings), nil
	case has(OriginTable) && s.origin != nil:
		return rowOf(s.origin), nil
	case has(dialect.SemiSyncReplica[dialect.MariaDB]):
		return valueOf(map[bool]string{true: "ON", false: "OFF"}[s.confirms]), nil
	case has("information_schema.tables") && !s.empty:
		return valueOf("1"), nil
	}
	return s.recorded.QueryContext(ctx, query, args)
}

func position(transactions int) string { return fmt.Sprint("0-1-", transactions) }

func parsePosition(t *testing.T, text string) gtid.Position {
	t.Helper()
	p, err := gtid.ParsePosition(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func valueOf(value string) *answer { return rowOf(map[string]string{"value": value}) }

func rowOf(fields map[string]string) *answer {
	a := &answer{names: slices.Sorted(maps.Keys(fields)), rows: [][]string{nil}}
	for _, name := range a.names {
		a.rows[0] = append(a.rows[0], fields[name])
	}
	return a
}

func threadsOf(ids ...int) *answer {
	a := &answer{names: []string{"id"}}
	for _, id := range ids {
		if id != 0 {
			a.rows = append(a.rows, []string{strconv.Itoa(id)})
		}
	}
	return a
}

// fixture is an operation on b, whose replica runs and has applied all that it has received.
type fixture struct {
	*Operation
	journal
	cluster *fakeCluster
	db      *fakeServer
	c       *session.Session
}

// newFixture takes the notes of a, b and c. Only b's instance is on record as running, so no other is asked.
func newFixture(t *testing.T, cfg Config, notes ...string) *fixture {
	f := &fixture{}
	f.cluster = &fakeCluster{journal: &f.journal, active: []string{"b"},
		kept: map[string]map[string]string{"a": {}, "b": {}}, transient: map[string]map[string]string{"b": {}}}
	for node, note := range notesOf(t, notes...) {
		f.cluster.kept[node] = map[string]string{"db-lineage": note.String()}
	}
	f.db = &fakeServer{journal: &f.journal, fetcher: 11, applier: 12, applied: 9, received: 9, writer: "a"}
	f.db.readOnly = []string{"ON", "OFF"}
	f.c = &session.Session{DB: sql.OpenDB(f.db)}
	t.Cleanup(f.c.Close)

	dir := t.TempDir()
	cfg.Op.Node, cfg.Op.Resource = "b", "db"
	cfg.Cluster, cfg.Log = f.cluster, slog.New(slog.DiscardHandler)
	s := dbserver.Server{DataDir: dir, PIDFile: filepath.Join(dir, "pid"), Socket: filepath.Join(dir, "sock")}
	f.Operation = New(s, cfg)
	return f
}

// checkError fails unless err has a text. "" stands for no error.
func checkError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}
