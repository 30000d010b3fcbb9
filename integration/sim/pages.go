package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/control/pair"
	"systole/crm/readiness/pages"
	"systole/integration/atrest"
	"systole/integration/sim/fabric"
)

// This file runs the page check on a cluster with the address of "crm template vip", and draws what happens to its sites.
// pagerules.go has what must hold meanwhile.

// pageRun is one seed. One goroutine draws the events, drives the watcher and checks the rules.
type pageRun struct {
	*cluster
	web       *webServers
	watcher   *pageWatcher             // nil while no machine watches
	histories map[string]pages.History // on each machine's disk
	latency   *rand.Rand               // apart from the events, so that those do not depend on how many requests are sent
	beside    sync.WaitGroup
	pageRecord
}

// pagePace is the longest time between two checks of the rules.
const pagePace = 100 * time.Millisecond

// runPages simulates one seed for Options.Time. Three of four seeds are pairs.
func runPages(o Options) Report {
	o.Nodes, o.mode = 2, &mode{takeover: pair.Addresses, tieBreaker: true}
	if o.Seed%4 == 0 {
		o.Nodes, o.mode = 3, &mode{}
	}
	o.Links, o.swapped, o.deadlines = 1, o.Seed%2 == 0, &deadlines{rideOut: defaultRideOut, unfenced: true}
	o.story = func(*cluster, context.Context) {}                               // no auxiliaries
	o.timing = func(t *lease.Timing) { *t, _ = lease.Derive(3 * time.Second) } // fewer beats save processor time
	r := &pageRun{cluster: newCluster(o), histories: map[string]pages.History{}}
	r.web, r.pace, r.services = drawWebServers(r.cluster), pagePace, []service{{id: "vip"}}
	r.latency = rand.New(rand.NewPCG(o.Seed, 0x9a6e))
	r.net.SetFaults(fabric.Faults{Delay: 2 * time.Millisecond})
	r.trace.add("", "%v", r.web)

	ctx, cancel := context.WithCancel(context.Background())
	r.assemble(ctx, r.pagesCIB())
	r.beside.Go(func() { r.watch(ctx) })
	r.beside.Go(func() { r.revive(ctx) })
	r.live(ctx, 30*time.Second) // every page works once
	faults := 0
	for end := time.Now().Add(o.Time); time.Now().Before(end) && !r.failed(); faults++ {
		e := draw(r.cluster, pageEvents)
		r.world.note(e.name)
		e.happen(r, e.name)
		r.live(ctx, time.Duration(r.rng.Int64N(int64(draw(r.cluster, []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute})))))
	}
	cancel()
	r.beside.Wait()
	r.close()
	report := r.report(o.Nodes, faults)
	report.Mode = r.web.String()
	return report
}

// pagesCIB returns an address in front of a cloned server, with the rule that reads the marks.
func (c *cluster) pagesCIB() *cib.CIB {
	return c.cibWith(primitive("vip", address, "10.0.0.1", "5s", "requires=quorum "+atrest.SingleMeta)+serversClone("5s"),
		besideServers("vip")+`<rsc_location id="vip-by-page" rsc="vip"><rule id="by-page" score="10000" boolean-op="or">`+
			`<expression id="unmarked" attribute="vip-page" operation="not_defined"/>`+
			`<expression id="not-failing" attribute="vip-page" operation="ne" value="fail"/></rule></rsc_location>`, "")
}

// live lets time pass.
func (r *pageRun) live(ctx context.Context, span time.Duration) {
	var checked time.Time
	for end := time.Now().Add(span); time.Now().Before(end) && !r.failed(); {
		if time.Since(checked) >= pagePace {
			checked = time.Now()
			r.followAddress()
			r.checkPageRules()
		}
		pause := time.Until(checked.Add(pagePace))
		if r.watcher != nil && !r.watcher.advance(ctx) {
			r.watcher = nil
		}
		if r.watcher != nil {
			pause = min(pause, time.Until(r.watcher.nextAt()))
		}
		time.Sleep(max(pause, time.Millisecond))
	}
}

// followAddress notices a move, and starts a watcher once the holder's CIB shows the address there.
func (r *pageRun) followAddress() {
	on := r.world.where("vip")
	if len(on) != 1 {
		return
	}
	if from := r.web.holder; from != on[0] {
		if from != "" && r.isOn(from) {
			r.checkMove(from, on[0])
		}
		r.web.holder, r.web.arrived, r.disturbed = on[0], time.Now(), time.Now()
	}
	if d := r.machines[on[0]].up(); r.watcher == nil && d != nil {
		if a := addressIn(d.CIB()); a.Node == on[0] {
			r.watcher = r.newWatcher(a, false)
		}
	}
}

