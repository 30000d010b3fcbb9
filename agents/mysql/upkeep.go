package mysql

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
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/upkeep"
	"systole/agents/process"
	"systole/resources"
)

// This file tells a monitor whether the running server could be started again, and how it reopens its logs.

// glanceWithin bounds a question that can only lead to a warning.
const glanceWithin = 2 * time.Second

func (a Agent) upkeep(s server, op resources.Op) upkeep.Server {
	files := func() []string { return s.inputs().all() }
	checks := map[string]upkeep.Check{
		"datadir":     {Run: func(ctx context.Context) error { return s.overruled(ctx, op) }, Files: files},
		"connections": {Run: s.checkConnections},
		"release":     {Run: s.checkDataRelease, Files: s.releaseFiles},
		"settings":    {Run: s.checkSettings},
		"tables":      {Run: s.checkTables, Files: s.schemaDirectories},
	}
	return upkeep.Server{
		Dir: a.Dir, Op: op, Reopen: s.reopenLogs, IsData: s.inSchema,
		PID: func() int {
			p, _ := s.running()
			return p.PID
		},
		Files:  files,
		Test:   func(ctx context.Context) error { return a.startable(ctx, s, op) },
		Checks: checks,
	}
}

// checkConnections notices that the agent has got the connection that is reserved for administrators.
func (s server) checkConnections(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, glanceWithin)
	defer cancel()
	c := s.local()
	defer c.Close()
	full, err := c.rows(ctx, "SHOW GLOBAL STATUS WHERE Variable_name = 'Threads_connected' AND Value > @@global.max_connections")
	switch {
	case err != nil && !crowded(err):
		return upkeep.ErrUnknown
	case err != nil, len(full) > 0:
		return errors.New(`the server refuses new clients, because all its connections are in use; raise max_connections, or find their users with "SHOW PROCESSLIST"`)
	}
	return nil
}

// reopenLogs writes nothing to the binary log: on a replica, that would be a transaction that the primary lacks.
func (s server) reopenLogs(ctx context.Context) error {
	c := s.local()
	defer c.Close()
	return c.exec(ctx, "FLUSH LOCAL ERROR LOGS, SLOW LOGS, GENERAL LOGS")
}

func (s server) inSchema(file string) bool {
	return file != s.log && !strings.Contains(file, ".log") && filepath.Dir(filepath.Dir(file)) == filepath.Clean(s.datadir)
}

// inputs are the files on which a start depends.
type inputs struct {
	read  []string // the program, the option files and their directories
	named []string // by options
}

func (in inputs) all() []string { return slices.Concat(in.read, in.named) }

// fileOptions name a file without which the server does not start, or does not offer TLS.
var fileOptions = []string{"ssl-cert", "ssl-key", "ssl-ca", "init-file"}

func (s server) inputs() inputs {
	in := inputs{read: []string{s.program, filepath.Join(s.datadir, "mysqld-auto.cnf")}}
	in.add(s.config)
	return in
}

// add adds an option file or a directory of them, once, with all that it includes.
func (in *inputs) add(path string) {
	if slices.Contains(in.read, path) {
		return
	}
	in.read = append(in.read, path)
	text, _ := os.ReadFile(path) // the server reports what it cannot read
	included, named := parseOptionFile(string(text))
	in.named = append(in.named, named...)
	below, _ := filepath.Glob(filepath.Join(path, "*.cnf"))
	for _, file := range slices.Concat(included, below) {
		in.add(file)
	}
}

// parseOptionFile finds the paths of !include and !includedir, and those of fileOptions in any group.
func parseOptionFile(text string) (included, named []string) {
	for line := range strings.Lines(text) {
		words := strings.Fields(strings.Replace(line, "=", " ", 1))
		switch {
		case len(words) < 2:
		case words[0] == "!include", words[0] == "!includedir":
			included = append(included, filepath.Clean(strings.Join(words[1:], " ")))
		case slices.Contains(fileOptions, strings.ReplaceAll(words[0], "_", "-")):
			named = append(named, strings.Trim(words[1], `"'`))
		}
	}
	return included, named
}

