// Package realserver is the agent ocf:systole:realserver, which makes a node a backend ("real server") of an LVS load balancer
// ("director"). The node accepts packets for the virtual IP, but must not answer ARP for it. See DESIGN.md.
//
// The order matters. A start turns off ARP for the virtual IP before it adds the address. A stop has the director send
// no new connections, waits for the open ones, removes the address, and then restores the sysctls. All changes are
// recorded in a ledger in /run, which the node's resources share. No goroutine outlives an operation.
package realserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/agents/internal/links"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/support/netquery"
	"systole/resources"
)

// Config connects the agent to the rest of the node.
type Config struct {
	// Dir is for the ledger (/run/resource-agents).
	Dir string
	// Attribute sets a transient node attribute, or removes it for "". If it is nil, a stop does not wait for the director.
	Attribute func(ctx context.Context, op resources.Op, name, value string) error
	// Lease is the node lease; nil means always valid. After it has expired, a stop does not drain.
	Lease resources.Lease
	// Runs reports whether a primitive is active on any working node; nil means that it is.
	Runs func(primitive string) bool
	Log  *slog.Logger // nil discards the log
}

// Agent is safe for concurrent use.
type Agent struct {
	cfg     Config
	arpTest func(ctx context.Context, dir string, vips []netip.Addr) (netip.Addr, error) // testARP, except in tests
}

// New returns an agent with this configuration.
func New(cfg Config) *Agent {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Agent{cfg, testARP}
}

// DrainAttribute, followed by the resource's ID, names the node attribute that asks the director for no new connections.
const DrainAttribute = resources.DrainAttribute

// MetaData returns the agent's OCF metadata as XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one resource operation, such as start, stop or monitor.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	user, note := cmp.Or(op.Instance, op.Resource), "" // user is the resource's name in the ledger
	c, err := read(op.Params)
	if err != nil {
		l, ledgerErr := readLedger(a.cfg.Dir)
		mayBeRunning := ledgerErr != nil || l.runs(user)
		if mayBeRunning && (op.Action == resources.ActionStop || op.IsProbe()) {
			return failed("the resource's parameters have changed since it was started, and the new values are not valid: " + err.Error())
		}
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		note, err = a.start(ctx, c, op, user)
	case resources.ActionStop:
		note, err = a.stop(ctx, c, op, user)
	case resources.ActionMonitor, "status":
		return a.monitor(ctx, c, op, user)
	case resources.ActionValidateAll:
		_, err = c.gatewayDevice()
	default:
		return resources.Result{Code: resources.ErrUnimplemented, Reason: ocferr.Unsupported(Metadata.Name, op.Action).Error()}
	}
	if err != nil {
		return resources.Result{Code: resources.ErrGeneric, Reason: err.Error(), Output: note}
	}
	return resources.Result{Output: note}
}

// ledgerItems returns the names of the routes and addresses that the resource records in the ledger.
func (c config) ledgerItems() []string {
	names := c.routing()
	for _, vip := range c.local() {
		names = append(names, addressName(vip, c.device(vip)))
	}
	return names
}

func addressName(vip netip.Addr, device string) string { return fmt.Sprintf("%v on %s", vip, device) }

// start sets the sysctls, adds the addresses and routes, tests ARP, and ends a drain. note is for the operation's output.
func (a *Agent) start(ctx context.Context, c config, op resources.Op, user string) (note string, err error) {
	if err := a.applySysctls(ctx, c, user); err != nil {
		return "", err
	}
	for _, vip := range c.local() {
		have, err := holders(vip)
		if err != nil {
			return "", err
		}
		if len(have) > 0 { // from an earlier start, or on a NIC because this node is the director
			continue
		}
		if err := addAddress(vip, c.device(vip)); err != nil {
			return "", err
		}
	}
	device, err := c.gatewayDevice()
	if err == nil {
		err = c.addRoutes(device)
	}
	if err != nil {
		return "", err
	}
	answered, err := a.arpTest(ctx, a.cfg.Dir, c.local())
	if answered.IsValid() {
		return "", errors.Join(fmt.Errorf("the kernel answers ARP requests for the virtual IP %v although the arp_ignore sysctl should prevent this; the agent is removing the address from this node so that clients do not bypass the director", answered), c.removeAddresses(func(string) bool { return true }))
	}
	if err != nil {
		note = err.Error()
	}
	return join(note, a.undrain(ctx, op, user)), nil
}

// Restorer returns a function that sets the kernel's settings, the addresses and the routes again.
func (a *Agent) Restorer(op resources.Op) func(context.Context) error {
	c, err := read(op.Params)
	if err != nil {
		return nil
	}
	user := cmp.Or(op.Instance, op.Resource)
	return func(ctx context.Context) error {
		if l, err := readLedger(a.cfg.Dir); err != nil || !l.runs(user) {
			return retry.Final(errors.New("the resource is not on record as started"))
		}
		if _, err := c.gatewayDevice(); err != nil {
			return err // the device may get its address back
		}
		if _, err := a.start(ctx, c, op, user); err != nil {
			return retry.Final(err)
		}
		return nil
	}
}

