package node

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/control/controller"
	"systole/crm/control/division"
	"systole/crm/control/fencing"
	"systole/crm/node/leaseholder"
	"systole/crm/node/pairloop"
	"systole/crm/service/alerts"
	"systole/crm/service/events"
	"systole/resources/executor"
)

// This file makes the parts of a node, and gives each what it needs of the others. node.go lists the parts, and defines
// the terms. Nothing here decides anything, or starts a goroutine.

// New makes a node and opens its store. The node does nothing before Run.
func New(cfg Config) (*Node, error) {
	cfg.setDefaults()
	n := &Node{cfg: cfg, name: cfg.Name, timing: cfg.Timing, clock: cfg.Clock, log: cfg.Log}
	n.liveness = &liveness{fabric: cfg.Fabric, detectWithin: cfg.Timing.DetectWithin}
	if cfg.Alerts != nil {
		n.alerts = alerts.NewDispatcher() // now, because the store passes each change of the CIB to it
	}
	shared := n.newSharedParts()
	if err := n.openStore(shared); err != nil {
		return nil, err
	}
	n.started = time.Now()
	pairMarks, err := n.restoreEarlierRun()
	if err != nil {
		return nil, err
	}

	// Each step uses the parts of the steps before it. Signals in the other direction go through shared.
	n.connectGateway()
	n.connectExecutor(shared)
	n.connectPair(pairMarks, shared.controllerEvents.Post, shared.beatNow)
	n.connectDeparture(shared)
	n.connectHeartbeater(shared)
	n.connectIntake(shared)
	n.connectHistoryAndFencing(shared)
	n.connectDriver(shared)
	n.connectAPI(shared)
	n.connectMonitors(shared)
	n.connectHost(shared)
	n.connectAlerts()
	return n, nil
}

// setDefaults fills in optional fields, so that the parts need not ask whether they are set.
func (c *Config) setDefaults() {
	c.Voters = cmp.Or(c.Voters, store.DefaultVoters)
	if c.BeatAlarm == nil {
		c.BeatAlarm = leaseholder.NewTimerAlarm()
	}
	if c.FlushGuard == nil {
		c.FlushGuard = func(context.Context) {}
	}
	if c.Wire == nil {
		c.Wire = noWire{}
	}
	if c.Load == nil {
		c.Load = func() controller.Load { return controller.Load{} }
	}
	if c.Gossip == nil {
		c.Gossip = func() map[string]string { return nil }
	}
	if c.Warnings == nil {
		c.Warnings = func(context.Context) []string { return nil }
	}
	if c.Problems == nil {
		c.Problems = func() []problem.Problem { return nil }
	}
	if c.AllowWatchdog == nil {
		c.AllowWatchdog = func(time.Duration) error { return nil }
	}
	if c.Waiting == nil {
		c.Waiting = func(string) {}
	}
}

// sharedParts has what several parts use, and Node does not keep.
type sharedParts struct {
	controllerEvents *wake.Queue[controller.Event] // the input of the driver
	deferredEvents   *wake.Queue[command.Told]     // events for the history, from parts that must not wait
	heard            *beatInfos                    // what the DC knows from the nodes' beats
	changed          *wake.Bell                    // rings when the CIB or the controller's state has changed
	beatNow          chan struct{}                 // makes the heartbeater send a beat at once

	recorder   *events.Recorder
	config     *configCache
	paramCache *paramCache
	unmanaged  *unmanaged
	bound      *giveUpBound // is set by connectHeartbeater
}

func (n *Node) newSharedParts() *sharedParts {
	config := &configCache{}
	return &sharedParts{
		controllerEvents: wake.NewQueue[controller.Event](),
		deferredEvents:   wake.NewQueue[command.Told](),
		heard:            &beatInfos{},
		changed:          &wake.Bell{},
		beatNow:          make(chan struct{}, 1),

		recorder:   events.NewRecorder(n.cfg.Events, n.log),
		config:     config,
		paramCache: newParamCache(n.cfg.Lookup, n.log),
		unmanaged:  &unmanaged{name: n.name, cib: n.cib, config: config, stoppedAtLeaseEnd: map[string]bool{}},
	}
}

// openStore opens the replicated log. Each entry that it applies goes to the controller, the alerts and the history.
func (n *Node) openStore(shared *sharedParts) (err error) {
	cfg := n.cfg.Store
	cfg.Node, cfg.Fabric, cfg.Timing, cfg.Clock, cfg.Log = n.name, n.cfg.Fabric, n.timing, n.clock, n.log
	cfg.Applied = func(applied store.Applied) {
		if applied.Entry.Kind == command.KindResult {
			shared.controllerEvents.Post(controller.Written{Index: applied.Index, Results: applied.Entry.Results})
		}
		if n.alerts != nil && applied.After != applied.Before {
			n.alerts.Observe(applied.After)
		}
		shared.recorder.Observe(events.Applied(applied))
	}
	n.store, err = store.Open(cfg)
	return err
}

