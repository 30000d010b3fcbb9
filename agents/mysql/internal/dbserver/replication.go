package dbserver

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/binlog"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/process"
	"systole/resources"
)

// This file gives a server the options for replication.

// usersSettings returns the settings without the agent's options.
func (s Server) usersSettings(ctx context.Context) (optionfile.Settings, error) {
	s.CloneArgs = nil
	return s.Settings(ctx)
}

// SettleLog chooses and records the binary log for the next launch, adds it to s.CloneArgs, and returns the resulting
// settings. joined means that this node has been an instance of the clone before.
func (s *Server) SettleLog(ctx context.Context, joined bool, log *slog.Logger) (optionfile.Settings, error) {
	users, err := s.usersSettings(ctx)
	if err != nil {
		return nil, err
	}
	chosen := s.Logs().Choose(users, joined)
	if err := s.makeReady(ctx); err != nil { // a new database needs an empty directory
		return nil, err
	}
	if err := s.Logs().RecordLog(chosen); err != nil {
		return nil, err
	}
	named := s.Logs().LatestLog(binlog.NamedLogs(users, s.Dialect))
	if named != "" && s.Logs().InData(named) != s.Logs().InData(chosen.Stem) {
		log.Info("this data directory keeps another binary log than the configured one", "file", s.Logs().InData(chosen.Stem))
	}
	s.Args = slices.DeleteFunc(slices.Clone(s.Args), func(arg string) bool { // a bare --log-bin would override the chosen name
		return arg == "--log-bin" || arg == "--log_bin"
	})
	s.CloneArgs = slices.DeleteFunc(s.CloneArgs, func(arg string) bool { return strings.HasPrefix(arg, "--log-bin=") })
	s.CloneArgs = append(s.CloneArgs, chosen.Options()...)
	return s.Settings(ctx)
}

// checkPlugins fails if the binary cannot load the plugins for semi-synchronous replication.
func (s Server) checkPlugins(ctx context.Context, set optionfile.Settings) error {
	for _, p := range dialect.Traits[s.Dialect].Plugins {
		args := []string{"--no-defaults", "--plugin-load-add=" + p.File, "--verbose", "--help"}
		for _, name := range []string{"basedir", "plugin-dir"} {
			if dir := set[name]; dir != "" {
				args = append(args, "--"+name+"="+dir)
			}
		}
		help, err := run(ctx, process.Command{Path: s.Program, Args: args})
		if err != nil {
			return err
		}
		if !strings.Contains(help, p.Option) {
			return ocferr.Errorf(resources.ErrInstalled,
				"%s cannot load the plugin %s, which semi-synchronous replication needs: install the plugin, or correct plugin-dir", s.Program, p.File)
		}
	}
	return nil
}

// ConfigureReplication sets s.Dialect and s.CloneArgs, and returns the resulting settings. It fails if the version,
// plugins or settings could lose acknowledged writes. These differ between nodes, so the error is never ErrConfigured,
// which would stop the other instances too.
func (s *Server) ConfigureReplication(ctx context.Context, node string) (optionfile.Settings, error) {
	d, v, err := s.Version(ctx)
	if err != nil {
		return nil, err
	}
	if oldest := dialect.Traits[d].Oldest; slices.Compare(v[:], oldest[:]) < 0 {
		return nil, ocferr.Errorf(resources.ErrInstalled, "%s is %s %v, but a promotable clone needs %v or later: upgrade the server, or run it as an ordinary resource",
			s.Program, dialect.ProductName[d], v, oldest)
	}
	s.Dialect, s.CloneArgs = d, []string{"--report-host=" + node}
	for _, o := range optionfile.Required[d] {
		s.CloneArgs = append(s.CloneArgs, "--"+o.Name+"="+o.Value)
	}
	set, err := s.Settings(ctx)
	if err != nil {
		return nil, err
	}
	if err := set.Check(d, optionfile.AtStart); err != nil {
		return nil, ocferr.Errorf(resources.ErrInstalled, "%w (check %s and the parameter additional_parameters%s)",
			err, s.Config, dialect.Phrase{"", ", as well as settings saved with SET PERSIST"}[d])
	}
	if set["binlog-format"] == "" && d == dialect.MariaDB { // with MariaDB's default, MIXED, a crashed primary may fail to rejoin
		s.CloneArgs = append(s.CloneArgs, "--binlog-format=ROW")
	}
	return set, s.checkPlugins(ctx, set)
}