// undrain removes the drain attribute that the last stop set. If that fails, the node stays drained, which is safe, and
// the next monitor tries again.
func (a *Agent) undrain(ctx context.Context, op resources.Op, user string) (note string) {
	l, err := readLedger(a.cfg.Dir)
	if err != nil || !l.Draining[user] || a.cfg.Attribute == nil {
		return ""
	}
	asking, cancel := context.WithTimeout(ctx, attributeWait)
	defer cancel()
	if err = a.cfg.Attribute(asking, op, DrainAttribute+user, ""); err == nil {
		err = a.saveDraining(ctx, user, false)
	}
	if err != nil {
		a.cfg.Log.Warn("cannot tell the director to stop draining this node; the next monitor will try again", "rsc", op.Resource, "err", err)
		return fmt.Sprintf("cannot tell the director to stop draining this node: %v", err)
	}
	return ""
}

// saveDraining notes in the ledger whether no new connections are wanted.
func (a *Agent) saveDraining(ctx context.Context, user string, draining bool) error {
	b, err := lockLedger(ctx, a.cfg.Dir)
	if err != nil {
		return err
	}
	defer b.close()
	b.ledger.setDraining(user, draining)
	return b.save()
}

func join(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(s string) bool { return s == "" }), "; ")
}

// applySysctls saves and changes the settings that keep the kernel from answering ARP for the addresses.
func (a *Agent) applySysctls(ctx context.Context, c config, user string) error {
	for _, vip := range c.local() {
		if c.mode != tunnel {
			break
		}
		if err := ensureDevice(c.device(vip)); err != nil {
			return err
		}
	}
	device, err := c.gatewayDevice()
	if err != nil {
		return err
	}
	b, err := lockLedger(ctx, a.cfg.Dir)
	if err != nil {
		return err
	}
	defer b.close()
	needs := c.sysctlRules(device)
	now, err := readSysctls(keysOf(needs))
	if err != nil {
		return err
	}
	todo := b.enter(user, needs, now, c.ledgerItems()...)
	if err := b.save(); err != nil {
		return fmt.Errorf("cannot save the original kernel settings, which must be restored when the resource stops: %w", err)
	}
	if err := writeSysctls(todo); err != nil {
		return err
	}
	wrong, err := c.wrongSetting(needs)
	if err == nil && wrong != "" {
		err = errors.New(wrong)
	}
	return err
}

// wrongSetting describes a setting that lets the kernel answer ARP, or that breaks the mode. It returns "" if all are right.
func (c config) wrongSetting(needs []sysctlRule) (string, error) {
	wrong, err := unmet(needs)
	if err != nil || wrong != "" {
		return wrong, err
	}
	if slices.ContainsFunc(c.local(), netip.Addr.Is4) {
		return findAnsweringDevice()
	}
	return "", nil
}

// stop drains, and then undoes all that no other resource in the ledger needs.
func (a *Agent) stop(ctx context.Context, c config, op resources.Op, user string) (note string, err error) {
	l, err := readLedger(a.cfg.Dir)
	if errors.Is(err, errDamaged) {
		return a.stopWithoutLedger(c, err)
	}
	if err != nil {
		return "", err
	}
	if l.runs(user) {
		note = a.drain(ctx, c, op, user)
	}
	b, err := lockLedger(ctx, a.cfg.Dir)
	if err != nil {
		return note, err
	}
	defer b.close()
	unshared := func(item string) bool { return b.onlyUser(user, item) }
	if err := errors.Join(c.removeAddresses(unshared), c.removeRoutes(unshared)); err != nil {
		return note, err
	}
	now := map[string]string{}
	for key := range b.Settings {
		now[key], _ = sysctl(key) // a device that has gone has nothing to restore
	}
	// Restore the sysctls before saving the ledger, so that the next stop repeats this if the process dies in between.
	updated := b.ledger.clone()
	if err := writeSysctls(updated.leave(user, now)); err != nil {
		return note, err
	}
	b.ledger = updated
	return note, b.save()
}

// stopWithoutLedger removes the addresses and routes, leaves the sysctls, and renames the damaged ledger.
func (a *Agent) stopWithoutLedger(c config, why error) (note string, err error) {
	everything := func(string) bool { return true }
	path := filepath.Join(a.cfg.Dir, ledgerName)
	a.cfg.Log.Warn("kernel settings were not restored", "err", why)
	return why.Error(), errors.Join(c.removeAddresses(everything), c.removeRoutes(everything), os.Rename(path, path+".damaged"))
}

