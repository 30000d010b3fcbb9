package pages

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/view/lists"
	"systole/resources/plaintext"
	"systole/resources/visit"
)

// This file reports what the pages show. Package readiness judges the ports, and its findings are completed here.

const (
	// warmUp is how long a server may take to answer after its address has arrived.
	warmUp = 20 * time.Second
	// maxNamed is how many pages a finding names.
	maxNamed = 3
)

// findings returns the findings about the machines of which something new is known. While a demand is open, it returns only the
// faulty ones: after a reload, a mere warning would close the outage that the pages are about to show again.
func (w *Watch) findings(now time.Time) (all []readiness.Finding) {
	if w.address.SkipReason() != "" || !slices.ContainsFunc(w.machines(), func(m *machine) bool { return m.hasUpdate }) {
		return nil
	}
	holder, openStandby := w.holder, ""
	add := func(m *machine, f readiness.Finding) {
		if m.awaitsSurvey || f.Verdict != readiness.Faulty && m.awaitsSweep {
			m.hasUpdate = true // for when the demand has been met
		} else if text := fmt.Sprint(f.Verdict, f.Detail); m.hasUpdate || text != m.reported {
			m.hasUpdate, m.reported = false, text
			all = append(all, f)
		}
	}
	for _, m := range w.standbys {
		f := w.judgeStandby(now, m)
		if add(m, f); f.Verdict == readiness.Passed {
			openStandby = cmp.Or(openStandby, m.Node)
		}
	}
	switch {
	case holder.awaitsSurvey:
	case holder.err != "":
		f := readiness.Finding{Key: readiness.Key{Check: readiness.Reachable, Resource: w.address.Resource}, Node: holder.Node}
		add(holder, f.With(readiness.Unanswered, holder.err))
	default:
		if f := w.judgeCertificates(now); holder.hasUpdate && (!holder.awaitsSweep || f.Verdict == readiness.Faulty) {
			all = append(all, f)
		}
		add(holder, w.allowForStart(now, w.address.JudgeHost(w.judgeHolder(now, openStandby), w.host)))
	}
	return all
}

// allowForStart holds a fault back while the server may still be starting, and notes the outage in the history.
func (w *Watch) allowForStart(now time.Time, f readiness.Finding) readiness.Finding {
	_, isFault := f.Problem()
	if !isFault && w.holder.awaitsSweep || f.Verdict == readiness.Unanswered {
		return f
	}
	// A service that fails may restart or move again and again. Its outage gets one warm-up in all.
	isLongOutage := w.past.unservedFor(now) >= warmUp
	mayBeStarting := now.Sub(w.arrived) < warmUp && !isLongOutage && !w.userWaits
	w.past.noteResult(now, f.Verdict != readiness.Faulty && w.failingPages() == nil)
	w.isOutage = w.isOutage && isFault
	switch {
	case f.Verdict == readiness.Passed, f.Verdict == readiness.Noted:
		w.phase = hasServedBefore
	case !isFault, w.phase == hasServedBefore, f.Confirmed:
	case mayBeStarting:
		w.phase = failingToStart
		return f.With(readiness.Unanswered, "its server may still be starting: "+f.Detail)
	case w.phase == failingToStart, isLongOutage: // the fault has lasted for the whole warm-up
		f.Confirmed = true
	}
	return f
}

// pagesWith returns the pages that have worked before, and for which the holder's outcome matches.
func (w *Watch) pagesWith(matches func(outcome) bool) []*page {
	return lists.Filter(w.pages, func(p *page) bool { return p.hasWorked && matches(w.outcomeOn(p, w.holder)) })
}

// failingPages returns the pages whose failure would be an outage. A bad certificate and a lost route have their own findings.
func (w *Watch) failingPages() []*page {
	return lists.Filter(w.pagesWith(func(o outcome) bool { return o > declined }), func(p *page) bool { return w.faultOf(p) != "" })
}

// faultOf returns the fault in the holder's last answer.
func (w *Watch) faultOf(p *page) string { return p.on[w.address.Node].result.Fault }

// judgeHolder returns the [readiness.Reachable] finding. The first case that matches decides.
func (w *Watch) judgeHolder(now time.Time, openStandby string) readiness.Finding {
	f := w.address.Judge(w.survey.Ports, openStandby)
	if now.Sub(w.arrived) < warmUp && w.phase != hasServedBefore { // a port may still open
		maps.DeleteFunc(f.Pages, func(_ string, state readiness.PageState) bool { return state != readiness.PageServed })
	}
	maps.Copy(f.Pages, w.statesOn(now, w.holder))
	failing, changed := w.failingPages(), w.pagesWith(func(o outcome) bool { return o == declined })
	portsAreOpen := f.Verdict == readiness.Passed || f.Verdict == readiness.Noted
	switch {
	case f.Verdict == readiness.Faulty, f.Verdict == readiness.Misaddressed:
		return f
	case failing != nil:
		return w.reportFailing(now, f, failing)
	case changed != nil && f.Verdict != readiness.Unreached:
		return w.reportChanged(f, changed)
	case !portsAreOpen:
		return f
	case !w.provesService() && slices.ContainsFunc(w.pages, w.awaitsAnswer):
		return f.With(readiness.Unanswered, "its server has not answered yet")
	case !w.provesService():
		f.PortIsOpen = true
		return f.With(readiness.NotChecked, f.Detail+", but "+w.whyUnproven())
	}
	if notes := w.notes(); notes != nil {
		return f.With(readiness.Noted, f.Detail+"; "+strings.Join(notes, "; "))
	}
	return f
}

