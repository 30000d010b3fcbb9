package shell

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/cli/source"
	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/resources/plaintext"
)

// This file has what a running command gets: its words, and the options of crm.

// Call is one use of a command. The shell makes it once the options are parsed and the arguments counted, and passes it
// to [Command.Run], which must not keep it. Through the embedded [Shell], the command prints, asks and reads the CIB.
type Call struct {
	*Shell
	Args  []string // without the options
	Flags *pflag.FlagSet
	Usage string // the usage line, for errors

	name string            // the command with its level
	stmt clitext.Statement // as typed, with the words' places
}

// Stray is the error for a word that the command does not take.
func (c *Call) Stray(word string) error {
	return exit.Errorf(exit.Usage, "unexpected argument %q; usage: %s", word, c.Usage)
}

// warnIgnored warns of such a word where the command does no harm without it.
func (sh *Shell) warnIgnored(word string) { sh.Warn("ignoring unexpected argument %q", word) }

// NotWithAll is the error for a node that is named beside --all.
func NotWithAll(node string) error {
	return exit.Errorf(exit.Usage, "--all means all nodes; leave out either --all or %s", node)
}

// Force says that crm -F overrides safety checks.
func (sh *Shell) Force() bool { return sh.opts.force }

// DryRun says that the command must only show what it would do.
func (sh *Shell) DryRun() bool { return sh.opts.dryRun }

// NoDryRun refuses --dry-run for something that cannot be tried on paper.
func (sh *Shell) NoDryRun() error {
	if sh.opts.dryRun {
		return exit.Errorf(exit.Usage, "the effect of this command cannot be previewed; nothing was done")
	}
	return nil
}

// Waits says that crm -w wants the command to end only when the running cluster is idle; see [Shell.Idle].
func (sh *Shell) Waits() bool { return sh.waits(sh.Source) }

// ReadInput reads a file that the user has named, or standard input for "-".
func (c *Call) ReadInput(file string) ([]byte, error) {
	if file == "-" {
		doc, err := source.ReadAll(c.IO.In)
		return doc, err
	}
	return source.ReadFile(file)
}

// InInput puts the file before an error; nil stays nil.
func InInput(file string, err error) error {
	if err == nil {
		return nil
	}
	if file == "-" {
		file = "standard input"
	}
	lines := strings.Split(plaintext.Abridged(err).Error(), "\n")
	for i, l := range lines {
		lines[i] = file + ": " + l
	}
	return fmt.Errorf("%s", strings.Join(lines, "\n"))
}
