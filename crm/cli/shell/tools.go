package shell

import (
	"context"
	"errors"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/ra"
)

// runTool runs a Pacemaker-named tool, such as crm_resource, in this process on the shell's CIB.
func (sh *Shell) runTool(ctx context.Context, name string, t cli.Program, args ...string) error {
	stdio := *sh.IO
	stdio.Name = name
	stdio.Env, stdio.Agents = sh.env, ra.Open
	if code := t(ctx, &stdio, args); code != 0 {
		return exit.With(exit.Code(code), ErrReported)
	}
	return nil
}

// runToolAndAwait is [Shell.runTool] for a change: it refuses --dry-run, and honours -w.
func (sh *Shell) runToolAndAwait(ctx context.Context, name string, t cli.Program, args ...string) error {
	return sh.runAndAwait(ctx, func() error { return sh.runTool(ctx, name, t, args...) })
}

// ErrReported marks an error whose message has already been printed. Only its exit status is used.
var ErrReported = errors.New("")

// env is the environment for tools. It overrides the variables that select the CIB, so that they use the shell's.
func (sh *Shell) env(name string) string {
	p := sh.Source.Place()
	switch name {
	case "CIB_file":
		if p.Kind != source.Live {
			return p.Path
		}
		return ""
	case "CIB_shadow":
		return ""
	case "SYSTOLE_SOCKET":
		if p.Kind == source.Live && p.Path != "" {
			return p.Path
		}
	}
	return sh.IO.Getenv(name)
}
