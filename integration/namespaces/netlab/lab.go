// Package netlab makes a small network of machines from Linux namespaces: a bridge, a client, and nodes with their own
// network, processes, host name and mounts. Tests can cut the power of a node, freeze it, cut its cable and boot it
// again. It needs no root if the kernel allows unprivileged user namespaces. It must never change anything outside:
// everything is in one process namespace, which the kernel ends with its first process.
//
// A program that uses it must call [Enter] at the beginning of main. The demo, the chaos test and the fail-over benchmark do
// so.
package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/vishvananda/netlink"
)

// Environment variables that tell the program its role when it is started again in the lab.
const (
	roleEnv  = "SYSTOLE_NETLAB_ROLE" // "", "lab" or "node"
	nodeEnv  = "SYSTOLE_NETLAB_NODE" // JSON of nodeSpec, role "node" only
	roleLab  = "lab"
	roleNode = "node"

	detachFD = 3 // file descriptor that Detach writes to, in a detachable lab
)

// Bridge is the network card that connects all nodes and the client, like a switch.
const Bridge = "lab0"

// ClientPrefix is the client's address on the bridge.
var ClientPrefix = netip.MustParsePrefix("10.77.0.1/24")

// Inside says whether this process runs in the lab.
func Inside() bool { return os.Getenv(roleEnv) != "" }

// EnvironOutside returns the environment for a program that is to [Enter] a lab of its own.
func EnvironOutside() []string { return append(os.Environ(), roleEnv+"=") }

// Enter starts the lab. Outside the lab it runs this program again in new namespaces, waits for its end, and returns
// its exit code and inside=false. Inside the lab it returns inside=true, and the program goes on. In a node's first
// process it never returns.
//
// Ctrl-C and the end of the outer program end everything inside. If detachable is true, this is so only until [Detach].
// The files are available inside with [Inherited]. The code is [Refused] if the kernel does not allow new namespaces.
func Enter(detachable bool, files ...*os.File) (code int, inside bool) {
	switch os.Getenv(roleEnv) {
	case roleNode:
		os.Exit(nodeMain(os.Getenv(nodeEnv)))
	case roleLab:
		if err := prepareLab(); err != nil {
			fmt.Fprintf(os.Stderr, "netlab: %v\n%s\n", err, remedy) // Ubuntu allows the namespaces, but nothing in them
			os.Exit(1)
		}
		return 0, true
	}
	return runInside(detachable, files), false
}

const remedy = "remedy: run as root, or allow unprivileged user namespaces (sysctl kernel.unprivileged_userns_clone=1 " +
	"user.max_user_namespaces=10000; on Ubuntu, kernel.apparmor_restrict_unprivileged_userns=0); a container must permit them too"

// Refused is the code that Enter returns if no namespaces can be made. No program has this exit code.
const Refused = -1

// Suite runs tests in the lab; call it from TestMain. If there can be no lab, it reports the tests as skipped.
func Suite(run func() int) int {
	code, inside := Enter(false)
	switch {
	case inside:
		return run()
	case code == Refused:
		// go test -json needs all of these lines to report a skip.
		fmt.Println("=== RUN   TestMain\n    lab.go:1: needs to make namespaces\n--- SKIP: TestMain (0.00s)\nPASS")
		return 0
	}
	return code
}

// Detach lets the outer program end with exit code 0 while the lab goes on. The lab must be detachable.
func Detach() error {
	_, err := os.NewFile(detachFD, "detach").Write([]byte{1})
	return err
}

// Inherited returns a file that was given to [Enter]. The lab must be detachable.
func Inherited(i int) *os.File { return os.NewFile(uintptr(detachFD+1+i), "inherited") }

