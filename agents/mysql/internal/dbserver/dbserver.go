package dbserver

import (
	"cmp"
	"context"
	"path/filepath"
	"strconv"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/mysql/internal/binlog"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// Server is the configuration of one database server; it holds no process and no connection. Each operation works on its own
// copy, and fills in fields such as Dialect and CloneArgs as it learns them.
type Server struct {
	// Program is the path of the server's binary; "" if it is not installed, although a server may still be running.
	Program string
	// Config is the option file, which need not exist.
	Config string
	// DataDir identifies the server: the process that works in it is the resource, whoever started it.
	DataDir string
	// The paths of the error log, the pid file and the socket. After TakePaths they are those that the server uses.
	ErrorLog, PIDFile, Socket string
	// The system user that runs the server, and the group of its directories.
	User, Group string
	// Args are the user's own options. They come last, and so override the agent's.
	Args []string
	// CloneArgs are the options for replication. They are nil until ConfigureReplication, and for a single server.
	CloneArgs []string
	// Dialect is valid only after the program or the running server has been asked. Until then it reads as MariaDB.
	Dialect dialect.Dialect
	// Replicated means that this is an instance of a promotable clone.
	Replicated bool
	// Create allows a new database in an empty data directory.
	Create bool
	// Account is test_user. A replicated server is first tried with the agent's own account.
	Account session.Account
	// LoginOptional means that no account is configured, so a refused login is enough to show that the server is alive.
	LoginOptional bool
	// TestTable is read by a deep monitor. It must match TableName, since it goes into a statement unquoted.
	TestTable string
	// Accepted are the tables and settings that may lose writes without a warning.
	Accepted optionfile.Accepted
	// Diagnosis distinguishes a busy server from a hung one, and remembers the result between operations.
	Diagnosis hangcheck.Server
	// AnswerWithin is the timeout of a login; 0 means timing.QueryTimeout.
	AnswerWithin time.Duration
	// Detach, if not nil, runs while Start waits for the server. If it returns true, Start returns ErrDetached at once.
	Detach func(context.Context) bool
}

// Logs returns the server's binary logs.
func (s Server) Logs() binlog.Store {
	return binlog.Store{DataDir: s.DataDir, Dialect: s.Dialect, Args: s.Args, Owner: s.Owner}
}

// Promotable reports whether op is for an instance of a promotable clone.
func Promotable(op resources.Op) bool {
	n, _ := strconv.Atoi(cmp.Or(op.Meta["promoted_max"], op.Meta["master_max"]))
	return n > 0
}

// TakePaths updates the paths in s from s.Args, whose options override the agent's.
func (s *Server) TakePaths() {
	s.Args = optionfile.JoinValues(s.Args)
	set := optionfile.Settings{}
	set.AddArgs(s.Args)
	if dir := set["datadir"]; filepath.IsAbs(dir) {
		s.DataDir = dir
	}
	for name, path := range map[string]*string{"socket": &s.Socket, "pid-file": &s.PIDFile, "log-error": &s.ErrorLog} {
		switch value := set[name]; {
		case filepath.IsAbs(value):
			*path = value
		case value != "" && value != "ON" && value != "OFF":
			*path = filepath.Join(s.DataDir, value)
		}
	}
}

// Connect opens a session to the local server, through its socket.
func (s Server) Connect() *session.Session {
	return session.Open(s.Dialect, "unix", s.Socket, session.TLS{}, s.logins()...)
}
