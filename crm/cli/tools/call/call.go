// Package call is how a Pacemaker-named tool is called: it reads options, answers --help and
// --version, prints text or XML, and returns an exit status. A [Tool] holds what is specific to one tool.
//
// Options, output and exit statuses are those of Pacemaker 2.1.5; the words of the help are ours.
package call

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/conf/release"
	"systole/crm/cli"
	"systole/crm/exit"
	"systole/crm/options"
)

// Tool describes a tool.
type Tool struct {
	Name  string
	About string // first line of the help
	Notes string // after the options
	// TextOnly tools have no --output-as.
	TextOnly bool
	// OnCIB are the tools that need no more than a CIB. A few of their answers have always been a little different.
	OnCIB bool
	// OptionalValue are options whose value may be missing, or stand after a blank.
	OptionalValue []string
	// Commands are what the tool can do; Default names the one that is meant if none is given.
	Commands []Command
	Default  string
	// Precedence are the commands that win over others, the strongest first. Among the rest, the last one given wins.
	Precedence string
	// OneCommand refuses a second command, even if it is only a query.
	OneCommand bool
	// NoExtraArgs refuses a word that no option has taken, even in a query.
	NoExtraArgs bool
	// GlobalOptions are the options that go with every command, separated by blanks: those that cannot make one do more than was meant.
	GlobalOptions string
	// Exclusive are lists of options that exclude each other. A change refuses two of them; in a query, the first of the list wins.
	Exclusive []string
	// Narrowing are the options without which a command does more, or acts on something else. An empty value, as from an unset
	// variable of a script, is refused for them in a change.
	Narrowing string
	// TakesArgs says that a tool without commands reads the words that are no options.
	TakesArgs bool
	// ReadOnly says that a tool without commands changes nothing.
	ReadOnly bool
	// Flags defines the tool's other options; what it returns does the work.
	Flags func(*pflag.FlagSet) Work
}

// Work does what a tool was called for. args are the words that are no options.
type Work func(c *Call, args []string) error

// Call is one call of a tool.
type Call struct {
	*cli.IO
	Ctx     context.Context
	Tool    string // its name, in front of messages
	Verbose int    // how often there was -V
	// Command is the name of the [Command] that was chosen, "" if there is none; Value is the value of its option.
	Command, Value string
	// XML is not nil with --output-as=xml. What is printed for people goes nowhere then.
	XML *Report
}

// Run is the tool as a [cli.Program].
func (t Tool) Run(ctx context.Context, stdio *cli.IO, args []string) int {
	args = JoinOptionalValues(args, t.OptionalValue)
	own := *stdio
	c := &Call{IO: &own, Ctx: ctx, Tool: t.Name}
	fs := pflag.NewFlagSet(t.Name, pflag.ContinueOnError)
	fs.SortFlags = false
	fs.Usage = func() {}
	for _, command := range t.Commands {
		command.define(fs)
	}
	work := t.Flags(fs)
	var names []string
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Annotations[aliasOf] == nil {
			names = append(names, f.Name)
		}
	})
	o := t.common(fs, c)
	settings, err := parse(fs, names, args)
	switch {
	case errors.Is(err, pflag.ErrHelp) || err == nil && (o.help || o.helpAll):
		stdio.Printf("%s - %s\n\nOptions:\n%s%s", t.Name, t.About, Usages(fs, o.helpAll), t.Notes)
		return 0
	case err != nil:
		return c.End(exit.With(exit.Usage, t.unknown(err)))
	case o.version:
		Version(stdio)
		return 0
	case o.format != "text" && o.format != "xml":
		return c.End(exit.Errorf(exit.Usage, "--output-as must be text or xml, not %q", o.format))
	}
	if o.to != "-" {
		file, err := os.Create(o.to)
		if err != nil {
			return c.End(exit.With(exit.CantCreate, err))
		}
		defer file.Close()
		c.Out = file
	}
	if o.format == "xml" {
		c.AnswerInXML(strings.Join(append([]string{t.Name}, args...), " "))
	}
	words := slices.DeleteFunc(fs.Args(), func(w string) bool { return w == "" }) // an empty variable of a script
	chosen, err := t.choose(settings, words)
	if err != nil {
		return c.End(err)
	}
	for _, s := range chosen.settings {
		if err := fs.Set(s.name, s.value); err != nil {
			return c.End(exit.With(exit.Usage, err))
		}
	}
	c.Ignore(chosen.ignored...)
	c.Command = chosen.command.Name
	if c.Command != "" {
		c.Value = fs.Lookup(c.Command).Value.String()
	}
	return c.End(work(c, chosen.words))
}

