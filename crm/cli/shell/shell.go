package shell

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/peterh/liner"
	"github.com/spf13/pflag"
	"systole/conf/release"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/ra"
	"systole/crm/config/clitext"
	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// Shell is one run of crm. A command reaches it through its [Call], and reads its fields but never sets them.
type Shell struct {
	IO     *cli.IO
	Source *source.Source // the CIB: the running cluster's, a file or a shadow
	Agents *ra.Agents
	Now    func() time.Time

	opts settings

	// level is the session's current level, and previousLevel is the one that "cd -" returns to.
	level, previousLevel *Command
	root                 *Command
	edit                 *editSession // the configuration being edited, nil when none is open
	isInteractive        bool         // a user types the commands
	hasOneCommand        bool         // the only command is on crm's command line
	quit                 bool         // the session has ended
	keepsOptions         bool         // the running script has the line [keepOptions]
	// prompter asks the user in an interactive session, and is nil elsewhere.
	prompter func(question string) (string, error)
	// plainTerminal is the terminal's mode before an interactive session, and nil elsewhere.
	plainTerminal liner.ModeApplier
}

// settings holds the global options of crm (see [globalFlags]). "crm options" changes force, wait and sorted for a session.
type settings struct {
	force, wait, dryRun  bool
	file, shadow, socket string // -f, -c and --socket
	cibFile              string
	sorted               bool // "configure show" sorts the objects
	version              bool
}

// Run is the program crm, with the commands of a [Tree].
func Run(ctx context.Context, root *Command, stdio *cli.IO, args []string) int {
	sh := &Shell{IO: stdio, root: root, Now: time.Now}
	sh.level = sh.root
	rest, err := sh.globals(args)
	if err != nil {
		return sh.exitStatus(err)
	}
	if sh.opts.version {
		stdio.Printf("crm %s\n", release.Full())
		return 0
	}
	sh.open()
	switch {
	case len(rest) > 0:
		err = sh.single(ctx, rest)
	case sh.opts.file != "":
		err = sh.batchFile(ctx, sh.opts.file)
	default:
		err = sh.session(ctx)
	}
	return sh.exitStatus(err)
}

// globals parses the options before the first command, and returns the remaining arguments.
func (sh *Shell) globals(args []string) ([]string, error) {
	fs := globalFlags(&sh.opts)
	if err := fs.Parse(args); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			return []string{"help"}, nil
		}
		return nil, cmp.Or(sh.root.crmshOnlyOptionError(err), exit.Errorf(exit.Usage, "%w; crm --help lists the options", err))
	}
	display, _ := fs.GetString("display")
	if len(subtract(strings.Split(display, ","), []string{"", "plain", "color"})) > 0 {
		sh.Warn("ignoring --display %s, because crm prints only plain text", display)
	}
	if sh.opts.cibFile != "" && sh.opts.socket != "" {
		sh.Warn("ignoring --socket, which is overridden by --cib-file")
		sh.opts.socket = ""
	}
	return fs.Args(), nil
}

func globalFlags(s *settings) *pflag.FlagSet {
	fs := pflag.NewFlagSet("crm", pflag.ContinueOnError)
	fs.SetInterspersed(false)
	fs.Usage = func() {}
	s.sorted = true
	fs.BoolVarP(&s.force, "force", "F", false, "override safety checks and skip confirmation prompts")
	fs.BoolVarP(&s.wait, "wait", "w", false, "wait until the cluster is idle; exit with status 113 if the requested state was not reached")
	fs.StringVarP(&s.file, "file", "f", "", "read commands from `FILE`, - for standard input")
	fs.StringVarP(&s.shadow, "cib", "c", "", "work on the shadow CIB `NAME`")
	fs.StringVar(&s.cibFile, "cib-file", "", "work on the CIB in `FILE` (or set CIB_file)")
	fs.StringVar(&s.socket, "socket", "", "path of the daemon's socket (or set SYSTOLE_SOCKET)")
	fs.BoolVar(&s.dryRun, "dry-run", false, "show what the cluster would do, without committing anything")
	fs.StringP("display", "D", "", "plain or color; accepted for crmsh compatibility, but the output is always plain")
	fs.BoolVar(&s.version, "version", false, "print the version")
	fs.BoolP("regression-tests", "R", false, "ignored (for crmsh compatibility)")
	fs.BoolP("debug", "d", false, "ignored (for crmsh compatibility)")
	fs.Lookup("regression-tests").Hidden, fs.Lookup("debug").Hidden = true, true
	return fs
}

