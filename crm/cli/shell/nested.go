package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/cib"
	"systole/crm/cli/source"
	"systole/crm/clitext"
	"systole/crm/exit"
)

// This file lets a command run other commands, as a person would type them.

// Script is a text of crm commands, for [Shell.RunScript] or [Shell.OnPaper].
type Script struct {
	Name string // errors begin with it
	Text string
}

// subshell runs commands on the same CIB, without this one's options and uncommitted changes.
func (sh *Shell) subshell() *Shell {
	return &Shell{IO: sh.IO, Source: sh.Source, Agents: sh.Agents, Now: sh.Now, root: sh.root, level: sh.root}
}

// RunScript is crm -f on the same CIB. It inherits no option, not even --dry-run.
func (sh *Shell) RunScript(ctx context.Context, s Script) error {
	return sh.subshell().batch(ctx, s.Name, strings.NewReader(s.Text))
}

// RunAndWait is crm -w with one command, on the same CIB. It inherits no option, not even --dry-run.
func (sh *Shell) RunAndWait(ctx context.Context, words ...string) error {
	sub := sh.subshell()
	sub.opts.wait = true
	return sub.run(ctx, clitext.FromArgs(words))
}

// OnPaper returns what scripts make of an empty CIB. It prints nothing and forces every commit, so the caller verifies
// the result.
func (sh *Shell) OnPaper(ctx context.Context, scripts ...Script) (*cib.CIB, error) {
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
