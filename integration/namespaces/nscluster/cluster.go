// Package nscluster starts a real Systole cluster in the namespaces of integration/namespaces/netlab: the built programs on three
// nodes, with a virtual address and a web server. A client requests its page all the time, and a watch notices if two
// nodes have the address. The demo, the chaos test, the benchmarks and several tests use it.
package nscluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"systole/crm/api/exit"
	"systole/crm/consensus/store"
	"systole/crm/control/pair"
	"systole/integration/namespaces/netlab"
	"systole/integration/waittest"
)

// VIP is the virtual address with its prefix length; webPort is the port of the page.
var (
	VIP     = netip.MustParsePrefix("10.77.0.100/24")
	webPort = uint16(80)
)

// ConsolePort is where the web console is served, if it is.
const ConsolePort = 7738

// Group is the id of the group with the address and the web server, Address that of the address, and Server that of the web server.
const (
	Group   = "web"
	Address = "vip"
	Server  = "www"
)

// formTimeout is how long the forming of the cluster may take. On an idle machine it takes about a second.
const formTimeout = 2 * time.Minute

// DirEnv is the environment variable with [Options.Dir] for programs that start the cluster.
const DirEnv = "SYSTOLE_STAGE_DIR"

// Options of [Start].
type Options struct {
	Dir          string        // scratch directory; its path must be short, because it has sockets
	Bin          string        // directory with systoled and crm
	Own          bool          // each node has its own copy of the programs, for [Cluster.Upgrade]
	Nodes        int           // how many; 3 if 0
	DetectWithin time.Duration // 0: the daemon's default
	Web          Web
	// Console makes every node serve the web console at [ConsolePort].
	Console bool
	// Crowded runs the daemons without real-time priority. This is needed for more daemons than this machine has cores:
	// the kernel may let each real-time thread run for 100 ms before the next one, which is too long for beats.
	Crowded bool
	// Mute switches off the announcements of the address. Then the demo must fail, because the client goes on asking the dead
	// node.
	Mute bool
	// Booted is called after each boot of a node, before its daemon starts. It may be nil.
	Booted func(*netlab.Node) error
}

// Cluster is a running Systole cluster.
type Cluster struct {
	Lab    *netlab.Lab
	Wire   *netlab.Wire
	Client *netlab.Client
	Nodes  []*netlab.Node

	o       Options
	mu      sync.Mutex     // of daemons, for Upgrade
	daemons map[string]int // node name → process id of systoled
}

// Start boots the nodes, forms the cluster and starts the daemons, with the same commands as an administrator. It
// returns when every node is online. There are no resources yet.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	lab, err := netlab.New(o.Dir)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Lab: lab, o: o, daemons: map[string]int{}}
	for i := range o.Nodes {
		n, err := lab.Add(string(rune('a'+i)), i+1)
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
		if o.Own {
			if err := c.Install(n, o.Bin); err != nil {
				return nil, err
			}
		}
		if err := c.bootNode(n); err != nil {
			return nil, err
		}
	}
	c.Wire = lab.NewWire(VIP.Addr())
	c.Client = NewClient()
	ctx, cancel := context.WithTimeoutCause(ctx, formTimeout, fmt.Errorf("the cluster did not form within %v", formTimeout))
	defer cancel()
	return c, c.form(ctx)
}

// NewClient returns a client that requests the page at VIP.
func NewClient() *netlab.Client { return netlab.NewClient(netip.AddrPortFrom(VIP.Addr(), webPort)) }

func (c *Cluster) form(ctx context.Context) error {
	first := c.Nodes[0]
	if _, err := c.Crm(ctx, first, "cluster", "init", "--name", "demo", "--bind", first.Addr.String()); err != nil {
		return err
	}
	if err := c.StartDaemon(first); err != nil {
		return err
	}
	if err := c.awaitMembers(ctx, 1); err != nil {
		return err
	}
	for i, n := range c.Nodes[1:] {
		out, err := c.Crm(ctx, first, "cluster", "token", "--quiet")
		if err != nil {
			return err
		}
		token := filepath.Join(n.Dir, "token")
		if err := os.WriteFile(token, []byte(out), 0o600); err != nil {
			return err
		}
		if _, err := c.Crm(ctx, n, "cluster", "join", first.Addr.String(), "--token-file", token); err != nil {
			return err
		}
		if err := c.StartDaemon(n); err != nil {
			return err
		}
		if err := c.awaitMembers(ctx, i+2); err != nil {
			return err
		}
	}
	return nil
}

