package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"systole/agents"
)

// runAgent runs this binary as a built-in resource agent, if it was called through a link such as
// /usr/lib/ocf/resource.d/systole/IPaddr2. ok is false for any other name.
func runAgent(ctx context.Context, argv []string) (code int, ok bool) {
	name := filepath.Base(argv[0])
	if !slices.Contains(agents.Native(), name) {
		return 0, false
	}
	return agents.Main(ctx, name, argv[1:], os.Environ(), os.Stdout, os.Stderr), true
}
