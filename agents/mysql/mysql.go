// Package mysql is the agent ocf:systole:mysql for MariaDB and MySQL.
//
// The server that has the configured data directory is the service (identity.go).
// Alone it starts, asks, watches
// and stops the server. As a promotable clone it also keeps replication by
// GTID (replica.go), by decisions that are functions of values: who may be
// promoted and who may follow (judge.go), and whose confirmation counts
// (members.go). What differs between MariaDB and MySQL is in dialect.go.
// DESIGN.md says which facts prove what.
package mysql

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/silence"
	"systole/agents/process"
	"systole/resources"
)

// Cluster is what the agent says to the other nodes, through the CIB.
type Cluster interface {
	// Score sets the instance's promotion score on this node; a negative one removes it.
	Score(ctx context.Context, op resources.Op, score int) error
	// ScoreLater does so after a delay, unless it is set again before, and does not wait for it.
	ScoreLater(ctx context.Context, op resources.Op, score int, delay time.Duration) error
	// Set sets a transient attribute of this node.
	Set(ctx context.Context, op resources.Op, name, value string) error
	// Transient are the transient attributes of all nodes, by node and name.
	Transient(ctx context.Context, op resources.Op) (map[string]map[string]string, error)
	// Keep sets a permanent attribute of this node. When it returns, the cluster has it.
	Keep(ctx context.Context, op resources.Op, name, value string) error
	// Kept are the permanent attributes of all nodes, by node and name, as
	// committed when it is called.
	Kept(ctx context.Context, op resources.Op) (map[string]map[string]string, error)
	// Active are the nodes on which the instance is not on record as stopped, in
	// order or with the proof that the node is gone.
	Active(ctx context.Context, op resources.Op) ([]string, error)
}

// Roster is an optional part of a [Cluster]. Without it, a first promotion does not wait for nodes that are offline.
type Roster interface {
	// Offline are the cluster nodes that are not online.
	Offline(ctx context.Context, op resources.Op) ([]string, error)
}

// Agent manages MariaDB and MySQL servers. The zero value is enough for a single server. Call [Agent.Execute] for each operation, and
// [Agent.Watch] between monitors.
//
// A daemon also passes other nodes' requests to [Agent.Answer], and calls [Agent.Close] when it ends. The agent never stops a server that
// has another data directory. It is safe for concurrent use.
type Agent struct {
	// Cluster is needed by promotable clones only.
	Cluster Cluster
	// Log; nil discards.
	Log *slog.Logger
	// Dir is where monitors remember their costly checks until the next boot; with "" they repeat them.
	Dir string
	// Daemon is nil outside of one. Nothing is seeded then.
	Daemon *Daemon
}

// MetaData is the OCF document.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := read(op)
	if err != nil && !(ocferr.Is(err, resources.ErrInstalled) && s.lives()) {
		return ocferr.Absent(op, err)
	}
	care := a.upkeep(s, op)
	care.Unreadable = err
	if op.Action == resources.ActionStart {
		care.Forget()                                                // startable costs nothing until a file has changed
		if err := s.overruled(ctx, op); err != nil && a.Log != nil { // no refusal: the default directory may have the data by now
			a.Log.Warn("mysql overrides the configured data directory", "reason", err)
		}
	}
	res := a.execute(ctx, s, op)
	if !a.replica(s, op).starting() {
		res = care.Review(ctx, res)
	}
	return a.replica(s, op).withEvents(ctx, s.withRoom(op, res))
}

func (a Agent) execute(ctx context.Context, s server, op resources.Op) resources.Result {
	s.diagnosis = a.diagnosis(s, op)
	if s.diagnosis.Hung() {
		s.answerWithin = silence.Grace
	}
	if promotable(op) {
		return a.replica(s, op).execute(ctx)
	}
	var err error
	switch op.Action {
	case resources.ActionStart:
		err = s.start(ctx)
	case resources.ActionStop:
		err = s.stop(ctx, stopGrace(op))
	case resources.ActionMonitor, "status":
		_, err = s.check(ctx, op)
	case resources.ActionValidateAll:
		err = s.overruled(ctx, op)
	case resources.ActionNotify, resources.ActionReloadAgent:
	default:
		err = fmt.Errorf("outside a promotable clone, %w", ocferr.Unsupported("mysql", op.Action))
	}
	return ocferr.Result(ctx, err)
}

// promotable tells whether the instance is of a promotable clone.
func promotable(op resources.Op) bool {
	n, _ := strconv.Atoi(cmp.Or(op.Meta["promoted_max"], op.Meta["master_max"]))
	return n > 0
}

// stopGrace is how long a clean shutdown may take: most of the stop's timeout,
// so that killing the server is still part of it.
func stopGrace(op resources.Op) time.Duration {
	timeout := cmp.Or(op.Timeout, resources.DefaultTimeout)
	return timeout - min(timeout/4, 10*time.Second)
}