// restoreEarlierRun numbers this run of the daemon, and takes over the rest of the lease if an earlier run in this boot
// has left one. It returns the saved state of the two-node protocol.
func (n *Node) restoreEarlierRun() (pairloop.Marks, error) {
	savedLease, sameBoot := leaseholder.Saved{}, false
	if n.cfg.SavedLease != nil {
		savedLease, sameBoot = n.cfg.SavedLease.Load()
	}
	// If this machine was restored from a snapshot, the peer remembers a run that this disk does not. The new run needs
	// a higher number than that one too.
	runLostInRestore, err := pairloop.Outlived(n.store)
	if err != nil {
		return pairloop.Marks{}, err
	}
	if n.incarnation, err = n.nextIncarnation(savedLease, sameBoot, runLostInRestore); err != nil {
		return pairloop.Marks{}, err
	}
	marks, err := pairloop.ReadMarks(n.store, n.incarnation)
	if err != nil {
		return pairloop.Marks{}, err
	}
	// A machine of a pair that has lost its peer grants itself a lease. That is called a held lease. The saved lease
	// does not say whether it is one, but that can be deduced. A machine that may fence its peer (is "armed") has
	// promised the DC the policy "ignore" for all leases from the DC. So a lease with the policy "stop" is its own.
	savedLease.Held = marks.Armed && savedLease.Policy == lease.PolicyStop
	const runsOnlyUnmanaged = false // not known before the executor has read its state
	policy := division.EndPolicy(optionsOf(n.cib()), runsOnlyUnmanaged)
	n.permit = leaseholder.New(n.cfg.permit(), n.incarnation, policy, savedLease)
	return marks, nil
}

// connectGateway makes the way to other nodes and to the log.
func (n *Node) connectGateway() {
	runsNothing := func(ctx context.Context) bool { return n.exec.Loaded(ctx) && len(n.exec.Active()) == 0 }
	checker := newTCPChecker(n.cfg.Fabric, n.incarnation, runsNothing)
	// The checker watches all requests to other nodes, to notice those that fail or are slow.
	watched := watchedTransport{transport.RoundTripper(n.cfg.Fabric, transport.ProtoRPC), checker}
	n.gateway = &gateway{
		name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib,
		fabric: n.cfg.Fabric, rpc: caller{&http.Client{Transport: watched}}, checker: checker,
	}
}

// connectExecutor makes the parts that run resources, report the results, and stop the resources when the lease ends.
func (n *Node) connectExecutor(shared *sharedParts) {
	n.checks = &checkResults{
		name: n.name, gateway: n.gateway, active: func() []*executor.Active { return n.exec.Active() },
	}
	reporter := &reporter{
		name: n.name, log: n.log, store: n.store, cib: n.cib,
		gateway: n.gateway, checks: n.checks, paramCache: shared.paramCache, unmanaged: shared.unmanaged,
		harmless: n.cfg.harmless, secrets: map[string][]string{},
	}
	restartsInThisBoot := n.incarnation & (1<<controller.RestartBits - 1) // the higher bits number the boot

	cfg := n.cfg.executor()
	cfg.Incarnation = strconv.FormatUint(n.incarnation, 10)
	cfg.Fresh = restartsInThisBoot == 0
	cfg.Sink = reporter.report
	cfg.Lease = n.permit
	cfg.Spared = n.permit.Spares // which resources may run on without a lease
	cfg.Lapses = n.permit.Lapses // how often the lease has ended and come back
	// Announce warns the target node of a live migration.
	cfg.Announce = announcer{n.cfg.Fabric, n.gateway.rpc}.announce
	// Only a running daemon keeps resources harmless, so each new run must report them again.
	cfg.Vouches = n.cfg.harmless
	// FailsPlacingCheck reports whether a failed health check keeps a resource off this node.
	cfg.FailsPlacingCheck = func(resource string) bool {
		return catalog.FailsPlacingCheck(n.cib().Root(), resource, n.record().Attribute)
	}
	cfg.MaxStartTime = func(instance string) time.Duration {
		return shared.config.maxStartTime(n.cib(), n.name, instance)
	}
	n.exec = executor.New(cfg)
	n.enforcer = leaseholder.NewEnforcer(n.permit, n.exec)
}

