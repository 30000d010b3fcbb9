// Package realserver is the agent ocf:systole:realserver: a node behind an LVS
// director. See DESIGN.md.
//
// The order is the point. On start the kernel is made to keep quiet about the
// virtual address before the address appears; on stop the director sends
// nothing new, then connections end, then the address goes, then the kernel
// gets its settings back. What was changed is in a ledger in /run, shared by all
// real servers of the node. No goroutine outlives an operation.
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
	"systole/agents/netquery"
	"systole/resources"
)

// Config is what the agent needs of the node.
type Config struct {
	// Dir is for the ledger (/run/resource-agents).
	Dir string
	// Attribute sets a transient attribute of the node, or removes it when value
	// is "". nil means that nobody would heed it: then a stop does not wait for
	// the director.
	Attribute func(ctx context.Context, op resources.Op, name, value string) error
	// Lease; nil means always. Without it a stop does not drain: there is no
	// director to tell, and no time.
	Lease resources.Lease
	// Runs says whether a primitive is active on any working node; nil means that it is.
	Runs func(primitive string) bool
	Log  *slog.Logger // nil discards
}

// Agent is safe for concurrent use.
type Agent struct {
	cfg     Config
	arpTest func(ctx context.Context, dir string, vips []netip.Addr) (netip.Addr, error) // answers
}

// New makes the agent.
func New(cfg Config) *Agent {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Agent{cfg, testARP}
}

// DrainAttribute begins the name of the node attribute by which a real server
// that stops asks for no new connections; the resource's id follows.
const DrainAttribute = resources.DrainAttribute

// MetaData is the OCF document.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	user, note := cmp.Or(op.Instance, op.Resource), ""
	c, err := read(op.Params)
	if err != nil {
		if l, unread := readLedger(a.cfg.Dir); (op.Action == resources.ActionStop || op.IsProbe()) && (unread != nil || l.runs(user)) {
			return failed("the resource's parameters have changed since it was started, and the new values are not valid: " + err.Error())
		}
		return ocferr.Configured(err)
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

// ledgerItems are what the ledger counts besides settings.
func (c config) ledgerItems() []string {
	names := c.routing()
	for _, vip := range c.local() {
		names = append(names, addressName(vip, c.device(vip)))
	}
	return names
}

func addressName(vip netip.Addr, device string) string { return fmt.Sprintf("%v on %s", vip, device) }

func (a *Agent) start(ctx context.Context, c config, op resources.Op, user string) (note string, err error) {
	if err := a.applySysctls(ctx, c, user); err != nil {
		return "", err
	}
	for _, vip := range c.local() {
		have, err := holders(vip)
		if err != nil {
			return "", err
		}
		if len(have) > 0 { // ours from before, or the director's: then it is on its NIC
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

// undrain removes the attribute of the last stop, now that the address is here. When
// the cluster does not take it, the node stays drained, which is safe, and the
// next monitor tries again.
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

// join puts two notes into one line.
func join(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(s string) bool { return s == "" }), "; ")
}

// applySysctls makes the kernel keep quiet about the addresses, before they appear.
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

// wrongSetting says which setting lets the kernel answer for an address of another
// device, or else breaks the mode; "" when none does.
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
	alone := func(thing string) bool { return b.onlyUser(user, thing) }
	if err := errors.Join(c.removeAddresses(alone), c.removeRoutes(alone)); err != nil {
		return note, err
	}
	now := map[string]string{}
	for key := range b.Settings {
		now[key], _ = sysctl(key) // of a device that is gone: nothing to restore
	}
	// The kernel first: if this process ends in between, the next stop does it again.
	before := b.ledger.clone()
	if err := writeSysctls(before.leave(user, now)); err != nil {
		return note, err
	}
	b.ledger = before
	return note, b.save()
}

// stopWithoutLedger is a stop without a ledger to go by: what could harm goes, the settings
// that keep the node quiet stay, and the file is put aside.
func (a *Agent) stopWithoutLedger(c config, why error) (note string, err error) {
	everything := func(string) bool { return true }
	path := filepath.Join(a.cfg.Dir, ledgerName)
	a.cfg.Log.Warn("kernel settings were not restored", "err", why)
	return why.Error(), errors.Join(c.removeAddresses(everything), c.removeRoutes(everything), os.Rename(path, path+".damaged"))
}

// removeAddresses takes the addresses away that nobody else relies on. One that an
// active director has on a NIC is not ours.
func (c config) removeAddresses(alone func(thing string) bool) error {
	var errs []error
	for _, vip := range c.local() {
		if d := c.device(vip); alone(addressName(vip, d)) {
			errs = append(errs, removeAddress(vip, d))
		}
	}
	return errors.Join(errs...)
}

// attributeWait bounds telling the director where the next monitor tells it again.
const attributeWait = 5 * time.Second

// drain has the director send nothing new and waits for what is there, within one
// limit for both. Nothing that goes wrong here keeps the stop from going on.
func (a *Agent) drain(ctx context.Context, c config, op resources.Op, user string) (note string) {
	limit := c.drain
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)-reserve)
	}
	if limit <= 0 || a.cfg.Lease != nil && a.cfg.Lease.Remaining() <= 0 || a.cannotFinish(ctx, c) {
		return "not drained"
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	quiet := settle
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

// Watch notices that a virtual address has gone.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	c, err := read(op.Params)
	if err != nil || len(c.local()) == 0 {
		<-ctx.Done()
		return false
	}
	gone := func(vip netip.Addr) bool {
		there, err := netquery.Assigned(vip)
		return err == nil && !there
	}
	lost := func() bool { return slices.ContainsFunc(c.local(), gone) }
	concerns := func(m syscall.NetlinkMessage) bool { return m.Header.Type == syscall.RTM_DELADDR }
	return links.Await(ctx, lost, concerns, links.Addresses4, links.Addresses6)
}
