// Package vip is the agent ocf:systole:IPaddr2: a virtual address on a network device, announced by gratuitous ARP or
// unsolicited neighbour advertisements.
//
// Every operation is idempotent, and adopts an address that is already there. The address is put under the guard before
// it is added, so that it stops answering when the node's lease expires. One goroutine for each active address repeats
// the announcements, and checks the address and the lease before each. The agent never touches another address.
package vip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/addrs"
	"systole/agents/internal/drain"
	"systole/agents/internal/links"
	"systole/agents/internal/ocferr"
	"systole/agents/support/netquery/silence"
	"systole/resources"
)

// Config connects the agent to the rest of the node.
type Config struct {
	Lease resources.Lease        // the node's permission to run resources; nil never expires
	Guard resources.AddressGuard // silences the addresses when the lease expires; may be nil
	Log   *slog.Logger           // nil discards the log
	// Leaving, if set, is called before an address is removed, so that a load balancer can let its requests finish. It must be
	// quick unless the stop is [resources.Planned]. Its result is called after the removal.
	Leaving func(context.Context, netip.Addr) (left func())
	// Waiting collects the visitors of planned moves. If it is nil, the agent has its own.
	Waiting *Waiting
	// Alone is true for a stand-alone script. A start then sends all its announcements, faster, before it returns.
	Alone bool
	Claim Claim // nil means that no address is shared with other routers
	// Shared reports whether an address is shared with such routers, which may take it away. It may be nil.
	Shared func(netip.Addr) bool
	// IsProxy reports whether a MAC address is a known ARP proxy for an address. It may be nil.
	IsProxy func(ip netip.Addr, mac string) bool
	// LinkPatience returns how long an active address's link may be down before its monitor fails. Nil means 0.
	LinkPatience func(resource string) time.Duration
	// Silences are the devices on which the cluster hears nobody. Nil means none.
	Silences *silence.List
}

// Agent is safe for concurrent use.
type Agent struct {
	cfg        Config
	announcing *announcers
	guarded    sync.Map // the scoped addresses that this process has put under guard
	used       sync.Map // the indexes of the devices on which this process has seen an address
	placed     sync.Map // the index of the device on which this process last saw each [binding]
	outages    outages
	moves      drain.Moves
}

// New returns an agent with this configuration.
func New(cfg Config) *Agent {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Waiting = cmp.Or(cfg.Waiting, &Waiting{})
	cfg.Silences = cmp.Or(cfg.Silences, &silence.List{})
	return &Agent{cfg: cfg, announcing: &announcers{running: map[netip.Addr]*announcer{}}, outages: outages{since: map[netip.Addr]time.Time{}}}
}

// Close ends all announcing and waits for it.
func (a *Agent) Close() { a.announcing.close() }

// MetaData returns the agent's OCF metadata as XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one resource operation, such as start, stop or monitor.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	c, err := read(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		if err = a.start(ctx, c, op); errors.Is(err, links.ErrUnusable) { // no use in trying again here
			return resources.Result{Code: resources.ErrInstalled, Reason: err.Error()}
		}
	case resources.ActionStop:
		a.outages.note(c.scoped(), nil)
		err = a.stop(ctx, c)
	case resources.ActionMonitor, "status":
		return a.monitor(ctx, c, op)
	case resources.ActionValidateAll:
		err = a.validate(c, op)
	default:
		return resources.Result{Code: resources.ErrUnimplemented, Reason: ocferr.Unsupported("IPaddr2", op.Action).Error()}
	}
	if err != nil {
		return resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
	}
	return resources.Result{}
}

// scoped returns the address as a map key. A link-local one gets its device, since each network may have the same.
func (c config) scoped() netip.Addr {
	if c.ip.IsLinkLocalUnicast() {
		return c.ip.WithZone(c.nic)
	}
	return c.ip
}

// MetaOwnerGone names an operation meta attribute. If it is "true", the address's former owner is known to be gone, and the start
// skips the check for duplicates.
const MetaOwnerGone = "owner_gone"

