// Package cmdtree assembles `crm` from the interpreter, crm/cli/shell, and the packages that declare commands.
// Programs call it instead of the interpreter.
package cmdtree

import (
	"context"

	"systole/crm/cli"
	"systole/crm/cli/clustercmd"
	"systole/crm/cli/lvscmd"
	"systole/crm/cli/shell"
	"systole/crm/cli/sitecmd"
	"systole/crm/cli/templatecmd"
)

// Tree returns all commands of crm.
func Tree() *shell.Command {
	return shell.Tree(shell.Levels{
		Cluster:  clustercmd.Commands(),
		Template: templatecmd.Commands(),
		Site:     sitecmd.Commands(),
		LVS:      lvscmd.Commands(),
	})
}

// Run is the program crm.
func Run(ctx context.Context, stdio *cli.IO, args []string) int {
	return shell.Run(ctx, Tree(), stdio, args)
}

// CrmReport is the program crm_report.
func CrmReport(ctx context.Context, stdio *cli.IO, args []string) int {
	return shell.CrmReport(ctx, Tree(), stdio, args)
}
