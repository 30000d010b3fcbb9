package nstest

import (
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// IP runs commands of ip(8), one on each line.
func IP(t *testing.T, commands string) {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("needs ip from iproute2")
	}
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(commands + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ip: %v\n%s", err, out)
	}
}

// Enlarge gives the wire's near end 20,000 routes of each family, and a bridge called guests 3,000 addresses.
func (w *Wire) Enlarge(t *testing.T) {
	t.Helper()
	var b strings.Builder
	b.WriteString("link add guests type bridge\n")
	for i := range 20000 {
		fmt.Fprintf(&b, "route add 16.%d.%d.0/24 via 192.0.2.2\n", i/256, i%256)
		fmt.Fprintf(&b, "route add 2001:db8:1:%x::/64 via 2001:db8::2\n", i)
	}
	for i := range 3000 {
		fmt.Fprintf(&b, "address add 10.1.%d.%d/32 dev guests\n", i/256, i%256)
	}
	IP(t, b.String())
}

// Cost returns the least processor time that f takes in a few calls. Other programs hardly change that.
func Cost(f func()) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	used := func() time.Duration {
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // every kernel has this clock
		return time.Duration(now.Nano())
	}
	least := time.Hour
	for range 10 {
		began := used()
		f()
		least = min(least, used()-began)
	}
	return least
}
