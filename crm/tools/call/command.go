package call

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/exit"
)

// Command is an option that says what a tool is to do.
type Command struct {
	Name, Short string
	// Help is its line in the help. A word in back quotes means that the option has a value.
	Help string
	// Bare is the value of the option if none is given; "" if it must have one.
	Bare string
	// Takes are the other options that it reads, separated by blanks. They may be commands too.
	Takes string
	// Words says that it reads the words that are no options.
	Words bool
}

func (c Command) define(fs *pflag.FlagSet) {
	if !strings.Contains(c.Help, "`") {
		fs.BoolP(c.Name, c.Short, false, c.Help)
		return
	}
	fs.StringP(c.Name, c.Short, "", c.Help)
	fs.Lookup(c.Name).NoOptDefVal = c.Bare
}

func (c Command) takes(option string) bool {
	return option == c.Name || slices.Contains(strings.Fields(c.Takes), option)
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

// once sets options, and refuses a second value that would replace the first. Agents do override those that go with every command.
func (t Tool) once(fs *pflag.FlagSet) func(*pflag.Flag, string) error {
	return func(f *pflag.Flag, value string) error {
		if of := f.Annotations[aliasOf]; of != nil {
			f = fs.Lookup(of[0])
		}
		if f.Changed && f.Value.Type() == "string" && f.Value.String() != value && !slices.Contains(strings.Fields(t.Always), f.Name) {
			return exit.Errorf(exit.Usage, "--%s is given twice with different values, so nothing was done; run the command once for each value", f.Name)
		}
		return fs.Set(f.Name, value)
	}
}

// choose finds the command of a call, and refuses whatever that command would not read: an option or a word that is
// dropped makes a command do something else than was meant, and often more. own are the names of the tool's options.
func (t Tool) choose(fs *pflag.FlagSet, own, words []string) (Command, error) {
	given := slices.DeleteFunc(slices.Clone(t.Commands), func(c Command) bool { return !fs.Changed(c.Name) })
	if len(given) == 0 {
		given = slices.DeleteFunc(slices.Clone(t.Commands), func(c Command) bool { return c.Name != t.Default })
	}
	chosen := Command{Words: t.Words}
	if len(given) > 0 {
		i := slices.IndexFunc(given, func(c Command) bool {
			return !slices.ContainsFunc(given, func(other Command) bool { return !c.takes(other.Name) })
		})
		if i < 0 {
			return chosen, exit.Errorf(exit.Usage, "%s are separate commands: use only one at a time", listed(given))
		}
		chosen = given[i]
		for _, option := range own {
			if fs.Changed(option) && !chosen.takes(option) && !slices.Contains(strings.Fields(t.Always), option) {
				users := slices.DeleteFunc(slices.Clone(t.Commands), func(c Command) bool { return !c.takes(option) })
				return chosen, exit.Errorf(exit.Usage, "--%s cannot be used with --%s, so nothing was done; --%[1]s applies only to %[3]s", option, chosen.Name, listed(users))
			}
		}
	}
	for _, rivals := range t.Rivals {
		if both := slices.DeleteFunc(strings.Fields(rivals), func(name string) bool { return !fs.Changed(name) }); len(both) > 1 {
			return chosen, exit.Errorf(exit.Usage, "--%s and --%s are mutually exclusive: use only one of them", both[0], both[1])
		}
	}
	for option := range strings.FieldsSeq(t.Narrowing) {
		if fs.Changed(option) && fs.Lookup(option).Value.String() == "" {
			return chosen, exit.Errorf(exit.Usage, "--%s is empty, so nothing was done; give it a value or omit it", option)
		}
	}
	if len(words) > 0 && !chosen.Words {
		return chosen, Stray(t.Name, words[0])
	}
	return chosen, nil
}

// Stray refuses a word that no option has taken.
func Stray(tool, word string) error {
	return exit.Errorf(exit.Usage, "unexpected argument %q, so nothing was done; put it after the option it belongs to (%s --help lists the options)", word, tool)
}

func listed(commands []Command) string {
	var names []string
	for _, c := range commands {
		names = append(names, "--"+c.Name)
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}
