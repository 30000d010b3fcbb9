package role

import (
	"context"
	"log/slog"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/compare"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/errant"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/primary"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/scheduledevents"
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
	// Dir holds the state of an unfinished start, and is cleared at boot. With "", a start always waits for the server.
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

// Daemon has the services of the daemon, which outlive an operation. All fields are required.
type Daemon struct {
	// Open reaches the agents of other nodes.
	Open rpc.Opener
	// Manages reports whether the cluster may change an instance on this node.
	Manages func(instance string) bool
	// RideOut returns the cluster option ride-out: for how long a network outage is tolerated.
	RideOut func() time.Duration
	// Seedings are the copies that are being fetched, of all resources.
	Seedings *seed.Jobs
}

// Operation is one operation on one instance of a promotable clone, in either role. It is not reused: what must last is
// in the server, in node attributes or in files.
type Operation struct {
	cfg Config
	op  resources.Op // cfg.Op
	log *slog.Logger // cfg.Log

	// server is the only state that changes. All the helpers below share it, so they all see the dialect once it is known.
	server   *dbserver.Server
	attrs    attrs.Store              // the node attributes, with each node's replication record (its "note")
	files    runFiles                 // what earlier operations have observed about this server
	peers    *peer.Group              // queries the clone's servers through SQL
	daemons  rpc.Client               // queries the agents of other nodes; only if cfg.Daemon is set
	primary  *primary.Primary         // monitors the server while it is the primary
	seeder   *seed.Seeder             // replaces the data with a copy of the primary's
	comparer *compare.Comparer        // compares tables with those of other instances
	strays   *errant.Cleaner          // handles transactions that were run on the replica itself
	events   *scheduledevents.Manager // disables scheduled events while the server is not the primary
}

// New returns an operation on its own copy of s. It does no I/O.
func New(s dbserver.Server, cfg Config) *Operation {
	var daemon Daemon
	if cfg.Daemon != nil {
		daemon = *cfg.Daemon
	}
	node, log := cfg.Op.Node, cfg.Log
	o := &Operation{cfg: cfg, op: cfg.Op, log: log, server: &s, files: runFiles{&s}}
	o.attrs = attrs.New(cfg.Cluster, cfg.Op, cfg.ReaderAttribute)
	o.daemons = rpc.Client{Open: daemon.Open, Resource: o.attrs.Resource()}
	o.peers = &peer.Group{
		Node: node, Server: &s, Attrs: o.attrs, Account: cfg.Account, Port: cfg.Port, TLS: cfg.TLS, Log: log,
	}
	o.seeder = &seed.Seeder{
		Node: node, Resource: o.attrs.Resource(), Server: &s, Jobs: daemon.Seedings, Daemons: o.daemons, Log: log,
	}
	o.comparer = &compare.Comparer{Node: node, Server: &s, Attrs: o.attrs, Peers: o.peers, Daemons: o.daemons, Log: log}
	o.strays = &errant.Cleaner{Node: node, Server: &s, Log: log}
	o.events = &scheduledevents.Manager{Node: node, Server: &s, Log: log}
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