// runInside starts this program again as the first process of the lab.
func runInside(detachable bool, files []*os.File) int {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0] = os.Args[0]
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), roleEnv+"="+roleLab)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
	}
	if os.Getuid() != 0 {
		// Root needs no user namespace. Without one the daemon gets real-time priority, as an installed one does.
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	detached := make(chan bool, 1)
	if detachable {
		r, w, err := os.Pipe()
		if err != nil {
			fmt.Fprintln(os.Stderr, "netlab:", err)
			return 1
		}
		defer r.Close()
		defer w.Close()
		cmd.ExtraFiles = append([]*os.File{w}, files...)
		cmd.SysProcAttr.Setsid = true
		go func() {
			n, _ := r.Read(make([]byte, 1))
			detached <- n == 1
		}()
	} else {
		cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	}
	// On Ctrl-C the inner program cleans up and ends, and the outer one waits for that.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(interrupts)
	if err := cmd.Start(); err != nil {
		fmt.Fprintf(os.Stderr, "netlab: cannot make namespaces: %v\n%s\n", err, remedy)
		if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EINVAL) {
			return Refused
		}
		return 1
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case <-interrupts:
			cmd.Process.Signal(syscall.SIGTERM)
		case <-detached:
			return 0
		case err := <-ended:
			return exitCode(err)
		}
	}
}

func exitCode(err error) int {
	var exit *exec.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit) && exit.ExitCode() >= 0:
		return exit.ExitCode()
	default:
		fmt.Fprintln(os.Stderr, "netlab:", err)
		return 1
	}
}

// prepareLab gives the lab its own /proc and /run. It also makes this process collect ended processes that have lost
// their parent.
func prepareLab() error {
	if err := privateMounts(); err != nil {
		return err
	}
	return syscall.Sethostname([]byte("lab"))
}

// privateMounts separates the mounts from those outside, and mounts a new /proc and an empty /run.
func privateMounts() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	if err := syscall.Mount("run", "/run", "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("mount /run: %w", err)
	}
	return nil
}

// Lab is the network. A process can have only one, and only one goroutine may use it.
type Lab struct {
	// Dir has one directory for each node, with its disk, its logs and its console socket.
	Dir    string
	bridge *netlink.Bridge
	nodes  []*Node
}

// New makes the bridge and the client's address. It creates dir; the caller must remove it.
func New(dir string) (*Lab, error) {
	if os.Getenv(roleEnv) != roleLab {
		return nil, errors.New("netlab.New outside the lab: call netlab.Enter first")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := linkUp("lo"); err != nil {
		return nil, err
	}
	bridge := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs()}
	bridge.Name = Bridge
	bridge.HardwareAddr = net.HardwareAddr{2, 0x77, 0, 0, 0, 1}
	if err := netlink.LinkAdd(bridge); err != nil {
		return nil, fmt.Errorf("add bridge: %w", err)
	}
	if err := addAddress(Bridge, ClientPrefix); err != nil {
		return nil, err
	}
	return &Lab{Dir: dir, bridge: bridge}, nil
}

// Add makes a node that is switched off. number, 1 to 99, gives it its address 10.77.0.(10+number).
func (l *Lab) Add(name string, number int) (*Node, error) {
	n := &Node{
		Name:   name,
		Addr:   netip.AddrFrom4([4]byte{10, 77, 0, byte(10 + number)}),
		MAC:    net.HardwareAddr{2, 0x77, 0, 0, 0, byte(10 + number)},
		Dir:    filepath.Join(l.Dir, name),
		lab:    l,
		number: number,
	}
	l.nodes = append(l.nodes, n)
	return n, os.MkdirAll(n.Dir, 0o700)
}

// Close cuts the power of every node and removes the bridge, so that another lab can be made.
func (l *Lab) Close() {
	for _, n := range l.nodes {
		n.PowerCut()
	}
	netlink.LinkDel(l.bridge)
}

func linkUp(name string) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("link %s: %w", name, err)
	}
	return netlink.LinkSetUp(link)
}

func addAddress(device string, prefix netip.Prefix) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return fmt.Errorf("link %s: %w", device, err)
	}
	addr, err := netlink.ParseAddr(prefix.String())
	if err != nil {
		return err
	}
	if err := netlink.AddrAdd(link, addr); err != nil {
		return fmt.Errorf("add %s to %s: %w", prefix, device, err)
	}
	return netlink.LinkSetUp(link)
}

// Context returns a context that ends on Ctrl-C or SIGTERM.
func Context() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
}
