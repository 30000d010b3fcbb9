package lab

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// ExpectFencing says that the test gives the cluster a reason to fence the node. Any other fencing of a running node is
// needless, and goes to the [Judge]. The reason lasts until the node is fenced, or until [Lab.Recovered]. The faults in this
// file call ExpectFencing themselves.
func (n *Node) ExpectFencing() { n.harmed.Store(true) }

// Recovered says that all faults are over, and that the cluster has no reason left to fence a node.
func (l *Lab) Recovered() {
	for _, n := range l.nodes {
		n.harmed.Store(false)
	}
	l.NextAct()
}

// PowerCut cuts the node's power. All its processes end at once, also if it is frozen. Everything is lost except
// its disk. It does nothing if the node is off.
func (n *Node) PowerCut() {
	n.ExpectFencing()
	n.switchOff()
}

func (n *Node) switchOff() {
	n.mu.Lock()
	m := n.machine
	n.mu.Unlock()
	if m == nil {
		return
	}
	syscall.Kill(-m.cmd.Process.Pid, syscall.SIGKILL)
	<-m.off
}

// Freeze stops the node's kernel, and so everything in the node. After Thaw it goes on as if no time had passed, except
// that its clocks are right. Freeze stops only the kernel's own process: that traces the others, and would panic
// if somebody else stopped them.
func (n *Node) Freeze() error {
	n.ExpectFencing()
	return n.signal(syscall.SIGSTOP)
}

// Thaw ends a Freeze.
func (n *Node) Thaw() error { return n.signal(syscall.SIGCONT) }

func (n *Node) signal(s syscall.Signal) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.machine == nil {
		return fmt.Errorf("%v to %s: %w", s, n.Name, errNoPower)
	}
	return n.machine.cmd.Process.Signal(s)
}

// Reboot resets the node, as "reboot -f" does, and waits until it is up again.
func (n *Node) Reboot(ctx context.Context) error {
	n.ExpectFencing()
	if _, err := n.Spawn(ctx, "", "reboot", "-f"); err != nil {
		return err
	}
	if err := n.AwaitOff(ctx); err != nil {
		return err
	}
	return n.Boot(ctx)
}

// PullCable disconnects the node from all its segments. Its cards do not notice: they still report a carrier.
func (n *Node) PullCable() {
	n.ExpectFencing()
	for _, c := range n.nets {
		c.segment.pull(n.Name, true)
	}
}

// CutTo loses everything that the node sends to another one, on all segments. The other direction still works.
func (n *Node) CutTo(other *Node) {
	n.ExpectFencing()
	other.ExpectFencing()
	for _, c := range n.nets {
		c.segment.block(n.Name, other.Name)
	}
}

// Reconnect ends PullCable, and CutTo in both directions, for the node.
func (n *Node) Reconnect() {
	for _, c := range n.nets {
		c.segment.reconnect(n.Name)
	}
}

// Impair delays what the node sends on its first card, and loses a share of it, from 0 to 1. The delay is rounded
// to 10 ms, because the node's kernel counts time in such steps. Impair(ctx, 0, 0) ends it.
func (n *Node) Impair(ctx context.Context, delay time.Duration, loss float64) error {
	if delay == 0 && loss == 0 {
		_, err := n.Run(ctx, "tc", "qdisc", "del", "dev", "eth0", "root")
		return err
	}
	n.ExpectFencing()
	if _, err := n.Run(ctx, "modprobe", "sch_netem"); err != nil {
		return err
	}
	_, err := n.Run(ctx, "tc", "qdisc", "replace", "dev", "eth0", "root", "netem",
		"delay", strconv.FormatInt(delay.Microseconds(), 10)+"us", "loss", strconv.FormatFloat(100*loss, 'f', 2, 64)+"%")
	return err
}

// Space is a simpler kind of machine: a network namespace in a node. It is enough for tests of IPVS
// that need no power cuts.
type Space struct {
	Name string
	Addr string
	node *Node
}

// Spaces creates network namespaces in the node. Each has a card eth0, with the addresses 10.99.0.1/24 and so on. They
// are all connected to one bridge.
func (n *Node) Spaces(ctx context.Context, names ...string) ([]*Space, error) {
	var outer strings.Builder
	outer.WriteString("link add spaces type bridge\nlink set spaces up\n")
	spaces := make([]*Space, len(names))
	for i, name := range names {
		spaces[i] = &Space{name, fmt.Sprintf("10.99.0.%d", i+1), n}
		fmt.Fprintf(&outer, "netns add %[1]s\nlink add to-%[1]s type veth peer name eth0 netns %[1]s\nlink set to-%[1]s master spaces up\n", name)
	}
	if _, err := n.Run(ctx, "modprobe", "-a", "veth", "bridge"); err != nil {
		return nil, err
	}
	if _, err := n.Feed(ctx, outer.String(), "ip", "-batch", "-"); err != nil {
		return nil, err
	}
	for _, s := range spaces {
		inner := fmt.Sprintf("link set lo up\naddr add %s/24 dev eth0\nlink set eth0 up\n", s.Addr)
		if _, err := n.Feed(ctx, inner, "ip", "-n", s.Name, "-batch", "-"); err != nil {
			return nil, err
		}
	}
	return spaces, nil
}

// Run runs a command inside the namespace, like [Node.Run].
func (s *Space) Run(ctx context.Context, argv ...string) (string, error) {
	return s.node.Run(ctx, append([]string{"ip", "netns", "exec", s.Name}, argv...)...)
}