func (r *pageRun) isOn(node string) bool { return r.machines[node].up() != nil }

// pageEvents are what may happen. A repair is listed several times, so that the faults do not pile up.
var pageEvents = []struct {
	name   string
	happen func(r *pageRun, name string)
}{
	{"an application dies", func(r *pageRun, _ string) { r.setApp(appDead) }},
	{"an application dies", func(r *pageRun, _ string) { r.setApp(appDead) }},
	{"an application hangs", func(r *pageRun, _ string) { r.setApp(appHangs) }},
	{"the applications return", (*pageRun).repairApps},
	{"the applications return", (*pageRun).repairApps},
	{"the applications return", (*pageRun).repairApps},
	{"a site breaks for good", (*pageRun).ruinSite},
	{"the owner closes a site", (*pageRun).closeSite},
	{"the owner opens the sites", (*pageRun).openSites},
	{"a rush", (*pageRun).rush},
	{"a fault follows the address", (*pageRun).overload},
	{"a standby dies and returns", (*pageRun).cutStandby},
	{"the daemon is reloaded", (*pageRun).reload},
	{"fresh findings are demanded", (*pageRun).demandFindings},
}

// record adds an event to the trace. The times that the rules allow count from the last one.
func (r *pageRun) record(node, format string, args ...any) {
	r.trace.add(node, "event: "+format, args...)
	r.disturbed = time.Now()
}

// someNodes draws the holder, any one machine, or all.
func (r *pageRun) someNodes() []string {
	return draw(r.cluster, [][]string{{r.web.holder}, {draw(r.cluster, r.names())}, {draw(r.cluster, r.names())}, r.names()})
}

func (r *pageRun) setApp(state appState) {
	app := draw(r.cluster, r.web.appOf)
	for _, node := range r.someNodes() {
		r.record(node, "the application of site%d %s", app, state)
		r.web.apps[onNode{node, app}] = state
	}
}

func (r *pageRun) repairApps(name string) {
	for _, node := range r.someNodes() {
		r.record(node, "%s", name)
		for _, app := range r.web.appOf {
			delete(r.web.apps, onNode{node, app})
		}
	}
}

// ruinSite spares the first site, so that something is left to watch.
func (r *pageRun) ruinSite(string) {
	if site := r.rng.IntN(len(r.web.names)); site > 0 {
		r.record("", "site%d breaks for good", site)
		r.web.ruined[site] = true
	}
}

func (r *pageRun) closeSite(string) {
	site, closure := r.rng.IntN(len(r.web.names)), draw(r.cluster, closures)
	node := r.someNodes()[0]
	r.record(node, "the owner closes site%d with status %d, Retry-After %v", site, closure.Status, closure.RetryAfter)
	r.web.closed[onNode{node, site}] = closure
}

func (r *pageRun) openSites(name string) {
	r.record("", "%s", name)
	clear(r.web.closed)
}

// rush happens in only a third of the seeds, because the check is slow for ten minutes afterwards.
func (r *pageRun) rush(name string) {
	if r.opts.Seed%3 == 0 {
		r.web.rushEnds = time.Now().Add(time.Duration(5+r.rng.IntN(150)) * time.Second)
		r.record("", "%s for %v", name, time.Until(r.web.rushEnds))
	}
}

func (r *pageRun) overload(string) {
	r.web.overloaded, r.web.overloadEnds = draw(r.cluster, r.web.appOf), time.Now().Add(time.Duration(10+r.rng.IntN(200))*time.Second)
	r.record("", "the application of site%d fails wherever the clients are, for %v", r.web.overloaded, time.Until(r.web.overloadEnds))
}

// cutStandby takes one machine at a time, so that three keep their quorum.
func (r *pageRun) cutStandby(name string) {
	m := r.machines[draw(r.cluster, r.names())]
	isOff := func(node string) bool { return !r.isOn(node) }
	if m.name == r.web.holder || slices.ContainsFunc(r.names(), isOff) || r.watcher == nil || len(r.watcher.address.Standbys) < len(r.names())-1 {
		return
	}
	away := time.Duration(5+r.rng.IntN(60)) * time.Second
	r.record(m.name, "%s after %v", name, away)
	m.powerOff()
	m.comeBack(time.Now().Add(away))
}

// reload replaces the Watch with one that knows only the saved history, and whether an outage was being reported.
func (r *pageRun) reload(name string) {
	if w := r.watcher; w != nil {
		r.record(w.node, "%s", name)
		r.watcher = r.newWatcher(w.address, w.reportsOutage())
	}
}

func (r *pageRun) demandFindings(name string) {
	if w := r.watcher; w != nil {
		r.trace.add(w.node, "%s", name)
		w.demand()
	}
}
