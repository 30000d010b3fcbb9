package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/cib"
	"systole/crm/clitext"
	"systole/crm/exit"
)

// This file lets a command, such as a template, run other crm commands in a subshell.

// Script is a text of crm commands, for [Shell.RunScript] or [Shell.OnEmptyCIB].
type Script struct {
	Name string // errors begin with it
	Text string
}

// subshell returns a shell on the same CIB, without this shell's options and uncommitted changes.
func (sh *Shell) subshell() *Shell {
	return &Shell{IO: sh.IO, Source: sh.Source, Agents: sh.Agents, Now: sh.Now, root: sh.root, level: sh.root}
}

// RunScript runs a script as crm -f would, on the same CIB. It inherits no option, not even --dry-run.
func (sh *Shell) RunScript(ctx context.Context, s Script) error {
	return sh.subshell().batch(ctx, s.Name, strings.NewReader(s.Text))
}

// RunAndWait runs one command as crm -w would, on the same CIB. It inherits no option, not even --dry-run.
func (sh *Shell) RunAndWait(ctx context.Context, words ...string) error {
	sub := sh.subshell()
	sub.opts.wait = true
	return sub.run(ctx, clitext.FromArgs(words))
}

// OnEmptyCIB runs scripts on an empty, temporary CIB, and returns the result. It prints nothing and forces every
// commit, so the caller must verify the result.
func (sh *Shell) OnEmptyCIB(ctx context.Context, scripts ...Script) (*cib.CIB, error) {
	dir, err := os.MkdirTemp("", "crm-template-")
	if err != nil {
		return nil, exit.With(exit.CantCreate, err)
	}
	defer os.RemoveAll(dir)
	scratch := filepath.Join(dir, "cib.xml")
	if err := source.WriteFile(scratch, []byte(cib.Empty().String())); err != nil {
		return nil, err
	}
	quiet := *sh.IO
	quiet.In, quiet.Out, quiet.Err = strings.NewReader(""), io.Discard, io.Discard
	sub := sh.subshell()
	sub.IO = &quiet
	sub.opts.force = true
	sub.use(source.Place{Kind: source.File, Path: scratch})
	for _, s := range scripts {
		err = errors.Join(err, sub.batch(ctx, s.Name, strings.NewReader(s.Text)))
	}
	if err != nil {
		return nil, err
	}
	return sub.Source.Read(ctx)
}
