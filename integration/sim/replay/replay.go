// Package replay ties a test in virtual time to a seed, so that it takes the same course each time. That needs the overlay for Go's
// runtime that integration/sim/overlay writes. Without the overlay, the tests run as any others do.
//
// A run repeats only in a fresh process, because whatever a process sets up at its first use takes random numbers. A test can arrange
// that with [Command] and [Begin]. A package can also leave it to [Main], which gives each of its tests a process.
package replay

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"syscall"
	"testing"
	"testing/cryptotest"
)

// seedRuntime is nil without the overlay.
var seedRuntime func(seed uint64) (end func())

// Possible reports whether the program was built with the overlay.
func Possible() bool { return seedRuntime != nil }

// NeedsOverlay skips a test that shows that seeds repeat, if they cannot.
func NeedsOverlay(t *testing.T) {
	if !Possible() {
		t.Skip("needs the overlay for Go's runtime: make replay runs it")
	}
}

// Command runs this test program again, on one processor. When ctx ends, the program prints its goroutines and exits.
func Command(ctx context.Context, args ...string) *exec.Cmd {
	child := exec.CommandContext(ctx, "/proc/self/exe", args...)
	child.Env = append(os.Environ(), "GOMAXPROCS=1")
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGQUIT) }
	return child
}

// Begin seeds the runtime and the package crypto/rand, until end is called. Without the overlay it does nothing.
func Begin(t *testing.T, seed uint64) (end func()) {
	if !Possible() {
		return func() {}
	}
	cryptotest.SetGlobalRandom(t, seed)
	return beginRuntime(seed)
}

// memoryLimit is where the garbage collector steps in although that may change the order of events. A usual seed needs less than 1 GiB.
const memoryLimit = 4 << 30

func beginRuntime(seed uint64) (end func()) {
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(memoryLimit)
	runtime.GC()
	runtime.GC() // the second one empties each sync.Pool
	return seedRuntime(seed)
}
