package shell

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/clitext"
	"systole/resources/plaintext"
)

// Call is one invocation of a command. The shell creates it after parsing the options and counting the arguments, and passes it
// to [Command.Run], which must not keep it. The command prints, prompts and reads the CIB through the embedded [Shell].
type Call struct {
	*Shell
	Args  []string // without the options
	Flags *pflag.FlagSet
	Usage string // the usage line, for errors

	name string            // the full name, such as "resource start"
	stmt clitext.Statement // as typed, with the positions of the words
}

// ExtraArgError returns the usage error for an argument that the command does not take.
func (c *Call) ExtraArgError(word string) error {
	return exit.Errorf(exit.Usage, "unexpected argument %q; usage: %s", word, c.Usage)
}

// warnIgnored warns that an unexpected but harmless argument is ignored.
func (sh *Shell) warnIgnored(word string) { sh.Warn("ignoring unexpected argument %q", word) }

// NotWithAll returns the usage error for a node that is named together with --all.
func NotWithAll(node string) error {
	return exit.Errorf(exit.Usage, "--all means all nodes; leave out either --all or %s", node)
}

// Force reports whether crm -F was given, which overrides safety checks.
func (sh *Shell) Force() bool { return sh.opts.force }

// DryRun reports whether the command must only show what it would do.
func (sh *Shell) DryRun() bool { return sh.opts.dryRun }

// RefuseDryRun returns an error under --dry-run. Commands call it before an action that cannot be previewed.
func (sh *Shell) RefuseDryRun() error {
	if sh.opts.dryRun {
		return exit.Errorf(exit.Usage, "the effect of this command cannot be previewed; nothing was done")
	}
	return nil
}

// Waits reports whether the command must wait until the running cluster is idle (crm -w); see [Shell.Idle].
func (sh *Shell) Waits() bool { return sh.waits(sh.Source) }

// ReadInput reads a file that the user has named, or standard input for "-".
func (c *Call) ReadInput(file string) ([]byte, error) {
	if file == "-" {
		return source.ReadAll(c.IO.In)
	}
	return source.ReadFile(file)
}

// WithInputName prefixes each line of err with the name of the input file. It returns nil for a nil error.
func WithInputName(file string, err error) error {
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