// awaitsAnswer reports whether a page that has worked can be requested on the holder, and has no result there.
func (w *Watch) awaitsAnswer(p *page) bool {
	return p.hasWorked && w.accessTo(p, w.holder) == open && p.on[w.holder.Node].asked.IsZero()
}

func (w *Watch) reportFailing(now time.Time, f readiness.Finding, failing []*page) readiness.Finding {
	f.Command, f.Remedy = "", "Repair the server behind "+w.address.IP().String()+" on "+w.address.Node+"."
	if failing[0].IsPage() {
		f.Remedy += fmt.Sprintf(" If the site is retired, remove it from the server's configuration, or run %q.", w.exceptCommand(failing[0]))
	}
	text := listPages(failing, func(p *page) string { return p.url + " fails: " + w.faultOf(p) })
	hasLasted := slices.ContainsFunc(failing, func(p *page) bool { return p.on[w.address.Node].hasLasted() })
	// An outage that is open has lasted already, perhaps on another node.
	if f.Confirmed = hasLasted || w.isOutage || w.past.unservedFor(now) >= warmUp; f.Confirmed {
		w.isOutage = true
		return f.With(readiness.Faulty, text)
	}
	return f.With(readiness.Unreached, text)
}

func (w *Watch) reportChanged(f readiness.Finding, changed []*page) readiness.Finding {
	text := listPages(changed, func(p *page) string {
		return fmt.Sprintf("%s used to work, and now has HTTP status %d", p.url, p.on[w.address.Node].result.Status)
	})
	f.AnswerHasChanged, f.Command = true, ""
	f.Remedy = fmt.Sprintf("If that is not intended, repair the site on %s. If it is to stay so, run %q.", w.address.Node, w.exceptCommand(changed[0]))
	for _, m := range w.standbys {
		if slices.ContainsFunc(changed, func(p *page) bool { return w.outcomeOn(p, m) == served }) {
			f.Remedy = fmt.Sprintf(`If that is intended, make the same change on %s, as "crm cluster copy" does. Otherwise, repair the site on %s.`,
				m.Node, w.address.Node)
			return f.With(readiness.Unreached, text+". After a failover, "+m.Node+" would still serve the page")
		}
	}
	return f.With(readiness.Unreached, text)
}

// exceptCommand returns the command that adds a page's site to those that are not watched.
func (w *Watch) exceptCommand(p *page) string {
	var words []string
	for _, u := range w.address.Pages {
		words = append(words, strings.ReplaceAll(u.String(), "'", "%27"))
	}
	words = slices.Concat(words, []string{"except"}, w.address.ExceptedSites, []string{w.address.hostOf(p.Page)})
	return fmt.Sprintf("crm resource meta %s set %s '%s'", w.address.Resource, readiness.ClientPage, strings.Join(words, " "))
}

func listPages(pages []*page, describe func(*page) string) string {
	var parts []string
	for _, p := range pages[:min(len(pages), maxNamed)] {
		parts = append(parts, describe(p))
	}
	if len(pages) > maxNamed {
		parts = append(parts, fmt.Sprintf("and %d more", len(pages)-maxNamed))
	}
	return strings.Join(parts, "; ")
}

// provesService reports whether a real request has been answered, and not only a port found open. The default site proves nothing
// where the server has others, and neither does a site that only redirects to another name.
func (w *Watch) provesService() bool {
	const redirects = 1 // between DefaultSite and Certificate
	needed, reached := 0, -1
	if w.hasPatterns {
		needed = 2 * int(Certificate)
	}
	for _, p := range lists.Filter(w.pages, func(p *page) bool { return p.Protocol != visit.Handshake }) {
		weight := 2 * int(min(p.Source, Configuration))
		if p.on[w.address.Node].result.RedirectsTo != "" {
			weight = min(weight, redirects)
		}
		if p.Source != Certificate { // the server may not have that site
			needed = max(needed, weight)
		}
		if o := w.outcomeOn(p, w.holder); p.hasWorked && (o == busy || o != unknown && w.faultOf(p) == "") {
			reached = max(reached, weight)
		}
	}
	isAsked := func(o readiness.Observation) bool { // a probe of a UDP port is a query
		return w.address.Serves(o) && (o.UDP || w.address.isMonitored(o.Port))
	}
	return reached >= needed || slices.ContainsFunc(w.survey.Ports, isAsked)
}

