package main

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"systole/agents/process"
	"systole/crm/cli"
	"systole/crm/cli/tools"
)

// runTool runs a cluster tool, such as crm_attribute, inside the daemon, for built-in agents. env has NAME=VALUE entries.
func runTool(ctx context.Context, name string, args, env []string) process.Exit {
	var out, errs bytes.Buffer
	code := tools.Programs[name](ctx, &cli.IO{Name: name, In: strings.NewReader(""), Out: &out, Err: &errs, Env: func(name string) string {
		i := slices.IndexFunc(env, func(word string) bool { return strings.HasPrefix(word, name+"=") })
		if i < 0 {
			return ""
		}
		return env[i][len(name)+1:]
	}}, args)
	return process.Exit{Code: code, Stdout: out.Bytes(), Stderr: errs.Bytes()}
}
