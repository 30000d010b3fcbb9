package alerts

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/api/problem"
)

// This file keeps the ledger: one receipt for each recipient of alerts and each problem, which says what the recipient
// has received. A problem is sent as an opening, as updates if its severity changes, and as an end. Comparing the
// ledger with the open problems gives the messages that are due, so none is lost or repeated after a failure or a
// reload. The file does no I/O. DESIGN.md has the table of states.

// Ledger has the receipts by recipient (see Target.ledgerKey), and then by the problem's ID. Nodes exchange and store it as JSON.
type Ledger map[string]map[string]receipt

// receipt is what one recipient knows of one problem.
type receipt struct {
	// Problem is the version that State is about. If it is over, nothing is left to send.
	Problem problem.Problem `json:"problem"`
	State   receiptState    `json:"state"`
	// Order decides which of two nodes' receipts counts. A delivery sets it to the time in microseconds. Other changes only
	// count it up, so that they never hide a delivery of which this node has not heard yet.
	Order int64     `json:"order"`
	At    time.Time `json:"at"` // of the last change
	// Settings are the alert's attributes at the time of a refusal, as a digest.
	Settings string `json:"settings,omitempty"`
}

type receiptState string

const (
	pending       receiptState = "pending"   // the recipient does not have it
	uncertain     receiptState = "uncertain" // the recipient may have it
	received      receiptState = "received"
	refused       receiptState = "refused"        // the recipient has refused it for good, and has no earlier version
	updateRefused receiptState = "update-refused" // the recipient has refused it for good, but has an earlier version
)

// mayBeKnown reports whether the recipient may have heard of the problem, and so needs its end.
func (s receiptState) mayBeKnown() bool { return s == uncertain || s == received || s == updateRefused }

func (s receiptState) isRefusal() bool { return s == refused || s == updateRefused }

// receiptLifetime is how long the receipts of ended problems and of deleted recipients are kept.
const receiptLifetime = 7 * 24 * time.Hour

// ledgerKey names a recipient. It changes with the address, which it does not reveal: a webhook's URL is a secret.
func (t Target) ledgerKey() string { return t.ID + " " + digest(t.Path, t.Recipient) }

func (t Target) settingsDigest() string { return digest(fmt.Sprintf("%q", t.Params)) }

func digest(parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return fmt.Sprintf("%x", sum[:8])
}

func (l Ledger) put(recipient string, r receipt) {
	if l[recipient] == nil {
		l[recipient] = map[string]receipt{}
	}
	if p := r.Problem; p.Over() { // only its identity and times are needed from now on
		r.Problem = problem.Problem{Kind: p.Kind, Subject: p.Subject, SeenBy: p.SeenBy, Since: p.Since, Until: p.Until}
	}
	l[recipient][r.Problem.ID()] = r
}

// setState changes a receipt without a delivery.
func (l Ledger) setState(recipient string, p problem.Problem, state receiptState, now time.Time) {
	order := l[recipient][p.ID()].Order + 1
	if state == pending {
		// In a merge, pending must win over uncertain: the node that has announced a problem knows that it is unsent,
		// while another has only found it in the history.
		order++
	}
	l.put(recipient, receipt{Problem: p, State: state, Order: order, At: now})
}

// record notes the result of a message about some problems.
func (l Ledger) record(to Target, problems []problem.Problem, state receiptState, now time.Time) {
	key := to.ledgerKey()
	for _, p := range problems {
		earlier := l[key][p.ID()]
		hasOpening := earlier.State.mayBeKnown() && !earlier.Problem.Over()
		if state == uncertain && (hasOpening || p.Over()) {
			continue // the recipient may still have only the earlier version, so the difference must remain
		}
		r := receipt{Problem: p, State: state, Order: max(earlier.Order+1, now.UnixMicro()), At: now}
		if state == refused {
			r.Settings = to.settingsDigest()
			// If the opening was uncertain, this was its repetition, and the original was probably refused too.
			if hasOpening && earlier.State != uncertain {
				r.State = updateRefused
			}
		}
		l.put(key, r)
	}
}

// merge takes over the later receipts of another ledger, and reports whether there were any.
func (l Ledger) merge(other Ledger) (changed bool) {
	for recipient, receipts := range other {
		for _, r := range receipts {
			if r.Order > l[recipient][r.Problem.ID()].Order {
				l.put(recipient, r)
				changed = true
			}
		}
	}
	return changed
}

func (l Ledger) clone() Ledger {
	out := Ledger{}
	for recipient, receipts := range l {
		out[recipient] = maps.Clone(receipts)
	}
	return out
}

