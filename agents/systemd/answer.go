package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/support/check"
	"systole/agents/support/check/probe"
	"systole/resources"
)

// This file runs a health check against the server of an active unit, if the monitor has the parameter check (see
// package check for its syntax). The check goes to this machine, unless it names another.

const (
	retryInterval = 250 * time.Millisecond
	// listenGrace is how long after its unit became active a server may take to open its port.
	listenGrace = time.Minute
)

type serverCheck struct {
	spec    check.Spec
	address netip.AddrPort
	within  time.Duration // how long the server has to answer
}

func parseCheck(params map[string]string) (c serverCheck, err error) {
	if c.spec, err = check.Parse(params["check"]); err != nil {
		return c, fmt.Errorf("check=%q is not valid: %w", params["check"], err)
	}
	c.address = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), cmp.Or(c.spec.UsualPort(), 80))
	if text := params["check_address"]; text != "" {
		c.address, err = netip.ParseAddrPort(text)
	}
	if err != nil || c.address.Port() == 0 {
		return c, fmt.Errorf("check_address=%q is not valid: expected ADDRESS:PORT", params["check_address"])
	}
	c.address = netip.AddrPortFrom(cmp.Or(c.spec.ConnectTo, c.address.Addr()), cmp.Or(c.spec.Port, c.address.Port()))
	c.within, err = hangcheck.Round(params, max(hangcheck.Brief, c.spec.Timeout))
	return c, err
}

// errChanged means that the unit was stopped or restarted during the check, so that the outcome means nothing.
var errChanged = errors.New("the unit has changed")

// checkServer runs the health check. It returns nil, a warning, errChanged, or why the server has failed.
func (a *Agent) checkServer(ctx context.Context, bus Bus, op resources.Op, st State) error {
	if !expectsRunning(op) || cmp.Or(op.Params["check"], "none") == "none" {
		return nil
	}
	c, err := parseCheck(op.Params)
	if err != nil {
		return ocferr.Errorf(resources.Degraded, "the server is not checked, because %v", err)
	}
	server := a.server(op, st, c)
	err = a.awaitAnswer(ctx, bus, server, c, st)
	failed := err != nil && !errors.Is(err, errChanged) && !ocferr.Is(err, resources.Degraded)
	if failed && a.cfg.outlastStall(ctx) { // the server may only have been waiting for a stalled disk
		err = a.awaitAnswer(ctx, bus, server, c, st)
	}
	if errors.Is(err, hangcheck.ErrHung) && a.isLastCopy(ctx, op) {
		return a.restartInPlace(ctx, bus, op, err)
	}
	return err
}

// awaitAnswer runs the check, and repeats it after a wrong answer until it passes or c.within has elapsed.
func (a *Agent) awaitAnswer(ctx context.Context, bus Bus, server hangcheck.Server, c serverCheck, st State) error {
	asking, cancel := whileAwake(ctx, c.within)
	defer cancel()
	examine := server.Ping
	if c.spec.Kind != check.Alive && c.spec.Kind != check.TCP {
		examine = server.Page
	}
	for {
		checkErr := examine(ctx, c.within, c.ask)
		if checkErr == nil {
			return nil
		}
		now, err := bus.State(ctx, a.unit)
		switch {
		case err != nil:
			return err
		case now.Active != "active" || now.Invocation != st.Invocation:
			server.ClearHung()
			return errChanged
		case ocferr.Busy(checkErr) != "":
			return checkErr
		case errors.Is(checkErr, probe.ErrUnusable):
			return ocferr.Errorf(resources.Degraded, "the server is not checked: %v", checkErr)
		case errors.Is(checkErr, syscall.ECONNREFUSED) && c.toleratesRefusal(st):
			return ocferr.Errorf(resources.Degraded, "unit %s is active, but does not listen on port %d", a.unit, c.address.Port())
		case errors.Is(checkErr, hangcheck.ErrHung), !retry.Sleep(asking, retryInterval):
			return fmt.Errorf("unit %s is active, but fails the check on port %d: %w", a.unit, c.address.Port(), checkErr)
		}
	}
}

// toleratesRefusal reports whether a closed port is only a warning. That is so for a server that has just started, for an
// address on another machine, and for the default check (Alive). The user did not choose that check, so it must not stop a
// server that was merely configured for another port.
func (c serverCheck) toleratesRefusal(st State) bool {
	return c.spec.Kind == check.Alive || time.Since(st.Since) < listenGrace || !probe.IsLocal(c.address.Addr())
}

// whileAwake returns a context that ends after timeout. It counts short sleeps instead of using a deadline, so that a pause of
// the whole machine, in which the server could not answer either, does not use up the time.
func whileAwake(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for range timeout / retryInterval {
			if !retry.Sleep(ctx, retryInterval) {
				return
			}
		}
	}()
	return ctx, cancel
}

func (c serverCheck) ask(ctx context.Context) error {
	spec := c.spec
	spec.Timeout = c.attemptTimeout(ctx)
	err := probe.Here(ctx, spec, c.address)
	switch {
	case errors.Is(err, probe.ErrOutOfReach):
		return nil
	case probe.IsFull(err):
		return hangcheck.TooManyClients(err)
	}
	return err
}

// attemptTimeout returns how long one attempt may take. A connection gets all the remaining time, but a datagram may be
// lost, and must be sent again.
func (c serverCheck) attemptTimeout(ctx context.Context) time.Duration {
	end, bounded := ctx.Deadline()
	switch {
	case c.spec.Kind.SendsDatagrams():
		return min(c.spec.Timeout, c.within/2)
	case c.spec.Kind == check.Script || !bounded:
		return c.within
	}
	return time.Until(end)
}
