package mysql

import (
	"cmp"
	"log/slog"
	"path/filepath"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/role"
	"systole/agents/mysql/internal/session"
	"systole/agents/support/process"
	"systole/resources"
)

// This file turns a resource's parameters into a server and an operation.

// readServer parses and validates the parameters that describe the server.
func readServer(op resources.Op) (dbserver.Server, error) {
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return dbserver.Server{}, ocferr.With(resources.ErrConfigured, err)
	}
	s := dbserver.Server{
		Config: v.String("config"), DataDir: v.String("datadir"), ErrorLog: v.String("log"), PIDFile: v.String("pid"),
		Socket: v.String("socket"),
		User:   v.String("user"), Group: v.String("group"), Create: v.Bool("enable_creation"), TestTable: v.String("test_table"),
		Account: session.Account{User: v.String("test_user"), Password: v.String("test_passwd")},
	}
	s.Replicated = dbserver.Promotable(op)
	s.LoginOptional = !s.Replicated && s.Account == session.Account{User: "root"} // the default account, without a password
	if s.Args, err = process.Words(v.String("additional_parameters")); err != nil {
		return dbserver.Server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("additional_parameters", "%w", err))
	}
	s.TakePaths()
	if filepath.Ext(s.ErrorLog) == "" {
		s.ErrorLog += ".err" // as the server does
	}
	if !dbserver.TableName.MatchString(s.TestTable) {
		return dbserver.Server{}, ocferr.With(resources.ErrConfigured,
			Metadata.Wrong("test_table", "%q is not a valid table name; expected a name such as mysql.user", s.TestTable))
	}
	if s.Accepted, err = optionfile.ParseAccepted(v.String("accept_nondurable")); err != nil {
		return dbserver.Server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("accept_nondurable", "%w", err))
	}
	s.Program, err = dbserver.Program(v.String("binary"))
	return s, err
}

// operation returns the [role.Operation] that runs op on an instance of a promotable clone.
func (a Agent) operation(s dbserver.Server, op resources.Op) *role.Operation {
	return role.New(s, a.config(op))
}

func (a Agent) config(op resources.Op) role.Config {
	v, _ := Metadata.Resolve(op.Params) // checked by readServer
	log := a.Log
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	op.Node = cmp.Or(op.Node, op.Meta["on_node"])
	cfg := role.Config{
		Op: op, Cluster: a.Cluster, Dir: a.Dir, Log: log.With("rsc", op.Resource, "node", op.Node),
		Account: session.Account{User: v.String("replication_user"), Password: v.String("replication_passwd")},
		Port:    v.String("replication_port"),
		TLS: session.TLS{
			Require: v.Bool("replication_require_ssl"), CA: v.String("replication_master_ssl_ca"),
			Cert: v.String("replication_master_ssl_cert"), Key: v.String("replication_master_ssl_key"),
		},
		SemiSync: v.Bool("semi_sync"), AcceptDataLoss: v.Bool("accept_data_loss"),
		MaxLag: v.Int("max_slave_lag"), EvictLagging: v.Bool("evict_outdated_slaves"),
		ReaderAttribute: v.String("reader_attribute"),
	}
	if d := a.Daemon; d != nil {
		cfg.Daemon = &role.Daemon{Open: d.Open, Manages: d.Manages, RideOut: d.RideOut, Seedings: &d.seedings}
	}
	return cfg
}
