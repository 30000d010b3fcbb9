// Package node is one complete cluster node: it puts the parts together and runs them. Its callers are the daemon
// (cmd/systoled) and the simulation. It never opens files or sockets itself: network, clocks and agents come from the
// caller, so that integration/sim can run whole nodes in virtual time.
//
// These terms are used throughout:
//
//	CIB       the cluster's configuration and status, which raft replicates to all nodes through "the log"
//	DC        the node that is elected to coordinate the cluster: it plans, and orders nodes to run resources
//	lease     a node's permission to run resources; it expires unless the DC renews it
//	beat      a heartbeat, with which a node asks the DC to renew its lease
//	ride-out  the grace period after the end of the lease; then no-quorum-policy applies, which usually means a stop
//	pair      a cluster of two machines, which follows its own rules when one is silent
//	fencing   cutting a lost node's power or storage, so that its resources may safely start elsewhere
//
// These are the main parts. They run at the same time, and all end before Run returns:
//
//	heartbeater      sends and answers beats, and notices lost nodes; it never waits
//	driver           runs the controller (crm/control/controller) while this node is DC
//	enforcer         stops everything when the node's lease ends
//	intake           accepts or refuses the DC's orders
//	reporter         writes the results of operations into the log
//	alerts           runs the configured alert programs; see crm/service/alerts
//	events           keeps what has happened, for "crm history events"; see crm/service/events
//	problemMonitor   finds problems, and announces them as events and alerts; see crm/api/problem
//	servers          answer other nodes, the API, and nodes that want to join
//	store, executor  keep the log, and run the resource agents; see these packages
//
// They share one value, the node's lease. crm/node/leaseholder protects it with a lock, and nobody may wait for
// anything while holding that lock. DESIGN.md says how the parts work together, and what happens when each fails.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/node/leaseholder"
	"systole/crm/service/alerts"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/events"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/rpc"
	"systole/resources"
	"systole/resources/executor"
)

