package shell

import (
	"context"

	"systole/crm/config/clitext"
)

// This file lets a command, such as "crm site", run other crm commands in a subshell.

// subshell returns a shell on the same CIB, without this shell's options and uncommitted changes.
func (sh *Shell) subshell() *Shell {
	return &Shell{IO: sh.IO, Source: sh.Source, Agents: sh.Agents, Now: sh.Now, root: sh.root, level: sh.root}
}

// RunAndWait runs one command as crm -w would, on the same CIB. It inherits no option, not even --dry-run.
func (sh *Shell) RunAndWait(ctx context.Context, words ...string) error {
	sub := sh.subshell()
	sub.opts.wait = true
	return sub.run(ctx, clitext.FromArgs(words))
}
