// Package standby checks from time to time that this node could take over the resources that run elsewhere.
//
// The goroutine of [Checker.Run] owns the findings, and publishes them as problems. It never starts a resource, and writes
// to the CIB only that a fence device misreports a node. crm/view/readiness decides what is checked, and has the DESIGN.md.
package standby

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/catalog"
	"systole/crm/control/fencing"
	"systole/crm/problem"
	"systole/crm/service/datasearch"
	"systole/crm/service/samefiles"
	"systole/crm/service/usage"
	"systole/crm/view/readiness"
	"systole/resources"
)

const (
	// firstAfter leaves a new daemon time to join and probe.
	firstAfter = 30 * time.Second
	// checkEvery and confirmAfter together name a fault within five minutes. A fault that is gone sooner, such as an edit
	// that is copied at once, pages nobody.
	checkEvery   = 3 * time.Minute
	confirmAfter = time.Minute
	// recheckEvery is how often the checks that have found a fault are repeated.
	recheckEvery = 10 * time.Second
	// restFactor lengthens the pause after a slow round.
	restFactor = 3
	// endsWithin is enough to kill an agent that ignores SIGTERM.
	endsWithin = time.Second
)

// Config is what a [Checker] needs of its node. All fields are required.
type Config struct {
	Node string
	CIB  func() *cib.CIB
	// CatchUp waits until CIB has the change that the user may just have made.
	CatchUp func(context.Context)
	// InTouch says whether this node has a lease, so that its CIB is current.
	InTouch func() bool
	// Announced returns the open problems of the history, including those of an earlier run of the daemon.
	Announced func() []problem.Problem
	// Lookup finds agents that get their secrets, and that are not behind the Gate.
	Lookup  Lookup
	Native  func(resources.AgentID) bool
	Gate    *Gate
	Compare func(ctx context.Context, from, to string, scope samefiles.Scope) (samefiles.Comparison, error)
	Data    *datasearch.Searcher
	// Strays returns the units of a resource that run here without the cluster's knowledge.
	Strays func(ctx context.Context, resource string) ([]string, error)
	// Reload is "crm resource reload" on this node.
	Reload func(ctx context.Context, resource string) error
	// Promotion returns the obstacles to switching the primaries of databases.
	Promotion func(context.Context, readiness.Move) []readiness.Obstacle
	// Fence is not behind the Gate either.
	Fence Fencer
	// Answers says whether another node is running at this moment.
	Answers func(ctx context.Context, node string) bool
	Propose func(context.Context, command.Entry) (command.Reply, error)
	// Workers lists the members except witnesses; Peers is an HTTP client whose URL host is a node name.
	Workers func() []string
	Peers   *http.Client
	Log     *slog.Logger
}

// Checker checks that this node could take over. Make it with [New], serve its handlers, and call [Checker.Run] once. [Checker.Problems]
// has the faults that the periodic rounds have confirmed, and [Checker.Everywhere] asks all nodes for a round now. It never starts a
// resource, and is safe for concurrent use.
type Checker struct {
	cfg      Config
	requests chan request
	open     atomic.Pointer[[]problem.Problem] // nil before the first round
	// failingSince has since when each check has found a fault. Only Run uses it.
	failingSince map[readiness.Key]time.Time
	// devicesAsked is when a round last did not spare the fence devices.
	devicesAsked time.Time
	// expected and reached are by virtual IP. Only Run uses them.
	expected map[string]expectation
	reached  map[string]reached
	// inspected is the CIB with which the last round began. Only Run uses it.
	inspected *cib.CIB
	// searched is the last search for data that would not move. Only Run uses it.
	searched dataSearch
	cache    usage.Cache
}

// request asks for a whole round now.
type request struct{ answer chan<- []readiness.Finding }

// New makes a Checker, which does nothing before Run.
func New(cfg Config) *Checker {
	return &Checker{cfg: cfg, requests: make(chan request), failingSince: map[readiness.Key]time.Time{},
		expected: map[string]expectation{}, reached: map[string]reached{}}
}

// Problems returns the confirmed faults, and never waits. Until the first round, those of the daemon's last run stay open.
func (c *Checker) Problems() (open []problem.Problem) {
	known := c.open.Load()
	if known != nil {
		return *known
	}
	for _, p := range c.cfg.Announced() {
		if _, ours := readiness.KeyOf(p); ours && p.SeenBy == c.cfg.Node {
			open = append(open, p)
		}
	}
	return open
}

