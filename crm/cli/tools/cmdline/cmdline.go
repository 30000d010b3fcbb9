// Package cmdline is the command-line framework of the Pacemaker-named tools. It parses options, answers --help and
// --version, prints text or XML, and returns the exit status. Each tool declares itself as a [Tool].
//
// Options, output and exit statuses are those of Pacemaker 2.1.5; the help texts are our own.
package cmdline

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/conf/release"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/config/options"
)

// Tool declares a tool. A list of options in a string holds their long names, separated by spaces.
type Tool struct {
	Name  string
	About string // first line of the help
	Notes string // after the options
	// TextOnly tools have no --output-as.
	TextOnly bool
	// OnCIB marks the tools of package cibtools. For an unknown letter in -abc, their error names only that letter, not the rest.
	OnCIB bool
	// OptionalValue lists the options, with their dashes, whose value may be omitted or be the next argument.
	OptionalValue []string
	// Commands are the tool's actions. Default names the one to use if none is given.
	Commands []Command
	Default  string
	// Precedence lists the commands that win over others, the strongest first. Among the rest, the last one given wins.
	Precedence string
	// OneCommand refuses a second command, even if it is only a query.
	OneCommand bool
	// NoExtraArgs refuses a positional argument, even in a query.
	NoExtraArgs bool
	// GlobalOptions lists the options that every command accepts. None of them may widen what a command changes.
	GlobalOptions string
	// Exclusive holds lists of mutually exclusive options. A change refuses two of one list; in a query, the first wins.
	Exclusive []string
	// Narrowing lists the options that limit what a command acts on. A change refuses an empty value for them, which
	// usually comes from an unset variable in a script.
	Narrowing string
	// TakesArgs is true if a tool without commands takes positional arguments.
	TakesArgs bool
	// ReadOnly is true if a tool without commands changes nothing.
	ReadOnly bool
	// Flags defines the tool's other options, and returns the function that does the work.
	Flags func(*pflag.FlagSet) Work
}

// Work runs a tool once its options are parsed. args are the positional arguments.
type Work func(c *Call, args []string) error

// Call is one call of a tool.
type Call struct {
	*cli.IO
	Ctx     context.Context
	Tool    string // the tool's name, which prefixes its messages
	Verbose int    // how many times -V was given
	// Command is the name of the [Command] that was chosen, "" if there is none; Value is the value of its option.
	Command, Value string
	// XML is set with --output-as=xml. Text written to Out is then discarded.
	XML *Report
}

// Run is the tool as a [cli.Program].
func (t Tool) Run(ctx context.Context, stdio *cli.IO, args []string) int {
	args = JoinOptionalValues(args, t.OptionalValue)
	streams := *stdio // a copy, because --output-to replaces Out
	c := &Call{IO: &streams, Ctx: ctx, Tool: t.Name}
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
	words := slices.DeleteFunc(fs.Args(), func(w string) bool { return w == "" }) // drop empty arguments: unset variables in scripts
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

// parse applies the common options at once. The tool's own options are only collected, so that ignored ones can be dropped first.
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

// Usages returns the help for the options, including the hidden ones if all is true.
func Usages(fs *pflag.FlagSet, all bool) string {
	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = f.Hidden && !all })
	return cli.OptionUsages(fs)
}

// Version answers --version. Agents and scripts parse the first line, which names the compatible version of Pacemaker.
func Version(stdio *cli.IO) {
	stdio.Printf("Pacemaker %s\nSystole %s\n", options.Version, release.Full())
}

// Build is the build name in version lines.
const Build = "systole"

// unknown rewords pflag's error for an unknown option into the text that scripts expect.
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

// JoinOptionalValues rewrites "-p rsc" as "-p=rsc" for options whose value is optional, because pflag needs the "=". The next
// word is not taken as the value if it is an option or NAME=VALUE.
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