// changedSince tells whether the inputs may be others than at a moment.
func (in inputs) changedSince(then time.Time) bool {
	newer := func(file string) bool {
		var st unix.Stat_t
		return unix.Stat(file, &st) == nil && !time.Unix(st.Ctim.Unix()).Before(then)
	}
	return slices.ContainsFunc(in.all(), newer) || slices.ContainsFunc(in.named, func(file string) bool { return !exists(file) })
}

// startable says why a start would fail.
func (a Agent) startable(ctx context.Context, s server, op resources.Op) error {
	if _, err := s.owner(); err != nil {
		return err
	}
	if p, _ := s.running(); given(p, "defaults-file", s.config) && !exists(s.config) {
		return fmt.Errorf("the configuration file %s is gone; restore it", s.config)
	}
	if started, err := os.Stat(s.pidfile); err == nil && !s.inputs().changedSince(started.ModTime()) {
		return nil
	}
	settingsOf := s.settings
	if promotable(op) {
		settingsOf = a.replica(s, op).vet
	}
	set, err := settingsOf(ctx)
	if err != nil {
		return cmp.Or(s.testOptions(ctx), err)
	}
	for _, name := range fileOptions {
		if file := set[name]; filepath.IsAbs(file) && !exists(file) {
			return fmt.Errorf("%s, which the option %s names, does not exist", file, name)
		}
	}
	return s.testOptions(ctx)
}

// onlyParse makes a server program read all its options and exit.
var onlyParse = [...][]string{mariaDB: {"--aria-log-dir-path=.", "--help", "--verbose"}, mySQL: {"--validate-config"}}

// testOptions has the program read its options. It gets an empty data directory, so that it touches nothing of the running server.
func (s server) testOptions(ctx context.Context) error {
	d, _, err := s.version(ctx)
	if err != nil {
		return err
	}
	owner, err := s.owner()
	if err != nil {
		return err
	}
	empty, err := os.MkdirTemp("", "systole-mysql-")
	if err != nil {
		return upkeep.ErrUnknown
	}
	defer os.RemoveAll(empty)
	if err := os.Chown(empty, owner.uid, owner.gid); err != nil {
		return upkeep.ErrUnknown
	}
	apart := []string{"--datadir=" + empty, "--pid-file=" + filepath.Join(empty, "pid"), "--user=" + s.user, "--skip-log-error"}
	args := slices.Concat(s.configuration(), s.args, apart, onlyParse[d])
	exit, err := process.Run(ctx, process.Command{Path: s.program, Args: args, Env: environment, Dir: empty})
	if err != nil {
		return err
	}
	said := strings.ReplaceAll(string(exit.Stderr), empty, s.datadir)
	if err := refusedOption(exit.Code, said, func(option string) bool { return s.knows(ctx, option) }); err != nil {
		return fmt.Errorf("%w (check %s and the files that it includes)", err, s.config)
	}
	return nil
}

var (
	unknownOption = regexp.MustCompile(`\[ERROR\].* unknown (?:variable|option) '-*([^'=]+)`)
	badValue      = regexp.MustCompile(`Error while setting value .*|(?m)^error: .*`)
)

// refusedOption reads the outcome of testOptions. The program has not loaded the plugins that are installed in the real data
// directory, so an option counts as unknown only if the running server does not know it either.
func refusedOption(code int, said string, known func(option string) bool) error {
	if complaint := badValue.FindString(said); complaint != "" { // for an engine's option, MariaDB still exits with status 0
		return errors.New(complaint)
	}
	unknown := unknownOption.FindAllStringSubmatch(said, -1)
	for _, m := range unknown {
		if !known(m[1]) {
			return fmt.Errorf("unknown variable or option '%s'", m[1]) // its value may be a secret
		}
	}
	if code != 0 && unknown == nil {
		return errors.New(lastError([]byte(said)))
	}
	return nil
}

// knows tells whether the running server has a variable or a plugin with the name of an option.
func (s server) knows(ctx context.Context, option string) bool {
	name := strings.ReplaceAll(negation().ReplaceAllString(option, ""), "-", "_")
	c := s.local()
	defer c.Close()
	variables, _ := c.show(ctx, "VARIABLES", name)
	plugins, _ := c.rows(ctx, "SELECT 1 FROM information_schema.plugins WHERE plugin_name = "+quote(name))
	return len(variables)+len(plugins) > 0
}
