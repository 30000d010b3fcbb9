package clustercmd

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/display"
)

// This file implements "crm cluster diff" and "copy", which keep the services' configuration files and accounts equal on all nodes.

func clusterDiffFlags(fs *pflag.FlagSet) {
	fs.String("from", "", "the source `NODE` (default: this node)")
	fs.String("to", "", "the only target `NODE` (default: the others)")
	fs.String("resource", "", "only the files of this `RESOURCE` or group")
}

func clusterCopyFlags(fs *pflag.FlagSet) {
	clusterDiffFlags(fs)
	fs.Bool("force", false, "also undo changes that were made later to the target's accounts")
	fs.BoolP("yes", "y", false, "do not ask for confirmation")
}

// fileComparison is the result of comparing the files of two nodes.
type fileComparison struct {
	From  string           `json:"from"`
	To    string           `json:"to"`
	Files []fileDifference `json:"files"`
	// Accounts are the users and groups of the services that differ.
	Accounts []accountDifference `json:"accounts,omitempty"`
	// Unchecked has the reasons why further accounts may differ.
	Unchecked []string `json:"unchecked,omitempty"`
	// Error is the reason why the nodes could not be compared.
	Error string `json:"error,omitempty"`
}

// fileDifference is a path that differs between two nodes.
type fileDifference struct {
	Path string `json:"path"`
	// Difference is a description for people, such as "missing on b".
	Difference string `json:"difference"`
	// Lines are the lines that only one node has, as "node:number: text". Private files have none.
	Lines []string `json:"lines,omitempty"`
}

// accountDifference is a user or group that differs between two nodes.
type accountDifference struct {
	// Account is "user NAME" or "group NAME".
	Account string `json:"account"`
	// Difference is a description for people, such as "does not exist on b".
	Difference string `json:"difference"`
}

// compareFiles completes a request from the command line, and sends it.
func compareFiles(
	ctx context.Context, c *shell.Call, client *api.Client, r samefiles.Request,
) ([]samefiles.Comparison, error) {
	r.From, _ = c.Flags.GetString("from")
	r.To, _ = c.Flags.GetString("to")
	r.Resource, _ = c.Flags.GetString("resource")
	for _, arg := range c.Args {
		if arg == "" { // an unset variable must not stand for the working directory
			return nil, c.ExtraArgError(arg)
		}
		path, err := filepath.Abs(arg)
		if err != nil {
			return nil, err
		}
		r.Paths = append(r.Paths, path)
	}
	all, err := samefiles.Diff(ctx, client, r)
	return all, source.WithExitCode(err)
}

func clusterDiff(ctx context.Context, c *shell.Call) (answer []fileComparison, exitStatus error) {
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	all, err := compareFiles(ctx, c, client, samefiles.Request{Display: true})
	if err != nil {
		return nil, err
	}
	isPending := func(a samefiles.Accounts) bool { return a.IsPending }
	for _, comparison := range all {
		shown := fileComparison{From: comparison.From, To: comparison.To, Error: comparison.Error}
		for _, d := range comparison.Differences {
			shown.Files = append(shown.Files, fileDifference{Path: d.Path, Difference: comparison.Describe(d), Lines: d.Lines})
		}
		for _, change := range comparison.AccountChanges() {
			shown.Accounts = append(shown.Accounts, accountDifference{string(change.Name), change.Difference})
		}
		shown.Unchecked = comparison.UncheckedAccounts()
		answer = append(answer, shown)
		switch {
		case comparison.Error != "", slices.ContainsFunc(comparison.Accounts, isPending):
			exitStatus = exit.With(exit.Unavailable, shell.ErrStatusOnly)
		case (shown.Files != nil || shown.Accounts != nil) && exitStatus == nil:
			exitStatus = exit.With(exit.Error, shell.ErrStatusOnly)
		}
	}
	return answer, exitStatus
}

func printFileComparisons(c *shell.Call, all []fileComparison) error {
	for _, found := range all {
		switch {
		case found.Error != "":
			c.IO.Printf("The files on %s and %s cannot be compared: %s\n", found.From, found.To, display.Folded(found.Error))
		case found.Files == nil:
			c.IO.Printf("The files on %s and %s are the same.\n", found.From, found.To)
		default:
			c.IO.Printf("The files on %s and %s differ:\n", found.From, found.To)
		}
		for _, f := range found.Files {
			c.IO.Printf("  %s\n", display.Folded(f.Path+": "+f.Difference))
			for _, line := range f.Lines {
				c.IO.Printf("    %s\n", display.Folded(line))
			}
		}
		if found.Accounts != nil {
			c.IO.Printf("The accounts on %s and %s differ:\n", found.From, found.To)
		}
		for _, a := range found.Accounts {
			c.IO.Printf("  %s\n", display.Folded(a.Account+": "+a.Difference))
		}
		printUnchecked(c, found.Unchecked)
	}
	return nil
}

func printUnchecked(c *shell.Call, reasons []string) {
	for _, reason := range reasons {
		c.IO.Printf("Not checked: %s.\n", display.Folded(reason))
	}
}

func clusterCopy(ctx context.Context, c *shell.Call) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	all, err := compareFiles(ctx, c, client, samefiles.Request{})
	if err != nil {
		return err
	}
	var failures []error
	force, _ := c.Flags.GetBool("force")
	for _, found := range all {
		printUnchecked(c, found.UncheckedAccounts())
		withheld := found.Withhold(force || c.Force())
		if withheld == nil || !found.IsEmpty() {
			failures = append(failures, copyFiles(ctx, c, client, found))
		}
		for _, reason := range withheld {
			failures = append(failures, exit.Errorf(exit.Unsafe, "not copied to %s: %s", found.To, display.Folded(reason)))
		}
	}
	return errors.Join(failures...)
}

// copyFiles shows what would change on one node, asks, and copies.
func copyFiles(ctx context.Context, c *shell.Call, client *api.Client, comparison samefiles.Comparison) error {
	if comparison.Error != "" {
		return exit.Errorf(exit.Unavailable, "nothing was copied to %s: %s", comparison.To, comparison.Error)
	}
	if comparison.IsEmpty() {
		c.IO.Printf("The files on %s and %s are already the same.\n", comparison.From, comparison.To)
		return nil
	}
	c.IO.Printf("Changes on %s:\n", comparison.To)
	for _, change := range comparison.AccountChanges() {
		c.IO.Printf("  %s\n", display.Folded(change.String()))
	}
	for _, d := range comparison.Differences {
		c.IO.Printf("  %s\n", display.Folded(fileChange(comparison, d)))
	}
	if err := c.Confirm(ctx, "Copy from "+comparison.From+" to "+comparison.To+" (y/n)? "); err != nil {
		return err
	}
	outcome, err := samefiles.Copy(ctx, client, comparison)
	if err != nil {
		return source.WithExitCode(err)
	}
	c.IO.Printf("Copied from %s to %s.\n", comparison.From, comparison.To)
	for _, note := range outcome.Notes {
		c.IO.Printf("%s\n", display.Folded(note))
	}
	if outcome.Kept != "" {
		c.IO.Printf("The old versions are in %s on %s.\n", outcome.Kept, comparison.To)
	}
	return nil
}

func fileChange(found samefiles.Comparison, d samefiles.Difference) string {
	switch {
	case d.To.Kind == samefiles.Absent:
		return "create " + d.Path
	case d.From.Kind == samefiles.Absent:
		return "remove " + d.Path
	}
	return "replace " + d.Path + " (" + found.Describe(d) + ")"
}
