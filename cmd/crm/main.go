// Command crm is the multi-call binary: the shell `crm`, the Pacemaker-named
// tools, and the native agents as OCF scripts, chosen by the name it is called
// by. `crm tool NAME …` runs one of them without a link.
package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"systole/agents"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/cli/ra"
	"systole/crm/console"
	"systole/crm/service/operation"
)

func main() {
	if ran, code := agents.RunChild(); ran { // one of the small processes of native agents
		os.Exit(code)
	}
	ctx, stop := cli.UntilSignal()
	code, agent := runAgent(ctx, os.Args)
	if !agent {
		code = run(ctx, os.Args)
	}
	stop()
	os.Exit(code)
}

// run chooses the tool by the base name of argv[0].
func run(ctx context.Context, argv []string) int {
	name := filepath.Base(argv[0])
	args := argv[1:]
	if name == "crm" && len(args) > 0 && args[0] == "tool" {
		if len(args) == 1 {
			for _, n := range slices.Sorted(maps.Keys(programs)) {
				fmt.Println(n)
			}
			return 0
		}
		name, args = args[1], args[2:]
	}
	stdio := cli.OS(name, ra.Open)
	t := programs[name]
	switch {
	case name == "crm":
		ctx, args = operation.InProcess(ctx, args)
		return t(ctx, stdio, args)
	case t != nil:
		return t(ctx, stdio, args)
	case name == console.Program: // systoled's child
		return console.Run(cmdtree.Run)(ctx, stdio, args)
	case slices.Contains(agents.Native(), name):
		return agents.Main(ctx, name, args, os.Environ(), stdio.Out, stdio.Err)
	default:
		fmt.Fprintf(stdio.Err, "%s: unknown tool; invoke this binary as crm, or under one of the names listed by `crm tool`\n", name)
	}
	return exitUsage
}
