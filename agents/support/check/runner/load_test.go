package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/support/check"
)

// The load is made of real probes in a network namespace of its own: this test
// binary runs again as the checker, on one core, and that runs it as the servers.
const (
	roleVariable = "SYSTOLE_CHECK_ROLE"
	roleChecker  = "checker"
	roleServers  = "servers"

	targets   = 1000
	lagTarget = 50 * time.Millisecond // with a thousand servers each second on one core
	port      = 8080
)

func TestMain(m *testing.M) {
	var err error
	switch role := os.Getenv(roleVariable); role {
	case "":
		os.Exit(m.Run())
	case roleChecker:
		err = checker(os.Args[1], os.Args[2])
	case roleServers:
		err = servers()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// figures are what one load showed.
type figures struct {
	Probes, Up    int
	P50, P99, Max time.Duration // of the lag from slot to probe
	CPU           float64       // of one core
}

// load checks all targets each second by the spec for a time.
func load(t testing.TB, spec string, lasting time.Duration) figures {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", spec, lasting.String())
	cmd.Env = append(os.Environ(), roleVariable+"="+roleChecker)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	out, err := output(cmd)
	if err != nil {
		t.Skipf("needs to make namespaces: %v", err)
	}
	var f figures
	if err := json.Unmarshal(out, &f); err != nil {
		t.Fatalf("the checker: %v: %q", err, out)
	}
	return f
}

// output runs a command on the first of our cores.
func output(cmd *exec.Cmd) ([]byte, error) {
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return nil, err
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer unix.SchedSetaffinity(0, &all)
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return nil, err
	}
	return cmd.Output()
}

// checker is the process that is measured. It prints its figures.
func checker(spec, lasting string) error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(lo); err != nil {
		return err
	}
	stop, err := startServers()
	if err != nil {
		return err
	}
	defer stop()
	duration, err := time.ParseDuration(lasting)
	if err != nil {
		return err
	}
	f, err := measure(spec, duration)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(f)
}

func measure(text string, lasting time.Duration) (figures, error) {
	spec, err := check.Parse(text)
	if err != nil {
		return figures{}, err
	}
	var mu sync.Mutex
	var lags []time.Duration
	r := New(Options{Started: func(late time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		lags = append(lags, late)
	}})
	var all []*Subscription
	for n := range targets {
		target := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(n >> 8), byte(n)}), port)
		s, err := r.Subscribe(check.Check{Target: target, Spec: spec}, check.Unknown, nil)
		if err != nil {
			return figures{}, err
		}
		all = append(all, s)
	}
	ctx, cancel := context.WithTimeout(context.Background(), lasting)
	defer cancel()
	before := processorTime()
	r.Run(ctx)
	f := figures{Probes: len(lags), CPU: (processorTime() - before).Seconds() / lasting.Seconds()}
	for _, s := range all {
		if s.Status().Verdict == check.Up {
			f.Up++
		}
	}
	slices.Sort(lags)
	f.P50, f.P99, f.Max = lags[len(lags)/2], lags[len(lags)*99/100], lags[len(lags)-1]
	return f, nil
}

func processorTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// startServers runs all real servers in one process, on any core.
func startServers() (stop func(), err error) {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), roleVariable+"="+roleServers)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	var mine, any unix.CPUSet
	for cpu := range 1024 {
		any.Set(cpu)
	}
	runtime.LockOSThread() // for the affinity, and as the parent's death is its thread's
	if err := unix.SchedGetaffinity(0, &mine); err != nil {
		return nil, err
	}
	if err := unix.SchedSetaffinity(0, &any); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if err := unix.SchedSetaffinity(0, &mine); err != nil {
		return nil, err
	}
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		return nil, fmt.Errorf("the servers: %w", err)
	}
	return func() {
		cmd.Process.Kill()
		cmd.Wait()
	}, nil
}

// servers answers on every address until it is killed.
func servers() error {
	l, err := net.Listen("tcp4", fmt.Sprint("0.0.0.0:", port))
	if err != nil {
		return err
	}
	fmt.Println("ready")
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "hello world") }))
}

const loadTiming = " interval=1s warmup=1s"

// A thousand real servers each second: all up, none forgotten. The median lag
// is held to five times the benchmark's target; the tail on a machine that runs
// other tests beside this one is theirs, and so is a run that had to wait for its
// processor: a longer one must be good then.
func TestThousandServers(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs a processor of its own: make suites runs it")
	}
	var err error
	for lasting := 4 * time.Second; lasting <= 32*time.Second; lasting *= 2 {
		f := load(t, "http regex=hello"+loadTiming, lasting)
		t.Logf("%d probes, lag p50 %s p99 %s max %s, %.0f %% of one core", f.Probes, f.P50, f.P99, f.Max, 100*f.CPU)
		switch {
		case f.Up != targets:
			err = fmt.Errorf("%d of %d servers are up", f.Up, targets)
		case f.Probes < 2*targets:
			err = fmt.Errorf("%d probes in %v of %d servers", f.Probes, lasting, targets)
		case f.P50 > 5*lagTarget:
			err = fmt.Errorf("the median lag is %s, five times the target of %s at most", f.P50, lagTarget)
		default:
			return
		}
	}
	t.Error(err)
}

// Each iteration is one second of checking a thousand servers.
func BenchmarkSecond(b *testing.B) {
	for _, spec := range []string{"tcp", "http regex=hello"} {
		name, _, _ := strings.Cut(spec, " ")
		b.Run(name, func(b *testing.B) {
			f := load(b, spec+loadTiming, time.Duration(max(b.N, 3))*time.Second)
			b.ReportMetric(float64(f.P50.Microseconds())/1e3, "lag-p50-ms")
			b.ReportMetric(float64(f.P99.Microseconds())/1e3, "lag-p99-ms")
			b.ReportMetric(float64(f.Max.Microseconds())/1e3, "lag-max-ms")
			b.ReportMetric(100*f.CPU, "%core")
			b.ReportMetric(float64(targets-f.Up), "down")
		})
	}
}
