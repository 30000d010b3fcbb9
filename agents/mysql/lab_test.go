package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// registry is the cluster's memory: a Cluster for every node.
type registry struct {
	mu        sync.Mutex
	kept      map[string]map[string]string // by node
	transient map[string]map[string]string
	active    []string
	offline   []string
	deaf      bool // there is no DC
	reads     int  // of kept
}

var errDeaf = errors.New("there is no DC")

func newRegistry() *registry {
	return &registry{kept: map[string]map[string]string{}, transient: map[string]map[string]string{}}
}

func (g *registry) put(m map[string]map[string]string, node, name, value string) error {
	if g.deaf {
		return errDeaf
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if m[node] == nil {
		m[node] = map[string]string{}
	}
	m[node][name] = value
	return nil
}

func (g *registry) Set(_ context.Context, op resources.Op, name, value string) error {
	return g.put(g.transient, op.Node, name, value)
}

func (g *registry) Transient(context.Context, resources.Op) (map[string]map[string]string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := map[string]map[string]string{}
	for node, attrs := range g.transient {
		out[node] = maps.Clone(attrs)
	}
	return out, nil
}

func (g *registry) Keep(_ context.Context, op resources.Op, name, value string) error {
	return g.put(g.kept, op.Node, name, value)
}

func (g *registry) ScoreLater(ctx context.Context, op resources.Op, score int, _ time.Duration) error {
	return g.Score(ctx, op, score)
}

func (g *registry) Score(_ context.Context, op resources.Op, score int) error {
	return g.put(g.transient, op.Node, "master-"+op.Instance, strconv.Itoa(score))
}

func (g *registry) Kept(context.Context, resources.Op) (map[string]map[string]string, error) {
	if g.deaf {
		return nil, errDeaf
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reads++
	out := map[string]map[string]string{}
	for node, attrs := range g.kept {
		out[node] = maps.Clone(attrs)
	}
	return out, nil
}

func (g *registry) Active(context.Context, resources.Op) ([]string, error) { return g.active, nil }

func (g *registry) Offline(context.Context, resources.Op) ([]string, error) { return g.offline, nil }

// product is a kind of server, with a data directory as it is made, once for all tests.
type product struct {
	dialect dialect.Dialect
	options string // that make it small

	once     sync.Once
	template string
	err      error
}

var products = [...]*product{
	{dialect: dialect.MariaDB, options: "--innodb-buffer-pool-size=8M --innodb-log-file-size=8M --innodb-fast-shutdown=1"},
	{dialect: dialect.MySQL, options: "--innodb-buffer-pool-size=16M --innodb-redo-log-capacity=8M --mysqlx=OFF --performance-schema=OFF --skip-name-resolve"},
}

func TestMain(m *testing.M) {
	code := m.Run()
	for _, p := range products {
		os.RemoveAll(p.template)
	}
	os.Exit(code)
}

// long skips a test that takes too long for make test.
func long(t *testing.T) {
	t.Helper()
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
}

// both runs a story with each kind of server. MySQL is slow to start, so its part is a long test.
func both(t *testing.T, story func(*testing.T)) {
	for _, name := range dialect.ProductName {
		t.Run(name, story)
	}
}

// productOf is the kind of server that a test is named for, and its program; it is skipped where there is none.
func productOf(t *testing.T) (*product, string) {
	t.Helper()
	if testing.Short() {
		t.Skip("it starts real servers: make suites runs it")
	}
	if !strings.Contains(t.Name(), "MySQL") {
		i := slices.IndexFunc(dbserver.Programs[:2], disk.Exists)
		if i < 0 {
			t.Skip("needs mariadb-server")
		}
		return products[dialect.MariaDB], dbserver.Programs[i]
	}
	long(t)
	prefix := os.Getenv("SYSTOLE_MYSQL")
	if prefix == "" {
		t.Skip("needs MySQL 8.4 or later: set SYSTOLE_MYSQL to the directory that has bin/mysqld")
	}
	return products[dialect.MySQL], filepath.Join(prefix, "bin/mysqld")
}

func (p *product) makeTemplate(binary string) {
	if p.template, p.err = os.MkdirTemp("", "my-template"); p.err != nil {
		return
	}
	s, err := readServer(resources.Op{Params: map[string]string{"binary": binary, "config": "/dev/null", "datadir": p.template, "user": "root", "additional_parameters": p.options}})
	if p.err = err; err == nil {
		p.err = s.Install(context.Background(), disk.Owner{UID: 0, GID: 0})
	}
	os.Remove(filepath.Join(p.template, "auto.cnf")) // MySQL's uuid
}

// machine is a real server of the test, in a directory of its own.
type machine struct {
	t       *testing.T
	agent   Agent
	op      resources.Op
	params  map[string]string
	dir     string
	dialect dialect.Dialect
	mark    string
}

// supervise makes the operations those of a daemon.
func (m *machine) supervise() { m.agent.Dir, m.mark = m.dir, m.dir }

// newMachine makes an empty database; it is skipped where there is no server.
func newMachine(t *testing.T, node string) *machine {
	t.Helper()
	p, binary := productOf(t)
	if os.Getuid() != 0 {
		t.Skip("needs root: the server of this test runs as root, and its root user comes by the socket")
	}
	dir := socketDir(t)
	m := &machine{t: t, dir: dir, dialect: p.dialect, params: map[string]string{
		"binary": binary, "config": dialect.Phrase{"/nonexistent", "/dev/null"}[p.dialect], "datadir": filepath.Join(dir, "data"), "user": "root", "group": "root",
		"log": filepath.Join(dir, "error.log"), "pid": filepath.Join(dir, "pid"), "socket": filepath.Join(dir, "sock"),
		"additional_parameters": "--tmpdir=" + dir + " --skip-networking " + p.options,
	}}
	m.op = resources.Op{Resource: "db", Instance: "db", Node: node, Timeout: time.Minute, Interval: time.Second}
	if p.once.Do(func() { p.makeTemplate(binary) }); p.err != nil {
		t.Fatal(p.err)
	}
	if out, err := exec.Command("cp", "-a", "--sparse=always", p.template, m.params["datadir"]).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(m.kill)
	return m
}

// kill is a power cut.
func (m *machine) kill() {
	s, err := readServer(resources.Op{Params: m.params})
	if err != nil {
		return
	}
	if p, running := s.Process(); running {
		s.Terminate(context.Background(), p.PID, 0)
	}
}

// hang has the server answer nothing any more.
func (m *machine) hang() { m.signal(unix.SIGSTOP) }

func (m *machine) signal(sig unix.Signal) {
	m.t.Helper()
	s, _ := readServer(resources.Op{Params: m.params})
	p, _ := s.Process()
	if err := unix.Kill(p.PID, sig); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) try(action resources.Action) resources.Result {
	op := m.op
	op.Action, op.Params = action, m.params
	ctx, cancel := context.WithTimeout(resources.WithMark(m.t.Context(), m.mark), op.Timeout)
	defer cancel()
	return m.agent.Execute(ctx, op)
}

func (m *machine) do(action resources.Action, want resources.Code) resources.Result {
	m.t.Helper()
	res := m.try(action)
	if res.Code != want {
		m.t.Fatalf("%s of %s = %d (%s), want %d", action, m.op.Node, res.Code, res.Reason, want)
	}
	return res
}

// says is do, with a check of the reason.
func (m *machine) says(action resources.Action, want resources.Code, words ...string) resources.Result {
	m.t.Helper()
	res := m.do(action, want)
	for _, w := range words {
		if !strings.Contains(res.Reason, w) {
			m.t.Errorf("%s of %s says %q, and not %q", action, m.op.Node, res.Reason, w)
		}
	}
	asksForRebuild := res.Code == resources.ErrPerm && strings.Contains(res.Reason, "replace its data with")
	if asksForRebuild != (res.Advice == resources.AdviceRebuild) {
		m.t.Errorf("%s of %s says %q, but its advice is %q", action, m.op.Node, res.Reason, res.Advice)
	}
	return res
}

// probe is a monitor without an interval.
func (m *machine) probe(want resources.Code) {
	m.t.Helper()
	defer func(d time.Duration) { m.op.Interval = d }(m.op.Interval)
	m.op.Interval = 0
	m.do(resources.ActionMonitor, want)
}

// session is the agent's own way to the server.
func (m *machine) session() *session.Session {
	m.t.Helper()
	s, err := readServer(resources.Op{Params: m.params})
	if err != nil {
		m.t.Fatal(err)
	}
	s.Dialect = m.dialect
	c := s.Connect()
	m.t.Cleanup(c.Close)
	return c
}

func (m *machine) db() *sql.DB {
	m.t.Helper()
	return m.session().DB
}

func (m *machine) exec(statement string) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	if _, err := m.db().ExecContext(ctx, statement); err != nil {
		m.t.Fatalf("%s: %s: %v", m.op.Node, statement, err)
	}
}

// stopReplica stops one thread of replication, or with "" both.
func (m *machine) stopReplica(thread string) {
	m.t.Helper()
	m.exec(dialect.StopReplica[m.dialect] + " " + thread)
}

func (m *machine) word(query string) string {
	m.t.Helper()
	var s sql.NullString
	if err := m.db().QueryRowContext(m.t.Context(), query).Scan(&s); err != nil {
		m.t.Fatalf("%s: %s: %v", m.op.Node, query, err)
	}
	return s.String
}

func TestStandalone(t *testing.T) { both(t, testStandalone) }

func testStandalone(t *testing.T) {
	m := newMachine(t, "a")
	m.probe(resources.NotRunning)
	m.do(resources.ActionStop, resources.OK)
	m.do(resources.ActionStart, resources.OK)
	m.do(resources.ActionStart, resources.OK) // adopts
	m.do(resources.ActionMonitor, resources.OK)
	m.op.CheckLevel = 10
	m.do(resources.ActionMonitor, resources.OK)
	m.op.CheckLevel = 0
	m.exec("CREATE DATABASE shop")

	os.Remove(m.params["pid"]) // the process is still found
	m.do(resources.ActionMonitor, resources.OK)

	noticed := make(chan bool)
	go func() {
		op := m.op
		op.Params = m.params
		noticed <- m.agent.Watch(t.Context(), op)
	}()
	m.kill()
	if !<-noticed {
		t.Error("the end of the server was not noticed")
	}
	m.do(resources.ActionMonitor, resources.NotRunning)
	m.do(resources.ActionStart, resources.OK)
	if got := m.word("SHOW DATABASES LIKE 'shop'"); got != "shop" {
		t.Errorf("after a crash there is %q", got)
	}
	if strings.Contains(m.output(), cleanEnd) {
		t.Error("a power cut looks like a clean end: what follows proves nothing")
	}
	m.do(resources.ActionStop, resources.OK)
	m.probe(resources.NotRunning)
	if output := m.output(); !strings.Contains(output, cleanEnd) {
		t.Errorf("a stop with a minute of time did not let the server end by itself:\n%s", output)
	}
}

// cleanEnd is the last a server says that has ended by itself.
const cleanEnd = "Shutdown complete"

// output returns the server's log.
func (m *machine) output() string {
	m.t.Helper()
	text, err := os.ReadFile(m.params["log"])
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// Whatever a password holds, and whatever mode the server has, it stays one value.
func TestQuotedText(t *testing.T) {
	m := newMachine(t, "a")
	m.params["additional_parameters"] += " --sql-mode=NO_BACKSLASH_ESCAPES,ANSI_QUOTES,EMPTY_STRING_IS_NULL" +
		" --character-set-server=latin1 --collation-server=latin1_bin --skip-character-set-client-handshake" +
		" --max-statement-time=0.05"
	m.do(resources.ActionStart, resources.OK)
	for _, text := range []string{`a'b`, `a\`, `\' OR 1=1 -- `, "new\nline", `"`, "äß"} {
		if got := m.word("SELECT " + session.Quote(text)); got != text {
			t.Errorf("%q came back as %q", text, got)
		}
	}
	if got := m.word("SELECT CONCAT('', CHAR_LENGTH('ä'), SLEEP(0.1))"); got != "10" {
		t.Errorf("the site's defaults apply to the agent: %q", got)
	}
}

func TestHungServer(t *testing.T) {
	m := newMachine(t, "a")
	m.do(resources.ActionStart, resources.OK)
	m.hang()
	m.agent.Dir = t.TempDir()
	m.params["check_timeout"] = "1s"
	m.says(resources.ActionMonitor, resources.ErrGeneric, "the server is hung")
	m.op.Timeout = 2 * time.Minute
	began := time.Now()
	m.do(resources.ActionStop, resources.OK)
	if took := time.Since(began); took > time.Minute {
		t.Errorf("the stop has waited %v for a hung server", took)
	}
	m.probe(resources.NotRunning)
}

func TestStartSaysWhatIsWrong(t *testing.T) {
	m := newMachine(t, "a")
	m.do(resources.ActionStart, resources.OK)
	m.do(resources.ActionStop, resources.OK)
	m.params["additional_parameters"] = "--nonsense"
	if res := m.do(resources.ActionStart, resources.ErrGeneric); !strings.Contains(res.Reason, "nonsense") {
		t.Errorf("reason %q", res.Reason)
	}
	m.params["datadir"] = filepath.Join(m.dir, "not-mounted")
	m.do(resources.ActionStart, resources.ErrInstalled)
	m.probe(resources.NotRunning)
	m.do(resources.ActionStop, resources.OK)
}

// clone is a promotable clone on as many nodes as are named.
type clone struct {
	*registry
	t        *testing.T
	machines map[string]*machine
	log      *strings.Builder
}

// addresses counts the servers of clones: each has an address of its own, so that tests can run at once.
var addresses atomic.Int32

func newClone(t *testing.T, nodes ...string) *clone {
	t.Helper()
	c := &clone{registry: newRegistry(), t: t, machines: map[string]*machine{}, log: &strings.Builder{}}
	log := slog.New(slog.NewTextHandler(io.MultiWriter(c.log, t.Output()), nil))
	for _, node := range nodes {
		m := newMachine(t, node)
		addr := fmt.Sprintf("127.0.%d.%d", os.Getpid()%250+1, addresses.Add(1)%250+1)
		m.params["additional_parameters"] = strings.Replace(m.params["additional_parameters"], "--skip-networking", "--bind-address="+addr+" --port=33306", 1)
		m.params["replication_port"] = "33306"
		m.params["replication_passwd"] = "it's a \\secret"
		m.op.Meta = map[string]string{"promoted_max": "1"}
		m.agent = Agent{Cluster: c.registry, Log: log}
		c.put(c.kept, node, "db_mysql_master_IP", addr)
		c.machines[node] = m
	}
	return c
}

// newPair is a clone on a, the primary, and b, which holds everything.
func newPair(t *testing.T) (c *clone, a, b *machine) {
	c = newClone(t, "a", "b")
	a, b = c.machines["a"], c.machines["b"]
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	c.settle("b holds everything", c.protected("b"), "a", "b")
	return c, a, b
}

// shop makes a table to write to.
func (m *machine) shop() {
	m.t.Helper()
	m.exec("CREATE DATABASE shop")
	m.exec("CREATE TABLE shop.t (n INT PRIMARY KEY)")
}

// running shows the agents where instances run, as notifications do.
func (c *clone) running(nodes ...string) {
	c.active = nodes
	for _, m := range c.machines {
		m.op.Meta["notify_active_uname"] = strings.Join(nodes, " ")
	}
}

// settle runs the monitors of the nodes until cond holds.
func (c *clone) settle(what string, cond func() bool, nodes ...string) {
	c.t.Helper()
	output := map[string]string{}
	for until := time.Now().Add(time.Minute); time.Now().Before(until); {
		if cond() {
			return
		}
		for _, node := range nodes {
			output[node] = c.machines[node].try(resources.ActionMonitor).Reason
		}
	}
	c.t.Fatalf("never: %s; monitors say %v; kept %v", what, output, c.kept)
}

func (c *clone) note(node string) lineage.Note {
	c.t.Helper()
	n, err := lineage.ParseNote(c.kept[node]["db-lineage"])
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

// protected says that a replica may take over from a dead primary.
func (c *clone) protected(replica string) func() bool {
	return func() bool {
		text, ok := c.kept[replica]["db-lineage"]
		return ok && strings.HasSuffix(text, "state=in")
	}
}

func TestFailover(t *testing.T) { both(t, testFailover) }

func testFailover(t *testing.T) {
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	a.probe(resources.RunningPromoted)
	if c.note("a").At.String() == "" {
		t.Error("the first term begins before its tables: a replica that stops between them and the row could not rejoin")
	}
	a.shop()
	a.exec("INSERT INTO shop.t VALUES (1)")
	c.settle("b holds everything", c.protected("b"), "a", "b")
	a.exec("INSERT INTO shop.t VALUES (2)") // waits for b
	a.do(resources.ActionMonitor, resources.RunningPromoted)
	if _, err := b.db().Exec("SET SESSION sql_log_bin=0; INSERT INTO shop.t VALUES (9)"); err == nil {
		t.Error("a replica takes two statements")
	}

	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	if got := b.word("SELECT GROUP_CONCAT(n ORDER BY n) FROM shop.t"); got != "1,2" {
		t.Errorf("b has %q", got)
	}
	if !strings.Contains(c.log.String(), "every write that a acknowledged had first been received by b") {
		t.Error("the proof is not in the log")
	}
	b.exec("INSERT INTO shop.t VALUES (3)") // alone

	// a comes back and follows, since it has nothing of its own.
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	c.settle("a holds everything", c.protected("a"), "b", "a")
	if got := a.word("SELECT GROUP_CONCAT(n ORDER BY n) FROM shop.t"); got != "1,2,3" {
		t.Errorf("a has %q", got)
	}
	if got := a.word("SELECT @@global.read_only"); !optionfile.IsOn(got) {
		t.Error("a replica may be written")
	}

	a.do(resources.ActionMonitor, resources.OK)
	for node, score := range map[string]string{"a": "100", "b": "1000"} {
		if got, want := c.transient[node], map[string]string{"master-db": score, "db-lag": "0", "readable": "1"}; !maps.Equal(got, want) {
			t.Errorf("attributes of %s are %v, want %v", node, got, want)
		}
	}

	// A planned change of roles.
	b.do(resources.ActionDemote, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	c.settle("b follows", c.protected("b"), "a", "b")
	a.exec("INSERT INTO shop.t VALUES (4)")
	if n := c.note("a"); n.Term != 3 {
		t.Errorf("note of a: %v", n)
	}
}

// The next step of a move waits until all have answered a notification: only one with something to do reads the notes.
func TestNotifications(t *testing.T) {
	c, a, b := newPair(t)
	for _, n := range []struct {
		operation, promoted, demote, promote string
		readers                              []*machine
	}{
		{operation: "promote", promote: "a", readers: []*machine{b}}, // to follow
		{operation: "start", promoted: "a", readers: []*machine{a}},  // to take the new one in
		{operation: "stop", promoted: "a", readers: []*machine{a}},
		{operation: "demote", promoted: "a", demote: "a"},
		{operation: "stop", promoted: "a", demote: "a"},
	} {
		for _, m := range []*machine{a, b} {
			for name, value := range map[string]string{"type": "post", "operation": n.operation, "promoted_uname": n.promoted, "demote_uname": n.demote, "promote_uname": n.promote} {
				m.op.Meta["notify_"+name] = value
			}
			before := c.reads
			m.do(resources.ActionNotify, resources.OK)
			if got, want := c.reads > before, slices.Contains(n.readers, m); got != want {
				t.Errorf("%+v: %s looked at the cluster: %v, want %v", n, m.op.Node, got, want)
			}
		}
	}
}

// A former primary that wrote something nobody else has is kept out, and says so.
func TestDivergedPrimaryIsKeptOut(t *testing.T) { both(t, testDivergedPrimaryIsKeptOut) }

func testDivergedPrimaryIsKeptOut(t *testing.T) {
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	for _, m := range c.machines {
		m.params["semi_sync"] = "false"
	}
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	a.shop()
	c.settle("b follows", func() bool { return b.has("shop.t") }, "b")
	b.stopReplica("") // the network between them breaks
	a.exec("INSERT INTO shop.t VALUES (1)")
	a.kill()

	// Nothing proves that b has everything, and it has not.
	c.running("b")
	if res := b.do(resources.ActionPromote, resources.ErrGeneric); !strings.Contains(res.Reason, "no replica was acknowledging that primary's transactions") || !strings.Contains(res.Reason, "accept_data_loss") {
		t.Errorf("reason %q", res.Reason)
	}
	if got := b.word("SELECT @@global.read_only"); !optionfile.IsOn(got) {
		t.Fatal("b was refused and may be written")
	}
	b.params["accept_data_loss"] = "true"
	b.do(resources.ActionPromote, resources.OK)
	b.exec("INSERT INTO shop.t VALUES (2)")
	b.exec("INSERT INTO shop.t VALUES (3)")
	if !strings.Contains(c.log.String(), "promoted without proof") {
		t.Error("the loss is not in the log")
	}

	c.running("a", "b")
	res := a.do(resources.ActionStart, resources.ErrPerm)
	if !strings.Contains(res.Reason, "cannot rejoin") || !strings.Contains(res.Reason, "rebuild") {
		t.Errorf("reason %q", res.Reason)
	}
	a.probe(resources.NotRunning)
}

// The one that is promoted need not be the most advanced: it fetches the rest first.
func TestPromotionCatchesUpFirst(t *testing.T) { both(t, testPromotionCatchesUpFirst) }

func testPromotionCatchesUpFirst(t *testing.T) {
	c := newClone(t, "a", "b", "d")
	a, b, d := c.machines["a"], c.machines["b"], c.machines["d"]
	c.running("a", "b", "d")
	for _, m := range []*machine{a, b, d} {
		m.do(resources.ActionStart, resources.OK)
	}
	a.do(resources.ActionPromote, resources.OK)
	a.shop()
	c.settle("both hold everything", func() bool { return c.protected("b")() && c.protected("d")() }, "a", "b", "d")
	c.withDaemons()
	b.stopReplica("IO_THREAD")
	a.exec("INSERT INTO shop.t VALUES (1)") // confirmed by d
	a.kill()
	c.running("b", "d")
	b.do(resources.ActionPromote, resources.OK)
	if got := b.word("SELECT COUNT(*) FROM shop.t"); got != "1" {
		t.Errorf("b has %q rows", got)
	}
	if !strings.Contains(c.log.String(), "had first been received by b or d") {
		t.Error("the proof is not in the log")
	}

	// With d gone as well, what d alone may have confirmed is missed.
	c.settle("d follows b", c.protected("d"), "b", "d")
	d.do(resources.ActionStop, resources.OK)
	c.running("b")
	c.settle("b goes on alone", func() bool { return len(c.note("b").With) == 0 }, "b")
	b.exec("INSERT INTO shop.t VALUES (2)")
}

// A power cut may damage the files in which a replica keeps what it has fetched. They are
// of no use here, since where to go on is in the tables.
func TestReplicaWithDamagedRelayLogFollows(t *testing.T) {
	for _, pattern := range []string{"master.info", "relay-log.info", "*relay*.index", "*relay*.0*"} {
		for _, damage := range []struct {
			name string
			do   func(path string) error
		}{
			{"empty", func(path string) error { return os.Truncate(path, 0) }},
			{"gone", os.Remove},
		} {
			t.Run(pattern+" "+damage.name, func(t *testing.T) {
				c, _, b := newPair(t)
				b.kill()
				files, err := filepath.Glob(filepath.Join(b.params["datadir"], pattern))
				if err != nil || len(files) == 0 {
					t.Fatalf("no %s: %v", pattern, err)
				}
				for _, f := range files {
					if err := damage.do(f); err != nil {
						t.Fatal(err)
					}
				}
				b.do(resources.ActionStart, resources.OK)
				c.settle("b follows", func() bool {
					return b.word("SELECT COUNT(*) FROM information_schema.processlist WHERE command IN ('Slave_IO', 'Slave_SQL')") == "2"
				}, "b")
			})
		}
	}
}

// A replica that is cut off resigns before commits stop waiting for it.
func TestCutOffReplicaResigns(t *testing.T) { both(t, testCutOffReplicaResigns) }

func testCutOffReplicaResigns(t *testing.T) {
	c, a, b := newPair(t)
	b.stopReplica("IO_THREAD")
	c.settle("a sees it", func() bool { m, _ := c.note("a").Member("b"); return m.Leaving }, "a")
	if got := a.word("SELECT @@global." + dialect.SemiSyncPrimary[a.dialect]); got != "1" {
		t.Error("a does not wait any more, and b has not resigned")
	}
	b.says(resources.ActionMonitor, resources.Degraded, "has stopped replication")
	if n := c.note("b"); n.State != lineage.StateOut {
		t.Errorf("note of b: %v", n)
	}
	a.says(resources.ActionMonitor, resources.DegradedPromoted, "no replica can take over")
	a.exec("CREATE DATABASE shop") // alone
	b.exec(dialect.StartReplica[b.dialect])
	c.settle("b is back", c.protected("b"), "a", "b")
}

// A node without quorum stops writing and stops its server, whoever listens.
func TestWithoutDC(t *testing.T) { both(t, testWithoutDC) }

func testWithoutDC(t *testing.T) {
	c := newClone(t, "a")
	a := c.machines["a"]
	c.running("a")
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	a.exec("CREATE DATABASE shop")
	c.deaf = true
	a.do(resources.ActionDemote, resources.OK)
	if got := a.word("SELECT @@global.read_only"); !optionfile.IsOn(got) {
		t.Error("demoted, and it may be written")
	}
	a.do(resources.ActionPromote, resources.ErrGeneric)
	a.do(resources.ActionStop, resources.OK)
	a.probe(resources.NotRunning)
	c.deaf = false
	if n := c.note("a"); n.Role != lineage.RolePrimary {
		t.Errorf("note of a: %v", n)
	}
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK) // its own return is the proof
}

func (m *machine) has(table string) bool {
	_, err := m.db().ExecContext(m.t.Context(), "SELECT 1 FROM "+table+" LIMIT 1")
	return err == nil
}

// socketDir is a directory with a short name: socket paths are bounded.
func socketDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "my")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