// Config is everything a node gets from its caller. A field is required unless its comment says what nil or 0 means.
type Config struct {
	Name             string                 // the node's name in the cluster
	Cluster, Version string                 // the cluster's name and the program's version, for display
	Load             func() controller.Load // how busy this machine's processors are; may be nil
	Witness          bool                   // the node votes, and runs nothing
	Voters           int                    // how many nodes vote; 0 means store.DefaultVoters

	Fabric  transport.Fabric // the network to the other nodes
	Clock   lease.Clock      // times the leases; everything else uses package time
	Timing  lease.Timing
	Planner controller.Planner // the scheduler
	Log     *slog.Logger
	// BeatAlarm and LeaseEndAlarm time the beats and the end of the lease. nil means a timer of the Go runtime.
	BeatAlarm, LeaseEndAlarm leaseholder.Alarm
	// Store says where the log is kept. [New] fills in its Node, Fabric, Timing, Clock and Log.
	Store store.Config

	// Running resources.

	// Lookup finds the agent that starts, stops and monitors a kind of resource.
	Lookup func(resources.AgentID) (resources.Agent, error)
	// Catalog lists the installed agents and their metadata for the API; may be nil.
	Catalog Catalog
	// Kill ends by force what a resource's stop has not ended in time; see executor.Config.
	Kill func(ctx context.Context, op resources.Op) error

	// Keeping resources from running on two nodes.

	// Guard makes the kernel block this node's virtual IPs when the lease ends, even if this process hangs or is dead.
	// It may be nil.
	Guard leaseholder.Guard
	// FlushGuard waits until the kernel has got the newest end of the lease from Guard; nil if no wait is needed.
	FlushGuard func(context.Context)
	// Harmless reports whether an agent's resources are harmless after the end of the lease, because Guard blocks them
	// or they may run on two nodes. If this node is lost, the cluster waits until all other resources have surely
	// stopped. nil means that no agent is harmless.
	Harmless func(resources.AgentID) bool
	// Fencer runs fence devices; nil means that this node can run none.
	Fencer Fencer
	// Wire lets a machine of a pair probe its networks with ARP and ping; nil means that it cannot.
	Wire Wire
	// Watchdog is the timeout of this machine's watchdog; 0 without one.
	Watchdog time.Duration
	// AllowWatchdog sets how much of the ride-out may be added to that timeout, so that a short loss of contact does
	// not reset the machine. A reduction must be in effect when it returns without an error. It may be nil.
	AllowWatchdog func(time.Duration) error
	// Suicide resets this machine at once (no-quorum-policy=suicide). With nil, all resources are stopped instead.
	Suicide func(reason string)

	// Surviving a restart or the death of the daemon.

	// State keeps the executor's list of running resources. It must be empty after a boot. nil keeps nothing.
	State executor.Store
	// SavedLease keeps the lease. It must be empty after a boot. nil keeps nothing.
	SavedLease leaseholder.Store
	// Deputy stores the stop deadline for the process that stops the resources if the daemon dies ([RunDeputy]). It is
	// nil if there is no such process.
	Deputy leaseholder.Note
	// Outlived finds operations that still run after the daemon was killed; see executor.Config.
	Outlived func(prefix string) map[string]func(context.Context) error

	// Status, alerts and history.

	// Gossip returns the state of each node according to crm/consensus/membership; may be nil.
	Gossip func() map[string]string
	// Warnings returns further sentences for the status; may be nil.
	Warnings func(context.Context) []string
	// Problems returns the problems that only the caller sees, such as broken links; may be nil. It must not wait.
	Problems func() []problem.Problem
	// Assess completes the forecast of whether a failover would work, with the open problems and the checks of each
	// service. nil adds only the problems.
	Assess func(context.Context, forecast.Forecast, []problem.Problem) forecast.Forecast
	// LostAddress returns advice if the machine does not have the node's address, and otherwise "". It may be nil.
	LostAddress func() string
	// Realtime says in a sentence how the kernel schedules this process, for "crm cluster timing".
	Realtime string
	// Directors asks all nodes for the state of their IPVS load balancers; may be nil.
	Directors func(context.Context) ([]directorstate.Node, error)
	// Alerts runs one alert program (crm/service/alerts); nil means no alerts.
	Alerts func(context.Context, alerts.Call) error
	// AlertLedger stores which problems the alerts have delivered. With nil, only other nodes remember that.
	AlertLedger alerts.Storage
	// Events stores the history of events. With nil, a restarted daemon asks the other nodes for it.
	Events events.Storage
	// Inputs keeps the scheduler's inputs for "crm simulate"; may be nil.
	Inputs Inputs

	// The API.

	Local   net.Listener     // its local socket; nil for none
	Access  apiserver.Access // who may do what
	Metrics http.Handler

	// Shutting down.

	// Waiting shows the service manager what [Node.Leave] waits for, "" for nothing; may be nil.
	Waiting func(text string)
	// Stop must cancel Run's context. It is called when this node is to leave the cluster or to shut down.
	Stop func(cause string)
}

// Inputs keeps the scheduler's inputs.
type Inputs interface {
	Save(name string, input *cib.Element) error
	List() ([]api.InputFile, error)
	Load(name string) ([]byte, error)
}

// Catalog lists the agents that are installed on this machine.
type Catalog interface {
	Classes() []string
	// Providers returns the OCF providers that have an agent of this type, or all if typ is "".
	Providers(typ string) []string
	List(class, provider string) ([]string, error)
	MetaData(ctx context.Context, id resources.AgentID) ([]byte, error)
}

// Fencer runs a fence device on this node. If the result is StatusNotInstalled, the device's agent is missing
// here, and another node is tried.
type Fencer interface {
	Fence(ctx context.Context, c fencing.Call) resources.Result
}

