// Package pages decides which pages to request at a virtual IP, what their answers mean, and whether the address moves.
//
// A [Watch] is a state machine for one address. [Watch.Step] takes an observation, and returns requests, findings and marks.
// It does no I/O and reads no clock: crm/service/standby drives it in the daemon, and integration/sim in virtual time.
// DESIGN.md has the rules and their reasons.
//
// The terms:
//
//   - The holder is the node that has the address, and runs the Watch. A standby could take the address over.
//   - A page is a request that clients send: usually for a web page, but also a login or a TLS handshake.
//   - A survey is all that is found out without a request: the ports, the configuration and the route.
//   - A sweep asks one machine for all pages at once. At other times the pages take turns.
//   - A mark is the node attribute with which a location rule keeps the address away from a node.
package pages

import (
	"net/netip"
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/resources/visit"
)

// Event is an observation: an [Address] that has changed, or one of the types below. A nil Event only lets time pass.
type Event interface{ apply(w *Watch, now time.Time) }

// Demand asks for fresh findings. The driver follows it with a [Survey], and a [StandbySurvey] of each standby.
type Demand struct {
	// ByUser is true if a fault is to be reported even while the server may still be starting.
	ByUser bool
}

// Survey describes the holder.
type Survey struct {
	// Error says why the ports could not be tried. If it is set, the other fields are empty.
	Error string
	Ports []readiness.Observation
	// Offer is nil if the configuration could not be read.
	Offer *Offer
	// Own is the machine's own address in the network of the virtual IP.
	Own netip.Addr
	// HasRoute is true if it has a default route with a router that answers. RoutesMayChange is true if a resource manages routes.
	HasRoute, RoutesMayChange bool
	// HasClients is true if it was seen to answer another host. That is needed only to refute a [readiness.Host] fault.
	HasClients bool
}

// StandbySurvey describes a standby. Its fields mean what those of a [Survey] do.
type StandbySurvey struct {
	Node, Error string
	Ports       []readiness.StandbyObservation
	Offer       *Offer
	Own         netip.Addr
	HasRoute    bool
	// Unsynced is valid if the standby's LVS director gets nothing that the holder's sends to this multicast group.
	Unsynced netip.AddrPort
}

// Question is a request for the driver to send. It must be answered with exactly one [Answer].
type Question struct {
	visit.Request
	// Node is the machine whose server is asked. Sender is the node that connects.
	Node, Sender string
	// ToOwnAddress is true if it goes to the sender's own address instead of the virtual IP.
	ToOwnAddress bool
	sent         time.Time
}

// Answer is the outcome of a [Question].
type Answer struct {
	Question
	// Result is nil if the request could not be sent. Error is set if that is because its sender does not respond.
	Result *visit.Result
	Error  string
}

// Comparison says whether a standby runs with the same configuration as the holder.
type Comparison struct {
	Node   string
	IsSame bool
}

// Effects are what the driver must do after a step.
type Effects struct {
	Questions []Question
	// CompareWith are the standbys for which a [Comparison] is wanted.
	CompareWith []string
	// WantsSurvey is true if the surveys may be out of date, as when a page has begun to fail.
	WantsSurvey bool
	Findings    []readiness.Finding
	// Marks says whether each node is to be marked. A node that is left out stays as it is. The standbys must get the
	// [Watch.History] first, and the holder's mark is set last, because it moves the address.
	Marks map[string]bool
	// IsSettled is true once every [Demand] has been met.
	IsSettled bool
	// WakeAt is when the next step is due, if no event comes earlier.
	WakeAt time.Time
}

