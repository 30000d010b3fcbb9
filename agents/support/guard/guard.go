// Package guard makes virtual addresses stop responding when the node's lease expires, even if this process is stopped,
// hangs or is killed.
//
// With the nftables guard (nftables.go), an address answers only while it is "live": an element of a set whose elements
// expire. The daemon renews them with special packets (frames.go), or else with transactions (renewal.go). Where
// nf_tables has no netdev family, a helper process removes the address instead (process.go), backed by the kernel's
// valid_lft. DESIGN.md lists the failures that each guard covers.
//
// [Guard.Run] owns the backend in one goroutine. Renew does not wait for it; Protect and Release do.
package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"systole/agents/internal/retry"
	"systole/resources"
)

// Kind is how an address is silenced.
type Kind string

// The kinds, best first.
const (
	KindNftables Kind = "nftables" // an expiring set element on the device's egress and ingress hooks
	KindProcess  Kind = "process"  // a process of its own removes the address; valid_lft behind it
)

// Address is one address on one device.
type Address struct {
	Device string
	Addr   netip.Addr
}

// backend is the nftables guard or the process guard. Its methods are called by one goroutine at a time.
type backend interface {
	// protect makes the address answer only while it is live.
	protect(a Address) error
	// release ends protect, for an address that has been removed.
	release(a Address) error
	// leaving stops all writes to an address that is about to be removed.
	leaving(Address) error
	// renew makes every protected address live for that long from now, or silences it if the time is too short.
	renew(remaining time.Duration) error
	// guards reports whether any address is protected.
	guards() bool
	// protected adopts and returns the addresses that an earlier daemon has protected.
	protected() ([]Address, error)
	kind() Kind
	bound() time.Duration
	close() error
}

// Guard is the address guard of this node; it implements resources.AddressGuard.
type Guard struct {
	backend backend
	lease   resources.Lease
	log     *slog.Logger
	due     chan struct{} // asks Run to renew, where frames could not
	expiry  *time.Timer   // wakes Run at the end of the lease
	calls   chan call
	ended   chan struct{}

	// Run's goroutine owns these.
	delay   time.Duration // how long the last renewal through the backend took
	retryAt time.Duration // when the rules for frames are written again; 0 while frames work

	mu        sync.Mutex    // guards what follows, and orders the renewals by frames
	end       time.Duration // the end that Renew was called with last, on CLOCK_BOOTTIME; 0 before the first call
	kernelEnd time.Duration // the end that the kernel has or is about to get; 0 if that is unknown
	topUp     *time.Timer   // renews again if a frame's timeout was rounded down
}

type call struct {
	do   func() error
	done chan error
}

// Config configures a Guard.
type Config struct {
	// Lease is read again during each renewal, also from within Renew, so that a pause of this process cannot lengthen
	// it. If it is nil, only the argument of Renew counts.
	Lease resources.Lease
	// Dir is where the process guard has its socket (/run/systole).
	Dir string
	// Self is the program to run as the guard process; it must call agents.RunChild. "" is this executable.
	Self string
	// Log may be nil, which discards the log.
	Log *slog.Logger
}

func (c Config) logger() *slog.Logger {
	if c.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return c.Log
}

// Open returns the best guard that this kernel offers. If there is none, the error says why each kind is unavailable.
func Open(cfg Config) (*Guard, error) {
	nft, nftErr := openNftables()
	if nftErr == nil {
		nft.writerID = newWriterID(cfg.Dir)
		return newGuard(cfg, nft), nil
	}
	proc, err := openProcess(cfg)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("nftables guard: %w", nftErr), fmt.Errorf("process guard: %w", err))
	}
	g := newGuard(cfg, proc)
	g.log.Warn("nftables is not available, so the kernel cannot block this node's virtual IPs when the node's lease expires. A guard process will remove the virtual IPs instead. As a result, they will take longer to fail over if this node is lost", "err", nftErr)
	return g, nil
}

func newGuard(cfg Config, b backend) *Guard {
	g := &Guard{
		backend: b, lease: cfg.Lease, log: cfg.logger(),
		due: make(chan struct{}, 1), expiry: time.NewTimer(endless), calls: make(chan call), ended: make(chan struct{}),
	}
	g.topUp = time.AfterFunc(endless, g.topUpLease)
	g.topUp.Stop()
	return g
}

