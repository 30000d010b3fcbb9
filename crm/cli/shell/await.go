package shell

import (
	"context"

	"systole/crm/admin/goal"
	"systole/crm/admin/source"
	"systole/crm/config/cib"
	record "systole/crm/consensus/command"
	"systole/crm/planning/status"
)

// waits reports whether a change to src must be waited for: -w is set, and src is the running cluster.
func (sh *Shell) waits(src *source.Source) bool { return sh.opts.wait && src.Live() }

// await implements crm -w, and does nothing without that option.
func (sh *Shell) await(ctx context.Context, src *source.Source, before *cib.Element, goals ...goal.Goal) error {
	if !sh.waits(src) {
		return nil
	}
	after, err := goal.Await(ctx, src, before, goals...)
	if after == nil {
		return err
	}
	for r := range record.RecordsIn(before) {
		if r.Online && record.RecordOf(after, r.Name).Fenced.At.After(r.Fenced.At) {
			sh.Warn("%s has been fenced; run stonith_admin --history %[1]s to see why", r.Name)
		}
	}
	if err != nil {
		return err
	}
	for _, id := range goal.NewButNotRunning(status.Unpack(before, sh.Now()), status.Unpack(after.Root(), sh.Now())) {
		sh.Warn("%s", goal.WithExplainHint(id, "is not running"))
	}
	return nil
}

// runAndAwait runs do, a change that bypasses [Shell.store], and then calls [Shell.await]. It refuses --dry-run.
func (sh *Shell) runAndAwait(ctx context.Context, do func() error, goals ...goal.Goal) error {
	if err := sh.RefuseDryRun(); err != nil {
		return err
	}
	if !sh.waits(sh.Source) {
		return do()
	}
	before, err := sh.Source.Read(ctx)
	if err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	return sh.await(ctx, sh.Source, before.Root(), goals...)
}

// withoutWait runs step with -w turned off, for a command that waits only after its last step.
func (sh *Shell) withoutWait(step func() error) error {
	defer func(wait bool) { sh.opts.wait = wait }(sh.opts.wait)
	sh.opts.wait = false
	return step()
}

// Idle waits until the running cluster has nothing more to do.
func (sh *Shell) Idle(ctx context.Context) error { return goal.Idle(ctx, sh.Source) }
