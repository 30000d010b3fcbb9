package node

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/division"
	"systole/crm/control/fencing"
	"systole/crm/lease"
	"systole/crm/node/leaseholder"
	"systole/crm/node/pairloop"
	"systole/crm/problem"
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
		n.alerts = alerts.NewTeller()
	}
	recorder, forDriver := events.NewRecorder(cfg.Events, cfg.Log), wake.NewQueue[controller.Event]()
	sc := cfg.Store
	sc.Node, sc.Fabric, sc.Timing, sc.Clock, sc.Log = cfg.Name, cfg.Fabric, cfg.Timing, cfg.Clock, cfg.Log
	sc.Applied = func(a store.Applied) {
		if a.Entry.Kind == command.KindResult {
			forDriver.Post(controller.Written{Index: a.Index, Results: a.Entry.Results})
		}
		if n.alerts != nil && a.After != a.Before {
			n.alerts.See(a.After)
		}
		recorder.See(events.Applied(a))
	}
	st, err := store.Open(sc)
	if err != nil {
		return nil, err
	}
	n.store = st
	n.started = time.Now()
	kept, sameBoot := leaseholder.Kept{}, false
	if cfg.Right != nil {
		kept, sameBoot = cfg.Right.Load() // a daemon that was only restarted takes over the rest of the lease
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
	kept.Held = marks.Armed && kept.Policy == lease.PolicyStop // an armed machine has promised ignore
	n.right = leaseholder.New(cfg.right(), n.incarnation, division.EndPolicy(optionsOf(n.cib()), false), kept)
	if t := n.alerts; t != nil {
		t.Node, t.Cluster, t.Deliver, t.Log = cfg.Name, cfg.Cluster, cfg.Alerts, cfg.Log
		t.Began = func(c *cib.CIB) bool { return command.RecordOf(c, cfg.Name).Incarnation == n.incarnation }
		t.Known = n.lastKnown
		t.DC = func() bool { return st.DC().Active }
	}
	n.connect(recorder, forDriver, marks)
	return n, nil
}

