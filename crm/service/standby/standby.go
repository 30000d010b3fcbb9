// Package standby periodically checks that this node could take over the resources that run elsewhere.
//
// It also probes this node's virtual IPs as a client would. [Checker.Run] has one goroutine for each of the two jobs,
// and both write their findings to one table. It never starts a resource, and writes to the CIB only release bans and node
// attributes: about fence devices, and about pages that fail. crm/readiness decides what is checked, and has the DESIGN.md.
package standby

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/service/standby/datasearch"
	"systole/crm/service/standby/samefiles"
	"systole/crm/service/standby/usage"
	"systole/crm/view/lists"
	"systole/resources"
)

// shutdownTimeout is enough to kill an agent that ignores SIGTERM.
const shutdownTimeout = time.Second

// Config is what a [Checker] needs of its node. All fields are required.
type Config struct {
	// SilentGateways reports whether no default router answers for an address's family. It may be nil.
	SilentGateways func(context.Context, netip.Addr) bool
	Node           string
	CIB            func() *cib.CIB
	// Changed returns a channel that is closed by the next change of the CIB.
	Changed func() <-chan struct{}
	// HistoryFile is where to keep what has worked before.
	HistoryFile string
	// CatchUp waits until CIB has the change that the user may just have made.
	CatchUp func(context.Context)
	// HasLease reports whether this node has a lease, meaning that it is in contact with the leader and its CIB is current.
	HasLease func() bool
	// Announced returns the open problems of the history, including those of an earlier run of the daemon.
	Announced func() []problem.Problem
	// FullRunDir measures /run, and returns its problem if it is full.
	FullRunDir func() []problem.Problem
	// Lookup finds an agent. The agent gets the resource's secrets, and its operations do not go through the Gate.
	Lookup  Lookup
	Native  func(resources.AgentID) bool // reports whether an agent is Systole's own
	Gate    *Gate
	Compare func(ctx context.Context, from, to string, scope samefiles.Scope) (samefiles.Comparison, error)
	Data    *datasearch.Searcher
	// Strays returns the units of a resource that run here without the cluster's knowledge.
	Strays func(ctx context.Context, resource string) ([]string, error)
	// Reload is "crm resource reload" on this node.
	Reload func(ctx context.Context, resource string) error
	// Promotion returns the reasons not to switch the primaries of databases in a move.
	Promotion func(context.Context, readiness.Move) []readiness.Blocker
	// Responders returns the MAC addresses of other machines that answer for the virtual IP with these parameters. proxies are
	// those that may be routers doing proxy ARP; a two-node cluster ignores them when it decides on a takeover.
	Responders func(ctx context.Context, params map[string]string) (macs, proxies []string)
	// Fence runs a fence device, without passing the Gate.
	Fence Fencer
	// Answers reports whether another node is running at this moment.
	Answers func(ctx context.Context, node string) bool
	Propose func(context.Context, command.Entry) (command.Reply, error)
	// Workers lists the members except witnesses; Peers is an HTTP client whose URL host is a node name.
	Workers func() []string
	Peers   *http.Client
	Log     *slog.Logger
}

// Checker checks that this node could take over. Make it with [New], serve its handlers, and call [Checker.Run] once. It is safe
// for concurrent use. [Checker.Problems] returns the confirmed faults; [Checker.Everywhere] runs all nodes' checks now.
type Checker struct {
	cfg      Config
	results  resultTable
	requests [groups]chan roundRequest
	// assigned reports for each group that its checks have been entered in results.
	assigned   [groups]atomic.Bool
	lastLayout atomic.Pointer[layout]
	cache      usage.Cache
	offers     offerCache
	releases   *releaseTable
	history    *historyFile
	lastRun    lastRun // never changes
	attempts   sync.WaitGroup

	// Only the standby rounds use these.
	devicesChecked time.Time
	lastCIB        *cib.CIB
	lastDataSearch *dataSearch
	// addresses has this node's virtual IPs by resource ID. Only the address rounds use it, and hasSeenServices.
	addresses       map[string]*localAddress
	hasSeenServices bool

	mu            sync.Mutex // guards the following
	unwrittenBans []releaseBan
	collected     map[string][]readiness.Finding // by node
	handovers     map[string]standbyRequest      // by resource
	watchers      map[string]*watcher            // of the addresses, by resource
	pacers        map[string]*pacer              // by node
}