// Administration has the HTTP handlers that the packages in crm/service add to a node.
type Administration struct {
	Admin   http.Handler // for the API
	Joining http.Handler // for nodes that want to join
	Peers   *rpc.Mux     // for requests of other nodes below rpc.Prefix
}

// Node is one cluster node. Make it with [New], then call [Node.Run].
type Node struct {
	// These do not change after [New].
	name        string
	incarnation uint64 // identifies this run of the daemon
	started     time.Time
	timing      lease.Timing
	clock       lease.Clock
	log         *slog.Logger
	store       *store.Store

	*departure   // Leave, Restart, Stay and RestartBlocker
	cfg          Config
	admin        Administration
	exec         *executor.Executor
	permit       *leaseholder.Permit // the lease
	enforcer     *leaseholder.Enforcer
	liveness     *liveness
	gateway      *gateway
	checks       *checkResults
	heartbeater  *heartbeater
	driver       *driver
	intake       *intake
	host         *host
	manualStarts manualStarts
	api          backend
	alerts       *alerts.Dispatcher // nil without alerts
	pairParts                       // the two-node protocol (pair.go)
}

// Mount adds the handlers. Call it before Run. It is separate from New because they need the node (see [Node.Host]).
func (n *Node) Mount(a Administration) { n.admin = a }

// Run works until ctx is done, or until the store, the executor or a server fails. It never stops resources at its end.
// To end a node in good order, call [Node.Leave] or [Node.Restart] before.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var parts sync.WaitGroup
	start := func(run func(context.Context)) { parts.Go(func() { run(ctx) }) }
	startEssential := func(name string, run func(context.Context) error) { // its failure ends all parts
		parts.Go(func() {
			if err := run(ctx); err != nil && ctx.Err() == nil {
				cancel(fmt.Errorf("%s: %w", name, err))
			}
		})
	}
	start(n.heartbeater.run) // first, because a restarted node must send beats before raft is ready
	startEssential("store", n.store.Run)
	startEssential("executor", n.exec.Run)
	for _, loop := range n.backgroundLoops() {
		start(loop)
	}
	for _, server := range n.servers() {
		startEssential("server "+server.Name, server.Run)
	}

	<-ctx.Done()
	parts.Wait()
	n.api.fences.peers.CloseIdleConnections()
	n.gateway.close()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// backgroundLoops returns the remaining goroutines of a node. They cannot fail, and end with their context.
func (n *Node) backgroundLoops() []func(context.Context) {
	loops := []func(context.Context){
		n.enforcer.Run,
		n.runPair,
		n.reportPair,
		n.departure.run,
		n.driver.run,
		n.api.inputs.run,
		n.api.attributes.run,
		n.intake.paramCache.run,
		n.api.overview.reportSlowness,
		n.host.keepVoters,
		n.host.markWitness,
		n.departure.strays.run,
		n.intake.watchdog.run,
		n.api.history.events.Run,
		n.api.history.learnEvents,
		n.api.history.writePending,
		n.api.fences.writeDeferredEvents,
		n.api.fences.shareHistory,
		n.api.fences.power.Run,
		n.api.problemMonitor.run,
		n.manualStarts.run,
	}
	if n.alerts != nil {
		loops = append(loops, n.alerts.Run)
	}
	return loops
}

// Store returns the node's store, for crm/service/cluster and tests.
func (n *Node) Store() *store.Store { return n.store }

// ReadIndex returns the log index that has every change committed by now.
func (n *Node) ReadIndex(ctx context.Context) (uint64, error) { return n.gateway.readIndex(ctx) }

// CatchUp waits until [Node.CIB] has every change committed by now, but for two seconds at most. Other nodes are a
// moment behind the DC.
func (n *Node) CatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if index, err := n.ReadIndex(ctx); err == nil {
		wake.Until(ctx, 10*time.Millisecond, func() bool { return n.store.Snapshot().Index >= index })
	}
}