// bootNode switches a node on and writes its systole.conf.
func (c *Cluster) bootNode(n *netlab.Node) error {
	run := filepath.Join(n.Dir, "run")
	_ = syscall.Unmount(run, syscall.MNT_DETACH) // a boot empties /run
	if err := os.MkdirAll(run, 0o700); err != nil {
		return err
	}
	if err := syscall.Mount("run", run, "tmpfs", 0, "mode=700"); err != nil { // on a disk, a beat would wait for the writes of all nodes
		return fmt.Errorf("mount %s: %w", run, err)
	}
	n.Binds = map[string]string{"/run/systole": run}
	if err := c.o.Web.Install(n); err != nil {
		return err
	}
	conf := fmt.Sprintf("node-name = %s\ncluster-dir = %s\n", n.Name, filepath.Join(n.Dir, "cluster"))
	if c.o.Crowded {
		conf += "realtime = no\n"
	}
	if c.o.Console {
		conf += fmt.Sprintf("console = [::]:%d\n", ConsolePort)
	}
	if c.o.DetectWithin > 0 {
		conf += fmt.Sprintf("detect-within = %v\n", c.o.DetectWithin)
	}
	if err := os.WriteFile(c.conf(n), []byte(conf), 0o600); err != nil {
		return err
	}
	if err := n.Boot(); err != nil || c.o.Booted == nil {
		return err
	}
	return c.o.Booted(n)
}

const confName = "systole.conf"

func (c *Cluster) conf(n *netlab.Node) string { return filepath.Join(n.Dir, confName) }

// Env returns the environment for the tools on a node. nodeDir is the node's directory, bin the directory with the
// programs.
func Env(bin, nodeDir string) []string {
	return []string{
		"SYSTOLE_CONF=" + filepath.Join(nodeDir, confName),
		"PATH=" + bin + ":/usr/sbin:/usr/bin:/sbin:/bin",
	}
}

func (c *Cluster) env(n *netlab.Node) []string { return Env(c.bin(n), n.Dir) }

// Socket returns the path of the node's API socket. Programs in the lab can use it too.
func (c *Cluster) Socket(n *netlab.Node) string { return filepath.Join(n.Dir, "run", "api.sock") }

// Crm runs one crm command on a node.
func (c *Cluster) Crm(ctx context.Context, n *netlab.Node, args ...string) (string, error) {
	return c.Tool(ctx, n, "crm", args...)
}

// Change runs a crm command that does no harm if it runs twice. It repeats the command once if the DC changed during the
// commit, which happens when the disk that all nodes share here is busy.
func (c *Cluster) Change(ctx context.Context, n *netlab.Node, args ...string) error {
	_, err := c.Crm(ctx, n, args...)
	if e, ok := errors.AsType[*netlab.ExitError](err); ok && e.Code == int(exit.TempFail) {
		_, err = c.Crm(ctx, n, args...)
	}
	return err
}

// Tool runs one of the built tools on a node.
func (c *Cluster) Tool(ctx context.Context, n *netlab.Node, name string, args ...string) (string, error) {
	return n.Run(ctx, c.env(n), append([]string{filepath.Join(c.bin(n), name)}, args...)...)
}

// StartDaemon starts systoled on a node; its log is systoled.log in the node's directory.
func (c *Cluster) StartDaemon(n *netlab.Node) error {
	pid, err := n.Spawn(c.env(n), "systoled.log", filepath.Join(c.bin(n), "systoled"), "--config", c.conf(n))
	c.daemons[n.Name] = pid
	return err
}

// SignalDaemon sends a signal to the node's systoled.
func (c *Cluster) SignalDaemon(n *netlab.Node, sig syscall.Signal) error {
	return n.Signal(c.daemons[n.Name], sig)
}

// Boot switches a node on again after a power cut and starts its daemon.
func (c *Cluster) Boot(n *netlab.Node) error {
	if err := c.bootNode(n); err != nil {
		return err
	}
	return c.StartDaemon(n)
}

