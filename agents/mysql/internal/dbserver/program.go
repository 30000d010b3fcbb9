package dbserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// This file runs the server's binary as a tool: to read its version and options, and to create a new database.

// Programs are the paths at which distributions install the server.
var Programs = []string{"/usr/sbin/mariadbd", "/usr/libexec/mariadbd", "/usr/sbin/mysqld", "/usr/libexec/mysqld"}

// Program returns the path of the server's binary for the parameter "binary", which may be empty or name mysqld_safe.
func Program(configured string) (string, error) {
	candidates := Programs
	switch dir := filepath.Dir(configured); filepath.Base(configured) {
	case ".": // the parameter is empty
	case "mysqld_safe", "mariadbd-safe": // a wrapper script: run the server itself instead
		candidates = append([]string{filepath.Join(dir, "mariadbd"), filepath.Join(dir, "mysqld")}, Programs...)
	default:
		candidates = []string{configured}
	}
	i := slices.IndexFunc(candidates, disk.Exists)
	if i < 0 {
		return "", ocferr.Errorf(resources.ErrInstalled, "cannot find the database server binary: none of %q exists; install mariadb-server or mysql-server, or set the binary parameter", candidates)
	}
	return candidates[i], nil
}

// Configuration returns the --defaults-file option, if that file exists. It must come first on the command line.
func (s Server) Configuration() []string {
	if !disk.Exists(s.Config) {
		return nil
	}
	return []string{"--defaults-file=" + s.Config}
}

// run runs a program to its end, and returns what it has printed.
func run(ctx context.Context, c process.Command) (string, error) {
	c.Env = slices.Concat(Environment, c.Env)
	exit, err := process.Run(ctx, c)
	if err != nil {
		return "", ocferr.With(resources.ErrInstalled, err)
	}
	if exit.Code != 0 {
		return "", fmt.Errorf("%s: exit %d: %s", c.Path, exit.Code, LastError(slices.Concat(exit.Stdout, exit.Stderr)))
	}
	return string(exit.Stdout), nil
}

// Version runs the binary with --version, so it also works while no server runs.
func (s Server) Version(ctx context.Context) (dialect.Dialect, dialect.Version, error) {
	text, err := run(ctx, process.Command{Path: s.Program, Args: []string{"--no-defaults", "--version"}})
	if err != nil {
		return 0, dialect.Version{}, err
	}
	d, v, err := dialect.ParseVersion(text)
	if err != nil {
		return d, v, ocferr.Errorf(resources.ErrInstalled, "parameter \"binary\" of mysql: %s: %w", s.Program, err)
	}
	return d, v, nil
}

// LearnDialect sets s.Dialect from the binary, for an operation that has no running server to ask.
func (s *Server) LearnDialect(ctx context.Context) (err error) {
	s.Dialect, _, err = s.Version(ctx)
	return err
}

