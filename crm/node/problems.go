package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/control/catalog"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/service/alerts"
	"systole/crm/view/health"
)

// This file finds what is wrong now, for "crm health" and the alerts. There are two sources:
//
//   - Problems of the cluster follow from the CIB (the replicated configuration and status). This file collects the
//     facts, and crm/view/health evaluates them.
//   - Local problems, such as a full disk, are seen only by this node.
//
// A problem is "found" whenever an evaluation shows it. It is "announced" once a node has passed it to the alerts and
// to the cluster's history of events. The forecast is a prediction of whether a failover would work now.
//
// The DC is the node that is elected to coordinate the cluster. A pair is a two-node cluster, and an auxiliary is a
// further node without a vote beside it. The ride-out is the grace period for which a loss of contact is tolerated.

// startupGrace is how long a new daemon may be without a majority before that is a problem: the others may be booting.
const startupGrace = 30 * time.Second

// problemMonitor finds problems, and announces them (announce.go). Nothing waits for it, and it works without a DC.
type problemMonitor struct {
	name    string
	started time.Time // when the daemon started
	timing  lease.Timing
	store   diskReport
	cib     func() *cib.CIB
	mode    func() pair.Mode // what the rules for a pair demand now

	overview  *overview                // the parts that the status reads
	history   *history                 // the events, which include the problems that any node has announced
	notifier  *alerts.Dispatcher       // nil without alerts
	peers     caller                   // sends requests to other nodes
	stayedOff func() []problem.Problem // the nodes that this one has fenced, and not switched on again

	forecaster   forecaster // predicts whether a failover would work
	serviceIndex atomic.Pointer[serviceIndex]

	mu        sync.Mutex          // guards the rest; never held during an evaluation or a request
	book      problem.Book        // the problems that this node has announced
	silent    []string            // the voters that did not answer when they were last asked; nil with a DC
	serving   map[string][]string // by node, the resources that it says it runs; nil with a DC (serving.go)
	skew      clockSkew           // how far this machine's clock is from those of the others
	hadQuorum bool                // this node has had quorum at some time since the daemon started
}

// Problems implements apiserver.Backend.
func (m *problemMonitor) Problems(ctx context.Context) ([]problem.Problem, error) {
	_, open := m.forecastAndProblems(ctx)
	return open, nil
}

// forecastAndProblems evaluates the current state afresh. The forecast does not yet take the problems into account.
func (m *problemMonitor) forecastAndProblems(ctx context.Context) (forecast.Forecast, []problem.Problem) {
	m.noteServing(ctx)
	const maxForecastAge = 0                           // a user is asking, so an outdated forecast will not do
	snapshot := m.overview.gateway.awaitOwnWrites(ctx) // it includes the changes that the user has just made
	shownCIB := m.overview.local.shownCIB(snapshot)    // without quorum, corrected by what this node knows itself
	cluster := m.findProblems(shownCIB, maxForecastAge)
	found := slices.Concat(cluster.found, m.localProblems(), m.tooSlow(), m.offSinceClusterRestart(ctx))
	return cluster.forecast, m.withAnnounced(found)
}

// withAnnounced merges the problems found here with those that this node or another has announced.
func (m *problemMonitor) withAnnounced(found []problem.Problem) []problem.Problem {
	m.mu.Lock()
	announcedHere := m.book.Open()
	m.mu.Unlock()
	announced := append(m.history.events.OpenProblems(), announcedHere...)
	isOtherOnlineNode := func(node string) bool { // only such a node keeps its announcements up to date
		return node != m.name && m.overview.local.hasQuorum() && command.RecordOf(m.cib(), node).Online
	}
	return m.withServices(problem.Merge(found, announced, isOtherOnlineNode))
}

// serviceIndex says which service each resource belongs to. It is cached for one configuration.
type serviceIndex struct {
	catalog.Index
	configuration *cib.Element
}

// withServices fills in the services that each problem affects. It changes the problems in place, and returns them.
func (m *problemMonitor) withServices(problems []problem.Problem) []problem.Problem {
	if len(problems) == 0 {
		return problems
	}
	c, index := m.cib(), m.serviceIndex.Load()
	if configuration := c.Configuration(); index == nil || index.configuration != configuration {
		withoutStatus := c.Root().WithChildren(configuration)
		index = &serviceIndex{catalog.NewIndex(status.Unpack(withoutStatus, time.Now())), configuration}
		m.serviceIndex.Store(index)
	}
	index.NameServices(problems)
	return problems
}

