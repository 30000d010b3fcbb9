package shell

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/clitext"
)

// This file dispatches a command line, and moves between levels, which work like directories (cd, up, ls).

// run runs one line at the current level. If the line only passes through "configure", its change is committed at once.
func (sh *Shell) run(ctx context.Context, s clitext.Statement) error {
	words := append([]string{s.Keyword()}, s.Args()...)
	if done, err := sh.navigate(ctx, words); done {
		return err
	}
	from := sh.level
	if strings.HasPrefix(words[0], "/") && len(words[0]) > 1 { // "/resource status" starts at the top level
		from, words[0] = sh.root, words[0][1:]
	}
	target, consumed, err := sh.find(from, words)
	if err != nil {
		return err
	}
	args := words[consumed:]
	if len(args) > 0 && (args[len(args)-1] == "--help" || args[len(args)-1] == "-h") && target.Run != nil {
		return sh.help(target)
	}
	if target.isLevel() && len(args) == 0 {
		sh.previousLevel, sh.level = sh.level, target
		return nil
	}
	sessionDryRun := sh.opts.dryRun // --dry-run is for this command only
	defer func() { sh.opts.dryRun = sessionDryRun }()
	c, err := target.parse(sh, s.Skip(consumed-1), args)
	if err != nil {
		return err
	}
	if err := c.runMaybeAsJob(ctx, target, args); err != nil {
		if target.inside("configure") && !sh.level.inside("configure") {
			sh.edit = nil // a single "configure …" line has failed, so discard its partial change
		}
		return err
	}
	if sh.edit != nil {
		sh.infoEach(sh.edit.draft.Notes)
		sh.edit.draft.Notes = nil
	}
	return sh.leave(ctx, sh.level)
}

// find follows words down from a level to a command. consumed is the number of words that it used.
func (sh *Shell) find(from *Command, words []string) (target *Command, consumed int, err error) {
	target = from
	for target.isLevel() && consumed < len(words) {
		if words[consumed] == "help" || words[consumed] == "?" {
			return sh.helpCommand(target), consumed + 1, nil
		}
		if words[consumed] == "--help" || words[consumed] == "-h" {
			return sh.helpCommand(target), len(words), nil
		}
		if twoWord := target.twoWordCommand(words[consumed:]); twoWord != nil {
			target, consumed = twoWord, consumed+2
			continue
		}
		next, err := target.child(words[consumed])
		if err != nil && consumed == 0 && target.parent != nil {
			topLevel, topErr := sh.root.child(words[consumed])
			if topErr == nil && target.crmshOnlyError(words[consumed]) == nil && (topLevel.isLevel() || topLevel.Name == "quit") {
				next, err = topLevel, nil // the name of a top level, such as "resource", works at every level
			}
		}
		if err != nil {
			return nil, 0, err
		}
		target, consumed = next, consumed+1
	}
	return target, consumed, nil
}

func (sh *Shell) helpCommand(level *Command) *Command {
	return &Command{Name: "help", parent: level, Max: -1, Raw: true, Harmless: true, Run: func(ctx context.Context, c *Call) error {
		if len(c.Args) == 0 {
			return sh.help(level)
		}
		target, _, err := sh.find(level, c.Args)
		if err != nil {
			return err
		}
		return sh.help(target)
	}}
}

// inside reports whether c is the named level, or below it.
func (c *Command) inside(level string) bool {
	for ; c != nil; c = c.parent {
		if c.Name == level {
			return true
		}
	}
	return false
}

// navigationArgs maps each command of [Shell.navigate] to its maximum number of arguments.
var navigationArgs = map[string]int{"quit": 0, "exit": 0, "bye": 0, "up": 0, "end": 0, "..": 0, "cd": 1, "ls": 1}

// navigate runs quit, up, cd, ls and their aliases. done is false if words is another command.
func (sh *Shell) navigate(ctx context.Context, words []string) (done bool, err error) {
	var to *Command
	if maxArgs, isNavigation := navigationArgs[words[0]]; isNavigation && len(words) > maxArgs+1 {
		sh.warnIgnored(words[maxArgs+1])
		words = words[:maxArgs+1]
	}
	switch words[0] {
	case "quit", "exit", "bye":
		if err := sh.leave(ctx, sh.root); err != nil {
			return true, err
		}
		sh.quit = true
		return true, nil
	case "up", "end", "..":
		to = cmp.Or(sh.level.parent, sh.root)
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
		sh.IO.Println(strings.Join(to.visible(), "  "))
		return true, nil
	default:
		return false, nil
	}
	if err := sh.leave(ctx, to); err != nil {
		return true, err
	}
	sh.previousLevel, sh.level = sh.level, to
	return true, nil
}

// walk follows a path of levels: "..", "-", "../resource", "/configure".
func (sh *Shell) walk(path string) (*Command, error) {
	if path == "-" && sh.previousLevel != nil {
		return sh.previousLevel, nil
	}
	to := sh.level
	if strings.HasPrefix(path, "/") {
		to = sh.root
	}
	for _, step := range strings.Split(strings.Trim(path, "/"), "/") {
		switch step {
		case "", ".":
		case "..":
			to = cmp.Or(to.parent, sh.root)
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

// leave commits the pending changes if the level to is outside "configure". An interactive session asks first.
func (sh *Shell) leave(ctx context.Context, to *Command) error {
	if to.inside("configure") || sh.edit == nil {
		return nil
	}
	if !sh.edit.changed() {
		sh.edit = nil
		return nil
	}
	if sh.isInteractive && sh.level.inside("configure") {
		switch sh.ask("There are uncommitted changes. Commit them (y/n/cancel)? ") {
		case "n", "no":
			sh.edit = nil
			return nil
		case "y", "yes":
		default:
			return errors.New("you are still at the configure level; run \"commit\" to apply the changes, or \"refresh\" to discard them")
		}
	}
	err := sh.commit(ctx, sh.opts.force)
	if err == nil || !sh.level.inside("configure") { // outside "configure", the next command would retry a refused change
		sh.edit = nil
	}
	return err
}

// levelOf returns the level that words name. It returns false if they name a command or nothing.
func (sh *Shell) levelOf(words []string) (*Command, bool) {
	at := sh.level
	for _, w := range words {
		next, err := at.child(w)
		if err != nil || !next.isLevel() {
			return nil, false
		}
		at = next
	}
	return at, at != sh.level
}

// visible returns the sorted names that "ls" and completion list for a level.
func (c *Command) visible() []string {
	var out []string
	for _, s := range c.public() {
		if !strings.Contains(s.Name, " ") {
			out = append(out, s.Name)
		}
	}
	slices.Sort(out)
	return out
}