// setDefaults fills in optional fields, so that the parts need not ask whether they are set.
func (c *Config) setDefaults() {
	c.Voters = cmp.Or(c.Voters, store.DefaultVoters)
	if c.Alarm == nil {
		c.Alarm = leaseholder.NewTimerAlarm()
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

// connect makes the parts. Each is made after those that it calls; what must go the other way goes through the driver's
// queue, heard, news or hurry.
func (n *Node) connect(recorder *events.Recorder, forDriver *wake.Queue[controller.Event], marks pairloop.Marks) {
	cfg, post := &n.cfg, forDriver.Post
	heard, news, hurry := &hearings{}, &wake.Bell{}, make(chan struct{}, 1)
	configured, params := &configured{}, newParamCache(cfg.Lookup, cfg.Log)
	unmanaged := &unmanaged{name: n.name, cib: n.cib,
		configured: configured, stopped: map[string]bool{}}

	checker := newChecker(cfg.Fabric, n.incarnation, func(ctx context.Context) bool { return n.exec.Loaded(ctx) && len(n.exec.Active()) == 0 })
	rpc := caller{&http.Client{Transport: watched{transport.RoundTripper(cfg.Fabric, transport.ProtoRPC), checker}}}
	n.gateway = &gateway{name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib,
		fabric: cfg.Fabric, rpc: rpc, checker: checker}

	e := cfg.executor()
	e.Incarnation, e.Fresh = strconv.FormatUint(n.incarnation, 10), n.incarnation&(1<<controller.RestartBits-1) == 0
	n.checks = &checkResults{name: n.name, gateway: n.gateway, active: func() []*executor.Active { return n.exec.Active() }}
	reporter := &reporter{name: n.name, log: n.log, store: n.store, cib: n.cib, checks: n.checks,
		gateway: n.gateway, paramCache: params, unmanaged: unmanaged, harmless: cfg.harmless, secrets: map[string][]string{}}
	e.Sink = reporter.report
	e.Lease, e.Announce, e.Vouches = n.right, announcer{cfg.Fabric, rpc, cfg.rules}.announce, cfg.harmless
	e.Spared = n.right.Spares
	e.Lapses = n.right.Lapses
	e.MaxStartTime = func(instance string) time.Duration { return configured.maxStartTime(n.cib(), n.name, instance) }
	n.exec = executor.New(e)
	n.keeper = leaseholder.NewKeeper(n.right, n.exec)
	n.connectPair(marks, post, hurry)

	electorate := &electorate{name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib, regime: n.regime,
		want: cfg.Voters, rules: cfg.rules}
	strays := strays{log: n.log, store: n.store, record: n.record,
		exec: n.exec}
	n.departure = &departure{name: n.name, started: n.started, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, regime: n.regime,
		voters: electorate, vote: n.partner, gateway: n.gateway, exec: n.exec, right: n.right, heard: heard,
		strays: strays, hurry: hurry, stop: cfg.Stop, show: cfg.Waiting, ordered: make(chan struct{}, 1), dismissed: make(chan struct{}, 1)}
	untold := wake.NewQueue[command.Told]()
	bound := &bound{name: n.name, incarnation: n.incarnation, timing: n.timing, store: n.store, cib: n.cib, regime: n.regime,
		right: n.right, keeper: n.keeper, configured: configured, departure: n.departure, hurry: hurry, harmless: cfg.harmless}
	n.heart = &heart{name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, regime: n.regime,
		pulses: n.partner, right: n.right, checker: checker, departure: n.departure, rules: cfg.rules, fabric: cfg.Fabric,
		loaded: n.exec.Loaded, bound: bound.giveUp, unmanaged: func() bool { return unmanaged.only(n.exec.Active()) },
		requestRideOut: bound.requestRideOut, flushGuard: cfg.FlushGuard, remember: untold.Post,
		post: post, changed: news.Ring, heard: heard, next: cfg.Alarm, hurry: hurry, withheld: map[string]int{}}
	watchdog := &watchdog{name: n.name, log: n.log, store: n.store, record: n.record,
		timeout: cfg.Watchdog, allow: cfg.AllowWatchdog, gateway: n.gateway}
	n.intake = &intake{name: n.name, incarnation: n.incarnation, log: n.log, store: n.store, cib: n.cib, regime: n.regime,
		witness: cfg.Witness, rules: cfg.rules, lookup: cfg.Lookup, load: cfg.Load, shutDown: n.departure.shutdownOrdered,
		exec: n.exec, right: n.right, bound: bound, watchdog: watchdog,
		configured: configured, paramCache: params}

	slow := transport.RoundTripper(cfg.Fabric, transport.ProtoRPC)
	slow.MaxConnsPerHost = 0
	history := &history{name: n.name, log: n.log, store: n.store, cib: n.cib,
		events: recorder, gateway: n.gateway, toRemember: wake.NewQueue[command.Told](), handled: map[string]bool{}}
	fences := &fences{name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, lastKnown: n.lastKnown, regime: n.regime,
		proofs: n.partner, liveness: n.liveness, fencer: cfg.Fencer, peers: caller{&http.Client{Transport: slow}}, gateway: n.gateway,
		configured: configured, heart: n.heart, post: post, tell: n.Tell, remember: history.remember, cancelled: untold}
	fences.power = fencing.NewSwitchboard(fences.agent, fences.refute)
	courier := &courier{name: n.name, cib: n.cib,
		rpc: rpc, heard: heard, configured: configured, here: n.intake.acceptAll, post: post,
		sending: make(chan struct{}, ordersAtOnce)}
	inputs := &inputs{wake.NewQueue[savedInput](), cfg.Inputs, cfg.Log}
	n.driver = &driver{timing: n.timing, log: n.log, store: n.store,
		ctl: controller.New(cfg.Name, n.partner.Planner(cfg.Planner), events.Cause), events: forDriver, gateway: n.gateway, courier: courier,
		inquirer: inquirer{n.name, n.log, rpc, n.exec}, fences: fences, inputs: inputs, survey: n.heart.survey, remember: history.remember, changed: news.Ring}
	n.driver.snapshot.Store(&controller.Snapshot{})

	sight := sight{name: n.name, store: n.store, known: n.known,
		right: n.right, exec: n.exec, gossip: cfg.Gossip, fabric: cfg.Fabric}
	n.api = backend{
		attributes: &attributes{name: n.name, timing: n.timing, log: n.log, store: n.store, cib: n.cib, regime: n.regime,
			gateway: n.gateway, due: make(chan struct{}, 1)},
		documents: &documents{name: n.name, log: n.log, store: n.store, cib: n.cib, regime: n.regime,
			gateway: n.gateway, configured: configured, sight: sight, amend: n.partner.Amend},
		overview: &overview{name: n.name, started: n.started, timing: n.timing, log: n.log, store: n.store, cib: n.cib, known: n.known, regime: n.regime,
			liveness: n.liveness, cfg: cfg, gateway: n.gateway, right: n.right, heart: n.heart, unmanaged: unmanaged, sight: sight, news: news, snapshot: &n.driver.snapshot},
		history: history, fences: fences, intake: n.intake, inputs: inputs, agentList: agentList{cfg.Catalog},
	}
	n.api.lookout = &lookout{name: n.name, started: n.started, timing: n.timing, store: n.store, cib: n.cib, regime: n.regime,
		view: n.api.overview, history: history, teller: n.alerts, peers: fences.peers, stayedOff: fences.stayedOff}
	vetting := &vetting{name: n.name, timing: n.timing, store: n.store,
		fabric: cfg.Fabric, peers: fences.peers, checker: newChecker(cfg.Fabric, n.incarnation, nil), obstacles: map[string]obstacle{}}
	n.api.overview.vetting = vetting
	n.revivals = revivals{name: n.name, log: n.log, store: n.store, cib: n.cib, record: n.record,
		gateway: n.gateway, configured: configured, exec: n.exec, lookup: cfg.Lookup}
	n.host = &host{name: n.name, timing: n.timing, clock: n.clock, log: n.log, store: n.store, cib: n.cib, regime: n.regime,
		witness: cfg.Witness, liveness: n.liveness, gateway: n.gateway, documents: n.api.documents, electorate: electorate,
		departure: n.departure, heard: heard, vetting: vetting, withhold: n.heart.withhold, suspects: func() []string { return n.Controller().Suspects }}
}
