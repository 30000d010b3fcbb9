package shell

import (
	"context"
	"errors"
	"strings"

	"systole/crm/cib"
	"systole/crm/cli/source"
	record "systole/crm/command"
	"systole/crm/exit"
	"systole/crm/status"
)

// waits says whether the consequences of changes to a CIB are waited for.
func (sh *Shell) waits(src *source.Source) bool { return sh.set.wait && src.Live() }

// await carries out -w: it waits until the cluster has nothing more to do. Its error says which aims were
// missed, or else what has gone wrong since the CIB before.
func (sh *Shell) await(ctx context.Context, src *source.Source, before *cib.Element, aims ...aim) error {
	if !sh.waits(src) {
		return nil
	}
	if err := idle(ctx, src); err != nil {
		return err
	}
	after, err := src.Read(ctx)
	if err != nil {
		return err
	}
	was, is := status.Unpack(before, sh.Now()), status.Unpack(after.Root(), sh.Now())
	for r := range record.RecordsIn(before) {
		if r.Online && record.RecordOf(after, r.Name).Fenced.At.After(r.Fenced.At) {
			sh.Warn("%s has been fenced; run stonith_admin --history %[1]s to see why", r.Name)
		}
	}
	var missed []string
	for _, a := range aims {
		missed = append(missed, a(is)...)
	}
	if missed == nil {
		missed = setbacks(was, is)
	}
	if missed != nil {
		return exit.With(exit.Unsatisfied, errors.New(strings.Join(missed, "\n")))
	}
	for _, id := range idleNewcomers(was, is) {
		sh.Warn("%s", explained(id, "is not running"))
	}
	return nil
}

// awaiting does something that does not pass through [Shell.store], and then carries out -w.
func (sh *Shell) awaiting(ctx context.Context, do func() error, aims ...aim) error {
	if err := sh.NoDryRun(); err != nil {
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
	return sh.await(ctx, sh.Source, before.Root(), aims...)
}

// unawaited does the first step of a command without -w, which is for the last.
func (sh *Shell) unawaited(step func() error) error {
	defer func(wait bool) { sh.set.wait = wait }(sh.set.wait)
	sh.set.wait = false
	return step()
}

// Idle waits until the running cluster has nothing more to do.
func (sh *Shell) Idle(ctx context.Context) error { return idle(ctx, sh.Source) }

// idle waits until the cluster has nothing more to do.
func idle(ctx context.Context, src *source.Source) error {
	client, err := src.Client()
	if err != nil {
		return err
	}
	s, err := client.Settle(ctx, 0)
	switch {
	case err != nil:
		return source.Coded(err)
	case !s.Settled:
		return exit.Errorf(exit.Timeout, "the cluster is still busy with %s", strings.Join(s.Pending, ", "))
	}
	return nil
}
