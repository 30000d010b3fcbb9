package shell

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/service/operation"
)

// This file has the prompts with which a command asks the user for confirmation or input.

// Confirm asks before anything is changed, and returns an error unless the answer is yes. The command's own --yes
// answers in advance; without it, a script is refused.
func (c *Call) Confirm(ctx context.Context, question string) error {
	if yes, _ := c.Flags.GetBool("yes"); yes {
		return nil
	}
	prompt := c.Prompt(ctx)
	if prompt == nil {
		return exit.Errorf(exit.Unsafe, "nothing was changed: cannot ask for confirmation without a terminal; add --yes")
	}
	if answer, _ := prompt(question); !isYes(answer) {
		return exit.Errorf(exit.Unsafe, "nothing was changed")
	}
	return nil
}

// Prompt returns a function that asks the user a question, or nil without a terminal. It writes the question to
// standard error, because standard output may be a document.
func (c *Call) Prompt(ctx context.Context) func(question string) (string, error) {
	prompt := c.prompter
	if prompt == nil && !c.OnTerminal() {
		return nil
	} else if prompt == nil {
		prompt = func(question string) (string, error) {
			fmt.Fprint(c.IO.Err, question)
			line, err := cli.ReadLine(ctx, c.IO.In.(*os.File))
			if err != nil {
				fmt.Fprintln(c.IO.Err)
			}
			return string(line), err
		}
	}
	return func(question string) (answer string, err error) {
		err = operation.WhileAsking(ctx, func() (err error) {
			answer, err = prompt(question)
			return err
		})
		if err != nil {
			return "", err
		}
		return answer, nil
	}
}

// PromptPassword asks for a password, which is not echoed. The caller checks [Shell.OnTerminal] first.
func (c *Call) PromptPassword(ctx context.Context, question string) (typed []byte, err error) {
	err = operation.WhileAsking(ctx, func() error {
		fmt.Fprint(c.IO.Err, question)
		defer fmt.Fprintln(c.IO.Err)
		typed, err = cli.ReadPassword(ctx, c.IO.In.(*os.File))
		return err
	})
	return typed, err
}

// Declines asks in an interactive session, and reports whether the answer was not yes. Elsewhere it returns false.
func (sh *Shell) Declines(question string) bool { return sh.isInteractive && !isYes(sh.ask(question)) }

func isYes(answer string) bool {
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer)))
}

// AskTerminal asks on the terminal even for a single command. The caller checks [Shell.OnTerminal] first.
func (sh *Shell) AskTerminal(ctx context.Context, text string) string {
	sh.IO.Printf("%s", text)
	line, err := cli.ReadLine(ctx, sh.IO.In.(*os.File))
	if err != nil {
		return ""
	}
	return strings.ToLower(strings.TrimSpace(string(line)))
}

// ask returns the lower-case answer to a question in an interactive session, and "" elsewhere.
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

// OnTerminal reports whether standard input is a terminal. If so, it is an [os.File].
func (sh *Shell) OnTerminal() bool {
	f, ok := sh.IO.In.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