// neverWorked returns the pages that fail on the holder, and have never worked anywhere. The most certain ones come first.
func (w *Watch) neverWorked() []*page {
	all := lists.Filter(w.pages, func(p *page) bool { return !p.hasWorked && w.outcomeOn(p, w.holder).isWrong() })
	slices.SortStableFunc(all, func(a, b *page) int { return cmp.Compare(b.Source, a.Source) })
	return all
}

func (w *Watch) whyUnproven() string {
	command, failed := "crm resource meta "+w.address.Resource+" set "+readiness.ClientPage, w.neverWorked()
	switch {
	case failed != nil && !failed[0].IsPage():
		return fmt.Sprintf("the database cannot be asked (%s); give it a check with a user", w.faultOf(failed[0]))
	case failed != nil && failed[0].Source >= Configuration, failed != nil && w.leftOut == 0:
		return fmt.Sprintf("%s has never worked (%s); name a better page with %q", failed[0].url, w.faultOf(failed[0]), command+" /PATH")
	case w.leftOut > 0:
		return fmt.Sprintf("%s left out; name a page with %q", countSites(w.leftOut), command+" URL")
	}
	return "no request to that server is known; give it a check"
}

// notes describes what a good finding does not cover.
func (w *Watch) notes() (notes []string) {
	if failed := lists.Filter(w.neverWorked(), func(p *page) bool { return p.Source >= Configuration }); failed != nil {
		notes = append(notes, listPages(failed, func(p *page) string { return p.url + " has never worked (" + w.faultOf(p) + ")" }))
	}
	if n := w.leftOut; n > 0 {
		notes = append(notes, countSites(n)+" left out of the checks")
	}
	return notes
}

func countSites(n int) string {
	if n == 1 {
		return "1 site is"
	}
	return fmt.Sprint(n, " sites are")
}

// judgeStandby returns the [readiness.Ports] finding. A page that fails on the holder too is not the standby's fault.
func (w *Watch) judgeStandby(now time.Time, m *machine) readiness.Finding {
	f := readiness.Finding{Key: readiness.Key{Check: readiness.Ports, Resource: w.address.Resource}, Node: w.address.Node, Peer: m.Node}
	ports := slices.Clone(m.survey.Ports)
	var unchecked []string
	for _, p := range lists.Filter(w.pages, func(p *page) bool { return p.hasWorked }) {
		o, r := w.outcomeOn(p, m), p.on[m.Node].result
		i := slices.IndexFunc(ports, func(there readiness.StandbyObservation) bool { return there.Number == p.Port && !there.UDP })
		if o.isWrong() && !w.outcomeOn(p, w.holder).isWrong() {
			ports[i].Fault = cmp.Or(ports[i].Fault, w.certificateFault(now, p, r.Certificate), "fails at "+p.url+": "+r.Fault)
		} else if o == unknown && p.IsPage() && (w.accessTo(p, m) == hidden || p.reachesOtherSite(m)) {
			unchecked = append(unchecked, p.url)
		}
	}
	switch {
	case m.err != "":
		return f.With(readiness.Unanswered, m.err)
	case !m.survey.Own.IsValid() && ports != nil:
		f = f.With(readiness.NotChecked, "the ports of "+m.Node+", which has no address of its own in that network")
	default:
		f = w.address.JudgeStandby(m.Standby, ports)
		maps.Copy(f.Pages, w.statesOn(now, m))
	}
	if f.Verdict == readiness.Passed && unchecked != nil {
		f.HasUncheckedPages = true
		f = f.With(readiness.NotChecked, fmt.Sprintf("%s on %s, whose own address leads to another site", plaintext.Some(unchecked, maxNamed), m.Node))
	}
	if f.IsSound() && m.survey.Unsynced.IsValid() {
		return f.WithoutSync(m.survey.Unsynced)
	}
	return f
}

// judgeCertificates judges the certificates that the holder's pages have fetched, and those that its configuration names.
func (w *Watch) judgeCertificates(now time.Time) readiness.Finding {
	var offered []readiness.Validity
	var unnamed []readiness.Port
	for _, p := range w.pages {
		switch c := p.on[w.address.Node].result.Certificate; {
		case c == nil:
		case !w.getsClientsCertificate(p):
			unnamed = append(unnamed, readiness.Port{Number: p.Port})
		default:
			one := readiness.Validity{
				Subject: fmt.Sprintf("of %s at %s", cmp.Or(p.Name, c.Names[0]), netip.AddrPortFrom(w.address.IP(), p.Port)),
				From:    c.NotBefore, Till: c.NotAfter,
				ClientsGetIt: p.Source == Declared || len(w.offer.Certificates) == 1 || p.hasWorked,
			}
			if p.nameHasMatched && !c.Covers(p.Name) {
				one.OtherName = c.Names[0]
			}
			offered = append(offered, one)
		}
	}
	return w.address.JudgeCertificates(append(offered, w.offer.Certificates...), slices.Compact(unnamed), now)
}