// Node returns the node with this name; nil if there is none.
func (c *Cluster) Node(name string) *netlab.Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// anyRunning returns a node that is switched on.
func (c *Cluster) anyRunning(but *netlab.Node) *netlab.Node {
	for _, n := range c.Nodes {
		if n.Running() && n != but {
			return n
		}
	}
	return nil
}

// Configure loads a configuration with crm on one node.
func (c *Cluster) Configure(ctx context.Context, text string) error {
	n := c.anyRunning(nil)
	file := filepath.Join(n.Dir, "load.crm")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return err
	}
	return c.Change(ctx, n, "-w", "configure", "load", "update", file)
}

// GroupText returns the configuration of the group: the address, then the web server.
func (c *Cluster) GroupText() string {
	return c.AddressText() + c.ServerText() + "\ngroup " + Group + " " + Address + " " + Server + "\n"
}

// ServerText returns the configuration of only the web server, without the end of its line.
func (c *Cluster) ServerText() string { return c.o.Web.primitive(Server) }

// AddressText returns the configuration of only the address.
func (c *Cluster) AddressText() string {
	mute := ""
	if c.o.Mute {
		mute = " arp_count=0"
	}
	return fmt.Sprintf(`primitive %s ocf:systole:IPaddr2 \
	params ip=%s cidr_netmask=%d nic=eth0%s \
	op monitor interval=10s timeout=20s
property stonith-enabled=false no-quorum-policy=stop
rsc_defaults resource-stickiness=100
`, Address, VIP.Addr(), VIP.Bits(), mute)
}

// Members asks a node who is online and which node is the DC. A node that should get a vote and does not have it yet
// counts as offline, because the cluster could not yet lose another voter.
func (c *Cluster) Members(ctx context.Context, ask *netlab.Node) (online map[string]bool, dc string, err error) {
	out, err := c.Crm(ctx, ask, "cluster", "status", "--output", "json")
	if err != nil {
		return nil, "", err
	}
	var status struct {
		DC    string
		Nodes []struct {
			Name   string
			Online bool
			Voter  bool
		}
	}
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return nil, "", fmt.Errorf("crm cluster status: %w in %q", err, out)
	}
	online = map[string]bool{}
	voters := 0
	for _, n := range status.Nodes {
		if n.Voter {
			voters++
		}
	}
	for _, n := range status.Nodes {
		online[n.Name] = n.Online && (n.Voter || voters == store.DefaultVoters)
	}
	return online, status.DC, nil
}

// awaitMembers waits until count nodes are online and there is a DC.
func (c *Cluster) awaitMembers(ctx context.Context, count int) error {
	var last error
	complete := func() bool {
		online, dc, err := c.Members(ctx, c.anyRunning(nil))
		up := 0
		for _, on := range online {
			if on {
				up++
			}
		}
		last = fmt.Errorf("%d of %d nodes online, DC %q, %v", up, count, dc, err)
		return err == nil && dc != "" && up >= count
	}
	if !waittest.Until(ctx, 10*time.Millisecond, complete) {
		return fmt.Errorf("%w: %w", context.Cause(ctx), last)
	}
	return nil
}

// AwaitOnline waits until all nodes with power are online. If these are both machines of a pair, they must be together.
func (c *Cluster) AwaitOnline(ctx context.Context) error {
	up := 0
	for _, n := range c.Nodes {
		if n.Running() {
			up++
		}
	}
	if up == 2 && len(c.Nodes) == 2 {
		if err := errors.Join(c.AwaitPair(ctx, c.Nodes[0], pair.ShownTogether), c.AwaitPair(ctx, c.Nodes[1], pair.ShownTogether)); err != nil {
			return err
		}
	}
	return c.awaitMembers(ctx, up)
}

// Owner returns the node that answers for VIP now.
func (c *Cluster) Owner() *netlab.Node {
	name, _ := c.Wire.Owner()
	return c.Node(name)
}

// DC returns the present DC; nil if there is none.
func (c *Cluster) DC(ctx context.Context) *netlab.Node {
	_, dc, err := c.Members(ctx, c.anyRunning(nil))
	if err != nil {
		return nil
	}
	return c.Node(strings.TrimSpace(dc))
}