// Kind says how addresses are silenced.
func (g *Guard) Kind() Kind { return g.backend.kind() }

// Bound returns how long after the end of the lease every guarded address is certainly silent, even if this process has died. The
// node's give-up bound, which is how long other nodes wait before they take its resources over, must not be smaller.
func (g *Guard) Bound() time.Duration { return g.backend.bound() }

// Renew lets protected addresses answer for the remaining time from now; 0 or less silences them. It returns at once,
// and the newest call counts. A small extension is deferred to the next call, even if that repeats the same end,
// because updating the kernel is the most expensive part of a heartbeat.
func (g *Guard) Renew(remaining time.Duration) {
	until := boottime() + remaining
	g.mu.Lock()
	defer g.mu.Unlock()
	endAdvanced := until-g.end > clockTolerance
	g.end = until
	g.expiry.Reset(remaining)
	extension := until - g.kernelEnd
	small := extension >= 0 && extension < remaining/minExtensionDivisor
	if small && endAdvanced {
		return
	}
	g.pushLease()
}

// Flush returns when the kernel has been given the end of the last [Guard.Renew], or when ctx is done. Renew itself does not
// wait for that in a new daemon, or where frames do not work.
func (g *Guard) Flush(ctx context.Context) {
	_ = g.submit(ctx, func() error { return nil }) // Run renews before it answers a call
}

// pushLease sends the lease's end to the kernel by frames or, if that fails, wakes Run to do it. The caller holds mu.
func (g *Guard) pushLease() {
	if g.sendFrames() == nil {
		return
	}
	g.kernelEnd = g.end
	select {
	case g.due <- struct{}{}:
	default:
	}
}

var errNoFrames = errors.New("this guard is not renewed by frames")

// sendFrames renews without waiting for anything. The caller holds mu.
func (g *Guard) sendFrames() error {
	n, ok := g.backend.(*nft)
	if !ok {
		return errNoFrames
	}
	g.topUp.Stop()
	given, err := n.frames.renew(func() time.Duration { return g.remaining(g.end) })
	if err != nil {
		return err
	}
	g.kernelEnd = g.end - given.shortfall
	if given.shortfall > finestStep && given.timeout < endless {
		g.topUp.Reset(given.timeout / 2)
	}
	return nil
}

// topUpLease renews once more, because the last timeout was rounded down and no later end has come.
func (g *Guard) topUpLease() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.end-boottime() >= minLive+finestStep {
		g.pushLease()
	}
}

// remaining returns how long the addresses may answer from now.
func (g *Guard) remaining(until time.Duration) time.Duration {
	remaining := until - boottime()
	if g.lease != nil && remaining < endless {
		return min(remaining, g.lease.Remaining())
	}
	return remaining
}

const (
	// An extension below 1/minExtensionDivisor of the lease is deferred: with a lease of eight heartbeats, every second one.
	minExtensionDivisor = 6
	// clockTolerance is how far two calculations of the same end may differ, because each reads the clock.
	clockTolerance = time.Millisecond
)

// capKernelEnd records that the kernel's end of the lease may be as early as until.
func (g *Guard) capKernelEnd(until time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.kernelEnd = min(g.kernelEnd, until)
}

func (g *Guard) newestEnd() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.end
}

// Protect makes the address answer only while the lease is valid. It is called
// before the address is added and may be called again.
func (g *Guard) Protect(ctx context.Context, device, addr string) error {
	a, err := parse(device, addr)
	if err != nil {
		return err
	}
	return g.submit(ctx, func() error { return g.backend.protect(a) })
}

// Leaving is called before the address is removed. After it returns, the guard no longer updates the address's lifetime, because
// such an update would add the address again.
func (g *Guard) Leaving(ctx context.Context, device, addr string) error {
	a, err := parse(device, addr)
	if err != nil {
		return err
	}
	return g.submit(ctx, func() error { return g.backend.leaving(a) })
}

