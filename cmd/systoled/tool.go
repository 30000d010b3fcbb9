package main

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"systole/agents/support/process"
	"systole/crm/cli"
	"systole/crm/cli/tools"
)

// runTool runs a cluster tool, such as crm_attribute, inside the daemon, for built-in agents. env has NAME=VALUE entries.
func runTool(ctx context.Context, name string, args, env []string) process.Exit {
	var out, errs bytes.Buffer
	getenv := func(key string) string {
		i := slices.IndexFunc(env, func(entry string) bool { return strings.HasPrefix(entry, key+"=") })
		if i < 0 {
			return ""
		}
		return env[i][len(key)+1:]
	}
	code := tools.Programs[name](ctx, &cli.IO{Name: name, In: strings.NewReader(""), Out: &out, Err: &errs, Env: getenv}, args)
	return process.Exit{Code: code, Stdout: out.Bytes(), Stderr: errs.Bytes()}
}
