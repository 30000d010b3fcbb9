package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"
	"systole/crm/cli"
	"systole/crm/clitext"
	"systole/crm/exit"
)

// run carries out one line in the present level. A line may pass through levels
// (configure primitive …): those are left again when it is done, which commits.
func (sh *Shell) run(ctx context.Context, s clitext.Statement) error {
	words := append([]string{s.Keyword()}, s.Args()...)
	if done, err := sh.moves(ctx, words); done {
		return err
	}
	from := sh.here
	if strings.HasPrefix(words[0], "/") && len(words[0]) > 1 { // /resource status: from the top, wherever we are
		from, words[0] = sh.root, words[0][1:]
	}
	target, skip, err := sh.find(from, words)
	if err != nil {
		return err
	}
	args := words[skip:]
	if len(args) > 0 && (args[len(args)-1] == "--help" || args[len(args)-1] == "-h") && target.run != nil {
		return sh.help(target)
	}
	if target.isLevel() && len(args) == 0 {
		sh.past, sh.here = sh.here, target
		return nil
	}
	before := sh.set.dryRun // --dry-run is for this command only
	defer func() { sh.set.dryRun = before }()
	c, err := target.parse(sh, s.Skip(skip-1), args)
	if err != nil {
		return err
	}
	if err := target.run(ctx, c); err != nil {
		if target.inside("configure") && !sh.here.inside("configure") {
			sh.edit = nil
		}
		return err
	}
	if sh.edit != nil {
		for _, n := range sh.edit.draft.Notes {
			sh.info("%s", n)
		}
		sh.edit.draft.Notes = nil
	}
	return sh.leave(ctx, sh.here)
}

// find follows words down from a level to a command. skip is how many words it took.
func (sh *Shell) find(from *command, words []string) (target *command, skip int, err error) {
	target = from
	for target.isLevel() && skip < len(words) {
		if words[skip] == "help" || words[skip] == "?" {
			return sh.helpCommand(target), skip + 1, nil
		}
		if words[skip] == "--help" || words[skip] == "-h" {
			return sh.helpCommand(target), len(words), nil
		}
		if two := target.pair(words[skip:]); two != nil {
			target, skip = two, skip+2
			continue
		}
		next, err := target.child(words[skip])
		if err != nil && skip == 0 && target.parent != nil {
			if up, upErr := sh.root.child(words[skip]); upErr == nil && target.instead(words[skip]) == nil && (up.isLevel() || up.name == "quit") {
				next, err = up, nil // a level's name works from anywhere
			}
		}
		if err != nil {
			return nil, 0, err
		}
		target, skip = next, skip+1
	}
	return target, skip, nil
}

// helpCommand is `help` in a level.
func (sh *Shell) helpCommand(level *command) *command {
	return &command{name: "help", parent: level, max: -1, raw: true, harmless: true, run: func(ctx context.Context, c *call) error {
		if len(c.args) == 0 {
			return sh.help(level)
		}
		target, _, err := sh.find(level, c.args)
		if err != nil {
			return err
		}
		return sh.help(target)
	}}
}

// inside tells whether a command is in the level, or is it.
func (c *command) inside(level string) bool {
	for ; c != nil; c = c.parent {
		if c.name == level {
			return true
		}
	}
	return false
}

// moveArguments says how many arguments the words of [Shell.moves] take.
var moveArguments = map[string]int{"quit": 0, "exit": 0, "bye": 0, "up": 0, "end": 0, "..": 0, "cd": 1, "ls": 1}

// moves handles the words that walk through levels.
func (sh *Shell) moves(ctx context.Context, words []string) (done bool, err error) {
	var to *command
	if most, is := moveArguments[words[0]]; is && len(words) > most+1 {
		sh.ignore(words[most+1])
		words = words[:most+1]
	}
	switch words[0] {
	case "quit", "exit", "bye":
		if err := sh.leave(ctx, sh.root); err != nil {
			return true, err
		}
		sh.ended = true
		return true, nil
	case "up", "end", "..":
		to = sh.here.parent
	case "cd":
		if len(words) == 1 {
			to = sh.root
			break
		}
		if to, err = sh.walk(words[1]); err != nil {
			return true, err
		}
	case "ls":
		if to, err = sh.walk(strings.Join(words[1:], "")); err != nil {
			return true, err
		}
		sh.io.Println(strings.Join(to.visible(), "  "))
		return true, nil
	default:
		return false, nil
	}
	if to == nil {
		to = sh.root
	}
	if err := sh.leave(ctx, to); err != nil {
		return true, err
	}
	sh.past, sh.here = sh.here, to
	return true, nil
}

// walk follows a path of levels: "..", "-", "../resource", "/configure".
func (sh *Shell) walk(path string) (*command, error) {
	if path == "-" && sh.past != nil {
		return sh.past, nil
	}
	to := sh.here
	if strings.HasPrefix(path, "/") {
		to = sh.root
	}
	for _, step := range strings.Split(strings.Trim(path, "/"), "/") {
		switch step {
		case "", ".":
		case "..":
			if to = to.parent; to == nil {
				to = sh.root
			}
		default:
			next, err := to.child(step)
			if err != nil {
				return nil, err
			}
			if !next.isLevel() {
				return nil, exit.Errorf(exit.Usage, "%q is a command, not a level", step)
			}
			to = next
		}
	}
	return to, nil
}

// leave commits the open configuration when the level moved to is not inside configure.
func (sh *Shell) leave(ctx context.Context, to *command) error {
	if to.inside("configure") || sh.edit == nil {
		return nil
	}
	if !sh.edit.changed() {
		sh.edit = nil
		return nil
	}
	if sh.typed && sh.here.inside("configure") {
		switch sh.ask("There are uncommitted changes. Commit them (y/n/cancel)? ") {
		case "n", "no":
			sh.edit = nil
			return nil
		case "y", "yes":
		default:
			return errors.New("you are still at the configure level; run \"commit\" to apply the changes, or \"refresh\" to discard them")
		}
	}
	err := sh.commit(ctx, sh.set.force)
	if err == nil || !sh.here.inside("configure") { // else the next command, in any level, would commit what was refused
		sh.edit = nil
	}
	return err
}

// levelOf tells whether the words lead to a level and no further.
func (sh *Shell) levelOf(words []string) (*command, bool) {
	at := sh.here
	for _, w := range words {
		next, err := at.child(w)
		if err != nil || !next.isLevel() {
			return nil, false
		}
		at = next
	}
	return at, at != sh.here
}

// visible are the names of the commands in a level.
func (c *command) visible() []string {
	var out []string
	for _, s := range c.public() {
		if !strings.Contains(s.name, " ") {
			out = append(out, s.name)
		}
	}
	slices.Sort(out)
	return out
}

// question asks on the terminal even for a single command.
func (sh *Shell) question(ctx context.Context, text string) string {
	sh.io.Printf("%s", text)
	line, err := cli.Line(ctx, sh.io.In.(*os.File))
	if err != nil {
		return ""
	}
	return strings.ToLower(strings.TrimSpace(string(line)))
}

// ask puts a question to the person of a session; elsewhere the answer is "".
func (sh *Shell) ask(question string) string {
	if sh.prompter == nil {
		return ""
	}
	answer, err := sh.prompter(question)
	if err != nil {
		return ""
	}
	return strings.ToLower(strings.TrimSpace(answer))
}

// isTerminal tells whether a stream is a terminal.
func isTerminal(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
