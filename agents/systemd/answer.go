package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/internal/silence"
	"systole/agents/internal/web"
	"systole/resources"
)

// This file checks that the server of an active unit answers, if the monitor has the parameter check. It only ever asks this machine.

const (
	askEvery = 250 * time.Millisecond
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
	c = serverCheck{kind: params["check"]}
	isPage := strings.HasPrefix(c.kind, "/") && !strings.ContainsAny(c.kind, " \t\r\n")
	if c.kind != "alive" && c.kind != "tcp" && !isPage {
		return c, fmt.Errorf("check=%q is not valid: expected alive, tcp or a path such as /health", c.kind)
	}
	c.address, err = netip.ParseAddrPort(cmp.Or(params["check_address"], "127.0.0.1:80"))
	if err != nil || c.address.Port() == 0 {
		return c, fmt.Errorf("check_address=%q is not valid: expected ADDRESS:PORT", params["check_address"])
	}
	c.within, err = silence.Round(params, silence.Brief)
	return c, err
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
	server := a.server(op, st, c)
	err = a.awaitAnswer(ctx, bus, server, c, st)
	failed := err != nil && !errors.Is(err, errChanged) && !ocferr.Is(err, resources.Degraded)
	if failed && a.cfg.outlastStall(ctx) {
		err = a.awaitAnswer(ctx, bus, server, c, st)
	}
	if errors.Is(err, silence.ErrHung) && a.isLastCopy(ctx, op) {
		return a.revive(ctx, bus, op, err)
	}
	return err
}

// awaitAnswer repeats a check that gets wrong answers until it passes or its time is over.
func (a *Agent) awaitAnswer(ctx context.Context, bus Bus, server silence.Server, c serverCheck, st State) error {
	asking, cancel := whileAwake(ctx, c.within)
	defer cancel()
	examine := server.Ping
	if strings.HasPrefix(c.kind, "/") {
		examine = server.Page
	}
	for {
		complaint := examine(ctx, c.within, c.ask)
		if complaint == nil {
			return nil
		}
		now, err := bus.State(ctx, a.unit)
		switch {
		case err != nil:
			return err
		case now.Active != "active" || now.Invocation != st.Invocation:
			server.ClearHung()
			return errChanged
		case ocferr.Busy(complaint) != "":
			return complaint
		case errors.Is(complaint, syscall.ECONNREFUSED) && c.toleratesRefusal(st):
			return ocferr.Errorf(resources.Degraded, "unit %s is active, but does not listen on port %d", a.unit, c.address.Port())
		case errors.Is(complaint, silence.ErrHung), !retry.Sleep(asking, askEvery):
			return fmt.Errorf("unit %s is active, but fails the check on port %d: %w", a.unit, c.address.Port(), complaint)
		}
	}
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
	switch c.kind {
	case "alive":
		return silence.Knock(ctx, "tcp", server.String())
	case "tcp":
		return web.Connect(ctx, server.String())
	}
	return fetch(ctx, server, c.kind)
}

// maxPage is how much of a page must arrive.
const maxPage = 64 << 10

func fetch(ctx context.Context, server netip.AddrPort, page string) error {
	base := "http://" + strings.TrimSuffix(server.String(), ":80")
	if host, secure := strings.CutSuffix(server.String(), ":443"); secure {
		base = "https://" + host
	}
	target, err := url.Parse(base + page)
	if err != nil {
		return err
	}
	response, err := web.Request{URL: target, UserAgent: "systole-check", MaxBody: maxPage}.Do(ctx)
	if err == nil && response.Status/100 != 2 {
		return fmt.Errorf("HTTP status %d: expected 200-299", response.Status)
	}
	return err
}

func isLocal(address netip.Addr) bool { return !address.IsUnspecified() && web.Reachable(address) }

func bindsNonlocal(address netip.Addr) bool {
	family := "ipv6"
	if address.Is4() {
		family = "ipv4"
	}
	setting, _ := os.ReadFile("/proc/sys/net/" + family + "/ip_nonlocal_bind")
	return string(setting) == "1\n"
}
