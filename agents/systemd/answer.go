package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/agents/check"
	"systole/agents/check/probe"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file checks that the server of an active unit answers, if the monitor has the parameter check. It only ever asks this machine.

const (
	answerWithin = 4 * time.Second
	askEvery     = 250 * time.Millisecond
	// listensWithin is for servers whose unit is active before they have opened their port.
	listensWithin = time.Minute
)

// serverCheck is what the parameters of a monitor ask for.
type serverCheck struct {
	kind    string // "alive", "tcp", or the path of a page
	address netip.AddrPort
	within  time.Duration
}

func parseCheck(params map[string]string) (c serverCheck, err error) {
	c = serverCheck{kind: params["check"], within: answerWithin}
	isPage := strings.HasPrefix(c.kind, "/") && !strings.ContainsAny(c.kind, " \t\r\n")
	if c.kind != "alive" && c.kind != "tcp" && !isPage {
		return c, fmt.Errorf("check=%q is not valid: expected alive, tcp or a path such as /health", c.kind)
	}
	c.address, err = netip.ParseAddrPort(cmp.Or(params["check_address"], "127.0.0.1:80"))
	if err != nil || c.address.Port() == 0 {
		return c, fmt.Errorf("check_address=%q is not valid: expected ADDRESS:PORT", params["check_address"])
	}
	if params["check_timeout"] != "" {
		c.within, err = resources.ParseTime(params["check_timeout"])
	}
	if err != nil || c.within < time.Second {
		return c, fmt.Errorf("check_timeout=%q is not valid: expected 1s or more", params["check_timeout"])
	}
	return c, nil
}

// errChanged says that the unit was stopped or restarted during the check, so that the outcome means nothing.
var errChanged = errors.New("the unit has changed")

// answers returns nil, a warning, errChanged, or why the server has failed.
func (a *Agent) answers(ctx context.Context, bus Bus, op resources.Op, st State) error {
	if !expectsRunning(op) || cmp.Or(op.Params["check"], "none") == "none" {
		return nil
	}
	c, err := parseCheck(op.Params)
	if err != nil {
		return ocferr.Errorf(resources.Degraded, "the server is not checked, because %v", err)
	}
	err = a.awaitAnswer(ctx, bus, c, st)
	failed := err != nil && !errors.Is(err, errChanged) && !ocferr.Is(err, resources.Degraded)
	if failed && a.cfg.outlastStall(ctx) {
		return a.awaitAnswer(ctx, bus, c, st)
	}
	return err
}

// awaitAnswer repeats the check until it passes or its time is over.
func (a *Agent) awaitAnswer(ctx context.Context, bus Bus, c serverCheck, st State) error {
	asking, cancel := whileAwake(ctx, c.within)
	defer cancel()
	failure := fmt.Errorf("no reply within %v", c.within)
	for asking.Err() == nil {
		complaint := c.ask(asking)
		if complaint == nil {
			return nil
		}
		if asking.Err() == nil {
			failure = complaint
		}
		now, err := bus.State(ctx, a.unit)
		switch {
		case err != nil:
			return err
		case now.Active != "active" || now.Invocation != st.Invocation:
			return errChanged
		case errors.Is(complaint, syscall.ECONNREFUSED) && c.toleratesRefusal(st):
			return ocferr.Errorf(resources.Degraded, "unit %s is active, but does not listen on port %d", a.unit, c.address.Port())
		}
		select {
		case <-asking.Done():
		case <-time.After(askEvery):
		}
	}
	return fmt.Errorf("unit %s is active, but fails the check on port %d: %w", a.unit, c.address.Port(), failure)
}

// toleratesRefusal tells whether a closed port is only worth a warning. A server that was moved to another port on all machines
// must not be stopped by a check that nobody chose.
func (c serverCheck) toleratesRefusal(st State) bool {
	return c.kind == "alive" || time.Since(st.Since) < listensWithin || !isLocal(c.address.Addr())
}

// whileAwake is a timeout that does not count a pause of the machine, in which the server could not answer either.
func whileAwake(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for range timeout / askEvery {
			select {
			case <-ctx.Done():
				return
			case <-time.After(askEvery):
			}
		}
	}()
	return ctx, cancel
}

// ask tries the loopback address first, which works on the standby too.
func (c serverCheck) ask(ctx context.Context) error {
	loopback := netip.IPv6Loopback()
	if c.address.Addr().Is4() {
		loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	err := c.askAt(ctx, netip.AddrPortFrom(loopback, c.address.Port()))
	switch {
	case !errors.Is(err, syscall.ECONNREFUSED):
		return err
	case isLocal(c.address.Addr()):
		return c.askAt(ctx, c.address)
	case bindsNonlocal(c.address.Addr()):
		return nil // it may be listening at the address, where it cannot be asked yet
	}
	return err
}

func (c serverCheck) askAt(ctx context.Context, server netip.AddrPort) error {
	if c.kind == "alive" {
		return probe.Alive(ctx, server)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", server.String())
	if err != nil {
		return err
	}
	conn.Close()
	if c.kind == "tcp" {
		return nil
	}
	return fetch(ctx, server, c.kind)
}

func fetch(ctx context.Context, server netip.AddrPort, page string) error {
	kind := check.HTTP
	if server.Port() == check.HTTPS.WellKnownPort() {
		kind = check.HTTPS
	}
	spec, err := check.Parse(string(kind))
	if err != nil {
		return err
	}
	spec.Path = page
	ask, err := probe.New(check.Check{Target: server, Spec: spec})
	if err != nil {
		return err
	}
	result := ask(ctx)
	if !result.OK {
		return errors.New(result.Reason)
	}
	return nil
}

func isLocal(address netip.Addr) bool {
	all, _ := net.InterfaceAddrs()
	return address.IsLoopback() || slices.ContainsFunc(all, func(a net.Addr) bool { return strings.HasPrefix(a.String(), address.String()+"/") })
}

func bindsNonlocal(address netip.Addr) bool {
	family := "ipv6"
	if address.Is4() {
		family = "ipv4"
	}
	setting, _ := os.ReadFile("/proc/sys/net/" + family + "/ip_nonlocal_bind")
	return string(setting) == "1\n"
}