// Run checks until ctx is done. It does not wait for a check that hangs in a file system, which would keep the daemon from ending.
func (c *Checker) Run(ctx context.Context) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.loop(ctx)
	}()
	<-ctx.Done()
	select {
	case <-ended:
	case <-time.After(endsWithin):
	}
}

func (c *Checker) loop(ctx context.Context) {
	var lastWhole time.Time
	pause := time.NewTimer(firstAfter)
	defer pause.Stop()
	for {
		var asked request
		select {
		case <-ctx.Done():
			return
		case asked = <-c.requests:
		case <-pause.C:
		}
		began := time.Now()
		switch {
		case asked.answer != nil:
			asked.answer <- c.wholeRound(ctx, 0)
		case !c.cfg.InTouch():
		case time.Since(lastWhole) >= checkEvery:
			lastWhole = began
			c.wholeRound(ctx, confirmAfter)
		case len(c.failingSince) > 0, c.addressMayHaveMoved():
			c.round(ctx, c.urgent, confirmAfter)
		}
		pause.Reset(min(max(recheckEvery, restFactor*time.Since(began)), confirmAfter))
	}
}

func (c *Checker) wholeRound(ctx context.Context, minAge time.Duration) []readiness.Finding {
	c.devicesAsked = time.Time{}
	c.searched = dataSearch{}
	return c.round(ctx, func(readiness.Key) bool { return true }, minAge)
}

func (c *Checker) failing(k readiness.Key) bool { return !c.failingSince[k].IsZero() }

// urgent checks do not wait for the next whole round.
func (c *Checker) urgent(k readiness.Key) bool { return c.failing(k) || isArrival(k) }

// round runs the checks that are due, and publishes the faults that have lasted for minAge.
func (c *Checker) round(ctx context.Context, due func(readiness.Key) bool, minAge time.Duration) (findings []readiness.Finding) {
	defer func() { // this runs parts of the scheduler, whose panic must not end the daemon
		if mistake := recover(); mistake != nil {
			c.cfg.Log.Error("the standby checks have failed; this is a bug in Systole, please report it", "err", mistake)
			findings = append(findings, unfinished(c.cfg.Node, "its checks have failed; see its log"))
		}
	}()
	in := c.inspector(c.failing)
	c.inspected = in.read
	in.sparesDevices = time.Since(c.devicesAsked) < deviceEvery
	in.purpose = fencing.RoutineCheck
	if minAge == 0 {
		in.purpose = fencing.AskedCheck
	}
	duties := slices.Concat(in.duties, in.deviceDuties(), in.watchDuties(), in.arrivalDuties(),
		in.cluster.Visits(in.Node), in.dataDuties())
	for _, d := range duties {
		if due(d.Key) && ctx.Err() == nil {
			findings = append(findings, in.check(ctx, d))
		}
	}
	if ctx.Err() != nil {
		return append(findings, unfinished(c.cfg.Node, "its daemon is stopping"))
	}
	c.note(findings, in.cluster.Catalog(), minAge)
	if due(readiness.Key{Check: readiness.Clients}) { // only in a whole round
		c.learn(ctx, in)
	}
	if !in.sparesDevices {
		c.devicesAsked = time.Now()
	}
	return findings
}

// note takes the findings of a round. Each round has all suspects, so one without a finding is no longer this node's duty.
func (c *Checker) note(findings []readiness.Finding, services catalog.Index, minAge time.Duration) {
	before := map[readiness.Key]problem.Problem{}
	for _, p := range c.Problems() {
		key, _ := readiness.KeyOf(p)
		before[key] = p
	}
	open := map[readiness.Key]problem.Problem{}
	failingSince := map[readiness.Key]time.Time{}
	for _, f := range findings {
		p, faulty := f.ProblemIn(services)
		old, wasOpen := before[f.Key]
		undecided := f.Verdict == readiness.Unanswered && (wasOpen || c.failing(f.Key))
		if !faulty && !undecided {
			continue
		}
		failingSince[f.Key] = cmp.Or(c.failingSince[f.Key], time.Now())
		wait := minAge
		if f.Verdict == readiness.Hung { // the machine may just have paused
			wait = confirmAfter
		} else if isArrival(f.Key) || f.Check == readiness.Reached {
			wait = min(wait, warmUp)
		}
		switch {
		case faulty && (wasOpen || time.Since(failingSince[f.Key]) >= wait):
			open[f.Key] = p
		case wasOpen:
			open[f.Key] = old
		}
	}
	c.failingSince = failingSince
	c.open.Store(new(slices.SortedFunc(maps.Values(open), problem.Compare)))
}