// group is a set of checks that share their rounds. There are two, so that a slow validation does not delay the addresses.
type group int

const (
	standbyChecks group = iota
	addressChecks
	groups // their number
)

func (g group) has(c readiness.Check) bool { return c.OfAddress() == (g == addressChecks) }

// New makes a Checker, which does nothing before Run.
func New(cfg Config) *Checker {
	warn := func(err error) { cfg.Log.Warn("cannot keep the history of the checks", "err", err) }
	file := &historyFile{path: cfg.HistoryFile, warn: warn}
	c := &Checker{cfg: cfg, releases: newReleaseTable(), lastDataSearch: &dataSearch{},
		requests: [groups]chan roundRequest{make(chan roundRequest, maxRequests), make(chan roundRequest, maxRequests)},
		history:  file, lastRun: file.update(func(*history) {}).LastRun,
		collected: map[string][]readiness.Finding{}, handovers: map[string]standbyRequest{}, pacers: map[string]*pacer{}}
	cfg.Gate.onStart(c.banOlderNodes)
	return c
}

// Problems returns the confirmed faults, and never waits.
func (c *Checker) Problems() []problem.Problem {
	inherited := slices.Concat(c.inherited(standbyChecks), c.inherited(addressChecks))
	open := slices.Concat(c.results.problems(), inherited)
	slices.SortFunc(open, problem.Compare)
	return open
}

// inherited returns the problems of the daemon's previous run, until the result table has taken them over.
func (c *Checker) inherited(g group) []problem.Problem {
	if c.assigned[g].Load() {
		return nil
	}
	announced := lists.Filter(c.cfg.Announced(), func(p problem.Problem) bool { return p.SeenBy == c.cfg.Node })
	unannounced := lists.Filter(c.lastRun.openProblems(), func(p problem.Problem) bool {
		return !slices.ContainsFunc(announced, func(q problem.Problem) bool { return q.ID() == p.ID() })
	})
	return lists.Filter(slices.Concat(announced, unannounced), func(p problem.Problem) bool {
		key, ours := readiness.KeyOf(p)
		return ours && g.has(key.Check)
	})
}

func (c *Checker) assign(g group, titles map[checkID]string) {
	// The first round may have seen an old CIB, so a check that is assigned later still gets its problem from before a reload.
	c.results.assign(c.cfg.Node, g.has, titles, slices.Concat(c.lastRun.openProblems(), c.inherited(g)))
	c.assigned[g].Store(true)
}

// Run checks until ctx is done. It does not wait for a check that hangs in a file system, which would keep the daemon from ending.
func (c *Checker) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { c.loop(ctx, c.requests[standbyChecks], confirmAfter, c.standbyRound) })
	loops.Go(func() { c.loop(ctx, c.requests[addressChecks], recheckInterval, c.addressRound) })
	for wake.Next(ctx, recheckInterval) {
		c.ageResults()
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if open := c.Problems(); len(open) > 0 || c.lastRun.Problems != nil {
			c.history.update(func(h *history) { h.LastRun = lastRun{time.Now(), open} })
		}
		loops.Wait()
		c.attempts.Wait()
	}()
	select {
	case <-ended:
	case <-time.After(shutdownTimeout):
	}
}

// ageResults adds one interval to the time for which each check has had no result. It counts intervals instead of reading the
// clock, so that a pause of the machine expires nothing. While a node is offline, missing results are expected, and only hung
// checks age.
func (c *Checker) ageResults() {
	allPresent := c.cfg.HasLease()
	for r := range command.Records(c.cfg.CIB()) {
		allPresent = allPresent && r.Online
	}
	c.results.each(func(e *entry) {
		if allPresent || e.hangs() {
			e.withoutResult += recheckInterval
		}
	})
}
