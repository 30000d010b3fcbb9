package pages

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/crm/view/lists"
	"systole/resources/servers"
	"systole/resources/visit"
)

// This file keeps the list of pages, and works out what each answer means.

const (
	// A wrong answer counts after maxTries in a row, so that neither a restart of the application nor a queue that overflows now
	// and then does. It counts at once if it took as long as they would.
	maxTries   = 3
	retryPause = 750 * time.Millisecond
	// outageAfter is how long a page must fail to be an outage.
	outageAfter = 10 * time.Second
)

// page is a [Page] with its results.
type page struct {
	Page
	url   string
	port  readiness.Observation // on the holder
	added time.Time
	// hasWorked and nameHasMatched repeat [History.Worked].
	hasWorked, nameHasMatched bool
	// lackingOn are the standbys that do not have its site.
	lackingOn []string
	on        map[string]check // by node
}

// check is one page on one machine. The zero value has never been requested.
type check struct {
	outcome outcome      // of the last answer that counts
	result  visit.Result // that answer
	// asked and answered are the times of the last question that has ended. pending is when the open one was sent; zero if none is.
	asked, answered, pending time.Time
	// lastTry is the outcome of the last answer, even if that does not count yet.
	lastTry outcome
	// failures is the number of wrong answers in a row, the first of which was asked for at failingSince.
	failures     int
	failingSince time.Time
	// servedSince is when the current run of good answers began. hasServed stays true after it has ended.
	servedSince time.Time
	hasServed   bool
}

// outcome is what an answer means. From declined on, the client has not got the page.
type outcome uint8

const (
	unknown     outcome = iota
	served              // the client has got the page
	busy                // the server attends to other clients
	declined            // a living server has turned the client away, as its owner may have told it to
	unavailable         // a 503 that the owner or the application has chosen, but that does not say when it will end
	ambiguous           // either an accident, or intended by the owner; only the configuration can tell
	broken              // nobody configures this on purpose
)

func (o outcome) isWrong() bool { return o >= declined }

// isRetrying reports whether the last answer was wrong, but does not count yet.
func (c check) isRetrying() bool { return c.failures > 0 && !c.outcome.isWrong() }

// hasLasted reports whether the page has failed for long enough to be an outage.
func (c check) hasLasted() bool {
	return c.outcome.isWrong() && c.failures > 1 && c.asked.Sub(c.failingSince) >= outageAfter
}

// plan updates the list of pages from the ports and the sites, and keeps the results of those that remain.
func (w *Watch) plan(now time.Time) {
	sites := w.past.sitesFor(w.address.Node)
	for _, s := range slices.Clone(sites) {
		for _, alias := range lists.Filter(s.Aliases, func(name string) bool { return slices.Contains(w.redirectTargets, name) }) {
			sites = append(sites, Site{Name: alias, Listens: s.Listens})
		}
	}
	old, worked := map[visit.Request]*page{}, map[string]bool{}
	for _, p := range w.pages {
		old[p.Request] = p
	}
	for _, entry := range w.past.Worked {
		worked[entry] = true
	}
	w.pages = nil
	var ports []readiness.Port
	var requested []Page
	for _, port := range w.survey.Ports {
		ports = append(ports, port.Port)
		for _, wanted := range At(w.address, port.Port, sites) {
			p := cmp.Or(old[wanted.Request], &page{url: wanted.URL(w.address.IP()), added: now, on: map[string]check{}})
			p.Page, p.port, p.hasWorked, p.nameHasMatched = wanted, port, worked[p.url], worked[p.url+byName]
			w.pages, requested = append(w.pages, p), append(requested, wanted)
		}
	}
	w.findLackingSites()
	w.leftOut = CountLeftOut(w.address, ports, w.offer.Sites, requested)
	w.hasPatterns = slices.ContainsFunc(sitesAtPorts(w.address, ports, w.offer.Sites), func(s Site) bool { return s.IsPattern })
}

// findBoundPorts returns the ports at which a standby's own address leads to other sites than the virtual IP does.
func (w *Watch) findBoundPorts(s StandbySurvey) (ports []uint16) {
	sites, own := w.offer.Sites, w.survey.Own // if the standby's are not known, they are taken to be like the holder's
	if s.Offer != nil {
		sites, own = s.Offer.Sites, s.Own
	}
	for _, o := range s.Ports {
		if DiffersByAddress(sites, w.address.IP(), own, o.Number) {
			ports = append(ports, o.Number)
		}
	}
	return ports
}

// forget drops the results of a machine.
func (w *Watch) forget(node string) {
	for _, p := range w.pages {
		delete(p.on, node)
	}
}

