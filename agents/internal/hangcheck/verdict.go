package hangcheck

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file decides whether a server that has not answered is busy or hung. It combines the finding of the last round
// (one monitor's wait) with the earlier rounds, and does no I/O.

// These are the limits on how long a server may serve no client.
const (
	// stalledAfter is when a busy server is reported as stalled, which is critical: most visitors have given up by then.
	stalledAfter = 30 * time.Second
	// uncertainTimeout applies to uncertain findings. It is the usual timeout of proxies, and twice PHP's time limit.
	uncertainTimeout = time.Minute
	// waitingTimeout applies to a server that waits for others. It outlasts a backup's locks, and failure-timeout.
	waitingTimeout = 10 * time.Minute
)

// episode is an unbroken series of rounds without an answer. It is saved as JSON between monitors.
type episode struct {
	Began, Seen time.Time // when the first round began, and the last one ended
	Served      time.Time // when any client last made progress
	Admitted    time.Time // when a new client last got in
	Roster      roster    // the open connections at the end of the last round
	Peak        int       // the most clients at once

	// These outlast the episode.
	LastUncertain time.Time `json:"Doubted"` // when the server last failed on an uncertain finding
	Announced     bool      // the other instances may have been notified of the silence
}

// nextRound returns the evidence with which a round begins.
func (s episode) nextRound() evidence { return evidence{admissions: admissions{roster: s.Roster}} }

func (s episode) ended() episode {
	return episode{LastUncertain: s.LastUncertain, Announced: s.Announced}
}

// circumstances are the inputs of a decision besides the evidence.
type circumstances struct {
	kind        Kind
	about       topic
	firm, spare bool  // see Server.Firm and Server.Spare
	refusal     error // the server's own reply that it is busy, if any
	noRoom      bool  // that reply was "too many clients"
	began, now  time.Time
}

type verdict struct {
	busy    resources.Busy // "" if the server is hung
	missing string         // what a stalled server has not done
	reason  string
}

func (v verdict) hung() bool { return v.busy == "" }

func (v verdict) err() error {
	switch v.busy {
	case resources.BusySlow:
		return ocferr.Busyf(v.busy, "the server is busy: %s", v.reason)
	case resources.BusyStalled:
		return ocferr.Busyf(v.busy, "the server is busy, and has %s for more than %v: %s",
			v.missing, stalledAfter, v.reason)
	}
	return fmt.Errorf("%w: it does not answer, and %s", ErrHung, v.reason)
}

// decide returns the verdict after a round without an answer, and the updated episode.
func decide(e evidence, past episode, c circumstances) (verdict, episode) {
	f := e.finding()
	s := past.extended(e, c)
	shutOut := c.now.Sub(s.Admitted) > stalledAfter
	reason := f.describe(e.backend)
	switch {
	case c.refusal != nil:
		reason = c.refusal.Error()
	case shutOut && f == serving:
		reason = "it is serving only its earlier clients, and may be full or deadlocked"
	}
	if c.refusal == nil && c.kind != Watched && fails(f, e, s, c) {
		if f.uncertain() {
			s.LastUncertain = c.now
		}
		return verdict{reason: reason}, s.ended()
	}
	if e.queue && s.Peak > 0 {
		reason += fmt.Sprintf("; new connections queue behind the %d that it has taken%s", s.Peak, limitOf(e.program))
	}
	switch {
	case c.now.Sub(s.Served) > stalledAfter:
		return verdict{busy: resources.BusyStalled, missing: "served nobody", reason: reason}, s
	case shutOut:
		return verdict{busy: resources.BusyStalled, missing: "admitted no new client", reason: reason}, s
	}
	return verdict{busy: resources.BusySlow, reason: reason}, s
}

// extended adds a round to an episode.
func (s episode) extended(e evidence, c circumstances) episode {
	if s.Began.IsZero() {
		s.Began = c.began
		s.Served = c.began
	}
	if s.Admitted.IsZero() { // also in an episode that an earlier release has begun
		s.Admitted = c.began
	}
	full := e.queue || c.refusal != nil && c.kind == Database
	if e.finding() == serving || full && e.admissions.left {
		s.Served = c.now
	}
	monitorAdmitted := c.refusal != nil && !c.noRoom
	if monitorAdmitted || e.admissions.admitted(full) {
		s.Admitted = c.now
	}
	s.Seen = c.now
	s.Peak = max(s.Peak, e.peak)
	s.Roster = e.admissions.roster
	return s
}

func (f finding) uncertain() bool { return f == starved || f == onFileLock || f == working }

// fails reports whether the server counts as hung. c.spare means that another instance of the clone could take over.
func fails(f finding, e evidence, s episode, c circumstances) bool {
	unserved := c.now.Sub(s.Served)
	switch {
	case f == serving: // others are served, so fail only if the monitored page stays silent although the server has room
		return c.about == page && !e.queue && c.now.Sub(s.Began) > waitingTimeout
	case f == onStorage: // a stop would hang on the storage too, so failing helps only if there is a spare
		return c.spare
	case f == onServer && !e.queue && (c.spare || c.firm): // not overloaded, so a backend on this machine may be at fault
		quiet := !e.turnover && s.Served.Equal(s.Began)
		return quiet || unserved > stalledAfter
	case f == onServer, f == onClients: // a restart would not speed up the backend or the clients
		return unserved > waitingTimeout
	case f.uncertain():
		failedRecently := c.now.Sub(s.LastUncertain) <= waitingTimeout // repeated failures would add up to a move
		return c.firm || unserved > uncertainTimeout && !failedRecently
	}
	return true
}

func (f finding) describe(backend string) string {
	return [...]string{
		serving:    "it is serving other clients",
		onStorage:  "it is waiting for storage",
		onServer:   "it is waiting for " + cmp.Or(backend, "another server"),
		onClients:  "it is waiting for clients that keep their connections open",
		starved:    "it is short of processor time",
		onFileLock: "it is waiting for a file that another program has locked",
		working:    "its workers have not finished their requests",
		frozen:     "its processes are suspended",
		spinning:   "it uses processor time without serving anyone",
		stuck:      "it shows no progress",
	}[f]
}

// limitOf names the setting that bounds the connections of a well-known program.
func limitOf(program string) string {
	for prefix, setting := range map[string]string{
		"apache2": "MaxRequestWorkers", "httpd": "MaxRequestWorkers", "/usr/sbin/apach": "MaxRequestWorkers",
		"haproxy": "maxconn", "nginx": "worker_connections", "php-fpm": "pm.max_children",
	} {
		if strings.HasPrefix(program, prefix) {
			return " (the limit is set by " + setting + ")"
		}
	}
	return ""
}