// open selects the CIB that the options and the environment name.
func (sh *Shell) open() {
	env := sh.IO.Getenv
	switch {
	case sh.opts.shadow != "" && sh.opts.shadow != "live":
		sh.use(source.Place{Kind: source.Shadow, Path: source.ShadowPath(env, sh.opts.shadow), Name: sh.opts.shadow})
	case sh.opts.cibFile != "":
		sh.use(source.Place{Kind: source.File, Path: sh.opts.cibFile})
	case sh.opts.socket != "" || sh.opts.shadow == "live":
		sh.use(source.Place{Kind: source.Live, Path: sh.opts.socket})
	default:
		sh.use(source.Locate(env))
	}
}

// use switches to another CIB, and discards uncommitted changes.
func (sh *Shell) use(p source.Place) {
	sh.Source = source.At(p, sh.IO.Getenv)
	sh.Agents = ra.New(sh.Source)
	sh.edit = nil
}

// exitStatus prints err, unless it has been printed already, and returns the exit status.
func (sh *Shell) exitStatus(err error) int {
	if err == nil {
		return 0
	}
	if !errors.Is(err, ErrReported) {
		sh.PrintError(err)
	}
	return int(exit.Of(err))
}

// PrintError prints each line of err on standard error, with the prefix "ERROR: ".
func (sh *Shell) PrintError(err error) {
	for line := range strings.Lines(err.Error()) {
		fmt.Fprintf(sh.IO.Err, "ERROR: %s\n", display.Lines(plaintext.Clipped(strings.TrimRight(line, "\n"))))
	}
}

// Warn prints a warning on standard error.
func (sh *Shell) Warn(format string, args ...any) {
	fmt.Fprintf(sh.IO.Err, "WARNING: %s\n", display.Lines(fmt.Sprintf(format, args...)))
}

// Info prints a remark on standard error.
func (sh *Shell) Info(format string, args ...any) {
	fmt.Fprintf(sh.IO.Err, "INFO: %s\n", display.Lines(fmt.Sprintf(format, args...)))
}

func (sh *Shell) infoEach(notes []string) {
	for _, n := range notes {
		sh.Info("%s", n)
	}
}

// single runs the command on crm's command line. The name of a level alone starts a session at that level.
func (sh *Shell) single(ctx context.Context, args []string) error {
	if level, ok := sh.levelOf(args); ok {
		sh.level = level
		return sh.session(ctx)
	}
	if sh.opts.file != "" {
		return exit.Errorf(exit.Usage, "commands cannot come from both %s and the command line; leave out either -f or %q", sh.opts.file, strings.Join(args, " "))
	}
	sh.hasOneCommand = true
	return sh.run(ctx, clitext.FromArgs(args))
}

// session reads commands from the file of -f, from the terminal, or from redirected standard input.
func (sh *Shell) session(ctx context.Context) error {
	if sh.opts.file != "" {
		return sh.batchFile(ctx, sh.opts.file)
	}
	if sh.OnTerminal() && sh.IO.Terminal {
		return sh.interactive(ctx)
	}
	return sh.batch(ctx, "", sh.IO.In)
}

func (sh *Shell) batchFile(ctx context.Context, name string) error {
	if name == "-" {
		return sh.batch(ctx, "", sh.IO.In)
	}
	doc, err := source.ReadFile(name)
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(doc)) == 0 {
		sh.Warn("%s is empty; nothing was done", name)
	}
	return sh.batch(ctx, name, strings.NewReader(string(doc)))
}

// batch runs a script. It stops at the first error, and then discards the uncommitted changes.
func (sh *Shell) batch(ctx context.Context, name string, r io.Reader) error {
	text, err := source.ReadAll(r)
	if err != nil {
		return err
	}
	sh.keepsOptions = hasKeepOptions(string(text))
	defer func() { sh.keepsOptions = false }()
	statements, err := clitext.Statements(string(text))
	if err != nil {
		return exit.With(exit.Usage, withPosition(plaintext.Abridged(err), name, 0))
	}
	for _, s := range statements {
		if err := sh.run(ctx, s); err != nil {
			sh.edit = nil
			return withPosition(err, name, s.Line())
		}
		if sh.quit || ctx.Err() != nil {
			break
		}
	}
	return errors.Join(sh.leave(ctx, sh.root), ctx.Err())
}

// withPosition prefixes err with the script's name and line number. A syntax error already has the line number.
func withPosition(err error, name string, line int) error {
	where := ""
	if _, isSyntaxError := errors.AsType[*clitext.SyntaxError](err); !isSyntaxError {
		where = fmt.Sprintf("line %d: ", line)
	}
	if name != "" {
		where = name + ": " + where
	}
	if where == "" || errors.Is(err, ErrReported) {
		return err
	}
	return exit.With(exit.Of(err), fmt.Errorf("%s%w", where, err))
}