// Watch is the state of the checks of one address on its holder. Make it with [New] when the address arrives.
type Watch struct {
	address Address
	past    History
	arrived time.Time
	pages   []*page
	// leftOut is the number of sites without a page. hasPatterns is true if one of them has only wildcards as names.
	leftOut     int
	hasPatterns bool

	holder   *machine
	standbys []*machine
	// open counts the unanswered questions by node. It includes those whose page or machine has been forgotten since.
	open map[string]int

	survey Survey // the holder's last one that had no error
	offer  Offer  // the last one that could be read
	host   readiness.Host
	// routeLostSince is zero unless the route is lacking and no client is seen. isCutOff is true once that has lasted.
	routeLostSince time.Time
	isCutOff       bool
	// redirectTargets are the aliases to which a page sends its clients. They are requested too.
	redirectTargets []string

	phase     phase
	isOutage  bool // clients were unserved at the last finding, perhaps before the daemon was reloaded
	userWaits bool // for the current sweep
	// recheckBegan is when the last sweep before a move began.
	recheckBegan time.Time
	// leavingFor are the standbys for which the holder has marked itself.
	leavingFor  []string
	wantsSurvey bool
}

// phase is how the servers have done since the address arrived.
type phase uint8

const (
	starting        phase = iota // no result yet
	failingToStart               // there has been a fault, but the server may not have been up
	hasServedBefore              // all has been well at some time
)

// machine is the holder or a standby.
type machine struct {
	readiness.Standby
	survey StandbySurvey // zero for the holder
	// boundPorts are those at which a standby would show its sites only at the virtual IP.
	boundPorts []uint16
	// err says why the machine cannot be asked, until its next survey.
	err string
	// awaitsSurvey and awaitsSweep are true while a demand is open. Good findings are withheld meanwhile.
	awaitsSurvey, awaitsSweep bool
	// All pages that were last requested before sweepBegan are due. A demand stops waiting for their turns at sweepEnds.
	sweepBegan, sweepEnds time.Time
	lastAsked             time.Time
	// slowUntil is how long the machine gets few requests, because it has turned one away as too many.
	slowUntil time.Time
	// sameSince is when its configuration was first found to equal the holder's; zero if it differs, or is not known.
	sameSince, lastCompared time.Time
	// hasUpdate is true if something has been observed since its last finding, which was reported.
	hasUpdate bool
	reported  string
}

// New returns the Watch of an address that has arrived. isOutage is true if its outage was being reported before a reload.
func New(now time.Time, a Address, past History, isOutage bool) *Watch {
	w := &Watch{past: past.Clone(), arrived: now, open: map[string]int{}, isOutage: isOutage}
	a.apply(w, now)
	return w
}

// Step applies an event, and returns what is to be done.
func (w *Watch) Step(now time.Time, e Event) Effects {
	if e != nil {
		e.apply(w, now)
	}
	out := Effects{IsSettled: true}
	for _, m := range w.machines() {
		m.awaitsSweep = m.awaitsSweep && (m.awaitsSurvey || !w.hasSwept(now, m))
		out.IsSettled = out.IsSettled && (!m.awaitsSweep || w.address.SkipReason() != "")
	}
	out.Findings = w.findings(now)
	out.CompareWith = w.dueComparisons(now)
	out.Marks = w.steer(now)
	out.Questions, out.WakeAt = w.ask(now)
	out.WantsSurvey, w.wantsSurvey = w.wantsSurvey, false
	w.userWaits = w.userWaits && !out.IsSettled
	return out
}

// History returns what has been learned so far.
func (w *Watch) History() History { return w.past.Clone() }

// machines returns the standbys and the holder.
func (w *Watch) machines() []*machine { return append(slices.Clip(w.standbys), w.holder) }

// machine finds a machine by its name. It returns nil if that node is neither the holder nor a standby now.
func (w *Watch) machine(node string) *machine {
	for _, m := range w.machines() {
		if m != nil && m.Node == node {
			return m
		}
	}
	return nil
}

func (a Address) apply(w *Watch, now time.Time) {
	// What was seen before a resource behind the address has stopped or started says nothing about the new servers.
	isInterrupted := a.SkipReason() != w.address.SkipReason()
	keptOrNew := func(s readiness.Standby) *machine {
		if m := w.machine(s.Node); m != nil && m.Standby == s && !isInterrupted {
			return m
		}
		w.forget(s.Node)
		m := &machine{Standby: s, err: "it has not been checked yet"}
		m.demand(now)
		return m
	}
	var standbys []*machine
	for _, s := range a.Standbys {
		standbys = append(standbys, keptOrNew(s))
	}
	w.holder, w.standbys = keptOrNew(readiness.Standby{Node: a.Node}), standbys
	w.address, w.wantsSurvey = a, true
	w.plan(now)
}