// Propose makes one attempt to commit an entry of the daemon's own. After an error it may still be committed.
func (n *Node) Propose(ctx context.Context, entry command.Entry) (command.Reply, error) {
	proposed, err := n.gateway.propose(ctx, entry)
	return proposed.Reply, err
}

// Executor returns the node's executor, for tests and the simulation.
func (n *Node) Executor() *executor.Executor { return n.exec }

// CIB returns the node's own copy of the CIB.
func (n *Node) CIB() *cib.CIB { return n.cib() }

// Changed returns a channel that is closed when that copy may have changed. To miss nothing, call it before [Node.CIB].
func (n *Node) Changed() <-chan struct{} { return n.store.Snapshot().Next }

// ShownCIB returns that copy as users should see it: without quorum, with what this node has stopped meanwhile.
func (n *Node) ShownCIB() *cib.CIB { return n.api.overview.local.shownCIB(n.store.Snapshot()) }

// TryAlert makes one attempt to deliver an alert, for "crm alert test". Config.Alerts must be set.
func (n *Node) TryAlert(ctx context.Context, c alerts.Call) error { return n.alerts.Try(ctx, c) }

// Controller returns what this node is doing as DC. Its state is Off if this node is not DC.
func (n *Node) Controller() controller.Snapshot { return *n.driver.snapshot.Load() }

// LeaseRemaining is how long this node may still run resources.
func (n *Node) LeaseRemaining() time.Duration { return n.permit.Remaining() }

// LeaseLapses counts how often the lease has come back after its end.
func (n *Node) LeaseLapses() uint64 { return n.permit.Lapses() }

// UntilPolicyDue returns the time until no-quorum-policy applies: the rest of the lease, plus the ride-out.
func (n *Node) UntilPolicyDue() time.Duration { return n.permit.UntilDue() }

// RideOutLeft is the whole ride-out while the lease lasts, and then the rest of it.
func (n *Node) RideOutLeft() time.Duration { return min(n.permit.RideOut(), n.permit.UntilDue()) }

// Ignoring reports whether this node's policy is "ignore": it goes on with all its resources when its lease ends.
func (n *Node) Ignoring() bool { return n.permit.Policy() == lease.PolicyIgnore }

// WatchdogCounts reports whether the cluster may rely on this node's watchdog, which must then not be switched off.
func (n *Node) WatchdogCounts() bool {
	cibRecordsWatchdog := n.record().Watchdog > 0
	return cibRecordsWatchdog && n.NeedsReset()
}

// NeedsReset reports whether the watchdog must reset this machine if it has no lease, to end what runs here now.
func (n *Node) NeedsReset() bool {
	// In a pair, some resources are spared: they may keep running, because the peer will not take them.
	spared := n.permit.Spared()
	allDataIsSpared := spared.Data // whatever must stop shares no data, so a late stop damages nothing
	if n.Ignoring() || allDataIsSpared {
		return false
	}
	mustStop := func(resource *executor.Active) bool { return !spared.Has(resource.ID) }
	return slices.ContainsFunc(n.exec.Active(), mustStop)
}

// Notify sends an alert about an event that only this node knows about. It never waits.
func (n *Node) Notify(e alerts.Event) {
	if n.alerts != nil {
		n.alerts.Notify(e)
	}
}

// AnnouncedProblems returns the problems that are open according to this node's history.
func (n *Node) AnnouncedProblems() []problem.Problem { return n.api.history.events.OpenProblems() }

// BeatAges says how long ago this node heard each other one; it is empty while this node is not the DC.
func (n *Node) BeatAges() map[string]time.Duration { return n.heartbeater.heard.ages() }

// Backend returns the API for callers in the same process. Their context must say who asks ([api.WithPeer]).
func (n *Node) Backend() apiserver.Backend { return n.api }

// Host returns what crm/service/cluster needs of this node to add, remove and show nodes.
func (n *Node) Host() cluster.Host { return n.host }