func (a *Agent) start(ctx context.Context, c config, op resources.Op) error {
	if err := a.setLinkUp(ctx, c); err != nil {
		return err
	}
	p, there, err := a.usableDevice(c)
	if err != nil {
		return err
	}
	return a.activate(ctx, c, op, p, there)
}

// activate guards, adds and announces the address. there is true if the device has the address already.
func (a *Agent) activate(ctx context.Context, c config, op resources.Op, p attachPoint, there bool) error {
	if !there {
		release, err := a.claim(ctx, c, p)
		if err != nil {
			return err
		}
		defer release()
	}
	if !there && c.duplicate != "off" && op.Meta[MetaOwnerGone] != "true" {
		if err := a.checkDuplicate(ctx, c, p); err != nil {
			return err
		}
	}
	if err := a.protect(ctx, c, p); err != nil {
		return err
	}
	if !there {
		if !a.leased() {
			return errors.New("the node lease (this node's permission to run resources) has expired, so the address was not added")
		}
		if err := c.add(p); err != nil {
			return err
		}
	}
	if c.lvs && p.device() != loopback {
		if err := c.leaveLoopback(); err != nil {
			return err
		}
	}
	a.remember(c, p)
	a.startAnnouncing(ctx, c, p)
	return nil
}

// checkDuplicate returns an error if another host answers for the address, unless duplicate_check is "warn".
func (a *Agent) checkDuplicate(ctx context.Context, c config, p attachPoint) error {
	who, err := a.conflictingHost(ctx, c, p, candidates)
	if err != nil {
		a.cfg.Log.Warn("cannot check whether another host has the address", "vip", c.ip, "dev", p.device(), "err", err)
		return nil
	}
	if who == "" {
		return nil
	}
	if c.duplicate == "warn" {
		a.cfg.Log.Warn("address is in use by another host", "vip", c.ip, "dev", p.device(), "peer", who)
		return nil
	}
	return fmt.Errorf("%v is in use on %s by %s; remove the address from that host, or set duplicate_check=warn if it is an ARP proxy", c.ip, p.device(), who)
}

func (a *Agent) protect(ctx context.Context, c config, p attachPoint) error {
	if !a.guards(p) {
		return nil
	}
	err := a.cfg.Guard.Protect(ctx, p.device(), c.ip.String())
	if err == nil {
		a.guarded.Store(c.scoped(), p.index())
	}
	return err
}

func (a *Agent) leased() bool { return a.cfg.Lease == nil || a.cfg.Lease.Remaining() > 0 }

// stop ends the announcements, drains the connections, removes the address, and then releases it from the guard.
func (a *Agent) stop(ctx context.Context, c config) error {
	a.announcing.end(c.scoped())
	a.guarded.Delete(c.scoped())
	c, err := a.followRename(c)
	if err != nil {
		return err
	}
	p, there, err := c.locate()
	if err != nil {
		return err
	}
	if !there { // the process guard or a person has removed it; the guard may still hold it
		if p, err := c.chooseDevice(); err == nil {
			return a.release(ctx, c, p)
		}
	}
	var waiting *collector // nil if nothing is passed on to the next owner
	defer func() { a.cfg.Waiting.release(waiting) }()
	if there {
		if resources.OccasionOf(ctx) == resources.Planned && a.expectsAnnouncement(c, p) {
			waiting = a.cfg.Waiting.claim(c.ip, p)
		}
		turn, done := a.moves.Join(c.ip, resources.TransitionOf(ctx), c.drainLimit(ctx)) // addresses that move together share one wait for clients
		defer done()
		release := a.drain(ctx, c, turn)
		defer release()
		if a.cfg.Leaving != nil {
			left := a.cfg.Leaving(a.urgentAfter(ctx, c, turn.End), c.ip)
			defer left()
		}
	}
	for there { // without nic it may be on several devices
		if err := a.deactivate(ctx, c, p); err != nil {
			return err
		}
		if err := a.awaitSuccessor(c, p, waiting); err != nil {
			a.cfg.Log.Warn("connections may be reset until another node has the address", "vip", c.ip, "err", err)
		}
		waiting = nil
		p, there, err = c.locate()
		if there && ctx.Err() != nil {
			return fmt.Errorf("%v is still on %s", c.ip, p.device())
		}
	}
	return err
}

