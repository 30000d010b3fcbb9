// Package preview shows what a change would make the cluster do, which is what --dry-run prints. It also sees to it that what a person
// has confirmed is what happens.
package preview

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"systole/crm/admin/source"
	"systole/crm/service/inquiry"
)

// item begins each line with an action.
const item = "  * "

// Of returns the actions that the cluster would take with a change, but not without it.
func Of(ctx context.Context, src *source.Source, change inquiry.Case) (string, error) {
	actions, err := source.Ask(ctx, src, inquiry.Effect, change, struct{}{})
	if err != nil {
		return "", err
	}
	anyway := map[string]bool{}
	for _, a := range actions.Before {
		anyway[lineOf(a)] = true
	}
	var text strings.Builder
	for _, a := range actions.After {
		if !anyway[lineOf(a)] {
			text.WriteString(item + lineOf(a) + "\n")
		}
	}
	if text.Len() == 0 {
		return "This change would cause no new cluster actions.\n", nil
	}
	return "The cluster would:\n" + text.String(), nil
}

func lineOf(a inquiry.Action) string {
	line := fmt.Sprintf("%-10s %s", a.Action, a.Resource)
	if a.Detail != "" {
		line += " ( " + a.Detail + " )"
	}
	if a.Reason != "" && !a.Unplaced { // an unplaced resource always has the same reason, even if the user stopped it
		line += " due to " + a.Reason
	}
	if a.Blocked {
		line += " (blocked)"
	}
	return line
}

const (
	// Refusal is the warning of a dry run whose change would be refused.
	Refusal = "without --force, this change would be refused"
	// Changed introduces a preview that replaces one that was confirmed.
	Changed = "The cluster has changed, so nothing was done."
)

// IsRefused reports whether the output of a dry run has the [Refusal].
func IsRefused(output string) bool { return strings.Contains(output, Refusal) }

// HasActions reports whether the output of a dry run lists an action.
func HasActions(output string) bool { return len(linesWith(item, output)) > 0 }

// ErrOutdated means that a change was not made, because it would no longer do what was confirmed.
var ErrOutdated = errors.New("the cluster has changed since the preview, so nothing was done")

// RunAsShown runs a crm command if its dry run still has the output shown. Otherwise it returns the new output and [ErrOutdated].
// run returns the command's output, with its warnings.
func RunAsShown(ctx context.Context, run func(context.Context, []string) (string, error), args []string, shown string) (string, error) {
	dryRun := append(slices.Clone(args), "--dry-run")
	now, err := run(ctx, dryRun)
	if err != nil {
		return now, err
	}
	if !sameActions(now, shown) || !SameWarnings(warningsIn(now), warningsIn(shown)) {
		return now, ErrOutdated
	}
	c := &confirmation{shown: shown}
	output, err := run(context.WithValue(ctx, confirmationKey{}, c), args)
	if !c.isOutdated {
		return output, err
	}
	if now, err = run(ctx, dryRun); err != nil {
		return now, err
	}
	return now, ErrOutdated
}

// confirmation travels with a command that [RunAsShown] runs.
type confirmation struct {
	shown      string
	isOutdated bool
}

type confirmationKey struct{}

// CheckConfirmed returns [ErrOutdated] if a person has confirmed other actions than those of a change. Call it just before the commit,
// because the command's own checks may have taken seconds.
func CheckConfirmed(ctx context.Context, src *source.Source, change inquiry.Case) error {
	c, isConfirmed := ctx.Value(confirmationKey{}).(*confirmation)
	if !isConfirmed {
		return nil
	}
	now, err := Of(ctx, src, change)
	if c.isOutdated = err == nil && !sameActions(now, c.shown); c.isOutdated {
		return ErrOutdated
	}
	return err
}

func sameActions(a, b string) bool { return slices.Equal(linesWith(item, a), linesWith(item, b)) }

func warningsIn(output string) []string { return linesWith("WARNING: ", output) }

func linesWith(prefix, text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return !strings.HasPrefix(line, prefix) })
}

// SameWarnings compares warnings without their numbers, such as the lag of a replica, which are never the same twice.
func SameWarnings(a, b []string) bool {
	words := func(text string) []string { return strings.FieldsFunc(text, unicode.IsDigit) }
	return slices.EqualFunc(a, b, func(x, y string) bool { return slices.Equal(words(x), words(y)) })
}
