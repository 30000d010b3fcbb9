package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file compares the pair with its twin. It is pure, and knows nothing of the work that was done.

// snapshot is what can be seen of one side after a step.
type snapshot struct {
	pages       map[string]reply    // by client and URL
	slowRequest reply               // it began before the step, and ended after it
	logins      map[string]login    // by account
	sent        []string            // what the backends were sent during the step
	jobs        map[string][]string // by job: the data that each of its runs during the step has seen
	copies      []string            // the newest order in each backup
	flushes     int                 // of the disk with the data, during the step
}

// reply is a web server's answer. The zero value means that there was none.
type reply struct {
	status      int
	body        string // only of a success
	certificate int    // the serial number, with HTTPS
}

func (r reply) serves() bool { return r.status >= 200 && r.status < 400 }

// turnsAway reports whether the status is one that an owner configures on purpose.
func (r reply) turnsAway() bool { return r.status >= 400 && r.status < 500 || r.status == 503 }

func (r reply) String() string {
	switch {
	case r.status == 0:
		return "no answer"
	case r.certificate == 0:
		return strings.TrimSpace(fmt.Sprint(r.status, " ", r.body))
	}
	return fmt.Sprintf("%d %s (certificate %d)", r.status, r.body, r.certificate)
}

// login is the result of a customer's attempt to log in.
type login struct{ admitted, hostKeyChanged bool }

// kind names a way in which the pair is worse than its twin.
type kind string

const (
	pageFails      kind = "page-fails"       // the twin serves a page, and the pair does not
	pageDiffers    kind = "page-differs"     // both serve it, with different contents or certificates
	pageExposed    kind = "page-exposed"     // the twin turns a client away, and the pair serves it
	requestCut     kind = "request-cut"      // only the twin has answered the slow request
	backendInput   kind = "backend-input"    // a backend was sent something that no client has sent
	loginRefused   kind = "login-refused"    // only the twin admits an account
	loginAdmitted  kind = "login-admitted"   // only the pair admits it
	hostKeyChanged kind = "host-key-changed" // an SSH client would refuse the pair's host key
	jobMissed      kind = "job-missed"       // a job has run only on the twin
	jobDiffers     kind = "job-differs"      // a job has run on other data, or more often
	copyMissing    kind = "copy-missing"     // the twin has a backup of a state of the data, and the pair has none
	moreFlushes    kind = "more-flushes"     // the step has taken more disk flushes
	stepFails      kind = "step-fails"       // a command has failed on the pair, and was not refused beforehand
)

var kinds = []kind{
	pageFails, pageDiffers, pageExposed, requestCut, backendInput, loginRefused, loginAdmitted, hostKeyChanged,
	jobMissed, jobDiffers, copyMissing, moreFlushes, stepFails,
}

// difference is one thing that is worse on the pair.
type difference struct {
	kind       kind
	subject    string
	twin, pair any
}

func (d difference) String() string {
	return fmt.Sprintf("%s: twin %+v; pair %+v", d.subject, d.twin, d.pair)
}

// compare returns all that is worse on the pair, sorted by kind and subject.
func compare(twin, pair snapshot) (all []difference) {
	add := func(isWorse bool, k kind, subject string, onTwin, onPair any) {
		if isWorse {
			all = append(all, difference{k, subject, onTwin, onPair})
		}
	}
	for page, t := range twin.pages {
		p := pair.pages[page]
		add(t.serves() && !p.serves(), pageFails, page, t, p)
		add(t.serves() && p.serves() && t != p, pageDiffers, page, t, p)
		add(t.turnsAway() && p.serves(), pageExposed, page, t, p)
	}
	add(twin.slowRequest.serves() && pair.slowRequest == reply{}, requestCut, "the slow request", twin.slowRequest, pair.slowRequest)
	for _, input := range slices.Compact(slices.Sorted(slices.Values(pair.sent))) {
		add(!slices.Contains(twin.sent, input), backendInput, input, "not sent", "sent")
	}
	for account, t := range twin.logins {
		p, wasTried := pair.logins[account]
		if !wasTried { // the pair is down, which its pages show
			continue
		}
		add(t.admitted && !p.admitted, loginRefused, account, t, p)
		add(!t.admitted && p.admitted, loginAdmitted, account, t, p)
		add(!t.hostKeyChanged && p.hostKeyChanged, hostKeyChanged, account, t, p)
	}
	for job, runs := range twin.jobs {
		add(len(pair.jobs[job]) == 0, jobMissed, job, runs, "no run")
	}
	for job, runs := range pair.jobs {
		add(!slices.Equal(twin.jobs[job], runs), jobDiffers, job, twin.jobs[job], runs)
	}
	for _, newest := range twin.copies {
		add(!slices.Contains(pair.copies, newest), copyMissing, newest, twin.copies, pair.copies)
	}
	add(pair.flushes > twin.flushes, moreFlushes, "disk flushes", twin.flushes, pair.flushes)
	slices.SortFunc(all, func(a, b difference) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.subject, b.subject))
	})
	return all
}

// isAccepted reports whether a difference is the price of a cluster. DESIGN.md gives the reason for each case.
func isAccepted(d difference, during step) bool {
	changesMachine := slices.Contains([]event{patchDay, scriptedStandby, resourceMove, standbyAfterAppDeath, activeDies}, during.event)
	switch d.kind {
	case requestCut:
		return changesMachine
	case backendInput:
		return strings.HasPrefix(d.subject, "GET /") // the input at a TCP port is quoted
	case moreFlushes:
		return changesMachine || d.pair.(int) <= max(10*d.twin.(int), 100)
	}
	return false
}

// A difference counts only if it lasts for confirmTime, or for outageTime if the pair does not answer.
const confirmTime, outageTime = 8 * time.Second, time.Minute

// firstSeen has the time since which each difference has been in every comparison, with the same values.
type firstSeen map[string]time.Duration

// update takes the result of another comparison. It returns the differences that have lasted, and whether others still may.
func (f firstSeen) update(found []difference, now time.Duration) (confirmed []difference, isOpen bool) {
	earlier := maps.Clone(f)
	clear(f)
	for _, d := range found {
		key := fmt.Sprint(d.kind, d)
		since, wasSeen := earlier[key]
		if !wasSeen {
			since = now
		}
		f[key] = since
		needed := confirmTime
		if d.kind == pageFails && d.pair == (reply{}) {
			needed = outageTime
		}
		if now-since >= needed {
			confirmed = append(confirmed, d)
		}
	}
	return confirmed, len(confirmed) < len(found)
}
