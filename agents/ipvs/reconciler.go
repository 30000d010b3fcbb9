package ipvs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/table"
	"systole/agents/support/check"
	"systole/agents/support/check/runner"
)

// kernelTable is the part of kernel.Handle that the reconciler uses. Tests replace it.
type kernelTable interface {
	Services() ([]table.Entry, error)
	Apply(table.Op) error
	ApplyAll([]table.Op) error
	Daemons() ([]table.Daemon, error)
	StartDaemon(table.Daemon) error
	StopDaemon(table.DaemonState) error
	Timeouts() (table.Timeouts, error)
	SetTimeouts(table.Timeouts) error
}

// These bound the interval at which the kernel's state is polled.
const (
	minPollInterval = 250 * time.Millisecond
	maxPollInterval = 2 * time.Second
)

// reconciler is the main loop of the director's process. It answers the agent's requests, and makes the kernel match
// the decisions of package director. The goroutine of run owns it.
type reconciler struct {
	resource    string
	recordPath  string
	kernel      kernelTable
	sysctls     sysctls
	firewall    firewall
	connections func() ([]table.Connection, error)
	openSync    func(table.Daemon) (syncGroup, error)
	heldUntil   time.Time // new connections are held back for a planned move until then, or until an Admit request
	runner      *runner.Runner
	sources     sources
	log         *slog.Logger
	began       time.Time

	group sync.WaitGroup // the goroutines that run starts

	record     record
	configured bool // setup and cfg are valid
	setup      control.Setup
	cfg        config.Config
	director   director.Director
	checks     map[string]*runner.Subscription       // by check.Check.Key
	nodes      map[string]director.Weight            // the cluster's weights, by node
	overrides  map[director.ServerID]director.Weight // an operator's weights
	feedStop   context.CancelFunc                    // ends the feed: the command that reports the cluster's weights; nil if it is not running
	feedArgv   []string
	feedState  string

	wanted       *[]table.Virtual // the table that was last written; nil after an error or a new request
	translated   map[table.Family]translation
	status       control.Status
	joined       joinedGroup // the sync daemon's multicast group
	missesTable  bool        // the backup daemon has just started, and so lacks the older connections
	hooks        *hooks
	alerts       *alertSender
	events       events
	waiting      []waiter
	stopped      bool
	hasStopHooks bool // the stop has queued hooks, which run waits for

	requests    chan request
	tableWanted chan struct{}                   // signals that a standby has asked for the connections
	changed     chan struct{}                   // signals that a check's verdict has changed
	tables      chan map[string]director.Weight // new weights from the feed
	feedStates  chan string                     // new states of the feed
}

// request is a control request with the channel for its answer.
type request struct {
	control.Request
	answer chan control.Answer
}

// waiter is a request that is answered when the director is ready, or at until.
type waiter struct {
	request
	until time.Time
}

func newReconciler(resource, recordPath string, k kernelTable, log *slog.Logger) *reconciler {
	r := &reconciler{
		resource: resource, recordPath: recordPath, kernel: k, sysctls: sysctls{"/proc/sys"}, log: log,
		checks:    map[string]*runner.Subscription{},
		overrides: map[director.ServerID]director.Weight{},
		firewall:  hostFirewall{}, translated: map[table.Family]translation{},
		requests: make(chan request), changed: make(chan struct{}, 1), tableWanted: make(chan struct{}, 1),
		tables: make(chan map[string]director.Weight), feedStates: make(chan string),
	}
	r.runner = runner.New(runner.Options{New: r.sources.prober})
	r.events.log = log
	r.hooks, r.alerts = newHooks(r.events.add), newAlertSender(r.events.add)
	return r
}

// run reconciles until a stop request, or until ctx is done. In the second case, it leaves the kernel to the next process.
func (k *reconciler) run(ctx context.Context) error {
	k.began = time.Now()
	ctx, cancel := context.WithCancel(ctx)
	defer k.group.Wait()
	defer cancel()
	defer k.leaveGroup()
	k.group.Go(func() { k.runner.Run(ctx) })
	k.group.Go(func() { k.hooks.run(ctx) })
	k.group.Go(func() { k.alerts.run(ctx) })
	tick := time.NewTimer(minPollInterval)
	defer tick.Stop()
	for !k.stopped {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case r := <-k.requests:
			k.handle(ctx, r)
		case nodes := <-k.tables:
			k.checkReturning(nodes)
			k.nodes = nodes
			k.reconcile(time.Now())
		case state := <-k.feedStates:
			if state != k.feedState {
				k.feedState = state
				k.events.add("cluster weights: " + state)
			}
		case <-k.changed:
			k.reconcile(time.Now())
		case <-k.tableWanted:
			k.answerStandby()
		case <-tick.C: // fires however often the other cases do
			k.reconcile(time.Now())
			tick.Reset(k.period())
		}
		k.answerWaiting(time.Now())
	}
	if k.hasStopHooks {
		k.hooks.finish(stopHooksTimeout)
	}
	return nil
}

