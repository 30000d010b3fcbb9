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

// This file finds what is wrong now, for "crm health". It collects the facts that crm/view/health evaluates, and adds the
// problems that only this node sees.

// startupGrace is how long a new daemon may be without a majority before that is a problem: the others may be booting.
const startupGrace = 30 * time.Second

// problemMonitor finds problems, and announces them (announce.go). Nothing waits for it, and it needs no DC and no log.
type problemMonitor struct {
	name    string
	started time.Time
	timing  lease.Timing
	store   diskReport
	cib     func() *cib.CIB
	mode    func() pair.Mode

	overview  *overview
	history   *history
	notifier  *alerts.Dispatcher // nil without alerts
	peers     caller
	stayedOff func() []problem.Problem

	forecaster forecaster
	services   atomic.Pointer[namedServices]

	mu        sync.Mutex          // guards the rest; never held during an evaluation or a request
	book      problem.Book        // the problems that this node has announced
	silent    []string            // the voters that did not answer when they were last asked; nil with a DC
	serving   map[string][]string // see health.Facts
	skew      clockSkew
	hadQuorum bool // this run of the daemon has had quorum
}

// Problems implements apiserver.Backend.
func (l *problemMonitor) Problems(ctx context.Context) ([]problem.Problem, error) {
	_, open := l.forecastAndProblems(ctx)
	return open, nil
}

// forecastAndProblems returns the plain forecast and the open problems.
func (l *problemMonitor) forecastAndProblems(ctx context.Context) (forecast.Forecast, []problem.Problem) {
	l.noteServing(ctx)
	j := l.findProblems(l.overview.local.shownCIB(l.overview.gateway.awaitOwnWrites(ctx)), 0)
	return j.forecast, l.withAnnounced(slices.Concat(j.found, l.localProblems(), l.tooSlow(), l.stillOff(ctx)))
}

// stillOff finds, after a restart of the whole cluster, the nodes that have not returned. The CIB still has them online.
func (l *problemMonitor) stillOff(ctx context.Context) (all []problem.Problem) {
	if time.Since(l.started) > startupGrace || !l.overview.local.hasQuorum() || l.store.DC().Apart {
		return nil
	}
	unheard := l.overview.local.unheard()
	mayBeOff := func(s store.Server) bool { return unheard(s.Node) && command.RecordOf(l.cib(), s.Node).Online }
	for _, node := range l.whoIsSilent(ctx, mayBeOff) {
		all = append(all, problem.Problem{
			Kind: problem.NodeOffline, Subject: node, Nodes: []string{node},
			Severity: problem.Warning, Handling: problem.Recovering,
			Summary: "Node " + node + " is not responding", Cause: "It is listed as online until its ride-out has ended.",
		})
	}
	return all
}

// withAnnounced merges the problems found here with those that were announced.
func (l *problemMonitor) withAnnounced(found []problem.Problem) []problem.Problem {
	l.mu.Lock()
	mine := l.book.Open()
	l.mu.Unlock()
	return l.withServices(problem.Merge(found, append(l.history.events.OpenProblems(), mine...), func(node string) bool {
		return node != l.name && l.overview.local.hasQuorum() && command.RecordOf(l.cib(), node).Online
	}))
}

// namedServices is the catalog of one configuration.
type namedServices struct {
	catalog.Index
	of *cib.Element
}

// withServices fills in the services that each problem affects, and returns all.
func (l *problemMonitor) withServices(all []problem.Problem) []problem.Problem {
	if len(all) == 0 {
		return all
	}
	c, known := l.cib(), l.services.Load()
	if conf := c.Configuration(); known == nil || known.of != conf {
		known = &namedServices{catalog.NewIndex(status.Unpack(c.Root().WithChildren(conf), time.Now())), conf}
		l.services.Store(known)
	}
	known.NameServices(all)
	return all
}

// evaluation is the result of evaluating one CIB.
type evaluation struct {
	found    []problem.Problem
	forecast forecast.Forecast
	outdated bool // the forecast is that of an earlier CIB
}

// findProblems finds the problems in a CIB, reusing a forecast up to forecastAge old. A panic of the scheduler becomes a problem.
func (l *problemMonitor) findProblems(c *cib.CIB, forecastAge time.Duration) (j evaluation) {
	defer func() {
		if panicked := recover(); panicked != nil {
			j.found = l.machineWarning("scheduler", "The state of the cluster cannot be determined", fmt.Sprintf("This is a bug in Systole; please report it. Details: %v.", panicked))
		}
	}()
	v := l.overview
	f := health.Facts{Node: l.name, Now: time.Now(), Fencings: v.controllerState.Load().Fencings, Departed: l.history.events.Departed()}
	l.mu.Lock()
	f.Silent, f.Starting = l.silent, !l.hadQuorum && time.Since(l.started) < startupGrace
	f.Serving = l.serving
	l.mu.Unlock()
	f.RidingOut = v.permit.RidesOut()
	f.Answering = v.liveness.answering()
	f.Past = l.history.events.Past(f.Now)
	if r := l.mode(); r.Paired {
		f.Pair = &r.Report
		f.Scope = r.Scope
	}
	f.Status = status.Unpack(c.Root(), f.Now)
	f.Auxiliaries, f.PairWithoutDC = v.local.auxiliaries(), v.local.pairWithoutDC()
	if f.PairWithoutDC == nil { // otherwise the CIB is outdated
		j.forecast, j.outdated = l.forecaster.get(l.forecastFacts(f.Status, f.Pair), forecastAge)
	}
	f.Forecast = j.forecast
	j.found = health.Find(f)
	if w := v.unmanaged.warnings(); w != nil {
		j.found = append(j.found, problem.Problem{Kind: problem.Down, Subject: "unmanaged resources", Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: "Unmanaged resources were stopped", Cause: strings.Join(w, " ")})
	}
	return j
}

