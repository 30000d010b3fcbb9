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

// This file makes the parts of a node, and gives each what it needs of the others.

// New makes a node and opens its store. The node does nothing before Run.
func New(cfg Config) (*Node, error) {
	cfg.setDefaults()
	n := &Node{cfg: cfg, name: cfg.Name, timing: cfg.Timing, clock: cfg.Clock, log: cfg.Log}
	n.liveness = &liveness{fabric: cfg.Fabric, detectWithin: cfg.Timing.DetectWithin}
	if cfg.Alerts != nil {
		n.alerts = alerts.NewDispatcher()
	}
	recorder, forDriver := events.NewRecorder(cfg.Events, cfg.Log), wake.NewQueue[controller.Event]()
	sc := cfg.Store
	sc.Node, sc.Fabric, sc.Timing, sc.Clock, sc.Log = cfg.Name, cfg.Fabric, cfg.Timing, cfg.Clock, cfg.Log
	sc.Applied = func(a store.Applied) {
		if a.Entry.Kind == command.KindResult {
			forDriver.Post(controller.Written{Index: a.Index, Results: a.Entry.Results})
		}
		if n.alerts != nil && a.After != a.Before {
			n.alerts.Observe(a.After)
		}
		recorder.Observe(events.Applied(a))
	}
	st, err := store.Open(sc)
	if err != nil {
		return nil, err
	}
	n.store = st
	n.started = time.Now()
	kept, sameBoot := leaseholder.Saved{}, false
	if cfg.SavedLease != nil {
		kept, sameBoot = cfg.SavedLease.Load() // a daemon that was only restarted takes over the rest of the lease
	}
	outlived, err := pairloop.Outlived(st)
	if err != nil {
		return nil, err
	}
	if n.incarnation, err = n.nextIncarnation(kept, sameBoot, outlived); err != nil {
		return nil, err
	}
	marks, err := pairloop.ReadMarks(st, n.incarnation)
	if err != nil {
		return nil, err
	}
	kept.Held = marks.Armed && kept.Policy == lease.PolicyStop // in a pair, the daemon had granted that lease to itself
	n.permit = leaseholder.New(cfg.permit(), n.incarnation, division.EndPolicy(optionsOf(n.cib()), false), kept)
	if t := n.alerts; t != nil {
		t.Node, t.Cluster, t.Deliver, t.Log = cfg.Name, cfg.Cluster, cfg.Alerts, cfg.Log
		t.Began = func(c *cib.CIB) bool { return command.RecordOf(c, cfg.Name).Incarnation == n.incarnation }
		t.Known, t.Storage = n.lastKnown, cfg.AlertLedger
		t.DC = func() bool { return st.DC().Active }
	}
	n.connect(recorder, forDriver, marks)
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

// connect makes the parts. Each is made after those that it calls. Signals in the other direction go through the driver's
// queue, heard, changed or beatNow.
func (n *Node) connect(recorder *events.Recorder, forDriver *wake.Queue[controller.Event], marks pairloop.Marks) {
	cfg, post := &n.cfg, forDriver.Post
	heard, changed, beatNow := &beatInfos{}, &wake.Bell{}, make(chan struct{}, 1)
	config, params := &configCache{}, newParamCache(cfg.Lookup, cfg.Log)
	unmanaged := &unmanaged{name: n.name, cib: n.cib,
		config: config, stopped: map[string]bool{}}

	// The way to other nodes and to the log.
	checker := newTCPChecker(cfg.Fabric, n.incarnation, func(ctx context.Context) bool { return n.exec.Loaded(ctx) && len(n.exec.Active()) == 0 })
	rpc := caller{&http.Client{Transport: watchedTransport{transport.RoundTripper(cfg.Fabric, transport.ProtoRPC), checker}}}
	n.gateway = &gateway{name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib,
		fabric: cfg.Fabric, rpc: rpc, checker: checker}

	// Running resources.
	e := cfg.executor()
	e.Incarnation = strconv.FormatUint(n.incarnation, 10)
	e.Fresh = n.incarnation&(1<<controller.RestartBits-1) == 0 // the first run of the daemon since the boot
	n.checks = &checkResults{name: n.name, gateway: n.gateway, active: func() []*executor.Active { return n.exec.Active() }}
	reporter := &reporter{name: n.name, log: n.log, store: n.store, cib: n.cib, checks: n.checks,
		gateway: n.gateway, paramCache: params, unmanaged: unmanaged, harmless: cfg.harmless, secrets: map[string][]string{}}
	e.Sink = reporter.report
	e.Lease, e.Announce, e.Vouches = n.permit, announcer{cfg.Fabric, rpc}.announce, cfg.harmless
	e.Spared = n.permit.Spares
	e.Lapses = n.permit.Lapses
	e.Shunned = func(resource string) bool { return catalog.IsShunned(n.cib().Root(), resource, n.record().Attribute) }
	e.MaxStartTime = func(instance string) time.Duration { return config.maxStartTime(n.cib(), n.name, instance) }
	n.exec = executor.New(e)
	n.enforcer = leaseholder.NewEnforcer(n.permit, n.exec)
	n.connectPair(marks, post, beatNow)

	// Votes, leaving, and the lease.
	voters := &voterManager{name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		want: cfg.Voters}
	strays := strays{log: n.log, store: n.store, record: n.record,
		exec: n.exec}
	n.departure = &departure{name: n.name, started: n.started, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		voters: voters, vote: n.pairLoop, gateway: n.gateway, exec: n.exec, permit: n.permit, heard: heard,
		strays: strays, beatNow: beatNow, stopDaemon: cfg.Stop, show: cfg.Waiting, ordered: make(chan struct{}, 1), dismissed: make(chan struct{}, 1)}
	deferredEvents := wake.NewQueue[command.Told]()
	bound := &giveUpBound{name: n.name, incarnation: n.incarnation, timing: n.timing, store: n.store, cib: n.cib, mode: n.mode,
		permit: n.permit, enforcer: n.enforcer, config: config, departure: n.departure, beatNow: beatNow, harmless: cfg.harmless}
	n.heartbeater = &heartbeater{name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, mode: n.mode,
		pairBeats: n.pairLoop, permit: n.permit, checker: checker, departure: n.departure, fabric: cfg.Fabric,
		awaitExecutor: n.exec.Loaded, computeGiveUp: bound.giveUp, runsOnlyUnmanaged: func() bool { return unmanaged.runsOnlyUnmanaged(n.exec.Active()) },
		requestRideOut: bound.requestRideOut, flushGuard: cfg.FlushGuard, recordEvent: deferredEvents.Post,
		post: post, cibChanged: changed.Ring, heard: heard, beatAlarm: cfg.BeatAlarm, beatNow: beatNow, withheld: map[string]int{}}
	watchdog := &watchdog{name: n.name, log: n.log, store: n.store, record: n.record,
		timeout: cfg.Watchdog, allow: cfg.AllowWatchdog, gateway: n.gateway}
	n.intake = &intake{name: n.name, incarnation: n.incarnation, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		witness: cfg.Witness, lookup: cfg.Lookup, load: cfg.Load, shutDown: n.departure.shutdownOrdered,
		exec: n.exec, permit: n.permit, bound: bound, watchdog: watchdog,
		config: config, paramCache: params}

	// What the DC does: fencing, orders, and the controller.
	slow := transport.RoundTripper(cfg.Fabric, transport.ProtoRPC)
	slow.MaxConnsPerHost = 0
	history := &history{name: n.name, log: n.log, store: n.store, cib: n.cib,
		events: recorder, gateway: n.gateway, pending: wake.NewQueue[command.Told](), handled: map[string]bool{}}
	fences := &fences{name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, lastKnown: n.lastKnown, mode: n.mode,
		proofs: n.pairLoop, liveness: n.liveness, fencer: cfg.Fencer, peers: caller{&http.Client{Transport: slow}}, gateway: n.gateway,
		config: config, heartbeater: n.heartbeater, post: post, alert: n.Notify, recordEvent: history.recordEvent, deferredEvents: deferredEvents}
	fences.power = fencing.NewSwitchboard(fences.runAgent, fences.refuteOff)
	dispatcher := &dispatcher{name: n.name, cib: n.cib,
		rpc: rpc, heard: heard, config: config, deliverLocally: n.intake.acceptAll, post: post,
		requestSlots: make(chan struct{}, maxOrderRequests)}
	inputs := &inputs{wake.NewQueue[savedInput](), cfg.Inputs, cfg.Log}
	n.driver = &driver{timing: n.timing, log: n.log, store: n.store,
		controller: controller.New(cfg.Name, n.pairLoop.Planner(cfg.Planner), events.Cause), events: forDriver, gateway: n.gateway, dispatcher: dispatcher,
		inquirer: inquirer{n.name, n.log, rpc, n.exec}, fences: fences, inputs: inputs, heartbeatReport: n.heartbeater.heartbeatReport, recordEvent: history.recordEvent, snapshotChanged: changed.Ring}
	n.driver.snapshot.Store(&controller.Snapshot{})

	// The API, problems, and changes of membership.
	local := localView{name: n.name, store: n.store, known: n.known,
		permit: n.permit, exec: n.exec, gossip: cfg.Gossip, fabric: cfg.Fabric}
	n.api = backend{
		attributes: &attributes{name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
			gateway: n.gateway, due: make(chan struct{}, 1)},
		documents: &documents{name: n.name, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
			gateway: n.gateway, config: config, local: local, amend: n.pairLoop.Amend},
		overview: &overview{name: n.name, started: n.started, timing: n.timing, log: n.log, store: n.store, cib: n.cib, known: n.known, mode: n.mode,
			liveness: n.liveness, cfg: cfg, gateway: n.gateway, permit: n.permit, heartbeater: n.heartbeater, unmanaged: unmanaged, local: local, changed: changed, controllerState: &n.driver.snapshot},
		history: history, fences: fences, intake: n.intake, inputs: inputs, agentList: agentList{cfg.Catalog},
	}
	n.api.problemMonitor = &problemMonitor{name: n.name, started: n.started, timing: n.timing, store: n.store, cib: n.cib, mode: n.mode,
		overview: n.api.overview, history: history, notifier: n.alerts, peers: fences.peers, stayedOff: fences.stayedOff}
	if n.alerts != nil {
		n.alerts.Peers = alertPeers{n.name, n.store.Servers, fences.peers}
	}
	joinChecker := &joinChecker{name: n.name, timing: n.timing, store: n.store,
		fabric: cfg.Fabric, peers: fences.peers, checker: newTCPChecker(cfg.Fabric, n.incarnation, nil), blockers: map[string]blocker{}}
	n.api.overview.joinChecker = joinChecker
	n.manualStarts = manualStarts{name: n.name, log: n.log, store: n.store, cib: n.cib, record: n.record,
		gateway: n.gateway, config: config, exec: n.exec, lookup: cfg.Lookup}
	n.host = &host{name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, mode: n.mode,
		witness: cfg.Witness, liveness: n.liveness, gateway: n.gateway, documents: n.api.documents, voters: voters,
		departure: n.departure, heard: heard, joinChecker: joinChecker, withholdLease: n.heartbeater.withholdLease, suspects: func() []string { return n.Controller().Suspects }}
}