// Settings returns the settings with which the server would start now, from its option files and arguments.
func (s Server) Settings(ctx context.Context) (optionfile.Settings, error) {
	_, defaults, err := s.StartAs(ctx)
	if err != nil {
		return nil, err
	}
	set := optionfile.Settings{}
	set.AddArgs(slices.Concat(defaults, s.CloneArgs, s.Args))
	file := filepath.Join(s.DataDir, "mysqld-auto.cnf")
	if text, err := nofollow.ReadFile(file); err == nil && optionfile.Normalize(set["persisted-globals-load"]) != "OFF" {
		if err := set.AddPersisted(text); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return set, nil
}

// CheckDataDir fails if the parameter datadir is unset, and its default overrides another directory in the option file.
func (s Server) CheckDataDir(ctx context.Context, op resources.Op) error {
	if op.Params["datadir"] != "" {
		return nil
	}
	set, _ := s.Settings(ctx) // what cannot be read is for a start to report
	if dir := set["datadir"]; dir != "" && filepath.Clean(dir) != filepath.Clean(s.DataDir) && !disk.Same(dir, s.DataDir) {
		return fmt.Errorf("%s has datadir=%s, but the resource's datadir parameter is not set, so the agent starts the server with the default, %s; set the parameter to the correct directory", s.Config, dir, s.DataDir)
	}
	return nil
}

// CheckSocket fails if the parameter socket is unset, and its default overrides another socket in the option file.
func (s Server) CheckSocket(ctx context.Context, op resources.Op) error {
	if op.Params["socket"] != "" {
		return nil
	}
	set, _ := s.Settings(ctx) // what cannot be read is for a start to report
	socket := set["socket"]
	if !filepath.IsAbs(socket) || socket == s.Socket || Listens(socket) {
		return nil
	}
	return fmt.Errorf("local clients may not find the server: %s has socket=%s, but the server listens on %s; "+
		"set the resource's socket parameter to the path that they use", s.Config, socket, s.Socket)
}

// Install makes the system tables in an empty directory, with the settings of the server that is to open them.
func (s Server) Install(ctx context.Context, owner disk.Owner) error {
	before, err := s.entries()
	if err != nil {
		return err
	}
	installer, installerArgs, err := s.installer(ctx)
	if err != nil {
		return err
	}
	// MySQL's server needs an empty data directory. MariaDB's script tolerates empty subdirectories, as for logs.
	isInTheWay := func(name string) bool { return installer == s.Program || !s.isEmptyDir(name) }
	if i := slices.IndexFunc(before, isInTheWay); i >= 0 {
		return ocferr.Errorf(resources.ErrInstalled,
			"cannot create a database in %s: the directory must be empty, but it contains %q", s.DataDir, before[i])
	}
	if err := nofollow.Chown(s.DataDir, owner.UID, owner.GID); err != nil {
		return fmt.Errorf("cannot change the owner of the mysql data directory: %w", err)
	}
	as, _, _ := s.StartAs(ctx) // the installer reports what is wrong with the options
	options := slices.Concat(s.Configuration(), s.Args)
	if installer != s.Program { // MariaDB's script
		file, err := os.CreateTemp("", "systole-mysql-*.cnf")
		if err != nil {
			return err
		}
		defer os.Remove(file.Name())
		var text string
		options, text = s.scriptOptions(file.Name())
		_, err = file.WriteString(text)
		if as != nil {
			err = errors.Join(err, file.Chown(owner.UID, owner.GID))
		}
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	// Skip the binary log: instances that are created separately must all begin at the same, empty position.
	args := slices.Concat(options, installerArgs, []string{"--datadir=" + s.DataDir, "--user=" + s.User, "--skip-log-bin",
		"--skip-log-error"})
	// Use a private TMPDIR, because another server that starts meanwhile would delete the temporary tables in a shared one.
	env := []string{"TMPDIR=" + s.DataDir, "MYSQLD_BOOTSTRAP=" + s.Program}
	if _, err = run(ctx, process.Command{Path: installer, Args: args, Env: env, User: as}); err == nil {
		return nil
	}
	entries, cleanupErr := s.entries()
	for _, name := range entries { // remove the partial database, or the next start would take it for a complete one
		if !slices.Contains(before, name) {
			cleanupErr = errors.Join(cleanupErr, os.RemoveAll(filepath.Join(s.DataDir, name)))
		}
	}
	return errors.Join(err, cleanupErr)
}

func (s Server) isEmptyDir(name string) bool {
	entries, err := os.ReadDir(filepath.Join(s.DataDir, name))
	return err == nil && len(entries) == 0
}

// scriptOptions returns the arguments for MariaDB's install script, and the text to write to the option file that they
// name. The script splits its arguments at blanks and expands globs, so values with either go into that file.
func (s Server) scriptOptions(file string) (args []string, text string) {
	args, text = []string{"--defaults-extra-file=" + file}, "[mysqld]\n"
	if disk.Exists(s.Config) {
		args, text = []string{"--defaults-file=" + file}, "!include "+s.Config+"\n"+text
	}
	for _, arg := range s.Args {
		if name, value, _ := strings.Cut(arg, "="); strings.ContainsAny(value, " \t\n*?[") {
			text += strings.TrimPrefix(name, "--") + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(value) + "\"\n"
		} else {
			args = append(args, arg)
		}
	}
	return args, text
}

// entries lists the data directory, except for lost+found and the agent's hidden directory.
func (s Server) entries() (names []string, err error) {
	entries, err := os.ReadDir(s.DataDir)
	if err != nil {
		return nil, fmt.Errorf("cannot read the mysql data directory: %w", err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && e.Name() != optionfile.HiddenDir {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// installer returns the command that creates a database: MySQL's server itself, or MariaDB's script below the same prefix.
func (s Server) installer(ctx context.Context) (path string, args []string, err error) {
	d, _, err := s.Version(ctx)
	if err != nil || d == dialect.MySQL {
		return s.Program, []string{"--initialize-insecure"}, err
	}
	resolved, err := filepath.EvalSymlinks(s.Program)
	if err != nil {
		return "", nil, err
	}
	prefix := filepath.Dir(filepath.Dir(resolved))
	for _, name := range []string{"bin/mariadb-install-db", "scripts/mariadb-install-db", "bin/mysql_install_db", "scripts/mysql_install_db"} {
		if path := filepath.Join(prefix, name); disk.Exists(path) {
			return path, []string{"--basedir=" + prefix, "--skip-test-db"}, nil
		}
	}
	return "", nil, ocferr.Errorf(resources.ErrInstalled,
		"cannot find the mariadb-install-db program for %s in %s/bin or %[2]s/scripts; install that program, or create the database by hand", s.Program, prefix)
}
