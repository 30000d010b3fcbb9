// Package lab runs small clusters of real Linux kernels for tests. Each node is a User-Mode Linux kernel,
// which is an ordinary process. A test can cut a node's power, freeze it, let its watchdog
// reset it, or cut its network in one direction or both. After a power cut the node still has its disk.
// A test can run commands in a node even without network. Each node has the fence agent fence_lab,
// whose power switch is simulated by the test and can fail or lie.
//
// A test package calls [Main] from its TestMain. The tests then run as the first process of their own
// namespaces. So the kernel ends all nodes with the test, also after Ctrl-C, a panic or a timeout.
// A test looks like this:
//
//	l := lab.New(t)
//	a, b := l.Node("a"), l.Node("b")
//	l.Boot(t.Context())
//	a.PowerCut()
//
// DESIGN.md explains how it works and why.
package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

// Environment variables that the Makefile sets for the tests.
const (
	enableEnv = "SYSTOLE_LAB"        // 1: run the tests; anything else: skip them
	binEnv    = "SYSTOLE_BUILT"      // directory of the built programs
	keepEnv   = "SYSTOLE_LAB_DIR"    // directory for the logs of failed tests
	kernelEnv = "SYSTOLE_LAB_KERNEL" // directory that build-kernel has printed
)

// scratch is a directory in memory for this test only: netlab mounts an empty /run for it.
const scratch = "/run/lab"

var (
	//go:embed init.sh
	initScript string
	//go:embed machine.sh
	machineScript string
)

// Missing says why the lab cannot run here, with the remedy. It returns "" if it can.
func Missing() string {
	if os.Getenv(enableEnv) != "1" {
		return "the lab runs by \"make lab\": it takes minutes"
	}
	if _, err := exec.LookPath(suiteKernel.program); err != nil {
		return fmt.Sprintf("the kernel %s is missing: %s", suiteKernel.program, suiteKernel.remedy)
	}
	for _, need := range []struct{ program, pkg string }{
		{"mkfs.ext4", "e2fsprogs"}, {"modprobe", "kmod"}, {"ip", "iproute2"},
	} {
		if _, err := exec.LookPath(need.program); err != nil {
			return fmt.Sprintf("%s is missing: install the package %s", need.program, need.pkg)
		}
	}
	if _, err := os.Stat(filepath.Join(os.Getenv(binEnv), "lab-guest")); err != nil {
		return fmt.Sprintf("the node's agent is not built (%v): use \"make lab\"", err)
	}
	if f, err := os.OpenFile("/dev/net/tun", os.O_RDWR, 0); err != nil {
		return fmt.Sprintf("/dev/net/tun cannot be opened (%v): run as root", err)
	} else {
		f.Close()
	}
	return ""
}

// Main runs the tests of a package inside the lab's namespaces. TestMain must call it and nothing
// else. If the lab cannot run here, it runs the tests normally, and [New] skips each of them.
func Main(m *testing.M) {
	if Missing() != "" {
		os.Exit(m.Run())
	}
	code, inside := netlab.Enter(false)
	if !inside {
		os.Exit(code)
	}
	// The kernel delivers a signal to the first process of a namespace only if that has asked for it.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)
	go func() {
		s := <-interrupts
		fmt.Fprintln(os.Stderr, "lab: ended by", s)
		os.Exit(130)
	}()
	// In a new namespace a socket queues only 10 datagrams, which is too few for a cable.
	if err := os.WriteFile("/proc/sys/net/unix/max_dgram_qlen", []byte("512"), 0o644); err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
	}
	os.Exit(m.Run())
}

// Lab is a set of nodes and segments. Nodes and segments are added by one goroutine.
type Lab struct {
	// LAN is the first segment, 10.77.0.0/24. The test itself is connected to it too, with the address
	// netlab.ClientPrefix on the card netlab.Bridge, so that netlab's Wire and Client work.
	LAN    *Segment
	Switch *Switch
	*Judge

	ctx      context.Context // ends with the lab
	end      context.CancelFunc
	dir      string // logs, in memory
	keep     string // where they are copied if the test fails
	share    string // /lab of every node, below dir
	scratch  string
	began    time.Time
	capture  *Capture
	segments []*Segment
	nodes    []*Node
	running  sync.WaitGroup

	mu     sync.Mutex
	log    *os.File
	groups []string // see throttle
}

// LANPrefix is the network of the first segment.
var LANPrefix = netip.MustParsePrefix("10.77.0.0/24")

// New makes a lab for one test. If the lab cannot run here, it skips the test and says why; under "make lab", the
// test fails instead. There can be one lab at a time. It ends with the test. Its logs are kept if the
// test failed.
func New(t testing.TB) *Lab {
	t.Helper()
	if why := Missing(); why != "" {
		if os.Getenv(enableEnv) == "1" {
			t.Fatal(why)
		}
		t.Skip(why)
	}
	l := &Lab{Judge: NewJudge(t, 0), scratch: scratch, began: time.Now()}
	l.dir = filepath.Join(l.scratch, "logs")
	l.keep = filepath.Join(os.Getenv(keepEnv), strings.ReplaceAll(t.Name(), "/", "-"))
	l.share = filepath.Join(l.dir, "share")
	l.ctx, l.end = context.WithCancel(context.Background())
	l.Switch = &Switch{lab: l}
	if err := l.prepare(); err != nil {
		t.Fatal("lab:", err)
	}
	l.running.Go(l.keepLogs)
	t.Cleanup(l.close)
	if err := l.measure(l.ctx); err != nil {
		l.GiveUp(t, "lab: %v", err)
	}
	return l
}

