package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// TestStartsSmall: what only the shell, the web console and the daemon need stays out of
// the program that agents start by the dozen.
func TestStartsSmall(t *testing.T) {
	deps, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, heavy := range []string{"systole/crm/cli/shell", "systole/crm/console", "systole/crm/consensus/store", "github.com/hashicorp/raft", "github.com/gdamore/tcell/v3", "encoding/gob", "systole/agents"} {
		if strings.Contains("\n"+string(deps), "\n"+heavy+"\n") {
			t.Errorf("systole-tools links %s", heavy)
		}
	}
}

// TestUnknownName: called by its own name, the program says how it is called.
func TestUnknownName(t *testing.T) {
	if code := run(t.Context(), []string{"/usr/sbin/systole-tools"}); code != 64 {
		t.Errorf("a name without a tool ends with %d, want 64", code)
	}
}

// TestInterrupt: whoever waits for the context learns of a signal, also through contexts made of it.
func TestInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(lazySignalContext{context.Background(), sync.OnceValue(signals)})
	defer cancel()
	if err := ctx.Err(); err != nil {
		t.Fatalf("before the signal: %v", err)
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
	if cause := context.Cause(ctx); !strings.Contains(cause.Error(), "terminated") {
		t.Errorf("the cause is %q, want the signal", cause)
	}
}

// TestCollectLate: the first round of the garbage collector ends the delay.
func TestCollectLate(t *testing.T) {
	percent := func() uint64 {
		now := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(now)
		return now[0].Value.Uint64()
	}
	delayFirstGC()
	if percent() <= 100 {
		t.Errorf("the collector begins at %d %%", percent())
	}
	for percent() != 100 {
		runtime.GC()
	}
}
