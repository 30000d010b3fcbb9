package shell

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"systole/crm/clitext"
	"systole/crm/exit"
)

// command is one word of the tree: a level with commands below it, or something to do.
type command struct {
	name    string
	aliases []string
	args    string // after the name, in the usage line
	short   string // one line, no full stop
	long    string
	example string
	// internal says that only programs call it, so help, completion and the manual do not list it.
	internal bool

	min, max int // how many arguments; max -1 is any number
	// raw arguments may begin with a dash (-inf:): only --help, --dry-run and a last -o json are options.
	raw bool
	// changes says that the command changes something and takes --dry-run.
	changes bool
	// harmless says that it changes nothing outside the session under crm --dry-run. The same is taken for granted of
	// commands that have changes or shows; all others are refused then.
	harmless bool
	flags    func(*pflag.FlagSet)
	run      func(ctx context.Context, c *call) error
	// shows takes the place of run in a command that shows something: it has -o json.
	shows *showing
	// complete gives candidates for argument n (from 0), with those before it.
	complete func(ctx context.Context, sh *Shell, before []string) []string

	sub    []*command
	parent *command
}

// call is one use of a command.
type call struct {
	*Shell
	name  string // the command with its level
	usage string
	args  []string
	flags *pflag.FlagSet
	stmt  clitext.Statement // as typed, with the words' places
}

// stray is the error for a word that the command does not take.
func (c *call) stray(word string) error {
	return exit.Errorf(exit.Usage, "unexpected argument %q; usage: %s", word, c.usage)
}

// ignore warns of such a word where the command does no harm without it.
func (sh *Shell) ignore(word string) { sh.warn("ignoring unexpected argument %q", word) }

func (c *command) isLevel() bool { return c.sub != nil }

// path are the names from the root down, without the root.
func (c *command) path() []string {
	if c.parent == nil {
		return nil
	}
	return append(c.parent.path(), c.name)
}

// child finds a command below by name, alias or abbreviation.
func (c *command) child(word string) (*command, error) {
	commands := slices.DeleteFunc(slices.Clone(c.sub), func(s *command) bool { return strings.Contains(s.name, " ") }) // see pair
	for _, s := range commands {
		if s.name == word || slices.Contains(s.aliases, word) {
			return s, nil
		}
	}
	if err := c.instead(word); err != nil {
		return nil, err
	}
	candidates := abbreviated(word, commands)
	switch {
	case len(candidates) == 1:
		return candidates[0], nil
	case len(candidates) > 1:
		return nil, exit.Errorf(exit.Usage, "%q is ambiguous; it could be %s", word, names(candidates))
	}
	return nil, exit.Errorf(exit.Usage, "%s: no such command; %s", strings.TrimSpace(strings.Join(append(c.path(), word), " ")), c.suggestion(word))
}

// pair finds a command whose name are the first two words: one that stands behind another command.
func (c *command) pair(words []string) *command {
	for _, s := range c.sub {
		if len(words) > 1 && s.name == words[0]+" "+words[1] {
			return s
		}
	}
	return nil
}

func names(cs []*command) string {
	var out []string
	for _, c := range cs {
		out = append(out, c.name)
	}
	return strings.Join(out, ", ")
}

func (c *command) names() []string {
	var out []string
	for _, s := range c.public() {
		out = append(append(out, s.name), s.aliases...)
	}
	return out
}

func subsequence(word, name string) bool {
	for _, r := range word {
		i := strings.IndexRune(name, r)
		if i < 0 {
			return false
		}
		name = name[i+1:]
	}
	return true
}

// usage is the line that shows how to call the command.
func (c *command) usage() string {
	return strings.TrimSpace("crm " + strings.Join(c.path(), " ") + " " + c.args)
}

// parse takes options out of the arguments and checks their number.
func (c *command) parse(sh *Shell, s clitext.Statement, args []string) (*call, error) {
	fs := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
	fs.Usage = func() {}
	dry := false
	if c.changes {
		fs.BoolVar(&dry, "dry-run", false, "show what the cluster would do, without committing anything")
	}
	if c.flags != nil {
		c.flags(fs)
	}
	if c.shows != nil {
		outputFlag(fs)
	}
	if c.raw {
		args, dry = takeDryRun(args)
		if c.shows != nil {
			var format string
			args, format = takeOutput(args)
			fs.Set("output", format)
		}
	} else {
		if err := fs.Parse(args); err != nil {
			return nil, cmp.Or(c.insteadOfOption(err), exit.Errorf(exit.Usage, "%w; usage: %s", err, c.usage()))
		}
		args = fs.Args()
	}
	call := &call{Shell: sh, name: strings.Join(c.path(), " "), usage: c.usage(), args: args, flags: fs, stmt: s}
	switch {
	case len(args) < c.min:
		return nil, exit.Errorf(exit.Usage, "an argument is missing; usage: %s", c.usage())
	case c.max >= 0 && len(args) > c.max:
		return nil, cmp.Or(c.instead(args[0]), call.stray(args[c.max]))
	}
	if dry {
		sh.set.dryRun = true
	}
	if !c.changes && !c.harmless && c.shows == nil {
		return call, sh.noDryRun()
	}
	return call, nil
}

// takeDryRun finds --dry-run among raw arguments.
func takeDryRun(args []string) (rest []string, dry bool) {
	i := slices.Index(args, "--dry-run")
	if i < 0 {
		return args, false
	}
	return slices.Delete(slices.Clone(args), i, i+1), true
}

// link sets the parents of a tree.
func (c *command) link() *command {
	for _, s := range c.sub {
		s.parent = c
		if s.shows != nil {
			s.run = s.shows.run
		}
		s.link()
	}
	return c
}