// deactivate removes the address from one device.
func (a *Agent) deactivate(ctx context.Context, c config, p attachPoint) error {
	if c.lvs && p.device() != loopback && c.ignoresARPOnLoopback() {
		if err := c.moveToLoopback(); err != nil {
			return err
		}
	}
	if a.guards(p) {
		if err := a.cfg.Guard.Leaving(ctx, p.device(), c.ip.String()); err != nil {
			return err
		}
	}
	if err := addrs.Remove(p.link, c.ip); err != nil {
		return err
	}
	if c.flush {
		if err := c.flushRoutes(); err != nil {
			a.cfg.Log.Warn("cannot flush the routing cache", "vip", c.ip, "err", err)
		}
	}
	return a.release(ctx, c, p)
}

// guards reports whether addresses of the device are guarded.
func (a *Agent) guards(p attachPoint) bool { return a.cfg.Guard != nil && p.device() != loopback }

// release notifies the guard that the address has left the device.
func (a *Agent) release(ctx context.Context, c config, p attachPoint) error {
	if !a.guards(p) {
		return nil
	}
	return a.cfg.Guard.Release(ctx, p.device(), c.ip.String())
}

// monitor checks the address and its link. It also guards and announces an address that this process did not start.
func (a *Agent) monitor(ctx context.Context, c config, op resources.Op) resources.Result {
	p, there, err := c.locate()
	if err != nil {
		return resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric, Reason: err.Error()}
	}
	if !there {
		a.announcing.end(c.scoped())
		res := resources.Result{Code: resources.NotRunning}
		if !op.IsProbe() {
			res.Reason = fmt.Sprintf("the address %v is missing", c.ip)
			if _, _, err := a.usableDevice(c); errors.Is(err, links.ErrUnusable) {
				res.Reason = err.Error()
			}
		}
		return res
	}
	a.remember(c, p)
	// Guard the address if this process has not done so yet: an administrator or an earlier daemon may have added it.
	if guardedOn, _ := a.guarded.Load(c.scoped()); guardedOn != p.index() {
		if err := a.protect(ctx, c, p); err != nil {
			return resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric, Reason: err.Error()}
		}
	}
	if err := a.linkFailure(c, p, op.Resource); err != nil {
		return resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
	}
	if !op.IsProbe() && p.ethernet() && !a.cfg.Alone {
		for range c.monitorCount {
			a.announceNow(c, p)
		}
		if c.count > 0 && c.refresh > 0 && !a.announcing.active(c.scoped()) && a.leased() { // adopted from an earlier daemon
			a.announcing.start(c.scoped(), func(ctx context.Context) { a.keepAnnouncing(ctx, c, p, longAgo) })
		}
	}
	return resources.Result{}
}

// onLoopback returns the attach point on lo, where lvs_support keeps the address while the resource is stopped.
func (c config) onLoopback() (attachPoint, error) {
	link, err := netlink.LinkByName(loopback)
	return attachPoint{link, c.ip.BitLen()}, err
}

// ignoresARPOnLoopback reports whether the kernel would stay silent for the address on lo, as on a real server.
// Otherwise, moving the address there would give it two owners.
func (c config) ignoresARPOnLoopback() bool {
	if c.ip.Is6() {
		return true
	}
	value, err := os.ReadFile("/proc/sys/net/ipv4/conf/all/arp_ignore")
	switch strings.TrimSpace(string(value)) {
	case "1", "2", "8":
		return err == nil
	}
	return false
}

func (c config) moveToLoopback() error {
	lo, err := c.onLoopback()
	if err != nil {
		return err
	}
	plain := c
	plain.label, plain.broadcast = "", "-"
	return plain.add(lo)
}

func (c config) leaveLoopback() error {
	lo, err := c.onLoopback()
	if err != nil {
		return err
	}
	return addrs.Remove(lo.link, c.ip)
}
