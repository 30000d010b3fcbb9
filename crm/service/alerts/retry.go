package alerts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/wake"
)

// This file retries failed deliveries of events, and reports a failing alert as a problem, because nobody would notice it otherwise.

const (
	// retryInterval is the pause before a built-in type is tried again. The network may be what has just failed.
	retryInterval = 10 * time.Second
	// maxRetryAfter bounds how long a receiver can make one call wait by Retry-After; all later events wait behind it.
	maxRetryAfter = 5 * time.Minute
)

// deliver delivers c. A program runs once; a built-in type is retried until the alert's timeout, unless it is refused
// for good. Delays that the receiver requests extend the deadline, by up to maxRetryAfter in total.
func (t *Dispatcher) deliver(ctx context.Context, c Call) error {
	deadline, extensionLeft := time.Now().Add(c.timeLimit()), maxRetryAfter
	c.logins = &t.logins
	for {
		attempt, cancel := context.WithTimeout(ctx, min(c.timeLimit(), time.Until(deadline)))
		err := t.Deliver(attempt, c)
		t.recordAttempt(attempt, c.Target, err)
		cancel()
		wait := retryInterval
		if b, ok := errors.AsType[busyError](err); ok && extensionLeft > 0 {
			wait = min(max(b.wait, time.Second), extensionLeft)
			deadline, extensionLeft = deadline.Add(wait), extensionLeft-wait
		}
		if err == nil || !c.IsBuiltin() || isA[permanentError](err) {
			return err
		}
		if !wake.Sleep(ctx, min(wait, time.Until(deadline))) || !time.Now().Before(deadline) {
			return err
		}
		var configured bool
		c.Target, configured = t.currentTarget(c.ID) // the user may have corrected or deleted the alert meanwhile
		if !configured {
			return err
		}
	}
}

func (t Target) timeLimit() time.Duration { return cmp.Or(t.Timeout, DefaultTimeout) }

// currentTarget looks a target up in the current configuration. It returns false if the target is gone or disabled.
func (t *Dispatcher) currentTarget(id string) (Target, bool) {
	for _, to := range Targets(t.Known().Configuration(), time.Now()) {
		if to.ID == id {
			return to, true
		}
	}
	return Target{}, false
}

// Try makes one attempt to deliver an administrator's test, and records the outcome for [Dispatcher.Undelivered].
func (t *Dispatcher) Try(ctx context.Context, c Call) error {
	c.logins, c.isTest = &t.logins, true
	err := t.Deliver(ctx, c)
	t.recordAttempt(ctx, c.Target, err)
	if err == nil {
		t.retryAfterTest(c.Target)
	}
	return err
}

// failure says why the last attempt to deliver to a target has failed. It contains no secret.
type failure struct {
	Alert string `json:"alert"`
	Error string `json:"error"`
}

// recordAttempt notes whether a target works. A busy recipient and a cancelled attempt say nothing about that.
func (t *Dispatcher) recordAttempt(ctx context.Context, to Target, err error) {
	if !isA[busyError](err) && !errors.Is(ctx.Err(), context.Canceled) {
		t.setFailure(to, err)
	}
}

func (t *Dispatcher) setFailure(to Target, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.failing[to.ID]
	delete(t.failing, to.ID)
	if err != nil {
		t.failing[to.ID] = failure{Alert: to.Alert, Error: err.Error()}
	}
	if t.failing[to.ID] != before {
		wake.Nudge(t.problems.unsaved)
	}
}

func (t *Dispatcher) isFailing(target string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, failing := t.failing[target]
	return failing
}

func (t *Dispatcher) failingTargets() map[string]failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.failing)
}

// Undelivered returns a problem for each target to which the last attempt has failed. A nil Dispatcher has none.
func (t *Dispatcher) Undelivered() (all []problem.Problem) {
	if t == nil {
		return nil
	}
	began := t.began.Load()
	for id, f := range t.failingTargets() {
		if _, configured := t.currentTarget(id); began && !configured {
			t.setFailure(Target{ID: id}, nil)
			continue
		}
		p := problem.Problem{Kind: problem.Undelivered, Subject: id, SeenBy: t.Node, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: fmt.Sprintf("The alert %s cannot be delivered from node %s", f.Alert, t.Node), Nodes: []string{t.Node},
			Cause: "The last attempt failed: " + OneLine(f.Error) + ".", Command: "crm alert test " + f.Alert}
		p.Remedy = fmt.Sprintf("Fix the cause, then run %q on %s.", p.Command, t.Node)
		all = append(all, p)
	}
	return all
}
