package shell

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/peterh/liner"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/clitext"
)

// interactive runs the read-eval loop on a terminal, with line editing, history and tab completion.
func (sh *Shell) interactive(ctx context.Context) error {
	if mode, err := liner.TerminalMode(); err == nil {
		sh.plainTerminal = mode
	}
	line := liner.NewLiner()
	defer line.Close()
	sh.isInteractive, sh.prompter = true, line.Prompt
	line.SetCtrlCAborts(true)
	line.SetTabCompletionStyle(liner.TabPrints)
	line.SetWordCompleter(func(text string, pos int) (head string, candidates []string, tail string) {
		head, candidates = sh.completeLine(ctx, text[:pos])
		return head, candidates, text[pos:]
	})
	history := sh.historyFile()
	if b, err := os.ReadFile(history); err == nil {
		lines := slices.DeleteFunc(strings.SplitAfter(string(b), "\n"), mayContainSecret) // an earlier release saved such lines
		_, _ = line.ReadHistory(strings.NewReader(strings.Join(lines, "")))               // a damaged history is no reason not to start
	}
	for !sh.quit && ctx.Err() == nil {
		text, err := sh.readLogicalLine(line)
		switch {
		case errors.Is(err, liner.ErrPromptAborted):
			continue
		case errors.Is(err, io.EOF):
			sh.IO.Println()
			text = "quit"
		case err != nil:
			return err
		}
		if strings.TrimSpace(text) != "" && !mayContainSecret(text) {
			line.AppendHistory(strings.ReplaceAll(text, "\\\n", " "))
		}
		sh.runTypedLine(ctx, text)
	}
	if err := os.MkdirAll(filepath.Dir(history), 0o700); err == nil {
		if f, err := os.OpenFile(history, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600); err == nil {
			_, _ = line.WriteHistory(f)
			f.Close()
		}
	}
	return nil
}

// readLogicalLine prompts for a line, and for further lines while it ends with a backslash.
func (sh *Shell) readLogicalLine(line *liner.State) (string, error) {
	text, err := line.Prompt(sh.prompt())
	for err == nil && strings.HasSuffix(text, "\\") {
		var more string
		more, err = line.Prompt("   > ")
		text += "\n" + more
	}
	return text, err
}

// runTypedLine runs the commands of a typed line. It prints errors, and the session continues.
func (sh *Shell) runTypedLine(ctx context.Context, text string) {
	statements, err := clitext.Statements(text)
	if err != nil {
		sh.PrintError(err)
		return
	}
	for _, s := range statements {
		if err := sh.run(ctx, s); err != nil && !errors.Is(err, ErrReported) {
			if e, ok := errors.AsType[*clitext.SyntaxError](err); ok {
				e.Line = 0 // a line number would be noise
			}
			sh.PrintError(err)
		}
	}
}

// prompt returns a prompt such as "crm(live)configure# ".
func (sh *Shell) prompt() string {
	name := "live"
	switch p := sh.Source.Place(); p.Kind {
	case source.Shadow:
		name = p.Name
	case source.File:
		name = filepath.Base(p.Path)
	}
	return "crm(" + name + ")" + strings.Join(sh.level.path(), " ") + "# "
}

func (sh *Shell) historyFile() string {
	base := cmp.Or(sh.IO.Getenv("XDG_STATE_HOME"), filepath.Join(sh.IO.Getenv("HOME"), ".local", "state"))
	return filepath.Join(base, "systole", "crm_history")
}

// completeLine returns the completions for the last word of text, and the text before that word.
func (sh *Shell) completeLine(ctx context.Context, text string) (head string, candidates []string) {
	words := strings.Fields(text)
	last := ""
	if len(words) > 0 && !strings.HasSuffix(text, " ") {
		last = words[len(words)-1]
		words = words[:len(words)-1]
	}
	head = strings.TrimSuffix(text, last)
	for _, c := range sh.candidates(ctx, words) {
		if strings.HasPrefix(c, last) {
			if !strings.HasSuffix(c, "=") && !strings.HasSuffix(c, ":") {
				c += " "
			}
			candidates = append(candidates, c)
		}
	}
	slices.Sort(candidates)
	return head, slices.Compact(candidates)
}

// candidates returns the completions for the word that follows words.
func (sh *Shell) candidates(ctx context.Context, words []string) []string {
	cmd := sh.level
	for i, w := range words {
		if twoWord := cmd.twoWordCommand(words[i:]); twoWord != nil {
			return twoWord.argument(ctx, sh, words[i+2:])
		}
		next, err := cmd.child(w)
		if err != nil {
			return nil
		}
		cmd = next
		if !cmd.isLevel() {
			return cmd.argument(ctx, sh, words[i+1:])
		}
	}
	list := cmd.visible()
	if cmd.parent != nil || len(words) == 0 {
		list = append(list, "help", "up", "quit", "cd", "ls")
	}
	return list
}

// argument returns the completions for a command's next argument.
func (c *Command) argument(ctx context.Context, sh *Shell, before []string) []string {
	if c.Complete == nil {
		return nil
	}
	return c.Complete(ctx, sh, before)
}

// complete implements "crm complete WORD…", which the completion scripts call.
func complete(ctx context.Context, c *Call) error {
	words := c.Args
	last := ""
	if len(words) > 0 {
		last = words[len(words)-1]
		words = words[:len(words)-1]
	}
	for _, w := range c.candidates(ctx, words) {
		if strings.HasPrefix(w, last) {
			c.IO.Println(w)
		}
	}
	return nil
}

// completion prints the script that makes a shell complete crm.
func completion(ctx context.Context, c *Call) error {
	script, ok := completionScripts[c.Args[0]]
	if !ok {
		return exit.Errorf(exit.Usage, "completion is available for bash, zsh and fish, not for %q", c.Args[0])
	}
	c.IO.Printf("%s", script)
	return nil
}

// completionScripts holds the script for each shell. The scripts call "crm complete", so they never go out of date.
var completionScripts = map[string]string{
	"bash": `# bash completion for crm; put it into /usr/share/bash-completion/completions/crm
_crm() {
	local IFS=$'\n'
	COMPREPLY=($(crm complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
	[[ ${#COMPREPLY[@]} == 1 && ${COMPREPLY[0]} == *[=:] ]] && compopt -o nospace
}
complete -F _crm crm
`,
	"zsh": `#compdef crm
# zsh completion for crm; put it as _crm into a directory of $fpath
local -a words_found
words_found=("${(@f)$(crm complete "${(@)words[2,CURRENT]}" 2>/dev/null)}")
compadd -a words_found
`,
	"fish": `# fish completion for crm; put it into ~/.config/fish/completions/crm.fish
complete -c crm -f -a '(crm complete (commandline -opc)[2..-1] (commandline -ct) 2>/dev/null)'
`,
}