// Release ends Protect, after the address was removed. It discards packets from the address that still wait for ARP.
func (g *Guard) Release(ctx context.Context, device, addr string) error {
	a, err := parse(device, addr)
	if err != nil {
		return err
	}
	return g.submit(ctx, func() error { return g.backend.release(a) })
}

// Free is the same as [Guard.Release].
func (g *Guard) Free(ctx context.Context, device, addr string) error {
	return g.Release(ctx, device, addr)
}

func parse(device, addr string) (Address, error) {
	ip, err := netip.ParseAddr(addr)
	if err != nil || device == "" || len(device) >= unix.IFNAMSIZ {
		return Address{}, fmt.Errorf("cannot guard %q on device %q: the address or the device name is not valid", addr, device)
	}
	return Address{device, ip.Unmap().WithZone("")}, nil
}

// submit runs a function in Run's goroutine, and returns its result.
func (g *Guard) submit(ctx context.Context, do func() error) error {
	c := call{do: do, done: make(chan error, 1)}
	select {
	case g.calls <- c:
		return <-c.done
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-g.ended:
		return errors.New("the address guard, which blocks virtual IPs when the node lease expires, is not running")
	}
}

// Run serves until ctx is done, and then leaves everything as it is: protected
// addresses fall silent at the end of the lease unless a new daemon renews them.
func (g *Guard) Run(ctx context.Context) error {
	defer close(g.ended)
	defer g.backend.close()
	if !g.adopt(ctx) {
		return nil
	}
	g.renewAdopted()
	inspection := time.NewTimer(0)
	defer inspection.Stop()
	committed := make(chan struct{}, 1)
	stopWatching := g.watchFirewall(committed)
	defer stopWatching()
	var inspected time.Duration
	changed := false // whether the firewall has changed since the last inspection
	for {
		due, expiry := g.due, g.expiry.C
		if !g.backend.guards() {
			due, expiry = nil, nil // the first address is followed by a renewal anyway
		}
		select {
		case <-ctx.Done():
			return nil
		case <-due:
			g.renew()
		case <-expiry: // the lease has ended; only the next inspection needs to be brought forward
		case c := <-g.calls:
			g.serve(c)
		case <-committed:
			changed = true
		case <-inspection.C:
			repaired := g.repair()
			hasLease := g.newestEnd() != 0         // until then, adopted addresses live on the previous daemon's lease
			if hasLease && (repaired || changed) { // a saved firewall also brings back an old lease
				g.renew()
			}
			inspected = boottime()
			changed = false
		}
		next := inspected + inspectRarely
		silencing := g.backend.guards() && g.newestEnd() <= boottime()
		if changed || silencing {
			next = inspected + inspectOften
		}
		inspection.Reset(next - boottime())
	}
}

// serve runs a call, and replies when the kernel has the lease. The first address is renewed by a transaction, because
// the rules for frames take milliseconds to write, and a failover should not wait for that.
func (g *Guard) serve(c call) {
	first := !g.backend.guards()
	err := c.do()
	switch {
	case err != nil:
		c.done <- err
	case first:
		for !g.renewByBackend() { // repeat if the renewal was too slow
		}
		c.done <- nil
		g.renew()
	default:
		g.renew()
		c.done <- nil
	}
}

// watchFirewall signals changes of the firewall, if the guard is a part of it, until stop is called.
func (g *Guard) watchFirewall(committed chan<- struct{}) (stop func()) {
	n, ok := g.backend.(*nft)
	if !ok {
		return func() {}
	}
	stop, err := n.watchCommits(committed)
	if err != nil {
		g.log.Warn("cannot watch the firewall, so the guard of the virtual IPs is only checked periodically", "err", err)
		return func() {}
	}
	return stop
}

// A firewall reload may delete the guard's tables. They are inspected often after a change, and while the lease is expired.
const (
	inspectOften  = 20 * time.Millisecond
	inspectRarely = 5 * time.Second
)

