package netlab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"systole/integration/waittest"
)

// This file starts and stops the nodes of the lab, and runs programs in them.

// bootTimeout is how long the start of a node may take; usually it takes some 30 ms.
const bootTimeout = time.Minute

// Node is one machine. A power cut ends its processes, and its network and /run are lost. Its disk, the directory Dir,
// stays.
type Node struct {
	Name string
	Addr netip.Addr
	MAC  net.HardwareAddr
	Dir  string
	// Binds has directories of the lab that the node sees at other paths: target → source. A target is below /run, or
	// replaces a directory of this machine. Changes take effect at the next Boot.
	Binds map[string]string

	lab    *Lab
	number int
	init   *exec.Cmd // its first process; nil while switched off
	boots  int
	port   string // its end of the cable on the bridge
}

// nodeSpec has the settings for a node's first process.
type nodeSpec struct {
	Name    string
	Prefix  netip.Prefix
	Console string
	Binds   map[string]string
}

// consoleName is the socket over which the lab runs commands in the node. It works without the node's network.
const consoleName = "console.sock"

func (n *Node) consolePath() string { return filepath.Join(n.Dir, consoleName) }

// Running says whether the node has power.
func (n *Node) Running() bool { return n.init != nil }

// PID returns the process id of the node's first process in the lab, which stands for its namespaces. The node must have power.
func (n *Node) PID() int { return n.init.Process.Pid }

// Boot switches the node on and waits until it can run commands.
func (n *Node) Boot() error {
	if n.Running() {
		return fmt.Errorf("boot %s: it is running", n.Name)
	}
	n.boots++
	spec, err := json.Marshal(nodeSpec{n.Name, netip.PrefixFrom(n.Addr, ClientPrefix.Bits()), n.consolePath(), n.Binds})
	if err != nil {
		return err
	}
	os.Remove(n.consolePath())
	log, err := os.OpenFile(filepath.Join(n.Dir, "init.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command("/proc/self/exe")
	cmd.Args[0] = "node-" + n.Name
	cmd.Env = append(os.Environ(), roleEnv+"="+roleNode, nodeEnv+"="+string(spec))
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL,
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("boot %s: %w", n.Name, err)
	}
	n.init = cmd
	if err := n.plugIn(); err != nil {
		n.PowerCut()
		return fmt.Errorf("boot %s: %w", n.Name, err)
	}
	return n.awaitConsole()
}

// plugIn connects the node to the bridge.
func (n *Node) plugIn() error {
	n.port = fmt.Sprintf("%s.%d", n.Name, n.boots)
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MasterIndex = n.port, n.lab.bridge.Index
	return netlink.LinkAdd(&netlink.Veth{
		LinkAttrs:        attrs,
		PeerName:         "eth0",
		PeerHardwareAddr: n.MAC,
		PeerNamespace:    netlink.NsPid(n.init.Process.Pid),
	})
}

func (n *Node) awaitConsole() error {
	link, err := netlink.LinkByName(n.port)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return err
	}
	var console net.Conn
	listens := func() bool {
		console, err = net.Dial("unix", n.consolePath())
		return err == nil
	}
	if waittest.Within(bootTimeout, 2*time.Millisecond, listens) {
		return console.Close()
	}
	n.PowerCut()
	return fmt.Errorf("boot %s: no console after %v, see %s/init.log", n.Name, bootTimeout, n.Dir)
}

// PowerCut disconnects the node and kills all its processes at once. It does nothing if the node has no power.
func (n *Node) PowerCut() {
	if n.init == nil {
		return
	}
	cable, err := netlink.LinkByName(n.port)
	if err == nil {
		netlink.LinkSetDown(cable)
		netlink.LinkSetNoMaster(cable)
	}
	n.init.Process.Kill() // the first process of its namespace: the kernel kills the rest
	n.init.Wait()
	n.init = nil
	if err == nil {
		netlink.LinkDel(cable)
	}
}

// Freeze stops every process of the node until Thaw. Its kernel still answers ARP and pings.
func (n *Node) Freeze() error { return n.signalAll(syscall.SIGSTOP) }

// Thaw ends a Freeze.
func (n *Node) Thaw() error { return n.signalAll(syscall.SIGCONT) }

func (n *Node) signalAll(sig syscall.Signal) error {
	pids, err := n.processes()
	for _, pid := range pids {
		syscall.Kill(pid, sig)
	}
	return err
}

// KillAll sends a signal to every process of the node with this program name, and returns how many there were. Only the
// first 15 characters of the name count.
func (n *Node) KillAll(name string, sig syscall.Signal) (int, error) {
	pids, err := n.Named(name)
	killed := 0
	for _, pid := range pids {
		if syscall.Kill(pid, sig) == nil {
			killed++
		}
	}
	return killed, err
}

