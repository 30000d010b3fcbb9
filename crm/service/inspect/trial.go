package inspect

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"systole/agents/support/check"
	"systole/agents/support/check/probe"
)

// This file runs trials: one-time runs of the health checks that "crm template" plans to configure, with the monitors' own code.

// Trial is a health check to run once. Without Unit or Unmanaged, it checks the remote server At.
type Trial struct {
	Check string         `json:"check"` // in the language of package check
	At    netip.AddrPort `json:"at"`
	// Unit is set for a local server, which clients will reach at At. It is checked only if the unit is active, so the
	// unit must be in [Questions.Units] too.
	Unit string `json:"unit,omitempty"`
	// Unmanaged is set instead of Unit for a local server that the cluster does not run.
	Unmanaged UnmanagedRole `json:"foreign,omitempty"`
}

// UnmanagedRole says what the check of a server that the cluster does not run must prove.
type UnmanagedRole string

// The check passes on any working server, or only on the primary.
const (
	UnmanagedServer  UnmanagedRole = "server"
	UnmanagedPrimary UnmanagedRole = "primary"
)

// TrialResult is a trial with its outcome.
type TrialResult struct {
	Trial
	Outcome Outcome `json:"outcome"`
	Answer  string  `json:"answer,omitempty"` // the error message, if there is one
}

// Outcome is how a trial has ended.
type Outcome string

// The outcomes.
const (
	Passed Outcome = "passed"
	// Failed is a wrong answer, or a check that cannot be run.
	Failed Outcome = "failed"
	// Closed means that nothing listens there.
	Closed     Outcome = "closed"
	Unanswered Outcome = "unanswered"
	// Idle means that the unit is not active.
	Idle Outcome = "idle"
	// OutOfReach means that the server may listen only at an address that the machine does not have yet.
	OutOfReach Outcome = "out of reach"
)

const (
	// retryPeriod is how long the monitor of a unit repeats a check that fails.
	retryPeriod   = 4 * time.Second
	retryInterval = 250 * time.Millisecond
	// trialsTimeout limits all trials, so that the inspection returns in time whatever the timeout of a check.
	trialsTimeout = 15 * time.Second
)

func runTrials(ctx context.Context, trials []Trial, units map[string]Unit) []TrialResult {
	ctx, cancel := context.WithTimeout(ctx, trialsTimeout)
	defer cancel()
	all := make([]TrialResult, len(trials))
	var running sync.WaitGroup
	for i, t := range trials {
		if t.Unit != "" && !units[t.Unit].Active {
			all[i] = TrialResult{Trial: t, Outcome: Idle}
			continue
		}
		running.Go(func() { all[i] = t.result(t.run(ctx)) })
	}
	running.Wait()
	return all
}

// run runs the check. A unit's check is retried for retryPeriod, as its monitor would do.
func (t Trial) run(ctx context.Context) error {
	spec, err := check.Parse(t.Check)
	if err != nil {
		return err
	}
	if t.Unmanaged != "" {
		return probe.Foreign(ctx, spec, t.At, t.Unmanaged == UnmanagedPrimary)
	}
	if t.Unit == "" {
		return probe.Once(ctx, spec, t.At)
	}
	if !spec.Kind.SendsDatagrams() {
		spec.Timeout = max(spec.Timeout, retryPeriod)
	}
	for began := time.Now(); ; time.Sleep(retryInterval) {
		err := probe.Here(ctx, spec, t.At)
		isFinal := err == nil || errors.Is(err, probe.ErrOutOfReach) || errors.Is(err, probe.ErrUnusable)
		if isFinal || ctx.Err() != nil || time.Since(began) >= retryPeriod {
			return err
		}
	}
}

func (t Trial) result(err error) TrialResult {
	if err == nil {
		return TrialResult{Trial: t, Outcome: Passed}
	}
	outcome := Failed
	switch {
	case errors.Is(err, probe.ErrOutOfReach):
		outcome = OutOfReach
	case errors.Is(err, syscall.ECONNREFUSED):
		outcome = Closed
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, syscall.EHOSTUNREACH),
		errors.Is(err, syscall.ENETUNREACH):
		outcome = Unanswered
	}
	return TrialResult{t, outcome, err.Error()}
}