// connectDeparture makes the parts that move votes, and that shut the node down.
func (n *Node) connectDeparture(shared *sharedParts) {
	voters := &voterManager{
		name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		wantedVoters: n.cfg.Voters,
	}
	n.departure = &departure{
		name: n.name, started: n.started, timing: n.timing, clock: n.clock, log: n.log,
		store: n.store, cib: n.cib, mode: n.mode,
		voters: voters, pairVote: n.pairLoop, gateway: n.gateway, exec: n.exec, permit: n.permit,
		heard: shared.heard, beatNow: shared.beatNow, stopDaemon: n.cfg.Stop, showWaiting: n.cfg.Waiting,

		strays:           strays{log: n.log, store: n.store, record: n.record, exec: n.exec},
		orderedToLeave:   make(chan struct{}, 1),
		unrequestedOrder: make(chan struct{}, 1),
	}
}

// connectHeartbeater makes the parts that ask for this node's lease and, on the DC, grant the leases of all nodes.
func (n *Node) connectHeartbeater(shared *sharedParts) {
	shared.bound = &giveUpBound{
		name: n.name, incarnation: n.incarnation, timing: n.timing, store: n.store, cib: n.cib, mode: n.mode,
		permit: n.permit, enforcer: n.enforcer, config: shared.config, departure: n.departure,
		beatNow: shared.beatNow, harmless: n.cfg.harmless,
	}
	n.heartbeater = &heartbeater{
		name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, mode: n.mode,
		pairBeats: n.pairLoop, permit: n.permit, checker: n.gateway.checker, departure: n.departure,
		fabric: n.cfg.Fabric, beatAlarm: n.cfg.BeatAlarm, heard: shared.heard, beatNow: shared.beatNow,

		awaitExecutor:     n.exec.Loaded,
		computeGiveUp:     shared.bound.giveUp,
		requestRideOut:    shared.bound.requestRideOut,
		runsOnlyUnmanaged: func() bool { return shared.unmanaged.runsOnlyUnmanaged(n.exec.Active()) },
		flushGuard:        n.cfg.FlushGuard,
		recordEvent:       shared.deferredEvents.Post,
		post:              shared.controllerEvents.Post,
		cibChanged:        shared.changed.Ring,
		withheld:          map[string]int{},
	}
}

// connectIntake makes the part that accepts orders.
func (n *Node) connectIntake(shared *sharedParts) {
	watchdog := &watchdog{
		name: n.name, log: n.log, store: n.store, record: n.record,
		timeout: n.cfg.Watchdog, allowExtension: n.cfg.AllowWatchdog, gateway: n.gateway,
	}
	n.intake = &intake{
		name: n.name, incarnation: n.incarnation, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		witness: n.cfg.Witness, lookup: n.cfg.Lookup, load: n.cfg.Load, shutDown: n.departure.shutdownOrdered,
		exec: n.exec, permit: n.permit, bound: shared.bound, watchdog: watchdog,
		config: shared.config, paramCache: shared.paramCache,
	}
	n.api.intake = n.intake
}

// connectHistoryAndFencing makes the parts that record events, and that fence nodes.
func (n *Node) connectHistoryAndFencing(shared *sharedParts) {
	n.api.history = &history{
		name: n.name, log: n.log, store: n.store, cib: n.cib,
		events: shared.recorder, gateway: n.gateway, pending: wake.NewQueue[command.Told](), mayBeAheadOfLog: true,
	}
	// Requests such as a fencing take long. So they get a client of their own, with no limit on its connections.
	forSlowRequests := transport.RoundTripper(n.cfg.Fabric, transport.ProtoRPC)
	forSlowRequests.MaxConnsPerHost = 0
	fences := &fences{
		name: n.name, timing: n.timing, clock: n.clock, log: n.log,
		store: n.store, cib: n.cib, lastKnown: n.lastKnown, mode: n.mode,
		proofs: n.pairLoop, liveness: n.liveness, fencer: n.cfg.Fencer, gateway: n.gateway,
		config: shared.config, heartbeater: n.heartbeater,

		peers:          caller{&http.Client{Transport: forSlowRequests}},
		post:           shared.controllerEvents.Post,
		alert:          n.Notify,
		recordEvent:    n.api.history.recordEvent,
		deferredEvents: shared.deferredEvents,
	}
	fences.power = fencing.NewSwitchboard(fences.runAgent, fences.refuteOff)
	n.api.fences = fences
}