// period returns the interval between two polls of the kernel: that of the most frequent check, within bounds.
func (k *reconciler) period() time.Duration {
	p := maxPollInterval
	for _, v := range k.cfg.Virtuals {
		for _, r := range v.Reals {
			for _, s := range r.Checks {
				if s.Kind != check.None {
					p = min(p, s.Interval)
				}
			}
		}
	}
	return max(p, minPollInterval)
}

// handle carries out one request and answers it, now or later.
func (k *reconciler) handle(ctx context.Context, r request) {
	err := k.do(ctx, r.Request)
	if err == nil && r.Wait > 0 && !k.status.Ready {
		k.waiting = append(k.waiting, waiter{r, time.Now().Add(r.Wait)})
		return
	}
	r.answer <- k.reply(err)
}

func (k *reconciler) reply(err error) control.Answer {
	if err != nil {
		return control.Answer{Error: err.Error()}
	}
	s := k.status
	s.Resource, s.PID, s.Since = k.resource, os.Getpid(), k.began
	s.Role, s.Promotable, s.Feed = k.record.Role, k.record.Promotable, k.feedState
	s.Holding = k.holding(time.Now())
	s.Events = k.events.last()
	return control.Answer{Status: &s}
}

func (k *reconciler) answerWaiting(now time.Time) {
	var left []waiter
	for _, w := range k.waiting {
		if k.status.Ready || now.After(w.until) {
			w.answer <- k.reply(nil)
		} else {
			left = append(left, w)
		}
	}
	k.waiting = left
}

func (k *reconciler) do(ctx context.Context, r control.Request) error {
	switch r.Do {
	case control.Show:
		return nil
	case control.Configure:
		if r.Setup == nil {
			return errors.New("the request to configure the director contains no configuration")
		}
		if k.configured && r.Setup.File == "" && reflect.DeepEqual(*r.Setup, k.setup) {
			return nil // a promotion repeats the setup, and must be quick; only a file needs reading again
		}
		return k.configure(ctx, *r.Setup)
	case control.Reload:
		return k.configure(ctx, k.setup)
	case control.SetRole:
		return k.setRole(r.Role)
	case control.Drain:
		return k.setOverride(r.Server, r.Service, director.Weight{Drain: true})
	case control.Undrain:
		return k.setOverride(r.Server, r.Service, director.Weight{})
	case control.SetWeight:
		if r.Weight < 0 || r.Weight > table.MaxWeight {
			return fmt.Errorf("weight %d: expected 0 to %d", r.Weight, table.MaxWeight)
		}
		return k.setOverride(r.Server, r.Service, director.Weight{Set: true, N: r.Weight})
	case control.Hold:
		return k.hold(r.Address)
	case control.Admit:
		return k.admit(r.Address)
	case control.Stop:
		return k.stop()
	}
	return fmt.Errorf("request %q is not known", r.Do)
}

// configure takes a new setup; a faulty one changes nothing.
func (k *reconciler) configure(ctx context.Context, s control.Setup) error {
	cfg, err := load(s)
	if err != nil {
		return err
	}
	kernel, err := k.kernel.Services()
	if err != nil {
		return err
	}
	k.sources.configure(cfg) // before the first probe
	if err := k.subscribe(cfg, kernel); err != nil {
		k.sources.configure(k.cfg)
		return err
	}
	k.setup, k.cfg, k.wanted, k.configured = s, cfg, nil, true
	k.record.Promotable = s.Promotable
	k.updateFeed(ctx)
	if k.record.Role == "" {
		return nil // the role comes next
	}
	if err := k.record.write(k.recordPath); err != nil {
		return err
	}
	k.reconcile(time.Now())
	return nil
}