// repair restores what another program has removed from the guard's tables, and reports whether anything was missing.
func (g *Guard) repair() bool {
	n, ok := g.backend.(*nft)
	if !ok {
		return false
	}
	repaired, err := n.repair()
	if err != nil { // the device may be gone, and its addresses with it
		g.log.Debug("the address guard, which blocks virtual IPs when the node lease expires, could not be restored", "err", err)
	}
	if repaired {
		g.retryAt = min(g.retryAt, boottime()) // the rules for frames may have gone too
		g.log.Warn("the nftables rules that guard the virtual IPs were missing or outdated, and have been rewritten")
	}
	return repaired
}

// adoptRetryDelay is the pause before a guard that did not answer is asked again.
const adoptRetryDelay = 500 * time.Millisecond

// adopt retries until it has read what an earlier daemon left under guard. Until then, no lease is renewed and no
// address starts, but the node goes on. It returns false if ctx ends first.
func (g *Guard) adopt(ctx context.Context) bool {
	for {
		known, err := g.backend.protected()
		if err == nil {
			if len(known) > 0 {
				g.log.Info("guarded addresses adopted", "count", len(known))
			}
			return true
		}
		g.log.Warn("cannot read the address guard's state yet; no virtual IP can start on this node until that state has been read", "err", err)
		if !retry.Sleep(ctx, adoptRetryDelay) {
			return false
		}
	}
}

// renewAdopted passes the lease on to the adopted addresses, in case Renew was called before they had been read.
func (g *Guard) renewAdopted() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.end != 0 {
		g.pushLease()
	}
}

// maxExtraDelay is how much longer than expected a transaction may take before the lease in it counts as stale.
const maxExtraDelay = 2 * time.Millisecond

// renew gives the remaining lease to the kernel: by frames if possible, and else through the backend.
func (g *Guard) renew() {
	for !g.renewByFrames() && !g.renewByBackend() {
	}
}

// renewByBackend renews through the backend, and returns false if that must be repeated at once. The kernel counts from
// its commit, so the duration of the last renewal is subtracted. If this one took longer, for example because the
// process was paused, the kernel now has too long a lease.
func (g *Guard) renewByBackend() (done bool) {
	select {
	case <-g.due: // this renewal answers it
	default:
	}
	until, read := g.newestEnd(), boottime()
	remaining := g.remaining(until)
	if err := g.backend.renew(remaining - g.delay); err != nil {
		g.capKernelEnd(0)
		g.log.Error("cannot renew the lease on this node's virtual IPs; they will stop responding when the current lease expires", "err", err)
		return true
	}
	g.capKernelEnd(until)
	took, expected := boottime()-read, g.delay
	g.delay = took
	stale := took > expected+maxExtraDelay || g.newestEnd() < until-clockTolerance
	return remaining <= 0 || !stale
}

// framesRetryDelay is the pause before rules for frames that did not help are written again.
const framesRetryDelay = time.Minute

// renewByFrames reports whether frames have renewed all addresses. It writes the rules that they need.
func (g *Guard) renewByFrames() bool {
	n, ok := g.backend.(*nft)
	if !ok {
		return false
	}
	send := func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.sendFrames()
	}
	rewrite := func() error {
		unwritten := n.writeFrameRules()
		if err := send(); err != nil {
			return cmp.Or(unwritten, err)
		}
		return nil
	}
	err := send()
	if err != nil && boottime() >= g.retryAt {
		err = rewrite()
		if err != nil && g.repair() { // a firewall reload had damaged the tables
			err = rewrite()
		}
		if err != nil {
			g.warnOfFallback(err)
			g.retryAt = boottime() + framesRetryDelay
		}
	}
	if err == nil {
		g.retryAt, g.delay = 0, 0
	}
	return err == nil
}

func (g *Guard) warnOfFallback(cause error) {
	if g.retryAt == 0 {
		g.log.Warn("the lease on the virtual IPs is renewed by firewall transactions, so loading a large ruleset may "+
			"interrupt them; check that lo is up and that no netdev egress chain on lo drops packets first", "err", cause)
	}
}

// endless is longer than any real lease. A longer time stands for a lease without end.
const endless = 24 * time.Hour

// boottime is a clock that counts suspended time, as leases do.
func boottime() time.Duration {
	var ts unix.Timespec
	// The call cannot fail and never blocks, so it may bypass the Go scheduler.
	unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano())
}
