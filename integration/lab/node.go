package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"systole/integration/lab/line"
)

const (
	firstHost = 10 // node 1 is .11 everywhere
	// bootWithin is how long a boot may take. On an idle computer it takes 2 s.
	bootWithin = 60 * time.Second
	// offWithin is how long a node may take to reset itself, also by its watchdog.
	offWithin = 60 * time.Second
)

// Node is one machine with its own kernel. Only its disk survives a power cut. Set its exported fields
// before [Node.Boot]. Its methods are safe for concurrent use.
type Node struct {
	Name    string
	Addr    netip.Addr // on the first segment
	Memory  int        // MiB; 256 unless set
	Modules []string   // kernel modules loaded at boot; set their parameters in Kernel
	Kernel  []string   // more kernel parameters, such as softdog.soft_margin=4
	Env     []string   // NAME=value for every command; a PATH here does not change where the program is found
	// Nice is the priority of the whole machine on this computer, as in nice(1). Give a machine that computes a lot a
	// higher value. Otherwise the others may get too little processor time to send their beats.
	Nice int
	// Disks are more disks, /dev/ubdb and so on. Each is a file outside the node. With the same file, two nodes
	// share a disk; they must use O_DIRECT.
	Disks []string
	// Root is the directory of a Debian to boot with systemd. Without it the node has the programs of this computer, and
	// no service manager.
	Root string

	lab    *Lab
	number int
	disk   string // the file of its own disk, "" for none
	nets   []card

	harmed atomic.Bool // see [Node.ExpectFencing]

	mu      sync.Mutex
	machine *machine // nil while it is off
	off     time.Time
}

// card is a network card: its segment, and the address that it gets at boot.
type card struct {
	segment *Segment
	prefix  netip.Prefix
}

// machine is one run of a node, from power on to power off.
type machine struct {
	cmd     *exec.Cmd
	console *console
	since   time.Time
	off     chan struct{} // closed when its process has ended and its cables are unplugged
}

// dir returns the directory of this computer that the node sees as /lab/NAME.
func (n *Node) dir() string { return filepath.Join(n.lab.share, n.Name) }

func (n *Node) inside(name string) string { return path.Join("/lab", n.Name, name) }

func (n *Node) String() string { return n.Name }

// Running says whether the node is on.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.machine != nil
}

// Pid returns the process of the node's kernel.
func (n *Node) Pid() (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.machine == nil {
		return 0, fmt.Errorf("process of %s: %w", n.Name, errNoPower)
	}
	return n.machine.cmd.Process.Pid, nil
}

// OffSince returns when the node was switched off, or false if it is on.
func (n *Node) OffSince() (time.Time, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.off, n.machine == nil
}

// Boot switches the node on and waits until it can run commands.
func (n *Node) Boot(ctx context.Context) error {
	if err := n.switchOn(); err != nil {
		return err
	}
	return n.AwaitUp(ctx)
}

// AwaitUp waits until a node that is on can run commands.
func (n *Node) AwaitUp(ctx context.Context) error {
	n.mu.Lock()
	m := n.machine
	n.mu.Unlock()
	if m == nil {
		return fmt.Errorf("boot %s: %w", n.Name, errNoPower)
	}
	ctx, cancel := n.lab.Within(ctx, bootWithin)
	defer cancel()
	select {
	case <-m.console.ready:
		n.lab.say("%s is up after %v", n.Name, time.Since(m.since).Round(time.Millisecond))
		return nil
	case <-m.off:
		return fmt.Errorf("boot %s: it switched itself off, see %s", n.Name, filepath.Join(n.lab.keep, n.consoleLog()))
	case <-ctx.Done():
		return fmt.Errorf("boot %s: %w, see %s", n.Name, context.Cause(ctx), filepath.Join(n.lab.keep, n.consoleLog()))
	}
}

// AwaitOff waits until the node is off: after a reset, a panic or poweroff.
func (n *Node) AwaitOff(ctx context.Context) error {
	n.mu.Lock()
	m := n.machine
	n.mu.Unlock()
	if m == nil {
		return nil
	}
	ctx, cancel := n.lab.Within(ctx, offWithin)
	defer cancel()
	select {
	case <-m.off:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s is still on: %w", n.Name, context.Cause(ctx))
	}
}

// consoleLog returns the name of the log with the kernel's messages.
func (n *Node) consoleLog() string { return n.Name + ".console" }

// switchOn switches the node on and does not wait for its boot.
func (n *Node) switchOn() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.machine != nil {
		return fmt.Errorf("boot %s: it is already on", n.Name)
	}
	if n.lab.ctx.Err() != nil {
		return fmt.Errorf("boot %s: the lab has ended", n.Name)
	}
	m, err := n.start()
	if err != nil {
		return fmt.Errorf("boot %s: %w", n.Name, err)
	}
	n.machine = m
	n.lab.running.Go(m.keepTicking)
	n.lab.running.Go(func() {
		m.cmd.Wait()
		syscall.Kill(-m.cmd.Process.Pid, syscall.SIGKILL) // end processes that the kernel has left
		for _, c := range n.nets {
			c.segment.unplug(n.Name)
		}
		m.console.close()
		n.mu.Lock()
		n.machine, n.off = nil, time.Now()
		n.mu.Unlock()
		close(m.off)
	})
	return nil
}

