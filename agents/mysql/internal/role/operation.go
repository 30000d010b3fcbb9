package role

import (
	"context"
	"log/slog"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/binlogevent"
	"systole/agents/mysql/internal/compare"
	"systole/agents/mysql/internal/errant"
	"systole/agents/mysql/internal/mysqld"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/peerapi"
	"systole/agents/mysql/internal/primary"
	"systole/agents/mysql/internal/seed"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// Config is what an operation needs besides its server. It does not change during the operation.
type Config struct {
	// Op is the operation. Its Node must be set.
	Op resources.Op
	// Cluster is nil if the agent runs without a cluster. An instance cannot be started then.
	Cluster attrs.Cluster
	// Dir keeps an unfinished start until the next boot. With "", no start returns early.
	Dir string
	// Daemon is nil if the agent runs without a daemon. Nothing is then seeded or restarted, and no other agent is asked.
	Daemon *Daemon
	// Log must not be nil.
	Log *slog.Logger
	// Account, Port and TLS say how the instances connect to each other.
	Account session.Account
	Port    string
	TLS     session.TLS
	// SemiSync means that commits wait for a replica. Without it, a primary's crash leaves no proof for a promotion.
	SemiSync bool
	// AcceptDataLoss allows a promotion without a proof.
	AcceptDataLoss bool
	// MaxLag is the lag, in seconds, beyond which clients should not read from a replica.
	MaxLag int
	// EvictLagging fails a replica beyond MaxLag, but only while a primary runs.
	EvictLagging bool
	// ReaderAttribute is the node attribute that says whether clients may read here.
	ReaderAttribute string
}

// Daemon is what outlives an operation. All fields are required.
type Daemon struct {
	// Open reaches the agents of other nodes.
	Open peerapi.Opener
	// Manages reports whether the cluster may change an instance on this node.
	Manages func(instance string) bool
	// RideOut is the cluster option.
	RideOut func() time.Duration
	// Seedings are the copies that are being fetched, of all resources.
	Seedings *seed.Jobs
}

// Operation is one operation on one instance of a promotable clone, in either role. It is not reused: what must last is
// in the server, in node attributes or in files.
type Operation struct {
	// cfg is never changed.
	cfg Config
	// op is short for cfg.Op, and log for cfg.Log.
	op  resources.Op
	log *slog.Logger
	// server is the only state that changes. All parts below share it, so a dialect that one has learnt holds for all.
	server *mysqld.Server
	// attrs have this node's note, which must never claim more than the server holds.
	attrs attrs.Store
	// files keep what earlier operations have observed about this server.
	files runFiles
	// peers are asked through SQL. One that does not answer proves nothing.
	peers *peer.Group
	// daemons may be asked only if cfg.Daemon is set.
	daemons peerapi.Client
	// primary is used only while the server is writable, or the cluster calls it promoted.
	primary *primary.Primary
	// seeder replaces the data only before a launch, and with the consent of permitInstall.
	seeder *seed.Seeder
	// comparer reads tables, and marks a replica that differs.
	comparer *compare.Comparer
	// strays handles transactions that were run on the replica itself, before it follows or is promoted.
	strays *errant.Cleaner
	// events disables the scheduled events whenever the server is not the primary.
	events *binlogevent.Manager
}

// New returns an operation on its own copy of s. It does no I/O.
func New(s mysqld.Server, cfg Config) *Operation {
	var daemon Daemon
	if cfg.Daemon != nil {
		daemon = *cfg.Daemon
	}
	node, log := cfg.Op.Node, cfg.Log
	o := &Operation{cfg: cfg, op: cfg.Op, log: log, server: &s, files: runFiles{&s}}
	o.attrs = attrs.New(cfg.Cluster, cfg.Op, cfg.ReaderAttribute)
	o.daemons = peerapi.Client{Open: daemon.Open, Resource: o.attrs.Resource()}
	o.peers = &peer.Group{
		Node: node, Server: &s, Attrs: o.attrs, Account: cfg.Account, Port: cfg.Port, TLS: cfg.TLS, Log: log,
	}
	o.seeder = &seed.Seeder{
		Node: node, Resource: o.attrs.Resource(), Server: &s, Jobs: daemon.Seedings, Daemons: o.daemons, Log: log,
	}
	o.comparer = &compare.Comparer{Node: node, Server: &s, Attrs: o.attrs, Peers: o.peers, Daemons: o.daemons, Log: log}
	o.strays = &errant.Cleaner{Node: node, Server: &s, Log: log}
	o.events = &binlogevent.Manager{Node: node, Server: &s, Log: log}
	o.primary = &primary.Primary{
		Node: node, Server: &s, Attrs: o.attrs, Peers: o.peers, Events: o.events, Log: log,
		SemiSync: cfg.SemiSync, Single: cfg.Op.Meta["clone_max"] == "1", RideOut: daemon.RideOut,
	}
	return o
}

// Execute runs the operation's action.
func (o *Operation) Execute(ctx context.Context) resources.Result {
	var err error
	switch o.op.Action {
	case resources.ActionStart:
		err = o.start(ctx)
	case resources.ActionStop:
		err = o.stop(ctx)
	case resources.ActionMonitor, "status":
		if o.op.IsProbe() {
			o.announceTables(ctx)
		}
		return o.monitor(ctx)
	case resources.ActionPromote:
		return o.promoteOrWait(ctx)
	case resources.ActionDemote:
		err = o.demote(ctx)
	case resources.ActionReloadAgent: // each operation reads the parameters
	case resources.ActionNotify:
		o.notify(ctx)
	case resources.ActionValidateAll:
		if _, err = o.server.ConfigureReplication(ctx, o.op.Node); err == nil {
			err = o.server.CheckDataDir(ctx, o.op)
		}
	default:
		err = ocferr.Unsupported("mysql", o.op.Action)
	}
	return ocferr.Result(ctx, err)
}

// managed reports whether the agent may seed or restart this instance on its own initiative.
func (o *Operation) managed() bool {
	return o.cfg.Daemon != nil && o.cfg.Daemon.Manages(o.attrs.Resource())
}