func (a Answer) apply(w *Watch, now time.Time) {
	w.open[a.Node]--
	m, i := w.machine(a.Node), slices.IndexFunc(w.pages, func(p *page) bool { return p.Request == a.Request })
	if m == nil || i < 0 || !w.pages[i].on[a.Node].pending.Equal(a.sent) { // its page or its machine has been forgotten
		return
	}
	p, isHolder := w.pages[i], m == w.holder
	before := p.on[a.Node]
	c := before
	c.pending, c.asked, c.answered, m.hasUpdate = time.Time{}, a.sent, now, true
	if a.Result == nil {
		p.on[a.Node] = check{asked: a.sent, answered: now, hasServed: c.hasServed}
		if a.Error != "" {
			m.err = a.Error
			w.forget(a.Node)
		}
		return
	}
	r := *a.Result
	if server, _ := servers.Lookup(p.port.Program); r.Status == 503 && r.Busy && !server.Says503ForDeadBackend {
		r.Busy, r.Fault = false, "HTTP status 503" // it has no queue that could overflow, so the answer was only slow
	}
	if isTooMany := r.Status == 429 || r.Status == 503 && w.offer.LimitsRate; isTooMany {
		m.slowUntil = now.Add(calmPeriod)
	}
	c.record(w.outcomeOf(now, p, m, r), r)
	p.on[a.Node] = c
	w.learn(now, p, m, c)

	if hasTurned := c.outcome.isWrong() != before.outcome.isWrong(); hasTurned && p.hasWorked {
		w.wantsSurvey = w.wantsSurvey || before.outcome != unknown
		if isHolder && c.outcome.isWrong() && now.Sub(m.sweepBegan) > w.interval() { // a decision needs the other pages too
			for _, each := range w.machines() {
				each.sweepBegan = now
			}
		}
	}
}

// record adds an answer, whose times are set already.
func (c *check) record(o outcome, r visit.Result) {
	c.lastTry = o
	isSilent := o == busy && r.Status == 0
	switch {
	case isSilent && c.hasLasted(): // a server that is busy with failing has not recovered
	case o.isWrong():
		if c.failures++; c.failures == 1 {
			c.failingSince, c.servedSince = c.asked, time.Time{}
		}
		if c.failures >= maxTries || c.answered.Sub(c.asked) >= maxTries*retryPause || c.outcome.isWrong() {
			c.outcome, c.result = o, r
		}
	default:
		c.outcome, c.result, c.failures = o, r, 0
		if o == served && c.servedSince.IsZero() {
			c.servedSince, c.hasServed = c.answered, true
		}
	}
}

// outcomeOf interprets an answer. The first case that matches decides.
func (w *Watch) outcomeOf(now time.Time, p *page, m *machine, r visit.Result) outcome {
	meaning := visit.MeaningOf(r.Status, r.RetryAfter)
	server, _ := servers.Lookup(p.port.Program)
	isAtPort := func(s Site) bool { return s.isAt(w.address.IP(), p.Port) }
	portHasLeftConfiguration := p.port.Server == servers.Web && w.offer.Sites != nil && !slices.ContainsFunc(w.offer.Sites, isAtPort)
	switch {
	case r.Busy, meaning == visit.Unavailable && r.Crowded && w.offer.LimitsRate:
		return busy
	case meaning == visit.Declined:
		return declined
	case meaning == visit.Unavailable && server.Says503ForDeadBackend && !r.FromApplication:
		return ambiguous
	case meaning == visit.Unavailable:
		return unavailable
	case w.certificateFault(now, p, r.Certificate) != "", m == w.holder && w.isCutOff:
		return broken
	case r.Fault == "":
		return served
	case p.Protocol == visit.Handshake: // what goes wrong there is for the monitor to report
		return unknown
	case r.HungUp, r.Status == 0 && portHasLeftConfiguration:
		return ambiguous
	}
	return broken
}

// certificateFault says why clients reject a certificate that they used to accept; "" if they do not.
func (w *Watch) certificateFault(now time.Time, p *page, c *visit.Certificate) string {
	switch {
	case c == nil:
		return ""
	case p.hasWorked && w.getsClientsCertificate(p) && !isValidAt(now, c):
		return "has a certificate that has expired or is not valid yet"
	case p.nameHasMatched && !c.Covers(p.Name):
		return "has a certificate that is not for " + p.Name
	}
	return ""
}

// getsClientsCertificate reports whether a page gets the same certificate as the clients. Without a host name, that is certain
// only if the server has just one.
func (w *Watch) getsClientsCertificate(p *page) bool {
	return p.Name != "" || len(w.offer.Certificates) == 1
}

func isValidAt(now time.Time, c *visit.Certificate) bool {
	return readiness.Validity{From: c.NotBefore, Till: c.NotAfter}.IsValidAt(now)
}

