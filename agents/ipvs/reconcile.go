package ipvs

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/agents/support/check"
)

// reconcile reads the kernel's state, decides, and changes what differs. An error becomes the status's Problem, and the
// next call tries again.
//
// The order keeps a standby from forwarding: it has services only while backup_only is set and the backup daemon runs.
// The active director stops that daemon last.
func (k *reconciler) reconcile(now time.Time) {
	if k.record.Role == "" || !k.configured {
		return // no role or setup yet, so the changes of an earlier process stay
	}
	settingsErr := errors.Join(k.syncSettings(), k.syncTimeouts())
	var servicesErr, daemonsErr error
	if k.record.Role == control.Active {
		servicesErr = k.syncServices(now, true)
		daemonsErr = k.syncDaemons(table.Master)
	} else {
		daemonsErr = k.syncDaemons(table.Backup)
		cannotForward := k.setup.Sync != nil && settingsErr == nil && daemonsErr == nil
		servicesErr = k.syncServices(now, cannotForward)
	}
	k.exchangeTables()
	k.setProblem(errors.Join(settingsErr, daemonsErr, servicesErr), now)
}

// setProblem records the outcome of a reconciliation, and logs a new error.
func (k *reconciler) setProblem(err error, now time.Time) {
	problem := ""
	if err != nil {
		problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	if problem != "" && problem != k.status.Problem {
		k.events.add(problem)
	}
	k.status.Problem, k.status.Looked = problem, now
}

// syncServices makes a decision, and writes its services to the kernel. If serve is false, it removes ours instead.
func (k *reconciler) syncServices(now time.Time, serve bool) error {
	entries, err := k.kernel.Services()
	if err != nil {
		return err
	}
	dec := k.director.Decide(director.Inputs{
		Now: now, Config: k.cfg, Checks: k.results(), Nodes: k.nodes, Own: k.overrides, Kernel: entries,
		Active: k.record.Role == control.Active,
	})
	for _, h := range dec.Hooks {
		k.hooks.add(h)
	}
	k.alerts.add(k.setup.Tell, k.setup.FeedEnv, dec.Changes)
	translation := k.syncTranslation(entries, now)
	k.reportTranslation(dec.Report)
	k.status.Services, k.status.Ready = dec.Report, dec.Ready
	if !serve {
		dec.Wanted = nil
	}
	return errors.Join(translation, k.program(dec.Wanted, entries))
}

// program writes the wanted table to the kernel. If the wanted table is the same as last time but the kernel's differs, somebody
// else has changed it, and that counts as a repair.
func (k *reconciler) program(wanted []table.Virtual, entries []table.Entry) error {
	owned := keys(wanted)
	if err := k.updateRecord(func(r *record) { r.Owned = union(r.Owned, owned) }); err != nil {
		return err
	}
	ops := table.Diff(wanted, k.record.Owned, entries)
	if len(ops) > 0 && k.wanted != nil && reflect.DeepEqual(wanted, *k.wanted) {
		k.status.Repairs += len(ops)
		k.events.add("the IPVS table was changed externally and has been restored: " + summary(ops))
	}
	k.wanted = nil
	if err := k.applyAll(ops, wanted); err != nil {
		return err
	}
	k.wanted = &wanted
	return k.updateRecord(func(r *record) { r.Owned = owned })
}

// applyAll sends the operations as a batch. If that fails, it applies the rest one by one, to get each one's error.
func (k *reconciler) applyAll(ops []table.Op, wanted []table.Virtual) error {
	if len(ops) > 1 && k.kernel.ApplyAll(ops) == nil {
		return nil
	}
	if len(ops) > 1 {
		entries, err := k.kernel.Services()
		if err != nil {
			return err
		}
		ops = table.Diff(wanted, k.record.Owned, entries)
	}
	var errs []error
	for _, op := range ops {
		errs = append(errs, k.apply(op))
	}
	return errors.Join(errs...)
}

// apply does one operation. The table may have changed since it was read.
func (k *reconciler) apply(op table.Op) error {
	err := k.kernel.Apply(op)
	switch {
	case errors.Is(err, kernel.ErrExists) && op.Verb == table.AddServer:
		op.Verb = table.SetServer
		return k.kernel.Apply(op)
	case errors.Is(err, kernel.ErrExists) && op.Verb == table.AddService:
		op.Verb = table.SetService
		return k.kernel.Apply(op)
	case errors.Is(err, kernel.ErrNotFound) && (op.Verb == table.DeleteServer || op.Verb == table.DeleteService):
		return nil
	}
	return err
}

func (k *reconciler) results() map[string]check.Status {
	m := make(map[string]check.Status, len(k.checks))
	for key, s := range k.checks {
		m[key] = s.Status()
	}
	return m
}

// syncDaemons makes the kernel run the connection sync daemon with this state (master or backup), and stops the other one. If
// synchronisation is not configured, it stops only the daemons that this director has started.
func (k *reconciler) syncDaemons(state table.DaemonState) error {
	running, err := k.kernel.Daemons()
	if err != nil {
		return err
	}
	there := false
	if k.setup.Sync != nil {
		want := *k.setup.Sync
		want.State = state
		if i := slices.IndexFunc(running, func(d table.Daemon) bool { return d.State == state }); i >= 0 {
			there = daemonMatches(running[i], want)
		}
		if !there {
			if err := k.restartDaemon(want, running); err != nil {
				return err
			}
		}
	}
	var errs []error
	for _, d := range running {
		wanted := k.setup.Sync != nil && d.State == state
		foreign := k.setup.Sync == nil && !slices.Contains(k.record.Daemons, d.State)
		if wanted || foreign {
			continue
		}
		if err := k.kernel.StopDaemon(d.State); err != nil && !errors.Is(err, kernel.ErrNotFound) {
			errs = append(errs, err)
			continue
		}
		k.events.add("sync daemon stopped: " + d.State.String())
	}
	k.status.Daemons = nil
	if k.setup.Sync != nil {
		k.status.Daemons = []control.Daemon{{State: state.String(), Interface: k.setup.Sync.Interface, ID: k.setup.Sync.ID}}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return k.updateRecord(func(r *record) {
		r.Daemons = nil
		if k.setup.Sync != nil {
			r.Daemons = []table.DaemonState{state}
		}
	})
}

// restartDaemon starts a sync daemon. It first stops one that has the same state but other settings.
func (k *reconciler) restartDaemon(want table.Daemon, running []table.Daemon) error {
	if err := k.updateRecord(func(r *record) { r.Daemons = union(r.Daemons, []table.DaemonState{want.State}) }); err != nil {
		return err
	}
	if slices.ContainsFunc(running, func(d table.Daemon) bool { return d.State == want.State }) {
		if err := k.kernel.StopDaemon(want.State); err != nil && !errors.Is(err, kernel.ErrNotFound) {
			return err
		}
	}
	if err := k.kernel.StartDaemon(want); err != nil {
		return err
	}
	k.events.add(fmt.Sprintf("sync daemon started: %s on %s, id %d", want.State, want.Interface, want.ID))
	wasActive := slices.ContainsFunc(running, func(d table.Daemon) bool { return d.State == table.Master })
	k.missesTable = want.State == table.Backup && !wasActive
	return nil
}

// daemonMatches reports whether a running sync daemon has the wanted settings. Unset ones match any value.
func daemonMatches(have, want table.Daemon) bool {
	lengthMatches := want.MaxLen == 0 || have.MaxLen == want.MaxLen
	groupMatches := !want.Group.IsValid() || have.Group == want.Group
	return have.Interface == want.Interface && have.ID == want.ID && lengthMatches && groupMatches
}

// syncSettings sets the sysctls that the configuration needs, and restores those that it no longer needs.
func (k *reconciler) syncSettings() error {
	before4, before6 := k.sysctls.beforeForwarding(k.record.Former)
	wanted := append(wantedSettings(k.cfg, k.setup.Sync != nil, k.sysctls.interfaces(), before4, before6, k.sysctls.has), k.holdSettings(time.Now())...)
	var errs []error
	k.status.Settings = nil
	for _, s := range wanted {
		errs = append(errs, k.syncSetting(s))
		k.status.Settings = append(k.status.Settings, control.Setting{Name: dotted(s.path), Value: s.value, Former: k.record.Former[s.path]})
	}
	for _, path := range restoreOrder(k.record.Former) {
		if !slices.ContainsFunc(wanted, func(s setting) bool { return s.path == path }) {
			errs = append(errs, k.restore(path))
		}
	}
	return errors.Join(errs...)
}

// syncSetting saves a sysctl's original value in the record, and then sets it if it differs.
func (k *reconciler) syncSetting(s setting) error {
	have, err := k.sysctls.read(s.path)
	if err != nil {
		return err
	}
	_, ours := k.record.Former[s.path]
	if !ours {
		if err := k.updateRecord(func(r *record) { r.Former = with(r.Former, s.path, have) }); err != nil {
			return err
		}
	}
	if have == s.value {
		return nil
	}
	if ours {
		k.status.Repairs++
		k.events.add(fmt.Sprintf("%s was set to %s externally and has been reset to %s", dotted(s.path), have, s.value))
	}
	return k.sysctls.write(s.path, s.value)
}

// restore gives a setting its former value. An interface may have gone with its settings.
func (k *reconciler) restore(path string) error {
	if err := k.sysctls.write(path, k.record.Former[path]); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return k.updateRecord(func(r *record) { r.Former = without(r.Former, path) })
}

func (k *reconciler) syncTimeouts() error {
	have, err := k.kernel.Timeouts()
	if err != nil {
		return err
	}
	want := k.cfg.Timeouts
	if want == (table.Timeouts{}) {
		return k.restoreTimeouts()
	}
	if k.record.Timeouts == nil {
		if err := k.updateRecord(func(r *record) { r.Timeouts = &have }); err != nil {
			return err
		}
	}
	satisfied := func(want, have time.Duration) bool { return want == 0 || want == have }
	if satisfied(want.TCP, have.TCP) && satisfied(want.TCPFin, have.TCPFin) && satisfied(want.UDP, have.UDP) {
		return nil
	}
	return k.kernel.SetTimeouts(want)
}

func (k *reconciler) restoreTimeouts() error {
	if k.record.Timeouts == nil {
		return nil
	}
	if err := k.kernel.SetTimeouts(*k.record.Timeouts); err != nil {
		return err
	}
	return k.updateRecord(func(r *record) { r.Timeouts = nil })
}

// stop undoes all changes to the kernel, a standby's services before its daemon. Its hooks run after the reply.
func (k *reconciler) stop() error {
	entries, err := k.kernel.Services()
	if err != nil {
		return err
	}
	if err := k.program(nil, entries); err != nil {
		return err
	}
	for _, h := range k.director.End(k.cfg) {
		k.hooks.add(h)
		k.hasStopHooks = true
	}
	k.setup.Sync, k.cfg.Virtuals = nil, nil
	if err := k.syncDaemons(0); err != nil {
		return err
	}
	errs := []error{k.endTranslation(), k.restoreTimeouts()}
	for _, path := range restoreOrder(k.record.Former) {
		errs = append(errs, k.restore(path))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := os.Remove(k.recordPath); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	k.record = record{}
	k.stopped = true
	return nil
}

// updateRecord applies a change to the record of what a stop must undo. It writes the state file before it updates k.record.
func (k *reconciler) updateRecord(change func(*record)) error {
	next := k.record
	change(&next)
	if reflect.DeepEqual(next, k.record) {
		return nil
	}
	if err := next.write(k.recordPath); err != nil {
		return fmt.Errorf("cannot save the director's state file: %w", err)
	}
	k.record = next
	return nil
}

func keys(vs []table.Virtual) []table.Key {
	ks := make([]table.Key, len(vs))
	for i, v := range vs {
		ks[i] = v.Key
	}
	return ks
}

// union returns a new slice with the elements of a, followed by those of b that a lacks.
func union[T comparable](a, b []T) []T {
	u := slices.Clone(a)
	for _, v := range b {
		if !slices.Contains(u, v) {
			u = append(u, v)
		}
	}
	return u
}

// summaryOps is how many operations a message lists; the rest are only counted.
const summaryOps = 3

func summary(ops []table.Op) string {
	var parts []string
	for _, op := range ops[:min(summaryOps, len(ops))] {
		parts = append(parts, op.String())
	}
	if more := len(ops) - summaryOps; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ")
}
