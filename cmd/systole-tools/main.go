// Command systole-tools is the multi-call binary for the Pacemaker-named tools, such as crm_mon. "crm tool NAME" runs
// the same tools, but this binary is smaller and starts faster. A call that needs resource agents executes crm instead.
// The process is short-lived, so the runtime need not watch for changes in the number of CPUs.
//
//go:debug updatemaxprocs=0
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"syscall"

	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools"
)

func main() {
	delayFirstGC()
	os.Exit(run(lazySignalContext{context.Background(), sync.OnceValue(signals)}, os.Args))
}

// delayFirstGC has the garbage collector begin at 64 MiB instead of 4: most calls have ended by then.
// After its first round it works as always.
func delayFirstGC() {
	const late = 1600 // percent of 4 MiB
	debug.SetGCPercent(late)
	runtime.SetFinalizer(new([64]byte), func(*[64]byte) {
		if now := debug.SetGCPercent(100); now != late { // the tool has set its own value, so restore it
			debug.SetGCPercent(now)
		}
	})
}

// lazySignalContext is a context like that of [cli.UntilSignal], but that installs its handler only on first use. Until
// then a signal kills the process: most calls have nothing to clean up, and the handler costs two threads.
type lazySignalContext struct {
	context.Context
	listening func() context.Context
}

func signals() context.Context {
	ctx, _ := cli.UntilSignal()
	return ctx
}

// Done installs the signal handler, and returns the channel of its context.
func (i lazySignalContext) Done() <-chan struct{} { return i.listening().Done() }

// Err installs the signal handler, and returns the error of its context.
func (i lazySignalContext) Err() error { return i.listening().Err() }

// Value is that of the context that listens, so that [context.Cause] knows the signal.
func (i lazySignalContext) Value(key any) any { return i.listening().Value(key) }

func run(ctx context.Context, argv []string) int {
	name := filepath.Base(argv[0])
	stdio := cli.OS(name, func(bool) cli.Agents {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, execCrm(append([]string{"crm", "tool", name}, argv[1:]...)))
		os.Exit(int(exit.NotInstalled))
		return nil
	})
	t, known := tools.Programs[name]
	if !known {
		fmt.Fprintf(stdio.Err, "%s: this program must be invoked under the name of a tool, such as crm_mon; `crm tool` lists them\n", name)
		return int(exit.Usage)
	}
	return t(ctx, stdio, argv[1:])
}

// execCrm replaces this process with the crm binary in the same directory. It returns only on failure.
func execCrm(argv []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(self), "crm")
	return fmt.Errorf("%s is needed to look up resource agents: %w", path, syscall.Exec(path, argv, os.Environ()))
}