// removeAddresses removes the addresses that no other resource needs. It leaves one that a director has on a NIC.
func (c config) removeAddresses(unshared func(item string) bool) error {
	var errs []error
	for _, vip := range c.local() {
		if d := c.device(vip); unshared(addressName(vip, d)) {
			errs = append(errs, removeAddress(vip, d))
		}
	}
	return errors.Join(errs...)
}

// attributeWait bounds the removal of the drain attribute.
const attributeWait = 5 * time.Second

// drain asks the director for no new connections, and waits for the open ones, within one limit. It never fails the stop.
func (a *Agent) drain(ctx context.Context, c config, op resources.Op, user string) (note string) {
	limit := min(c.drain, retry.TimeLeft(ctx)-reserve)
	if limit <= 0 || a.cfg.Lease != nil && a.cfg.Lease.Remaining() <= 0 || a.cannotFinish(ctx, c) {
		return "not drained"
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	quiet := settle // how long to allow for the director to notice; 0 if it was not notified
	if a.cfg.Attribute == nil {
		quiet = 0
	} else {
		err := a.saveDraining(ctx, user, true)
		if err == nil {
			err = a.cfg.Attribute(ctx, op, DrainAttribute+user, "true")
		}
		if err != nil {
			a.cfg.Log.Warn("cannot tell the director to drain this node", "rsc", op.Resource, "err", err)
			quiet = 0
		}
	}
	began := time.Now()
	if c.backend != "" {
		a.awaitRequests(ctx, c, quiet)
		quiet = 0
	}
	left, err := await(ctx, quiet, c.connections)
	took := time.Since(began).Round(time.Millisecond)
	if left == 0 {
		return fmt.Sprintf("drained in %v", took)
	}
	a.cfg.Log.Warn("stopped with connections still open", "rsc", op.Resource, "count", left, "took", took, "err", err)
	outcome := fmt.Sprintf("waited %v for connections to close; connections still open: %d", took, left)
	if left == maxCounted {
		outcome += " or more"
	}
	return outcome
}

// monitor checks the ledger, the addresses, the sysctls and the routes. A recurring one also tests ARP.
func (a *Agent) monitor(ctx context.Context, c config, op resources.Op, user string) resources.Result {
	l, err := readLedger(a.cfg.Dir)
	if err != nil {
		return unknown(err)
	}
	if !l.runs(user) {
		return resources.Result{Code: resources.NotRunning}
	}
	var gone []string
	for _, vip := range c.local() {
		have, err := holders(vip)
		if err != nil {
			return unknown(err)
		}
		if len(have) == 0 {
			gone = append(gone, addressName(vip, c.device(vip)))
		}
	}
	if n := len(gone); n > 0 && n == len(c.local()) {
		return resources.Result{Code: resources.NotRunning, Reason: "virtual addresses missing from this node: " + strings.Join(gone, ", ")}
	} else if n > 0 {
		return failed("virtual addresses missing from this node: " + strings.Join(gone, ", "))
	}
	device, err := c.gatewayDevice()
	if err != nil {
		return failed(err.Error())
	}
	wrong, err := c.wrongSetting(c.sysctlRules(device))
	if err == nil && wrong == "" {
		wrong, err = c.missing()
	}
	switch {
	case err != nil:
		return unknown(err)
	case wrong != "":
		return failed(wrong)
	case op.IsProbe():
		return resources.Result{}
	}
	note := a.undrain(ctx, op, user)
	if !slices.ContainsFunc(c.local(), netip.Addr.Is4) {
		return resources.Result{Output: note}
	}
	answered, err := a.arpTest(ctx, a.cfg.Dir, c.local())
	if answered.IsValid() {
		return failed(fmt.Sprintf("this node answers ARP requests for the virtual IP %v, so clients may bypass the director", answered))
	}
	if err != nil {
		note = join(note, err.Error())
	}
	return resources.Result{Output: note}
}

func failed(reason string) resources.Result {
	return resources.Result{Code: resources.ErrGeneric, Reason: reason}
}

func unknown(err error) resources.Result {
	return resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric, Reason: err.Error()}
}

// Watch returns true as soon as a virtual address has gone.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	c, err := read(op.Params)
	if err != nil || len(c.local()) == 0 {
		<-ctx.Done()
		return false
	}
	gone := func(vip netip.Addr) bool {
		there, err := netquery.IsAssigned(vip)
		return err == nil && !there
	}
	lost := func() bool { return slices.ContainsFunc(c.local(), gone) }
	concerns := func(m syscall.NetlinkMessage) bool { return m.Header.Type == syscall.RTM_DELADDR }
	return links.Await(ctx, lost, concerns, links.Addresses4, links.Addresses6)
}