// server is one database server as configured.
type server struct {
	program, config, datadir, log, pidfile, socket string
	user, group                                    string
	args                                           []string // the user's own, last
	clone                                          []string // of a promotable clone
	dialect                                        dialect  // once it is found out
	replicated                                     bool
	create                                         bool
	account                                        account
	loginOptional                                  bool // no account is configured, and none is needed: a refusal is an answer too
	table                                          string
	accepted                                       accepted

	diagnosis    silence.Server
	answerWithin time.Duration // for a login; 0 means askWithin
	// detach runs beside the wait for a starting server, and ends that wait by returning true. It may be nil.
	detach func(context.Context) bool
}

// account is how to come to a server.
type account struct{ user, password string }

// read works out what is configured.
func read(op resources.Op) (server, error) {
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, err)
	}
	s := server{
		config: v.String("config"), datadir: v.String("datadir"), log: v.String("log"), pidfile: v.String("pid"), socket: v.String("socket"),
		user: v.String("user"), group: v.String("group"), create: v.Bool("enable_creation"), table: v.String("test_table"),
		account: account{v.String("test_user"), v.String("test_passwd")},
	}
	s.replicated = promotable(op)
	s.loginOptional = !s.replicated && s.account == account{user: "root"}
	if s.args, err = process.Words(v.String("additional_parameters")); err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("additional_parameters", "%w", err))
	}
	if s.takePaths(); filepath.Ext(s.log) == "" {
		s.log += ".err" // as the server does
	}
	if !tableName.MatchString(s.table) {
		return server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("test_table", "%q is not a valid table name; expected a name such as mysql.user", s.table))
	}
	if s.accepted, err = parseAccepted(v.String("accept_nondurable")); err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("accept_nondurable", "%w", err))
	}
	s.program, err = program(v.String("binary"))
	return s, err
}

// takePaths takes the paths that the user's own options give the server, since those outweigh the agent's.
func (s *server) takePaths() {
	s.args = joined(s.args)
	set := settings{}
	set.options(s.args)
	if dir := set["datadir"]; filepath.IsAbs(dir) {
		s.datadir = dir
	}
	for name, path := range map[string]*string{"socket": &s.socket, "pid-file": &s.pidfile, "log-error": &s.log} {
		switch value := set[name]; {
		case filepath.IsAbs(value):
			*path = value
		case value != "" && value != "ON" && value != "OFF":
			*path = filepath.Join(s.datadir, value)
		}
	}
}

// lives tells whether the server runs; its program may be gone, as in an upgrade.
func (s server) lives() bool {
	_, running := s.running()
	return running
}

// serverID is a number, never 0, for a node's server that starts with a note of a term. Two of one
// number refuse each other, and none fetches what was written under its own: what it wrote and has
// lost was written under an older one.
func serverID(node string, term uint64) uint32 {
	h := fnv.New32a()
	h.Write([]byte(node))
	if term > 0 {
		fmt.Fprint(h, " ", term)
	}
	return max(h.Sum32(), 1)
}

// replica puts together what a promotable clone's operations need.
func (a Agent) replica(s server, op resources.Op) *replica {
	v, _ := Metadata.Resolve(op.Params) // checked by read
	log := a.Log
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	op.Node = cmp.Or(op.Node, op.Meta["on_node"])
	return &replica{
		server: s, op: op, cluster: a.Cluster, dir: a.Dir, daemon: a.Daemon, log: log.With("rsc", op.Resource, "node", op.Node),
		peer: account{v.String("replication_user"), v.String("replication_passwd")}, port: v.String("replication_port"),
		tls: tlsOptions{v.Bool("replication_require_ssl"), v.String("replication_master_ssl_ca"),
			v.String("replication_master_ssl_cert"), v.String("replication_master_ssl_key")},
		semiSync: v.Bool("semi_sync"), accept: v.Bool("accept_data_loss"),
		maxLag: v.Int("max_slave_lag"), evict: v.Bool("evict_outdated_slaves"), reader: v.String("reader_attribute"),
	}
}

// address is where a node's instance answers: the node's name, or the attribute
// that ocf:heartbeat:mysql has for it.
func (r *replica) address(node string, kept map[string]map[string]string) string {
	return net.JoinHostPort(cmp.Or(kept[node][r.name()+"_mysql_master_IP"], node), r.port)
}

func (r *replica) name() string { return cmp.Or(r.op.Instance, r.op.Resource) }

// lineageAttr is the node attribute that holds the [Note].
func (r *replica) lineageAttr() string { return r.name() + "-lineage" }

func (r *replica) unknown() error {
	return ocferr.Unsupported("mysql", r.op.Action)
}

func (r *replica) String() string { return fmt.Sprintf("%s on %s", r.name(), r.op.Node) }
