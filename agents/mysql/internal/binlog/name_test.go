package binlog

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
)

// layout is a data directory "data" beside a directory "logs". In its texts, LOGS stands for the second.
type layout struct {
	Store
	t       *testing.T
	written time.Time
}

func newLayout(t *testing.T, d dialect.Dialect) *layout {
	me := func() (disk.Owner, error) { return disk.Owner{UID: os.Getuid(), GID: os.Getgid()}, nil }
	l := &layout{t: t, written: time.Unix(0, 0)}
	l.Store = Store{Dialect: d, DataDir: t.TempDir() + "/data", Owner: me}
	os.Mkdir(l.DataDir, 0o755)
	os.Mkdir(l.expand("LOGS"), 0o755)
	return l
}

func (l *layout) expand(text string) string {
	return strings.ReplaceAll(text, "LOGS", filepath.Dir(l.DataDir)+"/logs")
}

// write makes directories, which end with a slash, and logs. Each is newer than the one before.
func (l *layout) write(names string) {
	for name := range strings.FieldsSeq(l.expand(names)) {
		if strings.HasSuffix(name, "/") {
			os.Mkdir(l.InData(name), 0o755)
			continue
		}
		l.written = l.written.Add(time.Hour)
		for file, text := range map[string]string{name + ".000001": "", name + ".index": name + ".000001\n"} {
			if err := os.WriteFile(l.InData(file), []byte(text), 0o600); err != nil {
				l.t.Fatal(err)
			}
			os.Chtimes(l.InData(file), l.written, l.written)
		}
	}
}

// expect chooses and records a log, as a launch does.
func (l *layout) expect(options string, joined bool, want string) {
	l.t.Helper()
	users := optionfile.Settings{}
	users.AddArgs(slices.Concat(strings.Fields(l.expand(options)), l.Args))
	chosen := l.Choose(users, joined)
	if got := strings.Join(chosen.Options(), " "); got != "--log-bin="+l.expand(want) {
		l.t.Errorf("with %q: got %s, want %s", options, got, want)
	}
	if err := l.RecordLog(chosen); err != nil {
		l.t.Fatal(err)
	}
}

const (
	debiansLog = "--log_bin=LOGS/mysql-bin.log"
	private    = "mysql-bin --log-bin-index=mysql-bin.index"
)

func TestWhichLogIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		dialect.Dialect
		config, args, files string
		joined              bool
		want                string
	}{
		"no log":              {files: "mysql/", want: "mysql-bin"},
		"switched off":        {config: "--log-bin=a --disable-log-bin", files: "mysql/ ./a", want: "mysql-bin"},
		"once switched on":    {files: "mysql/ ./a", want: "mysql-bin"},
		"outside":             {config: debiansLog, files: "mysql/ LOGS/mysql-bin", want: "LOGS/mysql-bin"},
		"relative":            {config: "--loose-log-bin=a.b.log", files: "mysql/ a", want: "a"},
		"dots for MySQL":      {Dialect: dialect.MySQL, config: "--log-bin=a.b.log", files: "mysql/", want: "mysql-bin"},
		"bare":                {config: "--log_bin", files: "mysql/ ./x-bin ./h-bin ./h-relay-bin", want: "h-bin"},
		"bare, named relay":   {config: "--log_bin= --relay-log=r.log", files: "mysql/ ./h-bin ./r", want: "h-bin"},
		"bare, index outside": {config: "--log_bin --log_bin_index=LOGS/h", files: "mysql/ LOGS/h", want: "LOGS/h"},
		"bare parameter":      {args: "--log-bin", files: "mysql/ ./h-bin", want: "h-bin"},
		"ON as a name":        {config: "--log_bin=ON", files: "mysql/ ./ON", want: "ON"},
		"OFF as a name":       {config: "--log_bin=OFF", files: "mysql/ ./OFF", want: "OFF"},
		"a directory":         {config: "--log_bin=LOGS/", files: "mysql/", want: "mysql-bin"},
		"base name":           {config: "--log-basename=db --log-bin", want: "db-bin"},
		"base name came last": {config: "--log-bin=a --log-basename=db", files: "mysql/ db-bin", want: "db-bin"},
		"MySQL's default":     {Dialect: dialect.MySQL, files: "mysql/ ./binlog", want: "binlog"},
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
			l := newLayout(t, c.Dialect)
			l.Args = strings.Fields(c.args)
			l.write(c.files)
			l.expect(c.config, c.joined, c.want)
			l.write("mysql/ systole/")
			l.expect(c.config, true, c.want)
		})
	}
}

func TestLogStaysWithItsData(t *testing.T) {
	l := newLayout(t, dialect.MariaDB)
	l.write("mysql/ LOGS/mysql-bin")
	l.expect(debiansLog, false, "LOGS/mysql-bin")
	older, _ := os.ReadFile(l.InData(recordFile))
	l.expect("", true, "LOGS/mysql-bin")
	l.expect("--log-bin=other", true, "LOGS/mysql-bin")

	newer, _ := os.ReadFile(l.InData(recordFile))
	os.WriteFile(l.InData(recordFile), older, 0o600)
	l.expect(debiansLog, true, private)

	os.WriteFile(l.InData(recordFile), newer, 0o600)
	l.write("mysql-bin") // by an earlier release
	l.expect(debiansLog, true, "mysql-bin")
}

func FuzzLogRecord(f *testing.F) {
	f.Add(`{"stem":"a.b","index":"i","stamp":"x"}`, "./a.000001\n")
	f.Fuzz(func(t *testing.T, record, index string) {
		l := newLayout(t, dialect.MySQL)
		os.WriteFile(l.InData(recordFile), []byte(record), 0o600)
		os.WriteFile(l.InData("a.index"), []byte(index), 0o600)
		if chosen := l.Choose(optionfile.Settings{}, false); chosen.Stem == "" {
			t.Error("the log has no name")
		}
	})
}
