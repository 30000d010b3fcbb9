package mysql

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/resources"
)

// layout is a data directory "data" beside a directory "logs". In its texts, LOGS stands for the second.
type layout struct {
	server
	t       *testing.T
	written time.Time
}

func newLayout(t *testing.T, d dialect) *layout {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	l := &layout{t: t, written: time.Unix(0, 0)}
	l.server = server{dialect: d, datadir: t.TempDir() + "/data", user: me.Username}
	os.Mkdir(l.datadir, 0o755)
	os.Mkdir(l.expand("LOGS"), 0o755)
	return l
}

func (l *layout) expand(text string) string {
	return strings.ReplaceAll(text, "LOGS", filepath.Dir(l.datadir)+"/logs")
}

// write makes directories, which end with a slash, and logs. Each is newer than the one before.
func (l *layout) write(names string) {
	for name := range strings.FieldsSeq(l.expand(names)) {
		if strings.HasSuffix(name, "/") {
			os.Mkdir(l.inData(name), 0o755)
			continue
		}
		l.written = l.written.Add(time.Hour)
		for file, text := range map[string]string{name + ".000001": "", name + ".index": name + ".000001\n"} {
			if err := os.WriteFile(l.inData(file), []byte(text), 0o600); err != nil {
				l.t.Fatal(err)
			}
			os.Chtimes(l.inData(file), l.written, l.written)
		}
	}
}

// expect chooses and records a log, as a launch does.
func (l *layout) expect(options string, joined bool, want string) {
	l.t.Helper()
	users := settings{}
	users.options(slices.Concat(strings.Fields(l.expand(options)), l.args))
	chosen := l.chooseLog(users, joined)
	if got := strings.Join(chosen.options(), " "); got != "--log-bin="+l.expand(want) {
		l.t.Errorf("with %q: got %s, want %s", options, got, want)
	}
	if err := l.recordLog(chosen); err != nil {
		l.t.Fatal(err)
	}
}

const (
	debiansLog = "--log_bin=LOGS/mysql-bin.log"
	private    = "mysql-bin --log-bin-index=mysql-bin.index"
)

func TestWhichLogIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		dialect
		config, args, files string
		joined              bool
		want                string
	}{
		"no log":              {files: "mysql/", want: "mysql-bin"},
		"switched off":        {config: "--log-bin=a --disable-log-bin", files: "mysql/ ./a", want: "mysql-bin"},
		"once switched on":    {files: "mysql/ ./a", want: "mysql-bin"},
		"outside":             {config: debiansLog, files: "mysql/ LOGS/mysql-bin", want: "LOGS/mysql-bin"},
		"relative":            {config: "--loose-log-bin=a.b.log", files: "mysql/ a", want: "a"},
		"dots for MySQL":      {dialect: mySQL, config: "--log-bin=a.b.log", files: "mysql/", want: "mysql-bin"},
		"bare":                {config: "--log_bin", files: "mysql/ ./x-bin ./h-bin ./h-relay-bin", want: "h-bin"},
		"bare, named relay":   {config: "--log_bin= --relay-log=r.log", files: "mysql/ ./h-bin ./r", want: "h-bin"},
		"bare, index outside": {config: "--log_bin --log_bin_index=LOGS/h", files: "mysql/ LOGS/h", want: "LOGS/h"},
		"bare parameter":      {args: "--log-bin", files: "mysql/ ./h-bin", want: "h-bin"},
		"ON as a name":        {config: "--log_bin=ON", files: "mysql/ ./ON", want: "ON"},
		"OFF as a name":       {config: "--log_bin=OFF", files: "mysql/ ./OFF", want: "OFF"},
		"a directory":         {config: "--log_bin=LOGS/", files: "mysql/", want: "mysql-bin"},
		"base name":           {config: "--log-basename=db --log-bin", want: "db-bin"},
		"base name came last": {config: "--log-bin=a --log-basename=db", files: "mysql/ db-bin", want: "db-bin"},
		"MySQL's default":     {dialect: mySQL, files: "mysql/ ./binlog", want: "binlog"},
		"parameter":           {config: debiansLog, args: "--log-bin=p", files: "systole/ p mysql-bin", want: "p"},

		"begun by a release":   {config: debiansLog, files: "mysql/ LOGS/mysql-bin mysql-bin", want: "mysql-bin"},
		"then started by hand": {config: "--log-bin=a", files: "mysql/ systole/ mysql-bin a", want: "mysql-bin"},
		"the user's left-over": {config: debiansLog, files: "mysql/ mysql-bin LOGS/mysql-bin", want: "LOGS/mysql-bin"},

		"new":                     {config: debiansLog, want: "LOGS/mysql-bin"},
		"new, beside a log":       {config: debiansLog, files: "LOGS/mysql-bin", want: private},
		"new, beside an index":    {config: "--log-bin-index=LOGS/a.index", files: "LOGS/a", want: private},
		"a copy, beside a log":    {config: debiansLog, files: "LOGS/mysql-bin mysql/ systole/", want: private},
		"installed again":         {config: debiansLog, files: "LOGS/mysql-bin mysql/", joined: true, want: private},
		"no directory for it yet": {config: "--log-bin=LOGS/none/a", want: private},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLayout(t, c.dialect)
			l.args = strings.Fields(c.args)
			l.write(c.files)
			l.expect(c.config, c.joined, c.want)
			l.write("mysql/ systole/")
			l.expect(c.config, true, c.want)
		})
	}
}