// evaluation is the result of evaluating one CIB.
type evaluation struct {
	found    []problem.Problem
	forecast forecast.Forecast
	outdated bool // the forecast is that of an earlier CIB
}

// findProblems finds the problems of the cluster in a CIB. It may reuse a forecast up to maxForecastAge old. A panic of
// the scheduler, which makes the forecast, becomes a problem.
func (m *problemMonitor) findProblems(c *cib.CIB, maxForecastAge time.Duration) (result evaluation) {
	defer func() {
		if panicked := recover(); panicked != nil {
			result.found = m.machineWarning("scheduler", "The state of the cluster cannot be determined",
				fmt.Sprintf("This is a bug in Systole; please report it. Details: %v.", panicked))
		}
	}()
	facts := m.collectFacts(c)
	// Nobody updates the CIB of an auxiliary whose pair has no DC, so a forecast from it would be wrong.
	if cibIsKeptUpToDate := facts.PairWithoutDC == nil; cibIsKeptUpToDate {
		result.forecast, result.outdated = m.forecaster.get(m.forecastFacts(facts.Status, facts.Pair), maxForecastAge)
	}
	facts.Forecast = result.forecast
	result.found = health.Find(facts)
	if warnings := m.overview.unmanaged.warnings(); warnings != nil {
		result.found = append(result.found, problem.Problem{
			Kind: problem.Down, Subject: "unmanaged resources",
			Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: "Unmanaged resources were stopped", Cause: strings.Join(warnings, " "),
		})
	}
	return result
}

// collectFacts returns all that crm/view/health needs, except for the forecast.
func (m *problemMonitor) collectFacts(c *cib.CIB) health.Facts {
	facts := health.Facts{
		Node:     m.name,
		Now:      time.Now(),
		Fencings: m.overview.controllerState.Load().Fencings,
		Departed: m.history.events.Departed(),
	}
	m.mu.Lock()
	facts.Silent = m.silent
	facts.Starting = !m.hadQuorum && time.Since(m.started) < startupGrace
	facts.Serving = m.serving
	m.mu.Unlock()
	facts.RidingOut = m.overview.permit.RidesOut()
	facts.Answering = m.overview.liveness.answering() // the lost nodes whose daemons still respond
	facts.Past = m.history.events.Past(facts.Now)
	if mode := m.mode(); mode.Paired {
		facts.Pair = &mode.Report
		facts.Scope = mode.Scope // what this machine may run while it has lost its peer; otherwise nil
	}
	facts.Status = status.Unpack(c.Root(), facts.Now)
	facts.Auxiliaries = m.overview.local.auxiliaries()
	facts.PairWithoutDC = m.overview.local.pairWithoutDC()
	return facts
}

// localProblems returns the problems that only this node sees.
func (m *problemMonitor) localProblems() []problem.Problem {
	problems := slices.Concat(
		m.overview.cfg.Problems(), // those that the daemon sees outside this package, such as broken links
		m.notifier.Undelivered(),  // alerts that could not be sent
		m.stayedOff(),
		m.addressLost(),
		m.wrongClock(),
		m.badDisk(),
		m.machineWarning("discarded", "Node "+m.name+" took the configuration of the other node, and saved its own",
			m.overview.discardedConfigWarnings()...),
	)
	if mode := m.mode(); mode.Paired {
		// A tie-breaker is a third host, which shows a machine whether it is itself the one that is cut off.
		problems = append(problems, m.machineWarning(forecast.TieBreakerSubject,
			"Node "+m.name+" has no usable tie-breaker", mode.Report.Warnings()...)...)
	}
	if m.store.DC().Active { // the peer has the same warnings, so only the DC reports them
		problems = append(problems, m.machineWarning("new node",
			"A new node cannot join the cluster", m.overview.joinChecker.warnings()...)...)
	}
	return append(problems, m.brokenNodes()...)
}

// brokenNodes returns the nodes that send heartbeats, but do not work. Only the leader knows of them.
func (m *problemMonitor) brokenNodes() (problems []problem.Problem) {
	for _, name := range command.NodeNames(m.cib()) {
		node := api.NodeStatus{Name: name}
		m.overview.heartbeater.describeFault(&node)
		if node.Trouble != "" {
			summary := "Node " + name + " is responding, but is not working properly"
			problems = append(problems, m.machineWarning(name, summary, node.Trouble)...)
		}
	}
	return problems
}

