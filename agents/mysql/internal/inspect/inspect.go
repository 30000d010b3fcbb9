package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/routinecheck"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/process"
	"systole/resources"
)

// This file lists a monitor's additional checks, above all whether the running server could be started again.

// inspector has the checks of one server.
type inspector struct{ server dbserver.Server }

// Checks returns the checks of a server. They remember their results in dir.
func Checks(s dbserver.Server, op resources.Op, dir string) routinecheck.Server {
	n := inspector{s}
	files := func() []string { return n.inputs().all() }
	checks := map[string]routinecheck.Check{
		"datadir":     {Run: func(ctx context.Context) error { return n.server.CheckDataDir(ctx, op) }, Files: files},
		"socket":      {Run: func(ctx context.Context) error { return n.server.CheckSocket(ctx, op) }, Files: files},
		"connections": {Run: n.checkConnections},
		"release":     {Run: n.checkDataRelease, Files: n.releaseFiles},
		"settings":    {Run: n.checkSettings},
		"tables":      {Run: n.checkTables, Files: n.server.SchemaDirectories},
	}
	return routinecheck.Server{
		Dir: dir, Op: op, Reopen: n.reopenLogs, IsData: n.inSchema,
		PID: func() int {
			p, _ := n.server.Process()
			return p.PID
		},
		Files:  files,
		Test:   func(ctx context.Context) error { return n.startable(ctx, op) },
		Checks: checks,
	}
}

// checkConnections warns if all connections are in use, so that the agent got only the one reserved for administrators, or none.
func (n inspector) checkConnections(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timing.WarningTimeout)
	defer cancel()
	c := n.server.Connect()
	defer c.Close()
	full, err := c.Rows(ctx, "SHOW GLOBAL STATUS WHERE Variable_name = 'Threads_connected' AND Value > @@global.max_connections")
	switch {
	case err != nil && !session.IsTooManyConnections(err):
		return routinecheck.ErrUnknown
	case err != nil, len(full) > 0:
		return errors.New(`the server refuses new clients, because all its connections are in use; raise max_connections, or find their users with "SHOW PROCESSLIST"`)
	}
	return nil
}

// reopenLogs reopens the rotated logs. LOCAL keeps that out of the binary log, where it would make a replica diverge.
func (n inspector) reopenLogs(ctx context.Context) error {
	c := n.server.Connect()
	defer c.Close()
	return c.Exec(ctx, "FLUSH LOCAL ERROR LOGS, SLOW LOGS, GENERAL LOGS")
}

// inSchema reports whether file is in the directory of a database, and so is data and not a log.
func (n inspector) inSchema(file string) bool {
	return file != n.server.ErrorLog && !strings.Contains(file, ".log") &&
		filepath.Dir(filepath.Dir(file)) == filepath.Clean(n.server.DataDir)
}

// inputs are the files on which a start depends.
type inputs struct {
	read  []string // the program, the option files and their directories
	named []string // the files that options name, such as ssl-cert
}

func (in inputs) all() []string { return slices.Concat(in.read, in.named) }

func (n inspector) inputs() inputs {
	in := inputs{read: []string{n.server.Program, filepath.Join(n.server.DataDir, "mysqld-auto.cnf")}}
	in.add(n.server.Config)
	return in
}

// add adds an option file or a directory of them, once, with all that it includes.
func (in *inputs) add(path string) {
	if slices.Contains(in.read, path) {
		return
	}
	in.read = append(in.read, path)
	text, _ := os.ReadFile(path) // the server reports what it cannot read
	included, named := optionfile.ParseFile(string(text))
	in.named = append(in.named, named...)
	below, _ := filepath.Glob(filepath.Join(path, "*.cnf"))
	for _, file := range slices.Concat(included, below) {
		in.add(file)
	}
}

// changedSince reports whether an input has changed since a time, or a file that an option names is missing.
func (in inputs) changedSince(then time.Time) bool {
	newer := func(file string) bool {
		var st unix.Stat_t
		return unix.Stat(file, &st) == nil && !time.Unix(st.Ctim.Unix()).Before(then)
	}
	return slices.ContainsFunc(in.all(), newer) ||
		slices.ContainsFunc(in.named, func(file string) bool { return !disk.Exists(file) })
}