func (d Demand) apply(w *Watch, now time.Time) {
	w.userWaits = w.userWaits || d.ByUser
	for _, m := range w.machines() {
		m.demand(now)
	}
}

func (m *machine) demand(now time.Time) {
	m.awaitsSurvey, m.awaitsSweep, m.sweepBegan = true, true, now
}

// surveyed notes a survey. It may have added pages, so the time for a demanded sweep counts from here.
func (m *machine) surveyed(now time.Time, err string) {
	if m.awaitsSurvey {
		m.sweepEnds = now.Add(sweepTime)
	}
	m.awaitsSurvey, m.err, m.hasUpdate = false, err, true
}

func (s Survey) apply(w *Watch, now time.Time) {
	if w.holder.surveyed(now, s.Error); s.Error != "" {
		for _, m := range w.standbys { // they are not surveyed either
			m.surveyed(now, s.Error)
		}
		return
	}
	w.survey = s
	if s.Offer != nil {
		w.wantsSurvey = w.wantsSurvey || w.offer.Sites != nil && len(s.Offer.Sites) != len(w.offer.Sites) // the standbys may follow
		w.offer = *s.Offer
		w.past.setSites(w.address.Node, s.Offer.Sites)
	}
	w.updateHost(now)
	w.plan(now)
}

// updateHost works out the faults of the holder that no request would show.
func (w *Watch) updateHost(now time.Time) {
	s, standbyHasRoute := w.survey, slices.ContainsFunc(w.standbys, func(m *machine) bool { return m.survey.HasRoute })
	w.past.Routed = w.past.Routed || s.HasRoute || standbyHasRoute
	if w.address.Prober != "" { // another node probes this one, and would find a closed port itself
		w.past.setClosed(w.address.Node, "")
	}
	answersClients := slices.ContainsFunc(s.Ports, func(o readiness.Observation) bool { return o.Listens || !o.AnswersBypass })
	w.host = readiness.Host{
		LacksRoute:      !s.HasRoute && w.past.Routed && answersClients && !s.RoutesMayChange,
		StandbyHasRoute: standbyHasRoute, ClosedPorts: w.past.Closed[w.address.Node], HasClients: s.HasClients,
	}
	if w.host.LacksRoute && s.HasClients && w.address.Standbys != nil && !standbyHasRoute {
		w.past.Routed = false // no node has a route, and clients are served all the same: it was removed on purpose
	}
	switch {
	case !w.host.LacksRoute || s.HasClients:
		w.routeLostSince, w.isCutOff = time.Time{}, false
	case w.routeLostSince.IsZero():
		w.routeLostSince = now
	case !w.isCutOff && now.Sub(w.routeLostSince) >= outageAfter/2:
		w.isCutOff, w.holder.sweepBegan = true, now
	}
}

func (s StandbySurvey) apply(w *Watch, now time.Time) {
	m := w.machine(s.Node)
	if m == nil {
		return
	}
	m.survey, m.boundPorts = s, w.findBoundPorts(s)
	if m.surveyed(now, s.Error); s.Error != "" {
		w.forget(s.Node)
		return
	}
	if s.Offer != nil {
		w.past.dropSites(s.Node, func(site Site) bool { return !hasSite(s.Offer.Sites, site.Name) })
	}
	w.plan(now)
	if f := w.address.JudgeStandby(m.Standby, s.Ports); f.Verdict.Concludes() {
		isClosed := f.Verdict == readiness.Faulty && slices.ContainsFunc(s.Ports, readiness.StandbyObservation.IsClosed)
		if !isClosed {
			f.Detail = ""
		}
		w.past.setClosed(s.Node, f.Detail)
	}
}

func (c Comparison) apply(w *Watch, now time.Time) {
	switch m := w.machine(c.Node); {
	case m == nil:
	case !c.IsSame:
		m.sameSince = time.Time{}
	case m.sameSince.IsZero():
		m.sameSince = now
	}
}
