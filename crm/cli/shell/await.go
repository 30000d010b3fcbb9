package shell

import (
	"context"
	"errors"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/cib"
	record "systole/crm/command"
	"systole/crm/exit"
	"systole/crm/status"
)

// waits reports whether a change to src must be waited for: -w is set, and src is the running cluster.
func (sh *Shell) waits(src *source.Source) bool { return sh.opts.wait && src.Live() }

// await implements crm -w, and does nothing without that option. It waits until the cluster is idle, and returns an error if one
// of the command's goals was missed. Otherwise it returns an error for any [regressions] since the CIB before.
func (sh *Shell) await(ctx context.Context, src *source.Source, before *cib.Element, goals ...goal) error {
	if !sh.waits(src) {
		return nil
	}
	if err := waitIdle(ctx, src); err != nil {
		return err
	}
	after, err := src.Read(ctx)
	if err != nil {
		return err
	}
	oldStatus, newStatus := status.Unpack(before, sh.Now()), status.Unpack(after.Root(), sh.Now())
	for r := range record.RecordsIn(before) {
		if r.Online && record.RecordOf(after, r.Name).Fenced.At.After(r.Fenced.At) {
			sh.Warn("%s has been fenced; run stonith_admin --history %[1]s to see why", r.Name)
		}
	}
	var missed []string
	for _, check := range goals {
		missed = append(missed, check(newStatus)...)
	}
	if missed == nil {
		missed = regressions(oldStatus, newStatus)
	}
	if missed != nil {
		return exit.With(exit.Unsatisfied, errors.New(strings.Join(missed, "\n")))
	}
	for _, id := range newButNotRunning(oldStatus, newStatus) {
		sh.Warn("%s", withExplainHint(id, "is not running"))
	}
	return nil
}

// runAndAwait runs do, a change that bypasses [Shell.store], and then calls [Shell.await]. It refuses --dry-run.
func (sh *Shell) runAndAwait(ctx context.Context, do func() error, goals ...goal) error {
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
func (sh *Shell) Idle(ctx context.Context) error { return waitIdle(ctx, sh.Source) }

func waitIdle(ctx context.Context, src *source.Source) error {
	client, err := src.Client()
	if err != nil {
		return err
	}
	s, err := client.Settle(ctx, 0)
	switch {
	case err != nil:
		return source.WithExitCode(err)
	case !s.Settled:
		return exit.Errorf(exit.Timeout, "the cluster is still busy with %s", strings.Join(s.Pending, ", "))
	}
	return nil
}