// badDisk returns a problem if the disk that holds the replicated log is full, slow or broken.
func (m *problemMonitor) badDisk() []problem.Problem {
	// The problem is shown on other nodes too, where "this node" would be wrong.
	warnings := strings.ReplaceAll(strings.Join(m.store.DiskWarnings(), " "), "this node", m.name)
	if warnings == "" {
		return nil
	}
	state, mountPoint := m.store.DiskState()
	problems := m.machineWarning("disk", "The disk on node "+m.name+" is "+state, warnings)
	if mountPoint != "" {
		disk := &problems[0]
		disk.Cause += " Users notice it only if a service writes to " + mountPoint + " too."
		disk.Command = "df -h " + mountPoint
		if strings.Contains(warnings, "inodes") {
			disk.Command = "df -i " + mountPoint
		}
		disk.Remedy = `"` + disk.Command + `" shows the free space.`
	}
	return problems
}

// addressLost returns a problem if this machine lacks its cluster address. That is normal behind NAT, so it counts only
// while the machine has lost contact with other nodes.
func (m *problemMonitor) addressLost() []problem.Problem {
	m.mu.Lock()
	votersAreSilent := m.silent != nil
	m.mu.Unlock()
	mode := m.mode()
	pairIsApart := mode.Paired && mode.Report.Shown() != pair.ShownTogether
	hasLostContact := votersAreSilent || pairIsApart
	if !hasLostContact || m.overview.cfg.LostAddress == nil {
		return nil
	}
	advice := m.overview.cfg.LostAddress()
	if advice == "" {
		return nil
	}
	return m.machineWarning("address", "Node "+m.name+" does not have its cluster address", advice)
}

// tooSlow returns a problem if this machine's delays put its heartbeats at risk.
func (m *problemMonitor) tooSlow() []problem.Problem {
	worst := m.overview.measured()
	if !lease.Endangered(m.timing, worst, m.overview.heartbeater.meter.usual()) {
		return nil
	}
	summary := "Node " + m.name + " is too slow for the cluster's timing"
	return m.machineWarning("timing", summary, lease.TooSlow(m.timing, worst))
}

// machineWarning returns one warning about this machine, with the sentences as its cause; nil if there are none.
func (m *problemMonitor) machineWarning(subject, summary string, sentences ...string) []problem.Problem {
	if len(sentences) == 0 {
		return nil
	}
	return []problem.Problem{{
		Kind: problem.Machine, Subject: subject, SeenBy: m.name, Nodes: []string{m.name},
		Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: summary, Cause: strings.Join(sentences, " "),
	}}
}

// offSinceClusterRestart finds the nodes that have not returned after a restart of the whole cluster. The CIB lists
// them as online until their grace period (the ride-out) has ended.
func (m *problemMonitor) offSinceClusterRestart(ctx context.Context) (problems []problem.Problem) {
	hasJustStarted := time.Since(m.started) <= startupGrace
	isInWorkingCluster := m.overview.local.hasQuorum() && !m.store.DC().Apart // Apart: it has lost its only peer
	if !hasJustStarted || !isInWorkingCluster {
		return nil
	}
	unheard := m.overview.local.unheard() // a test of whether gossip and the network links have no sign of a node
	mayBeOff := func(s store.Server) bool { return unheard(s.Node) && command.RecordOf(m.cib(), s.Node).Online }
	for _, node := range m.whoIsSilent(ctx, mayBeOff) {
		problems = append(problems, problem.Problem{
			Kind: problem.NodeOffline, Subject: node, Nodes: []string{node},
			Severity: problem.Warning, Handling: problem.Recovering,
			Summary: "Node " + node + " is not responding",
			Cause:   "It is listed as online until its ride-out has ended.",
		})
	}
	return problems
}

// whoIsSilent pings the other servers for which shouldAsk is true, and returns those that do not answer. Without a DC
// nobody records which nodes are up, and the gossip protocol is many seconds late.
func (m *problemMonitor) whoIsSilent(ctx context.Context, shouldAsk func(store.Server) bool) (silent []string) {
	ctx, cancel := context.WithTimeout(ctx, announceEvery)
	defer cancel()
	var nodes []string
	for _, server := range m.store.Servers() {
		if shouldAsk(server) && server.Node != m.name {
			nodes = append(nodes, server.Node)
		}
	}
	errs := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		// Any cheap request will do as a ping, because a refusal is an answer too.
		requests.Go(func() { errs[i] = m.peers.call(ctx, node, "/rpc/index", struct{}{}, nil) })
	}
	requests.Wait()
	for i, err := range errs {
		_, refused := errors.AsType[*refusal](err)
		if answered := refused || transport.Answered(err); !answered {
			silent = append(silent, nodes[i])
		}
	}
	slices.SortFunc(silent, status.CompareNames)
	return silent
}