func (l *Lab) prepare() error {
	if err := errors.Join(os.RemoveAll(l.keep), os.MkdirAll(l.scratch, 0o700), os.MkdirAll(l.share, 0o755), os.MkdirAll(l.keep, 0o755)); err != nil {
		return err
	}
	err := errors.Join(
		os.WriteFile(filepath.Join(l.share, "init.sh"), []byte(initScript), 0o755),
		os.WriteFile(filepath.Join(l.share, "machine.sh"), []byte(machineScript), 0o755),
		copyFile(filepath.Join(os.Getenv(binEnv), "lab-guest"), filepath.Join(l.share, "guest")),
	)
	if err != nil {
		return err
	}
	if l.log, err = os.Create(filepath.Join(l.dir, "lab.log")); err != nil {
		return err
	}
	if l.capture, err = newCapture(filepath.Join(l.dir, captureName)); err != nil {
		return err
	}
	l.LAN = l.Segment("lan")
	tap, err := openTap(netlab.Bridge, netlab.ClientPrefix)
	if err != nil {
		return err
	}
	return l.LAN.attach(outside, tap)
}

// close ends all nodes. It keeps the logs and the network capture unless the test has passed.
func (l *Lab) close() {
	l.end()
	for _, n := range l.nodes {
		n.PowerCut()
	}
	l.running.Wait()
	l.unthrottle()
	for _, s := range l.segments {
		s.close()
	}
	l.capture.close()
	l.log.Close()
	defer os.RemoveAll(l.scratch)
	if !l.t.Failed() && l.gaps() == "" {
		os.RemoveAll(l.keep)
		return
	}
	if err := l.copyLogs(func(string) bool { return true }); err != nil {
		l.t.Error("keep the logs: ", err)
	}
	l.t.Logf("logs, consoles and wire.pcap: %s", l.keep)
}

// Segment adds an Ethernet segment.
func (l *Lab) Segment(name string) *Segment {
	s := newSegment(name, len(l.segments), l.capture)
	l.segments = append(l.segments, s)
	return s
}

// Node adds a node, which is off. It has one card on the LAN and a disk of 256 MiB. The first node has
// the address 10.77.0.11.
func (l *Lab) Node(name string) *Node {
	l.t.Helper()
	n := &Node{Name: name, lab: l, number: len(l.nodes) + 1}
	n.On(l.LAN, LANPrefix)
	n.Addr = n.nets[0].prefix.Addr()
	l.nodes = append(l.nodes, n)
	l.addMachine()
	if err := errors.Join(os.MkdirAll(n.dir(), 0o755), n.WithDisk(256)); err != nil {
		l.t.Fatal("lab:", err)
	}
	return n
}

// SharedDisk creates a disk of size MiB. Add it to [Node.Disks] of the nodes that share it.
func (l *Lab) SharedDisk(name string, size int) (string, error) {
	file := filepath.Join(l.scratch, name+".shared")
	f, err := os.Create(file)
	if err != nil {
		return "", err
	}
	return file, errors.Join(f.Truncate(int64(size)<<20), f.Close())
}

// KeepOnFailure puts a copy of a disk beside the logs of a failed test.
func (l *Lab) KeepOnFailure(disk string) {
	l.t.Cleanup(func() {
		if !l.t.Failed() {
			return
		}
		if output, err := exec.Command("cp", "--sparse=always", disk, l.keep).CombinedOutput(); err != nil {
			l.t.Errorf("keep the disk: %v: %s", err, output)
		}
	})
}

// Boot boots all nodes that are off, at the same time, and waits until they are up.
func (l *Lab) Boot(ctx context.Context) error {
	var wg sync.WaitGroup
	errs := make([]error, len(l.nodes))
	for i, n := range l.nodes {
		if !n.Running() {
			wg.Go(func() { errs[i] = n.Boot(ctx) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Put makes a program of this machine available in all nodes as /lab/bin/NAME, which is first
// in their PATH.
func (l *Lab) Put(outside string) (inside string, err error) {
	name := filepath.Base(outside)
	if err := os.MkdirAll(filepath.Join(l.share, "bin"), 0o755); err != nil {
		return "", err
	}
	return "/lab/bin/" + name, copyFile(outside, filepath.Join(l.share, "bin", name))
}

// Bin returns the directory with the built programs, outside the nodes.
func (l *Lab) Bin() string { return os.Getenv(binEnv) }

// Wire records which nodes answer for an address on the LAN; see netlab.
func (l *Lab) Wire(vip netip.Addr) *netlab.Wire {
	names := map[string]string{}
	for _, n := range l.nodes {
		names[l.LAN.mac(n.number).String()] = n.Name
	}
	return netlab.Watch(vip, names)
}

func (l *Lab) find(name string) *Node {
	if i := slices.IndexFunc(l.nodes, func(n *Node) bool { return n.Name == name }); i >= 0 {
		return l.nodes[i]
	}
	return nil
}

// say writes a line to lab.log, with the seconds since the lab began.
func (l *Lab) say(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.log, "%8.3f %s\n", time.Since(l.began).Seconds(), fmt.Sprintf(format, args...))
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