// parse sets the common options. It only collects the tool's own, so that an ignored one never reaches the tool.
func parse(fs *pflag.FlagSet, own, args []string) ([]setting, error) {
	var settings []setting
	err := fs.ParseAll(args, func(f *pflag.Flag, value string) error {
		if of, ok := f.Annotations[aliasOf]; ok {
			f = fs.Lookup(of[0])
		}
		if !slices.Contains(own, f.Name) {
			return fs.Set(f.Name, value)
		}
		settings = append(settings, setting{name: f.Name, value: value, single: f.Value.Type() == "string"})
		return nil
	})
	return settings, err
}

// commonOptions are those that every tool has.
type commonOptions struct {
	version, help, helpAll bool
	format, to             string
}

func (t Tool) common(fs *pflag.FlagSet, c *Call) *commonOptions {
	o := &commonOptions{format: "text", to: "-"}
	fs.CountVarP(&c.Verbose, "verbose", "V", "increase verbosity")
	fs.BoolVarP(&o.version, "version", "$", false, "print the version")
	fs.BoolVarP(&o.help, "help", "?", false, "print this help")
	fs.BoolVar(&o.helpAll, "help-all", false, "print this help, including rarely used options")
	if !t.TextOnly {
		fs.StringVar(&o.format, "output-as", "text", "output format: text or xml")
		fs.StringVar(&o.to, "output-to", "-", "write output to `file`")
		fs.Bool("text-fancy", false, "ignored; text output is always formatted")
		Hide(fs, "text-fancy")
	}
	return o
}

// Usages lists options for the help, with all also those that are hidden.
func Usages(fs *pflag.FlagSet, all bool) string {
	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = f.Hidden && !all })
	return fs.FlagUsages()
}

// Version answers --version. Agents and scripts parse the first line, which names the compatible version of Pacemaker.
func Version(stdio *cli.IO) {
	stdio.Printf("Pacemaker %s\nSystole %s\n", options.Version, release.Full())
}

// Build is what stands for the build in version lines.
const Build = "systole"

// unknown words a complaint about an unknown option as scripts look for it.
func (t Tool) unknown(err error) error {
	e, ok := errors.AsType[*pflag.NotExistError](err)
	switch {
	case !ok:
		return err
	case len(e.GetSpecifiedName()) > 1:
		return exit.Errorf(exit.Usage, "Unknown option --%s", e.GetSpecifiedName())
	case t.OnCIB:
		return exit.Errorf(exit.Usage, "Unknown option -%s", e.GetSpecifiedName())
	}
	return exit.Errorf(exit.Usage, "Unknown option -%s", e.GetSpecifiedShortnames())
}

// JoinOptionalValues joins an option that may stand without a value to the word after
// it, if that is neither an option nor NAME=VALUE: "-p rsc" becomes "-p=rsc".
func JoinOptionalValues(args, options []string) []string {
	var out []string
	for i := 0; i < len(args); i++ {
		a := args[i]
		if slices.Contains(options, a) && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") && !strings.Contains(args[i+1], "=") {
			a += "=" + args[i+1]
			i++
		}
		out = append(out, a)
	}
	return out
}