func TestLogStaysWithItsData(t *testing.T) {
	l := newLayout(t, mariaDB)
	l.write("mysql/ LOGS/mysql-bin")
	l.expect(debiansLog, false, "LOGS/mysql-bin")
	older, _ := os.ReadFile(l.inData(recordFile))
	l.expect("", true, "LOGS/mysql-bin")
	l.expect("--log-bin=other", true, "LOGS/mysql-bin")

	newer, _ := os.ReadFile(l.inData(recordFile))
	os.WriteFile(l.inData(recordFile), older, 0o600)
	l.expect(debiansLog, true, private)

	os.WriteFile(l.inData(recordFile), newer, 0o600)
	l.write("mysql-bin") // by an earlier release
	l.expect(debiansLog, true, "mysql-bin")
}

func FuzzLogRecord(f *testing.F) {
	f.Add(`{"stem":"a.b","index":"i","stamp":"x"}`, "./a.000001\n")
	f.Fuzz(func(t *testing.T, record, index string) {
		l := newLayout(t, mySQL)
		os.WriteFile(l.inData(recordFile), []byte(record), 0o600)
		os.WriteFile(l.inData("a.index"), []byte(index), 0o600)
		if chosen := l.chooseLog(settings{}, false); chosen.Stem == "" {
			t.Error("the log has no name")
		}
	})
}

// configure gives a server an option file that includes another, and returns the directory that LOGS stands for.
func (m *machine) configure(lines string) (logs string) {
	logs, included := filepath.Join(m.dir, "logs"), filepath.Join(m.dir, "included.cnf")
	m.params["config"] = filepath.Join(m.dir, "my.cnf")
	os.Mkdir(logs, 0o755)
	os.WriteFile(m.params["config"], []byte("!include "+included+"\n"), 0o644)
	os.WriteFile(included, []byte("[mysqld]\n"+strings.ReplaceAll(lines, "LOGS", logs)+"\n"), 0o644)
	return logs
}

// alone is the server as it was run before it became part of a clone.
func (m *machine) alone(options string) *machine {
	alone := m.but("additional_parameters", m.params["additional_parameters"]+" "+options)
	alone.params["pid"] += "-by-hand"
	alone.op.Meta = nil
	m.t.Cleanup(alone.kill)
	return alone
}

func TestPrimaryAndReplicaAreAdopted(t *testing.T) {
	const outside = "log_bin=LOGS/mysql-bin.log\nrelay_log=LOGS/relay\nrelay_log_index=LOGS/relay.index"
	t.Run("outside", func(t *testing.T) { both(t, func(t *testing.T) { testAdoption(t, outside) }) })
	for name, config := range map[string]string{"bare": "log_bin", "index": "log_bin=LOGS/a.log\nlog_bin_index=LOGS/i"} {
		t.Run(name, func(t *testing.T) { // not in parallel, because a process gives one clone at a time
			long(t)
			both(t, func(t *testing.T) { testAdoption(t, config) })
		})
	}
}

// The replica lags when both are given to the cluster. Then it is rebuilt, and takes over from a primary that dies.
func testAdoption(t *testing.T, config string) {
	c := newClone(t, "a", "b")
	c.withDaemons()
	a, b := c.machines["a"], c.machines["b"]
	a.configure(config)
	logs := b.configure(config)
	gtids := phrase{"", " --gtid-mode=ON --enforce-gtid-consistency=ON"}[a.dialect]
	primary, replica := a.alone("--server-id=1"+gtids), b.alone("--server-id=2"+gtids)
	primary.do(resources.ActionStart, resources.OK)
	replica.do(resources.ActionStart, resources.OK)
	primary.exec("CREATE USER old IDENTIFIED BY 'old'")
	primary.exec("GRANT REPLICATION SLAVE ON *.* TO old")
	primary.shop()
	primary.exec("INSERT INTO shop.t VALUES (1)")
	old := b.instance()
	old.peer = account{"old", "old"}
	replica.exec(old.changeMaster(c.kept["a"]["db_mysql_master_IP"], old.port))
	replica.exec(startReplica[b.dialect])
	c.settle("b replicates", func() bool { return replica.has("shop.t") })
	replica.awaitWord(shopRows, "1")
	replica.do(resources.ActionStop, resources.OK)
	primary.exec("INSERT INTO shop.t VALUES (2)")
	const askName = "SELECT @@log_bin_basename"
	name, position := primary.word(askName), primary.word(askLogged[a.dialect][a.dialect])
	primary.do(resources.ActionStop, resources.OK)

	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	if got, at := a.word(askName), a.word(askLogged[a.dialect][a.dialect]); got != name || at != position {
		t.Fatalf("%s at %s has become %s at %s", name, position, got, at)
	}
	a.do(resources.ActionPromote, resources.OK)
	c.level(a, b)
	b.awaitWord(shopRows, "1,2")
	if os.Getenv("SYSTOLE_LONG") == "" {
		return
	}

	name = b.word(askName)
	b.asRoot("DELETE FROM shop.t")
	c.fetchCopy(b)
	c.level(a, b)
	kept, _ := filepath.Glob(logs + "/old-*/*.000001")
	if got := b.word(askName); strings.HasPrefix(name, logs) && (got != name || len(kept) != 1) {
		t.Errorf("the rebuild has turned %s into %s, and kept %q", name, got, kept)
	}
	if strings.Contains(c.log.String(), "CHANGE ") {
		t.Error("an old index has kept the replica from following at once")
	}
	b.stopReplica("IO_THREAD")
	a.commit("INSERT INTO shop.t VALUES (3)")
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	c.level(b, a)
	a.awaitWord(shopRows, "1,2")
}
