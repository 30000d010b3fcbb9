package shell

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/crmsimulate"
	"systole/crm/config/clitext"
)

// This file implements "crm configure edit" and "filter", which rewrite the draft as text, and "simulate".

// selected returns the edit session, the IDs of the selected objects, and their text.
func (c *Call) selected(ctx context.Context, selection []string) (e *editSession, ids []string, text string, err error) {
	if e, err = c.openEdit(ctx); err != nil {
		return nil, nil, "", err
	}
	terms := selection
	if len(terms) > 0 && terms[0] == "xml" {
		terms = terms[1:]
	}
	if ids, err = e.draft.Select(terms, e.from); err != nil {
		return nil, nil, "", exit.With(exit.NoSuch, err)
	}
	text, err = e.draft.Show(selection, e.from, clitext.ShowOptions{Root: e.base.Root()})
	return e, ids, text, err
}

// configureEdit opens the selected objects in an editor, and applies the result to the draft.
func configureEdit(ctx context.Context, c *Call) error {
	e, ids, text, err := c.selected(ctx, c.Args)
	if err != nil {
		return err
	}
	for {
		edited, err := c.editor(ctx, text)
		if err != nil || edited == text {
			return err
		}
		notes, err := e.draft.Edit(ids, edited)
		if err == nil {
			c.infoEach(notes)
			return nil
		}
		c.PrintError(err)
		if !isYes(c.ask("Edit again (y/n)? ")) {
			return exit.Errorf(exit.Usage, "the edit was discarded")
		}
		text = edited
	}
}

func (sh *Shell) editor(ctx context.Context, text string) (string, error) {
	f, err := os.CreateTemp("", "crm-*.crm")
	if err != nil {
		return "", exit.With(exit.CantCreate, err)
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err := cmp.Or(err, f.Close()); err != nil {
		return "", exit.With(exit.IOErr, err)
	}
	words := strings.Fields(sh.IO.Getenv("EDITOR"))
	if len(words) == 0 {
		words = []string{"vi"}
	}
	cmd := exec.CommandContext(ctx, words[0], append(words[1:], f.Name())...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = sh.IO.In, sh.IO.Out, sh.IO.Err
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("the editor %s failed: %w; set EDITOR to a different editor", words[0], err)
	}
	edited, err := os.ReadFile(f.Name())
	return string(edited), err
}

// configureFilter sends the text of objects through a program.
func configureFilter(ctx context.Context, c *Call) error {
	e, ids, text, err := c.selected(ctx, c.Args[1:])
	if err != nil {
		return err
	}
	// crmsh gives filters the objects on one line each.
	in := strings.ReplaceAll(text, " \\\n\t", " ")
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", c.Args[0])
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(in), &out, c.IO.Err
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the filter %s failed: %w", c.Args[0], err)
	}
	if len(c.Args) == 1 && clitext.Blank(out.String()) {
		return exit.Errorf(exit.DataErr, "filter %s printed nothing, so nothing was changed; to delete the configuration, use crm configure erase", c.Args[0])
	}
	notes, err := e.draft.Edit(ids, out.String())
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	c.infoEach(notes)
	return nil
}

// configureSimulate shows what would happen if the edited configuration were committed.
func configureSimulate(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	args := []string{"-x", "-", "-S"}
	for _, a := range c.Args {
		switch {
		case a == "scores":
			args = append(args, "-s")
		case a == "utilization":
			args = append(args, "-U")
		case a == "actions", a == "nograph", strings.Trim(a, "v") == "": // crmsh's options, such as "vv", are ignored
		default:
			return exit.Errorf(exit.Usage, "%q is not a valid option for simulate; use scores, utilization or actions", a)
		}
	}
	return c.simulate(ctx, e.root().String(), args)
}

// simulate runs crm_simulate on a document.
func (sh *Shell) simulate(ctx context.Context, doc string, args []string) error {
	stdio := &cli.IO{In: strings.NewReader(doc), Out: sh.IO.Out, Err: sh.IO.Err, Env: sh.IO.Env, Name: "crm_simulate"}
	if code := crmsimulate.Run(ctx, stdio, args); code != 0 {
		return exit.Errorf(exit.Code(code), "crm_simulate exited with status %d", code)
	}
	return nil
}
