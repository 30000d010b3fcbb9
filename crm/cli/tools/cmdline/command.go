package cmdline

import (
	"slices"
	"strings"

	"systole/resources/plaintext"

	"github.com/spf13/pflag"
)

// Command is an option that selects a tool's action, such as --query. Lists of options are separated by spaces.
type Command struct {
	Name, Short string
	// Help is its line in the help. A word in back quotes means that the option has a value.
	Help string
	// NoOptValue is the value of the option if none is given; "" if it must have one.
	NoOptValue string
	// Takes lists the other options that the command uses. They may be commands too.
	Takes string
	// TakesArgs is true if the command takes positional arguments.
	TakesArgs bool
	// Assignments is true if it takes only positional arguments of the form NAME=VALUE.
	Assignments bool
	// ReadOnly says that it changes nothing, unless the option WritesWith is given.
	ReadOnly   bool
	WritesWith string
	// Refuses lists the options that are an error, because ignoring them would make a different change than the user asked for. Any
	// other option that the command does not take is ignored with a warning.
	Refuses string
}

func (c Command) define(fs *pflag.FlagSet) {
	if !strings.Contains(c.Help, "`") {
		fs.BoolP(c.Name, c.Short, false, c.Help)
		return
	}
	fs.StringP(c.Name, c.Short, "", c.Help)
	fs.Lookup(c.Name).NoOptDefVal = c.NoOptValue
}

func (c Command) takes(option string) bool {
	return option == c.Name || listContains(c.Takes, option)
}

// aliasOf is the annotation of an [Alias].
const aliasOf = "alias"

// Alias defines another name and letter for an option that is defined already. --help does not list it.
func Alias(fs *pflag.FlagSet, name, short, of string) {
	fs.FuncP(name, short, "alias for --"+of, func(v string) error { return fs.Set(of, v) })
	f := fs.Lookup(name)
	f.Hidden, f.NoOptDefVal, f.Annotations = true, fs.Lookup(of).NoOptDefVal, map[string][]string{aliasOf: {of}}
}

// Hide leaves options out of --help.
func Hide(fs *pflag.FlagSet, names ...string) {
	for _, name := range names {
		fs.Lookup(name).Hidden = true
	}
}

func (t Tool) commands(wanted func(Command) bool) []Command {
	return slices.DeleteFunc(slices.Clone(t.Commands), func(c Command) bool { return !wanted(c) })
}

// listContains reports whether name is in a space-separated list.
func listContains(list, name string) bool { return slices.Contains(strings.Fields(list), name) }

func listed(commands []Command) string {
	var names []string
	for _, c := range commands {
		names = append(names, "--"+c.Name)
	}
	return plaintext.And(names)
}