// subscribe replaces the check subscriptions with those of a configuration. Unchanged checks keep theirs, because a new
// subscription has no result for an instant, during which no server would get traffic.
func (k *reconciler) subscribe(cfg config.Config, kernel []table.Entry) error {
	serving := map[director.ServerID]bool{}
	for _, e := range kernel {
		for _, s := range e.Servers {
			serving[director.ServerID{Virtual: e.Key, Addr: s.Addr}] = s.Weight > 0
		}
	}
	next := map[string]*runner.Subscription{}
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			initial := check.Unknown
			if serving[director.ServerID{Virtual: v.Key, Addr: r.Addr}] {
				initial = check.Up // the kernel sends it traffic, so an earlier process found it up
			}
			for _, c := range director.Checks(r) {
				if next[c.Key()] != nil {
					continue
				}
				if s := k.checks[c.Key()]; s != nil {
					next[c.Key()] = s
					continue
				}
				s, err := k.runner.Subscribe(c, initial, func(check.Status) { k.wake() })
				if err != nil {
					cancelExcept(next, k.checks)
					return fmt.Errorf("line %d: %w", r.Line, err)
				}
				next[c.Key()] = s
			}
		}
	}
	cancelExcept(k.checks, next)
	k.checks = next
	return nil
}

// checkReturning immediately repeats the failed health checks of the servers whose node is no longer drained in the new weights.
// Such a node has just started its servers, and should not wait a whole check interval for traffic.
func (k *reconciler) checkReturning(nodes map[string]director.Weight) {
	for _, v := range k.cfg.Virtuals {
		for _, r := range v.Reals {
			if !k.nodes[r.Node].Drain || nodes[r.Node].Drain {
				continue
			}
			for _, c := range director.Checks(r) {
				k.checks[c.Key()].RepeatIfDown()
			}
		}
	}
}

// cancelExcept ends the subscriptions that are not among those kept.
func cancelExcept(some, kept map[string]*runner.Subscription) {
	for key, s := range some {
		if kept[key] != s {
			s.Cancel()
		}
	}
}

// wake triggers a reconciliation; it never blocks.
func (k *reconciler) wake() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// updateFeed starts or stops the feed, which runs only while some server has the option node.
func (k *reconciler) updateFeed(ctx context.Context) {
	needed := len(k.setup.Feed) > 0 && hasNodes(k.cfg)
	if needed && reflect.DeepEqual(k.feedArgv, k.setup.Feed) {
		return
	}
	if k.feedStop != nil {
		k.feedStop()
		k.feedStop, k.feedArgv, k.feedState = nil, nil, ""
	}
	if !needed {
		k.nodes = nil
		return
	}
	ctx, k.feedStop = context.WithCancel(ctx)
	k.feedArgv = k.setup.Feed
	f := feed{
		argv: k.setup.Feed, env: k.setup.FeedEnv,
		table: func(t map[string]director.Weight) { send(ctx, k.tables, t) },
		state: func(s string) { send(ctx, k.feedStates, s) },
	}
	k.group.Go(func() { f.run(ctx) })
}

func send[T any](ctx context.Context, to chan<- T, v T) {
	select {
	case to <- v:
	case <-ctx.Done():
	}
}

func hasNodes(c config.Config) bool {
	hasNode := func(r config.Real) bool { return r.Node != "" }
	return slices.ContainsFunc(c.Virtuals, func(v config.Virtual) bool { return slices.ContainsFunc(v.Reals, hasNode) })
}

// setRole makes the director active or standby.
func (k *reconciler) setRole(r control.Role) error {
	if r != control.Active && r != control.Standby {
		return fmt.Errorf("unknown role %q: use active or standby", r)
	}
	if !k.configured {
		return errors.New("the director has no configuration yet: configure it before assigning a role")
	}
	before := k.record.Role
	k.record.Role = r
	if err := k.record.write(k.recordPath); err != nil {
		return err
	}
	k.wanted = nil
	if before != r {
		k.events.add("the director is now " + string(r))
	}
	k.reconcile(time.Now())
	if before == control.Active && r == control.Standby {
		sendTable := k.prepareTable(connsync.Hurried)
		sendTable() // the successor is promoted only after this
	}
	if k.status.Problem != "" {
		return errors.New(k.status.Problem)
	}
	return nil
}

// setOverride sets an operator's weight; the zero Weight clears it. server is IP:PORT, IP or a node name; service "" means all.
func (k *reconciler) setOverride(server, service string, w director.Weight) error {
	found := false
	for _, v := range k.cfg.Virtuals {
		if service != "" && service != v.Key.String() {
			continue
		}
		for _, r := range v.Reals {
			byAddress := server == r.Addr.String() || server == r.Addr.Addr().String()
			byNode := r.Node != "" && server == r.Node
			if !byAddress && !byNode {
				continue
			}
			found = true
			id := director.ServerID{Virtual: v.Key, Addr: r.Addr}
			delete(k.overrides, id)
			if w != (director.Weight{}) {
				k.overrides[id] = w
			}
		}
	}
	if !found {
		return fmt.Errorf("no real server %q in service %q; specify the server's address as shown by `crm lvs status`, or the name of its node", server, service)
	}
	k.wanted = nil
	k.reconcile(time.Now())
	return nil
}