// learn adds a good answer to the history, and follows a redirect to an alias.
func (w *Watch) learn(now time.Time, p *page, m *machine, c check) {
	certificate := c.result.Certificate
	if c.failures > 0 || c.outcome != served || p.reachesOtherSite(m) {
		return
	}
	if isRejected := certificate != nil && p.Name != "" && !isValidAt(now, certificate); !p.hasWorked && !isRejected {
		p.hasWorked = true
		w.past.addWorked(p.url)
	}
	if !p.nameHasMatched && certificate != nil && certificate.Covers(p.Name) {
		p.nameHasMatched = true
		w.past.addWorked(p.url + byName)
	}
	if m != w.holder {
		return
	}
	w.past.Tried = slices.DeleteFunc(w.past.Tried, func(url string) bool { return url == p.url })
	if to := c.result.RedirectsTo; to != "" && !slices.Contains(w.redirectTargets, to) && hasSite(w.offer.Sites, to) {
		w.redirectTargets = append(w.redirectTargets, to)
		w.plan(now)
	}
}

// findLackingSites notes the pages whose sites the standbys lack, so that their default sites would answer instead.
func (w *Watch) findLackingSites() {
	for _, p := range w.pages {
		isIt := func(s Site) bool { return s.hasName(p.Name) && s.isAt(w.address.IP(), p.Port) && !s.FromCertificate }
		p.lackingOn = nil
		for _, m := range w.standbys {
			there := m.survey.Offer
			if there != nil && p.Name != "" && !slices.ContainsFunc(there.Sites, isIt) && slices.ContainsFunc(w.offer.Sites, isIt) {
				p.lackingOn = append(p.lackingOn, m.Node)
			}
		}
	}
}

func (p *page) reachesOtherSite(m *machine) bool { return slices.Contains(p.lackingOn, m.Node) }

// access is whether a page can be requested on a machine.
type access uint8

const (
	absent access = iota // its server does not run there, or its port is shut
	hidden               // its server runs there, but would show the site only at the virtual IP
	open
)

func (w *Watch) accessTo(p *page, m *machine) access {
	if m.err != "" || w.address.SkipReason() != "" {
		return absent
	}
	o := p.port
	onlyProberReachesIt := o.Forwarded && !o.Listens // a director forwards the port, and nothing listens here
	if m == w.holder {
		// A port that a firewall has shut is no reason to move: a rule for this address may shut it on the standby too.
		isReached := o.Remote.Outcome == readiness.Accepted || o.Clients || o.Local.Outcome == readiness.Accepted || o.Local.Outcome == readiness.Refused
		if !isReached || onlyProberReachesIt && w.address.Prober == "" {
			return absent
		}
		return open
	}
	i := slices.IndexFunc(m.survey.Ports, func(there readiness.StandbyObservation) bool { return there.Number == p.Port && !there.UDP })
	if !m.Warm || onlyProberReachesIt || i < 0 || !m.survey.Ports[i].CoversAddress {
		return absent
	}
	if !m.survey.Ports[i].CoversOwn || slices.Contains(m.boundPorts, p.Port) {
		return hidden
	}
	return open
}

// outcomeOn returns what clients get for a page on a machine.
func (w *Watch) outcomeOn(p *page, m *machine) outcome {
	c := p.on[m.Node]
	switch {
	case w.accessTo(p, m) != open, c.outcome == busy && !p.hasWorked, c.outcome == served && p.reachesOtherSite(m):
		return unknown
	case c.outcome == served && c.result.Status == 401 && m == w.holder:
		// A request for a password is how some sites always answer. It closes the site only if another machine shows the page.
		showsPage := func(other *machine) bool {
			return p.on[other.Node].result.Status/100 == 2 && w.outcomeOn(p, other) == served
		}
		if slices.ContainsFunc(w.standbys, showsPage) {
			return declined
		}
	}
	return c.outcome
}

// statesOn returns the states of the pages on a machine, for [readiness.ComparePages]. It leaves out a page that fails on the
// holder while its server may still be starting.
func (w *Watch) statesOn(now time.Time, m *machine) readiness.PageStates {
	states := make(readiness.PageStates, len(w.pages))
	for _, p := range w.pages {
		switch o := w.outcomeOn(p, m); {
		case o == unknown, !p.hasWorked:
		case !o.isWrong():
			states[p.url] = readiness.PageServed
		case m == w.holder && !p.on[m.Node].hasServed && now.Sub(w.arrived) < warmUp:
		case o == broken:
			states[p.url] = readiness.PageFailed
		default:
			states[p.url] = readiness.PageDeclined
		}
	}
	return states
}
