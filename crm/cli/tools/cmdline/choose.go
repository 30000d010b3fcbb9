package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/exit"
)

// This file picks the command from a command line, and filters the options. An option that does not apply is ignored
// with a warning, because existing scripts pass such options. It is refused only if ignoring it would cause a wrong
// change.

// setting is one option of a command line, under its main name.
type setting struct {
	name, value string
	single      bool // the option holds one value, so a repetition replaces it
}

// commandLine is a parsed command line. Each dropX method removes one kind of useless argument, or returns a usage error.
type commandLine struct {
	command  Command
	settings []setting
	words    []string // the positional arguments
	ignored  []string // descriptions of the dropped arguments, for the warning
}

func (t Tool) choose(settings []setting, words []string) (*commandLine, error) {
	c := &commandLine{settings: settings, words: words, command: Command{TakesArgs: t.TakesArgs, ReadOnly: t.ReadOnly}}
	for _, step := range []func(Tool) error{c.findCommand, c.dropInapplicable, c.dropRepeated, c.dropEmpty, c.dropExclusive, c.dropExtraArgs} {
		if err := step(t); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// position returns the index of the last use of an option, or -1.
func (c *commandLine) position(name string) int {
	for i, s := range slices.Backward(c.settings) {
		if s.name == name {
			return i
		}
	}
	return -1
}

func (c *commandLine) has(name string) bool { return c.position(name) >= 0 }

func (c *commandLine) drop(name, why string) {
	if c.has(name) {
		c.settings = slices.DeleteFunc(c.settings, func(s setting) bool { return s.name == name })
		c.ignored = append(c.ignored, fmt.Sprintf("--%s, which %s", name, why))
	}
}

func (c *commandLine) isWrite(command Command) bool {
	return !command.ReadOnly || c.has(command.WritesWith)
}

// findCommand sets c.command. If several commands are given, a read-only one may be dropped, but dropping a write is a usage
// error.
func (c *commandLine) findCommand(t Tool) error {
	given := t.commands(func(command Command) bool { return c.has(command.Name) })
	if len(given) == 0 {
		given = t.commands(func(command Command) bool { return command.Name == t.Default })
	}
	if len(given) == 0 {
		return nil
	}
	c.command = c.winner(t, given)
	for _, other := range given {
		mustRun := t.OneCommand || c.isWrite(other)
		if mustRun && !c.command.takes(other.Name) {
			return exit.Errorf(exit.Usage, "%s are separate commands: use only one at a time", listed(given))
		}
	}
	return nil
}

// winner returns the command that takes all others as options, or else the first in Precedence, or else the last given.
func (c *commandLine) winner(t Tool, given []Command) Command {
	for _, command := range given {
		if !slices.ContainsFunc(given, func(other Command) bool { return !command.takes(other.Name) }) {
			return command
		}
	}
	for name := range strings.FieldsSeq(t.Precedence) {
		i := slices.IndexFunc(given, func(command Command) bool { return command.Name == name })
		if i >= 0 {
			return given[i]
		}
	}
	return slices.MaxFunc(given, func(a, b Command) int { return c.position(a.Name) - c.position(b.Name) })
}

func (c *commandLine) dropInapplicable(t Tool) error {
	if c.command.Name == "" {
		return nil
	}
	for _, s := range slices.Clone(c.settings) {
		if c.command.takes(s.name) || listContains(t.GlobalOptions, s.name) {
			continue
		}
		if listContains(c.command.Refuses, s.name) {
			users := t.commands(func(command Command) bool { return command.takes(s.name) })
			return exit.Errorf(exit.Usage, "--%s cannot be used with --%s, so nothing was done; --%[1]s applies only to %[3]s",
				s.name, c.command.Name, listed(users))
		}
		c.drop(s.name, "does not apply to --"+c.command.Name)
	}
	return nil
}

// dropRepeated keeps the last value of a repeated option. Global options may be repeated freely, because agents do so.
func (c *commandLine) dropRepeated(t Tool) error {
	var kept []setting
	for _, s := range c.settings {
		last := c.settings[c.position(s.name)]
		replaced := s.single && s.value != last.value && !listContains(t.GlobalOptions, s.name)
		switch {
		case !replaced:
			kept = append(kept, s)
		case c.isWrite(c.command) && s.name != "timeout": // a repeated timeout is harmless
			return exit.Errorf(exit.Usage, "--%s is given twice with different values, so nothing was done; run the command once for each value", s.name)
		default:
			c.ignored = append(c.ignored, "an earlier value of --"+s.name)
		}
	}
	c.settings = kept
	return nil
}

func (c *commandLine) dropEmpty(t Tool) error {
	for name := range strings.FieldsSeq(t.Narrowing) {
		if !c.has(name) || c.settings[c.position(name)].value != "" {
			continue
		}
		if c.isWrite(c.command) {
			return exit.Errorf(exit.Usage, "--%s is empty, so nothing was done; give it a value or omit it", name)
		}
		c.drop(name, "is empty")
	}
	return nil
}

func (c *commandLine) dropExclusive(t Tool) error {
	for _, group := range t.Exclusive {
		given := slices.DeleteFunc(strings.Fields(group), func(name string) bool { return !c.has(name) })
		if len(given) < 2 {
			continue
		}
		if c.isWrite(c.command) {
			return exit.Errorf(exit.Usage, "--%s and --%s are mutually exclusive: use only one of them", given[0], given[1])
		}
		for _, name := range given[1:] {
			c.drop(name, "is overridden by --"+given[0])
		}
	}
	return nil
}

func (c *commandLine) dropExtraArgs(t Tool) error {
	var kept []string
	for _, word := range c.words {
		switch {
		case c.command.TakesArgs, c.command.Assignments && strings.Contains(word, "="):
			kept = append(kept, word)
		case t.NoExtraArgs, c.isWrite(c.command):
			return ExtraArgError(t.Name, word)
		default:
			c.ignored = append(c.ignored, Unexpected(word))
		}
	}
	c.words = kept
	return nil
}

// ExtraArgError returns the usage error for an unexpected positional argument.
func ExtraArgError(tool, word string) error {
	return exit.Errorf(exit.Usage, "%s, so nothing was done; put it after the option it belongs to (%s --help lists the options)", Unexpected(word), tool)
}

// Unexpected describes an unexpected argument, for a warning or an error.
func Unexpected(word string) string { return fmt.Sprintf("unexpected argument %q", word) }

// Ignore warns, in one line, of the parts of the command line that have no effect.
func (c *Call) Ignore(parts ...string) {
	if len(parts) > 0 {
		fmt.Fprintf(c.Err, "%s: warning: ignoring %s\n", c.Tool, strings.Join(parts, "; "))
	}
}
