package mysql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/nofollow"
	"systole/agents/process"
	"systole/resources"
)

// What is done with the server's program while no server runs: it is found, it is asked, and it creates a database.

// programs are where distributions have the server.
var programs = []string{"/usr/sbin/mariadbd", "/usr/libexec/mariadbd", "/usr/sbin/mysqld", "/usr/libexec/mysqld"}

// program is the server itself, also where its watching script is named.
func program(configured string) (string, error) {
	candidates := programs
	switch dir := filepath.Dir(configured); filepath.Base(configured) {
	case ".":
	case "mysqld_safe", "mariadbd-safe":
		candidates = append([]string{filepath.Join(dir, "mariadbd"), filepath.Join(dir, "mysqld")}, programs...)
	default:
		candidates = []string{configured}
	}
	i := slices.IndexFunc(candidates, exists)
	if i < 0 {
		return "", ocferr.Errorf(resources.ErrInstalled, "cannot find the database server binary: none of %q exists; install mariadb-server or mysql-server, or set the binary parameter", candidates)
	}
	return candidates[i], nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// configuration is the option that names the configuration file. It must be the first.
func (s server) configuration() []string {
	if !exists(s.config) {
		return nil
	}
	return []string{"--defaults-file=" + s.config}
}

// run runs a program to its end, and returns what it has printed.
func run(ctx context.Context, path string, args []string, env ...string) (string, error) {
	exit, err := process.Run(ctx, process.Command{Path: path, Args: args, Env: slices.Concat(environment, env)})
	if err != nil {
		return "", ocferr.With(resources.ErrInstalled, err)
	}
	if exit.Code != 0 {
		return "", fmt.Errorf("%s: exit %d: %s", path, exit.Code, lastError(slices.Concat(exit.Stdout, exit.Stderr)))
	}
	return string(exit.Stdout), nil
}

func (s server) version(ctx context.Context) (dialect, version, error) {
	text, err := run(ctx, s.program, []string{"--no-defaults", "--version"})
	if err != nil {
		return 0, version{}, err
	}
	d, v, err := parseVersion(text)
	if err != nil {
		return d, v, ocferr.Errorf(resources.ErrInstalled, "parameter \"binary\" of mysql: %s: %w", s.program, err)
	}
	return d, v, nil
}

// learnDialect is for an operation that has no server to ask.
func (s *server) learnDialect(ctx context.Context) (err error) {
	s.dialect, _, err = s.version(ctx)
	return err
}

// settings are those that a server would begin with.
func (s server) settings(ctx context.Context) (settings, error) {
	text, err := run(ctx, s.program, append(s.configuration(), "--print-defaults"))
	if err != nil {
		return nil, err
	}
	set := settings{}
	set.printed(text)
	set.options(slices.Concat(s.clone, s.args))
	file := filepath.Join(s.datadir, "mysqld-auto.cnf")
	if text, err := nofollow.ReadFile(file); err == nil && spelled(set["persisted-globals-load"]) != "OFF" {
		if err := set.persisted(text); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return set, nil
}

// overruled warns of a data directory in the configuration file that the default of the parameter outweighs.
func (s server) overruled(ctx context.Context, op resources.Op) error {
	if op.Params["datadir"] != "" {
		return nil
	}
	set, _ := s.settings(ctx) // what cannot be read is for a start to report
	if dir := set["datadir"]; dir != "" && filepath.Clean(dir) != filepath.Clean(s.datadir) && !same(dir, s.datadir) {
		return fmt.Errorf("%s has datadir=%s, but the resource's datadir parameter is not set, so the agent starts the server with the default, %s; set the parameter to the correct directory", s.config, dir, s.datadir)
	}
	return nil
}

// vet finds out the dialect and the settings of an instance, and refuses one that could not keep the promise. Programs and files
// differ from node to node, so that is never ErrConfigured, which would stop the other instances too.
func (r *replica) vet(ctx context.Context) (settings, error) {
	d, v, err := r.version(ctx)
	if err != nil {
		return nil, err
	}
	if oldest := traits[d].oldest; slices.Compare(v[:], oldest[:]) < 0 {
		return nil, ocferr.Errorf(resources.ErrInstalled, "%s is %s %v, but a promotable clone needs %v or later: upgrade the server, or run it as an ordinary resource",
			r.program, productName[d], v, oldest)
	}
	r.dialect, r.clone = d, []string{"--report-host=" + r.op.Node}
	for _, o := range cloneOptions[d] {
		r.clone = append(r.clone, "--"+o.name+"="+o.value)
	}
	set, err := r.settings(ctx)
	if err != nil {
		return nil, err
	}
	if err := set.unfit(d, atStart); err != nil {
		return nil, ocferr.Errorf(resources.ErrInstalled, "%w (check %s and the parameter additional_parameters%s)", err, r.config, phrase{"", ", as well as settings saved with SET PERSIST"}[d])
	}
	if set["binlog-format"] == "" && d == mariaDB { // it is MySQL's default; DESIGN.md has the reasons
		r.clone = append(r.clone, "--binlog-format=ROW")
	}
	return set, r.hasPlugins(ctx, set)
}

// hasPlugins asks the program for the options that it has with them.
func (s server) hasPlugins(ctx context.Context, set settings) error {
	for _, p := range traits[s.dialect].plugins {
		args := []string{"--no-defaults", "--plugin-load-add=" + p.file, "--verbose", "--help"}
		for _, name := range []string{"basedir", "plugin-dir"} {
			if dir := set[name]; dir != "" {
				args = append(args, "--"+name+"="+dir)
			}
		}
		help, err := run(ctx, s.program, args)
		if err != nil {
			return err
		}
		if !strings.Contains(help, p.option) {
			return ocferr.Errorf(resources.ErrInstalled, "%s cannot load the plugin %s, which semi-synchronous replication needs: install the plugin, or correct plugin-dir", s.program, p.file)
		}
	}
	return nil
}

// install makes the system tables in an empty directory, with the settings of the server that is to open them.
func (s server) install(ctx context.Context, owner ids) error {
	entries, err := s.entries()
	if err != nil {
		return err
	}
	if len(entries) > 0 {
		return ocferr.Errorf(resources.ErrInstalled, "cannot create a database in %s: the directory must be empty, but it contains non-database files", s.datadir)
	}
	installer, own, err := s.installer(ctx)
	if err != nil {
		return err
	}
	if err := nofollow.Chown(s.datadir, owner.uid, owner.gid); err != nil {
		return fmt.Errorf("cannot change the owner of the mysql data directory: %w", err)
	}
	options := slices.Concat(s.configuration(), s.args)
	if installer != s.program {
		file, err := os.CreateTemp("", "systole-mysql-*.cnf")
		if err != nil {
			return err
		}
		defer os.Remove(file.Name())
		var text string
		options, text = s.scriptOptions(file.Name())
		_, err = file.WriteString(text)
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	// Instances that are created one by one must all begin with an empty log.
	args := slices.Concat(options, own, []string{"--datadir=" + s.datadir, "--user=" + s.user, "--skip-log-bin", "--skip-log-error"})
	// A server that starts removes temporary tables from the directory it shares with this one.
	if _, err = run(ctx, installer, args, "TMPDIR="+s.datadir, "MYSQLD_BOOTSTRAP="+s.program); err == nil {
		return nil
	}
	entries, unread := s.entries()
	for _, name := range entries { // the next start would take half a database for a whole one
		unread = errors.Join(unread, os.RemoveAll(filepath.Join(s.datadir, name)))
	}
	return errors.Join(err, unread)
}

// scriptOptions are the options for MariaDB's installer, and the text of a file that they name. That script splits its arguments
// at blanks and expands patterns, so options with either go by the file.
func (s server) scriptOptions(file string) (args []string, text string) {
	args, text = []string{"--defaults-extra-file=" + file}, "[mysqld]\n"
	if exists(s.config) {
		args, text = []string{"--defaults-file=" + file}, "!include "+s.config+"\n"+text
	}
	for _, arg := range s.args {
		if name, value, _ := strings.Cut(arg, "="); strings.ContainsAny(value, " \t\n*?[") {
			text += strings.TrimPrefix(name, "--") + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(value) + "\"\n"
		} else {
			args = append(args, arg)
		}
	}
	return args, text
}

// entries are the names in the data directory that are not the file system's own.
func (s server) entries() (names []string, err error) {
	entries, err := os.ReadDir(s.datadir)
	if err != nil {
		return nil, fmt.Errorf("cannot read the mysql data directory: %w", err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && e.Name() != hiddenDir {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// installer is the program that creates a database for this server, and its options. MySQL is its own; MariaDB has a script below the same prefix.
func (s server) installer(ctx context.Context) (path string, args []string, err error) {
	d, _, err := s.version(ctx)
	if err != nil || d == mySQL {
		return s.program, []string{"--initialize-insecure"}, err
	}
	resolved, err := filepath.EvalSymlinks(s.program)
	if err != nil {
		return "", nil, err
	}
	prefix := filepath.Dir(filepath.Dir(resolved))
	for _, name := range []string{"bin/mariadb-install-db", "scripts/mariadb-install-db", "bin/mysql_install_db", "scripts/mysql_install_db"} {
		if path := filepath.Join(prefix, name); exists(path) {
			return path, []string{"--basedir=" + prefix, "--skip-test-db"}, nil
		}
	}
	return "", nil, ocferr.Errorf(resources.ErrInstalled, "cannot find the mariadb-install-db program for %s in %s/bin or %[2]s/scripts; install that program, or create the database by hand", s.program, prefix)
}