func (n *Node) start() (*machine, error) {
	log, err := os.OpenFile(filepath.Join(n.lab.dir, n.consoleLog()), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	m := &machine{off: make(chan struct{})}
	var end *os.File
	m.console, end, err = newConsole(n.dir(), n.inside(""), func(c line.FenceCall) line.FenceAnswer { return n.lab.Switch.take(n.Name, c) })
	if err != nil {
		return nil, err
	}
	files := []*os.File{end}
	defer func() {
		for _, f := range files {
			f.Close()
		}
	}()
	undo := func(err error) (*machine, error) {
		for _, c := range n.nets {
			c.segment.unplug(n.Name)
		}
		m.console.close()
		return nil, err
	}
	for _, c := range n.nets {
		cable, err := c.segment.plug(n.Name)
		if err != nil {
			return undo(err)
		}
		files = append(files, cable)
	}
	m.cmd = exec.Command(suiteKernel.program, n.words()...)
	m.cmd.Stdout, m.cmd.Stderr = log, log
	m.cmd.ExtraFiles = files
	m.cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + n.lab.scratch, "TMPDIR=" + n.lab.scratch}
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // its own process group, so that PowerCut can end it at once
	m.since = time.Now()
	if err := m.cmd.Start(); err != nil {
		return undo(err)
	}
	if err := n.place(m.cmd.Process.Pid); err != nil {
		n.lab.say("processor and priority of %s: %v", n.Name, err)
	}
	return m, nil
}

// firstFile is the descriptor that the first of exec.Cmd.ExtraFiles gets.
const firstFile = 3

// words returns the kernel's command line.
func (n *Node) words() []string {
	memory := n.Memory
	if memory == 0 {
		memory = 256
	}
	words := []string{
		fmt.Sprintf("mem=%dM", memory), "rootfstype=hostfs", "rootflags=/", "ro",
		"init=" + filepath.Join(n.lab.share, "init.sh"),
		"con=null", "con0=null,fd:1", fmt.Sprintf("con1=fd:%d,fd:%d", firstFile, firstFile), "ssl=null",
		"uml_dir=" + n.lab.scratch + "/", "umid=" + n.Name,
		// After a reset the process ends; the test switches the node on again.
		"quiet", "noreboot", "panic=1",
		// Otherwise these modules spend a second to measure how fast they can compute parity.
		"initcall_blacklist=raid6_select_algo,calibrate_xor_blocks",
	}
	var nets []string
	for i, c := range n.nets {
		words = append(words, fmt.Sprintf("vec%d:transport=fd,fd=%d,depth=128,mac=%s", i, firstFile+1+i, c.segment.mac(n.number)))
		nets = append(nets, c.prefix.String())
	}
	disks := n.Disks
	if n.disk != "" {
		words = append(words, "ubd0="+n.disk, "LAB_DISK=ubda")
	}
	for i, d := range disks {
		words = append(words, fmt.Sprintf("ubd%dsc=%s", i+1, d)) // s: synchronous writes, c: do not lock the file
	}
	words = append(words, n.Kernel...)
	return append(words,
		"LAB_NODE="+n.Name, "LAB_SHARE="+n.lab.share, "LAB_ROOT="+n.Root, "LAB_KERNEL="+suiteKernel.modules,
		"LAB_NETS="+strings.Join(nets, ","), "LAB_MODULES="+strings.Join(n.Modules, ","))
}

// WithDisk gives the node a new disk of size MiB. It keeps the changes in /usr, /etc, /var, /opt, /root and /home,
// and the whole of /srv, after a power cut.
func (n *Node) WithDisk(size int) error {
	n.disk = filepath.Join(n.lab.scratch, n.Name+".img")
	f, err := os.Create(n.disk)
	if err != nil {
		return err
	}
	err = errors.Join(f.Truncate(int64(size)<<20), f.Close())
	if err != nil {
		return err
	}
	out, err := exec.Command("mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard", n.disk).CombinedOutput()
	if err != nil {
		return fmt.Errorf("disk of %s: mkfs.ext4: %w: %s", n.Name, err, out)
	}
	return nil
}

// On adds a network card on a segment. Its address in the network ends with the node's number. Call it
// before Boot.
func (n *Node) On(s *Segment, network netip.Prefix) {
	four := network.Addr().As4()
	four[3] = byte(firstHost + n.number)
	n.nets = append(n.nets, card{s, netip.PrefixFrom(netip.AddrFrom4(four), network.Bits())})
}

// Write writes a file for the node, which sees it at once. It returns the file's path in the node.
func (n *Node) Write(name, text string, mode os.FileMode) (inside string, err error) {
	outside := filepath.Join(n.dir(), name)
	if err := os.MkdirAll(filepath.Dir(outside), 0o755); err != nil {
		return "", err
	}
	return n.inside(name), os.WriteFile(outside, []byte(text), mode)
}

// Log returns the present content of a file in the node's directory, or "" if it does not exist.
func (n *Node) Log(name string) string {
	b, _ := os.ReadFile(filepath.Join(n.dir(), name))
	return string(b)
}