// connectDriver makes the parts that plan, and send orders, while this node is the DC.
func (n *Node) connectDriver(shared *sharedParts) {
	dispatcher := &dispatcher{
		name: n.name, cib: n.cib, rpc: n.gateway.rpc, heard: shared.heard, config: shared.config,
		deliverLocally: n.intake.acceptAll, post: shared.controllerEvents.Post,
		requestSlots: make(chan struct{}, maxOrderRequests),
	}
	n.api.inputs = &inputs{wake.NewQueue[savedInput](), n.cfg.Inputs, n.log}
	n.driver = &driver{
		timing: n.timing, log: n.log, store: n.store,
		gateway: n.gateway, dispatcher: dispatcher, fences: n.api.fences, inputs: n.api.inputs,

		controller:      controller.New(n.name, n.pairLoop.Planner(n.cfg.Planner), events.Cause),
		events:          shared.controllerEvents,
		inquirer:        inquirer{name: n.name, log: n.log, rpc: n.gateway.rpc, exec: n.exec},
		heartbeatReport: n.heartbeater.heartbeatReport,
		recordEvent:     n.api.history.recordEvent,
		snapshotChanged: shared.changed.Ring,
	}
	n.driver.snapshot.Store(&controller.Snapshot{})
}

// connectAPI makes the remaining parts that answer the API.
func (n *Node) connectAPI(shared *sharedParts) {
	local := localView{
		name: n.name, store: n.store, withNewestCIB: n.withNewestCIB,
		permit: n.permit, exec: n.exec, gossip: n.cfg.Gossip, fabric: n.cfg.Fabric,
	}
	joinChecker := &joinChecker{
		name: n.name, timing: n.timing, store: n.store, fabric: n.cfg.Fabric, peers: n.api.fences.peers,
		checker:  newTCPChecker(n.cfg.Fabric, n.incarnation, nil), // nil: it answers no checks
		blockers: map[string]blocker{},
	}
	n.api.agentList = agentList{n.cfg.Catalog}
	n.api.attributes = &attributes{
		name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		gateway: n.gateway, due: make(chan struct{}, 1),
	}
	n.api.documents = &documents{
		name: n.name, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		gateway: n.gateway, config: shared.config, local: local, amend: n.pairLoop.Amend,
	}
	n.api.overview = &overview{
		name: n.name, started: n.started, timing: n.timing, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		withNewestCIB: n.withNewestCIB, cfg: &n.cfg, gateway: n.gateway, permit: n.permit, joinChecker: joinChecker,
		liveness: n.liveness, heartbeater: n.heartbeater, local: local, unmanaged: shared.unmanaged,
		controllerState: &n.driver.snapshot, changed: shared.changed,
	}
}

// connectMonitors makes the parts that watch for problems, and for units that were started by hand.
func (n *Node) connectMonitors(shared *sharedParts) {
	n.api.problemMonitor = &problemMonitor{
		name: n.name, started: n.started, timing: n.timing, store: n.store, cib: n.cib, mode: n.mode,
		overview: n.api.overview, history: n.api.history, notifier: n.alerts,
		peers: n.api.fences.peers, stayedOff: n.api.fences.stayedOff,
	}
	n.manualStarts = manualStarts{
		name: n.name, log: n.log, store: n.store, cib: n.cib, record: n.record,
		gateway: n.gateway, config: shared.config, exec: n.exec, lookup: n.cfg.Lookup,
	}
}

// connectHost makes the part that adds and removes nodes.
func (n *Node) connectHost(shared *sharedParts) {
	n.host = &host{
		name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		witness: n.cfg.Witness, liveness: n.liveness, gateway: n.gateway, documents: n.api.documents,
		voters: n.departure.voters, departure: n.departure, heard: shared.heard,

		joinChecker:   n.api.overview.joinChecker,
		withholdLease: n.heartbeater.withholdLease,
		suspects:      func() []string { return n.Controller().Suspects },
	}
}

// connectAlerts completes the dispatcher of alerts, if there is one.
func (n *Node) connectAlerts() {
	if n.alerts == nil {
		return
	}
	n.alerts.Node, n.alerts.Cluster, n.alerts.Log = n.name, n.cfg.Cluster, n.log
	n.alerts.Deliver = n.cfg.Alerts
	n.alerts.Storage = n.cfg.AlertLedger
	n.alerts.Known = n.lastKnown
	// Began reports whether a CIB already records this run of the daemon.
	n.alerts.Began = func(c *cib.CIB) bool { return command.RecordOf(c, n.name).Incarnation == n.incarnation }
	n.alerts.DC = func() bool { return n.store.DC().Active }
	n.alerts.Peers = alertPeers{n.name, n.store.Servers, n.api.fences.peers}
}