// startable returns why a restart of the running server would fail, or nil.
func (n inspector) startable(ctx context.Context, op resources.Op) error {
	if _, err := n.server.Owner(); err != nil {
		return err
	}
	if p, _ := n.server.Process(); dbserver.HasOption(p, "defaults-file", n.server.Config) && !disk.Exists(n.server.Config) {
		return fmt.Errorf("the configuration file %s is gone; restore it", n.server.Config)
	}
	if started, err := os.Stat(n.server.PIDFile); err == nil && !n.inputs().changedSince(started.ModTime()) {
		return nil // nothing has changed since the last successful start
	}
	settingsOf := n.server.Settings
	if dbserver.Promotable(op) {
		instance, node := n.server, cmp.Or(op.Node, op.Meta["on_node"])
		settingsOf = func(ctx context.Context) (optionfile.Settings, error) {
			return instance.ConfigureReplication(ctx, node)
		}
	}
	set, err := settingsOf(ctx)
	if err != nil {
		return cmp.Or(n.testOptions(ctx), err)
	}
	for _, name := range optionfile.FileOptions {
		if file := set[name]; filepath.IsAbs(file) && !disk.Exists(file) {
			return fmt.Errorf("%s, which the option %s names, does not exist", file, name)
		}
	}
	return n.testOptions(ctx)
}

// onlyParse makes a server program read all its options and exit.
var onlyParse = [...][]string{dialect.MariaDB: {"--aria-log-dir-path=.", "--help", "--verbose"},
	dialect.MySQL: {"--validate-config"}}

// testOptions has the program read its options. It gets an empty data directory, so that it touches nothing of the running server.
func (n inspector) testOptions(ctx context.Context) error {
	d, _, err := n.server.Version(ctx)
	if err != nil {
		return err
	}
	owner, err := n.server.Owner()
	if err != nil {
		return err
	}
	empty, err := os.MkdirTemp("", "systole-mysql-")
	if err != nil {
		return routinecheck.ErrUnknown
	}
	defer os.RemoveAll(empty)
	if err := os.Chown(empty, owner.UID, owner.GID); err != nil {
		return routinecheck.ErrUnknown
	}
	apart := []string{"--datadir=" + empty, "--pid-file=" + filepath.Join(empty, "pid"), "--user=" + n.server.User,
		"--skip-log-error"}
	args := slices.Concat(n.server.Configuration(), n.server.Args, apart, onlyParse[d])
	as, _, _ := n.server.StartAs(ctx) // the program reports what is wrong with its options
	exit, err := process.Run(ctx, process.Command{Path: n.server.Program, Args: args, Env: dbserver.Environment, Dir: empty, User: as})
	if err != nil {
		return err
	}
	stderr := strings.ReplaceAll(string(exit.Stderr), empty, n.server.DataDir)
	if err := refusedOption(exit.Code, stderr, func(option string) bool { return n.knows(ctx, option) }); err != nil {
		return fmt.Errorf("%w (check %s and the files that it includes)", err, n.server.Config)
	}
	return nil
}

var (
	unknownOption = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\[ERROR\].* unknown (?:variable|option) '-*([^'=]+)`)
	})
	badValue = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`Error while setting value .*|(?m)^error: .*`)
	})
)

// refusedOption reads the outcome of testOptions. The program has not loaded the plugins that are installed in the real data
// directory, so an option counts as unknown only if the running server does not know it either.
func refusedOption(code int, stderr string, known func(option string) bool) error {
	if complaint := badValue().FindString(stderr); complaint != "" { // for an engine's option, MariaDB still exits with status 0
		return errors.New(complaint)
	}
	unknown := unknownOption().FindAllStringSubmatch(stderr, -1)
	for _, m := range unknown {
		if !known(m[1]) {
			return fmt.Errorf("unknown variable or option '%s'", m[1]) // its value may be a secret
		}
	}
	if code != 0 && unknown == nil {
		return errors.New(dbserver.LastError([]byte(stderr)))
	}
	return nil
}

// knows reports whether the running server has a variable or a plugin with the name of an option.
func (n inspector) knows(ctx context.Context, given string) bool {
	name := optionfile.VariableName(given)
	c := n.server.Connect()
	defer c.Close()
	variables, _ := c.Show(ctx, "VARIABLES", name)
	plugins, _ := c.Rows(ctx, "SELECT 1 FROM information_schema.plugins WHERE plugin_name = "+session.Quote(name))
	return len(variables)+len(plugins) > 0
}