// Named returns the process ids in the lab of the node's processes with this program name.
func (n *Node) Named(name string) ([]int, error) {
	pids, err := n.processes()
	return slices.DeleteFunc(pids, func(pid int) bool {
		comm, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		return err != nil || strings.TrimSpace(string(comm)) != name
	}), err
}

// AwaitExit waits until the node has no process with this program name.
func (n *Node) AwaitExit(ctx context.Context, name string) error {
	var err error
	exited := func() bool {
		var left int
		left, err = n.KillAll(name, 0)
		return err != nil || left == 0
	}
	if !waittest.Until(ctx, 10*time.Millisecond, exited) {
		return fmt.Errorf("%w: %s still runs on %s", context.Cause(ctx), name, n.Name)
	}
	return err
}

// processes returns the process ids of the node's processes in the lab. The first process is left out, so that the
// console always works.
func (n *Node) processes() ([]int, error) {
	if n.init == nil {
		return nil, fmt.Errorf("processes of %s: %w", n.Name, errNoPower)
	}
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", n.init.Process.Pid))
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == n.init.Process.Pid {
			continue
		}
		if ns, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid)); err == nil && ns == own {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// ExitError means that a command in a node has ended with an exit code other than 0.
type ExitError struct {
	Node, Command string
	Code          int
	Output        string
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("%s: %s: exit code %d: %s", e.Node, e.Command, e.Code, strings.TrimSpace(e.Output))
}

// Run runs a command in the node until it ends or ctx is done, and returns its output and error output. An exit code
// other than 0 is an [*ExitError]. env has additional environment variables as NAME=value.
func (n *Node) Run(ctx context.Context, env []string, argv ...string) (string, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer r.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		w.Close()
		return "", err
	}
	defer null.Close()
	read := make(chan []byte, 1)
	go func() {
		var out bytes.Buffer
		out.ReadFrom(r)
		read <- out.Bytes()
	}()
	code, err := n.Attach(ctx, env, [3]*os.File{null, w, w}, argv...)
	w.Close()
	if err != nil {
		return "", err
	}
	select {
	case out := <-read:
		if code != 0 {
			return string(out), &ExitError{n.Name, strings.Join(argv, " "), code, string(out)}
		}
		return string(out), nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// Attach runs a command in the node with the caller's files as input and output, and returns its exit code. When ctx is
// done, the command is killed.
func (n *Node) Attach(ctx context.Context, env []string, files [3]*os.File, argv ...string) (int, error) {
	return Attach(ctx, n.Dir, env, files, argv...)
}

// Attach works like [Node.Attach] from outside the lab. dir is the directory of the node.
func Attach(ctx context.Context, dir string, env []string, files [3]*os.File, argv ...string) (int, error) {
	return console(ctx, filepath.Join(dir, consoleName), request{Argv: argv, Env: env}, files)
}

// AddAddress adds an address to the node's network card without telling the cluster.
func (n *Node) AddAddress(prefix netip.Prefix) error {
	ns, err := netns.GetFromPid(n.init.Process.Pid)
	if err != nil {
		return err
	}
	defer ns.Close()
	h, err := netlink.NewHandleAt(ns)
	if err != nil {
		return err
	}
	defer h.Close()
	link, err := h.LinkByName("eth0")
	if err != nil {
		return err
	}
	addr, err := netlink.ParseAddr(prefix.String())
	if err != nil {
		return err
	}
	return h.AddrAdd(link, addr)
}

// Spawn starts a command in the node and does not wait for its end. Its output goes to the file Dir/logName. Spawn
// returns the process id in the node.
func (n *Node) Spawn(env []string, logName string, argv ...string) (int, error) {
	log, err := os.OpenFile(filepath.Join(n.Dir, logName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return 0, err
	}
	defer null.Close()
	ctx, cancel := context.WithTimeout(context.Background(), bootTimeout)
	defer cancel()
	return console(ctx, n.consolePath(), request{Argv: argv, Env: env, Detach: true}, [3]*os.File{null, log, log})
}

// Signal sends a signal to a process of the node. pid is the process id in the node.
func (n *Node) Signal(pid int, sig syscall.Signal) error {
	ctx, cancel := context.WithTimeout(context.Background(), bootTimeout)
	defer cancel()
	code, err := console(ctx, n.consolePath(), request{Signal: int(sig), PID: pid}, [3]*os.File{os.Stdin, os.Stdout, os.Stderr})
	if err == nil && code != 0 {
		return fmt.Errorf("signal %d on %s: %w", pid, n.Name, syscall.Errno(code))
	}
	return err
}

// errNoPower means that a node is switched off.
var errNoPower = errors.New("the node has no power")