// expire deletes the old receipts of ended problems, and of recipients that are not among the targets.
func (l Ledger) expire(targets []Target, now time.Time) {
	for recipient, receipts := range l {
		configured := slices.ContainsFunc(targets, func(to Target) bool { return to.ledgerKey() == recipient })
		maps.DeleteFunc(receipts, func(_ string, r receipt) bool {
			isObsolete := r.Problem.Over() || !configured
			return isObsolete && now.Sub(r.At) > receiptLifetime
		})
		if len(receipts) == 0 {
			delete(l, recipient)
		}
	}
}

// open returns the problem of each receipt that is not over, so a problem occurs once for each recipient.
func (l Ledger) open() (all []problem.Problem) {
	for _, receipts := range l {
		for _, r := range receipts {
			if !r.Problem.Over() {
				all = append(all, r.Problem)
			}
		}
	}
	return all
}

// problemSet holds problems by their IDs.
type problemSet map[string]problem.Problem

func setOf(problems []problem.Problem) problemSet {
	set := problemSet{}
	for _, p := range problems {
		set[p.ID()] = p
	}
	return set
}

func (s problemSet) has(id string) bool {
	_, ok := s[id]
	return ok
}

// wanted is what the recipients should know, as far as this node is responsible for it.
type wanted struct {
	announced problemSet           // open according to this node's announcements
	fresh     problemSet           // those that it has announced just now
	sendable  problemSet           // those that are really found now
	ended     map[string]time.Time // by ID, when a problem with an open receipt has ended
}

// reconcile makes the changes to a recipient's receipts that need no message. It reports whether there were any.
func (l Ledger) reconcile(to Target, w wanted, now time.Time) (changed bool) {
	opened := l.openReceipts(to, w, now)
	closed := l.closeReceipts(to, w, now)
	return opened || closed
}

// openReceipts gives an open receipt to each announced problem that the recipient wants.
func (l Ledger) openReceipts(to Target, w wanted, now time.Time) (changed bool) {
	key := to.ledgerKey()
	for id, p := range w.announced {
		r, known := l[key][id]
		endWasSent := known && !p.Since.After(r.Problem.Until) // by another node, while this one was away
		hasOpenReceipt := known && !r.Problem.Over()
		switch {
		case !to.wantsProblem(p), hasOpenReceipt:
			continue
		case w.fresh.has(id), endWasSent && w.sendable.has(id): // it is new, or still there after its end was sent
			l.setState(key, p, pending, now)
		case endWasSent:
			continue
		default: // it was announced earlier, and nothing says whether it was sent
			l.setState(key, p, uncertain, now)
		}
		changed = true
	}
	return changed
}

// closeReceipts closes the receipts of ended problems that were never sent.
func (l Ledger) closeReceipts(to Target, w wanted, now time.Time) (changed bool) {
	key := to.ledgerKey()
	for id, r := range l[key] {
		_, ended := w.ended[id]
		neverSent := ended && !r.State.mayBeKnown()
		if !r.Problem.Over() && neverSent {
			r.Problem.Until = now
			l.setState(key, r.Problem, received, now)
			changed = true
		}
	}
	return changed
}

// due returns the difference for one recipient: the problems to send as open or as over, the worst first.
func (l Ledger) due(to Target, w wanted) (due []problem.Problem) {
	for id, r := range l[to.ledgerKey()] {
		until, ended := w.ended[id]
		p, sendable := w.sendable[id]
		switch {
		case r.Problem.Over(): // nothing is left to send
		case ended && r.State.mayBeKnown():
			r.Problem.Until = until
			due = append(due, r.Problem)
		case sendable && to.wantsProblem(p) && r.lacks(p, to):
			due = append(due, p)
		}
	}
	slices.SortFunc(due, problem.Compare)
	return due
}

// lacks reports whether the recipient needs a message about p, which is the present version of the receipt's problem.
// A refused message is repeated only if the alert's settings have changed, or the problem has.
func (r receipt) lacks(p problem.Problem, to Target) bool {
	switch {
	case r.State == pending, r.State == uncertain:
		return true
	case r.State.isRefusal() && r.Settings != to.settingsDigest():
		return true
	}
	return p.Graver(r.Problem) || p.Severity != r.Problem.Severity
}

// known returns the open problems that a recipient has received.
func (l Ledger) known(to Target) (known []problem.Problem) {
	for _, r := range l[to.ledgerKey()] {
		if r.State == received && !r.Problem.Over() {
			known = append(known, r.Problem)
		}
	}
	slices.SortFunc(known, problem.Compare)
	return known
}

// forgetRefusals makes the open problems that a recipient has refused due again.
func (l Ledger) forgetRefusals(to Target, now time.Time) {
	for _, r := range l[to.ledgerKey()] {
		switch {
		case r.Problem.Over():
		case r.State == refused:
			l.setState(to.ledgerKey(), r.Problem, pending, now)
		case r.State == updateRefused:
			l.setState(to.ledgerKey(), r.Problem, uncertain, now)
		}
	}
}