// localProblems returns the problems that only this node sees.
func (l *problemMonitor) localProblems() []problem.Problem {
	v := l.overview
	all := slices.Concat(v.cfg.Problems(), l.notifier.Undelivered(), l.stayedOff(), l.addressLost(), l.wrongClock(),
		l.badDisk(),
		l.machineWarning("discarded", "Node "+l.name+" took the configuration of the other node, and saved its own", v.discarded()...))
	if r := l.mode(); r.Paired {
		all = append(all, l.machineWarning(forecast.TieBreakerSubject, "Node "+l.name+" has no usable tie-breaker", r.Report.Warnings()...)...)
	}
	if l.store.DC().Active { // the peer has the same warnings, so only the DC reports them
		all = append(all, l.machineWarning("new node", "A new node cannot join the cluster", v.joinChecker.warnings()...)...)
	}
	for _, name := range command.NodeNames(l.cib()) { // nodes that send beats but do not work; only the leader knows of them
		n := api.NodeStatus{Name: name}
		if v.heartbeater.describeTrouble(&n); n.Trouble != "" {
			all = append(all, l.machineWarning(name, "Node "+name+" is responding, but is not working properly", n.Trouble)...)
		}
	}
	return all
}

// badDisk is the problem of the disk that holds the store.
func (l *problemMonitor) badDisk() []problem.Problem {
	warnings := strings.ReplaceAll(strings.Join(l.store.DiskWarnings(), " "), "this node", l.name)
	if warnings == "" {
		return nil
	}
	state, mountPoint := l.store.DiskState()
	found := l.machineWarning("disk", "The disk on node "+l.name+" is "+state, warnings)
	if p := &found[0]; mountPoint != "" {
		p.Cause += " Users notice it only if a service writes to " + mountPoint + " too."
		p.Command = "df -h " + mountPoint
		if strings.Contains(warnings, "inodes") {
			p.Command = "df -i " + mountPoint
		}
		p.Remedy = `"` + p.Command + `" shows the free space.`
	}
	return found
}

// addressLost returns a problem if this machine lacks its cluster address and has lost contact. Behind NAT, the lack is normal.
func (l *problemMonitor) addressLost() []problem.Problem {
	l.mu.Lock()
	unanswered := l.silent != nil
	l.mu.Unlock()
	r, lost := l.mode(), l.overview.cfg.LostAddress
	isApart := unanswered || r.Paired && r.Report.Shown() != pair.ShownTogether
	if !isApart || lost == nil {
		return nil
	}
	advice := lost()
	if advice == "" {
		return nil
	}
	return l.machineWarning("address", "Node "+l.name+" does not have its cluster address", advice)
}

// tooSlow is the problem of a machine that cannot keep its timing.
func (l *problemMonitor) tooSlow() []problem.Problem {
	v := l.overview
	worst := v.measured()
	if !lease.Endangered(l.timing, worst, v.heartbeater.meter.usual()) {
		return nil
	}
	return l.machineWarning("timing", "Node "+l.name+" is too slow for the cluster's timing", lease.TooSlow(l.timing, worst))
}

// machineWarning returns one warning about this machine with the sentences as its cause, or nil if there are none.
func (l *problemMonitor) machineWarning(subject, summary string, sentences ...string) []problem.Problem {
	if len(sentences) == 0 {
		return nil
	}
	return []problem.Problem{{Kind: problem.Machine, Subject: subject, SeenBy: l.name, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: summary, Cause: strings.Join(sentences, " "), Nodes: []string{l.name}}}
}

// whoIsSilent asks some servers whether they are there. Without a DC nobody records that, and gossip is many seconds late.
func (l *problemMonitor) whoIsSilent(ctx context.Context, asked func(store.Server) bool) (silent []string) {
	ctx, cancel := context.WithTimeout(ctx, announceEvery)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(l.store.Servers()), func(s store.Server) bool { return !asked(s) || s.Node == l.name })
	failures := make([]error, len(others))
	var wait sync.WaitGroup
	for i, s := range others {
		wait.Go(func() { failures[i] = l.peers.call(ctx, s.Node, "/rpc/index", struct{}{}, nil) })
	}
	wait.Wait()
	for i, err := range failures {
		if _, refused := errors.AsType[*refusal](err); !refused && !transport.Answered(err) {
			silent = append(silent, others[i].Node)
		}
	}
	slices.SortFunc(silent, status.CompareNames)
	return silent
}
