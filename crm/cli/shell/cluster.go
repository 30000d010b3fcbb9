package shell

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"systole/conf"
	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/source"
	"systole/crm/consensus/transport"
	"systole/crm/exit"
	"systole/crm/service/cluster"
)

// confEnv names another configuration file of the daemon.
const confEnv = "SYSTOLE_CONF"

// daemonConf is the configuration the daemon on this machine reads.
func (sh *Shell) daemonConf() (conf.Config, error) {
	path := sh.io.Getenv(confEnv)
	if path == "" {
		path = conf.Path
	}
	c, err := conf.Load(path)
	if err != nil {
		return c, exit.With(exit.Config, err)
	}
	return c, nil
}

// who is the user, for the audit record.
func who() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return strconv.Itoa(os.Getuid())
}

// said prints what a cluster operation did.
func (c *call) said(r cluster.Report, err error) error {
	for _, line := range r.Done {
		c.io.Println(line)
	}
	return source.Coded(err)
}

// address is the ip:port this node is reached at: what was asked for, what the
// configuration says, or the address towards the rest of the world.
func (c *call) address(ctx context.Context, cfg conf.Config, bind string) (string, error) {
	if bind == "" {
		switch {
		case cfg.Advertise.IsValid():
			return cfg.Advertise.String(), nil
		case cfg.Bind.IsValid() && !cfg.Bind.Addr().IsUnspecified():
			return cfg.Bind.String(), nil
		}
		return cluster.OwnAddr(ctx)
	}
	bind, err := transport.ParseAddr(bind, cluster.DefaultPort)
	if err != nil {
		return "", exit.Errorf(exit.Usage, "--bind %w", err)
	}
	ip, _, _ := net.SplitHostPort(bind)
	if notHere(ip) {
		c.warn("this machine does not have the address %s, so other nodes will not be able to reach it there (unless you use NAT); set the correct address in systole.conf (advertise = IP) before systoled starts", ip)
	}
	return bind, nil
}

func bindFlag(fs *pflag.FlagSet) {
	fs.StringArray("bind", nil, "address at which other nodes reach this node, `IP[:PORT]`; repeat for up to 4 links")
}

// addresses are those of all --bind flags; more is nil without any.
func (c *call) addresses(ctx context.Context, cfg conf.Config) (first string, more []string, err error) {
	binds, _ := c.flags.GetStringArray("bind")
	if len(binds) == 0 {
		first, err = c.address(ctx, cfg, "")
		return first, nil, err
	}
	for i := range binds {
		if binds[i], err = c.address(ctx, cfg, binds[i]); err != nil {
			return "", nil, err
		}
	}
	return binds[0], binds[1:], nil
}

// notHere says that no interface has the address: the kernel refuses a socket there. Nothing is sent.
func notHere(ip string) bool {
	s, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err == nil {
		s.Close()
	}
	return errors.Is(err, unix.EADDRNOTAVAIL)
}

func initFlags(fs *pflag.FlagSet) {
	fs.BoolP("yes", "y", false, "same as --start (for crmsh compatibility)")
	fs.StringP("name", "n", "", "display name of the cluster")
	fs.Bool("start", false, "also enable and start systoled, and print a token for the next machine")
	bindFlag(fs)
	fs.String("node", "", "name of this node")
}

func clusterInit(ctx context.Context, c *call) error {
	cfg, err := c.daemonConf()
	if err != nil {
		return err
	}
	addr, more, err := c.addresses(ctx, cfg)
	if err != nil {
		return err
	}
	name, _ := c.flags.GetString("name")
	node, _ := c.flags.GetString("node")
	if node == "" {
		node = cfg.NodeName
	}
	if name == "" {
		name = "systole"
	}
	intent := cluster.Intent{Cluster: name, Node: node}
	if c.flags.Changed("bind") {
		intent.Addrs = append([]string{addr}, more...)
	}
	changed, err := c.enrol(ctx, cfg, intent, c.starts(), func() (cluster.Report, error) {
		return cluster.Init(cluster.InitOptions{Dir: cfg.ClusterDir, Cluster: name, Node: node, Addr: addr, More: more, User: who(), Now: c.now()})
	})
	if err != nil || !changed || !c.starts() {
		return err
	}
	return c.printToken(ctx, cluster.DefaultTokenLife, false)
}

// starts says whether init or join is to start the daemon.
func (c *call) starts() bool {
	start, _ := c.flags.GetBool("start")
	yes, _ := c.flags.GetBool("yes")
	return start || yes
}

// nodeOperand is the one node or host that join and remove are about. crmsh names it with -c.
func (c *call) nodeOperand() (string, error) {
	words := slices.Clone(c.args)
	if word, _ := c.flags.GetString("cluster-node"); word != "" {
		words = slices.Insert(words, 0, word)
	}
	switch len(words) {
	case 0:
		return "", exit.Errorf(exit.Usage, "an argument is missing; usage: %s", c.usage)
	case 1:
		return words[0], nil
	}
	return "", c.stray(words[1])
}

// startWithin is how long a new node may take to come online.
const startWithin = time.Minute

// start enables and starts the daemon, and waits until the node is online.
func (c *call) start(ctx context.Context) error {
	if said, err := exec.CommandContext(ctx, "systemctl", "--quiet", "enable", "--now", "systoled").CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl enable --now systoled failed: %w: %s\nthe node is configured, but you need to start systoled yourself", err, bytes.TrimSpace(said))
	}
	node, err := c.online(ctx, startWithin)
	if err == nil {
		c.io.Printf("systoled is enabled, and %s is online.\n", node)
		c.warnOfFailover(ctx)
	}
	return err
}

// online waits until this node is online in a cluster that has a DC, and returns its name.
func (c *call) online(ctx context.Context, within time.Duration) (string, error) {
	client, err := c.src.Client()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		s, _ := client.Status(ctx) // it does not answer yet
		if s.DC != "" && slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.Name == s.Node && n.Online }) {
			return s.Node, nil
		}
		select {
		case <-ctx.Done():
			return "", exit.Errorf(exit.Timeout, "the node is not online; check that systoled is running on enough nodes and that port %d is open for TCP and UDP; see journalctl -u systoled for details", cluster.DefaultPort)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func tokenFlags(fs *pflag.FlagSet) {
	fs.BoolP("quiet", "q", false, "print only the token")
	fs.Duration("valid", cluster.DefaultTokenLife, "how long the token is valid")
}

// admin is the daemon's administration.
func (sh *Shell) admin() (cluster.Admin, error) {
	client, err := sh.src.Client()
	return cluster.Admin{API: client}, err
}

func clusterToken(ctx context.Context, c *call) error {
	valid, _ := c.flags.GetDuration("valid")
	quiet, _ := c.flags.GetBool("quiet")
	c.warnOfThirdNode(ctx)
	return c.printToken(ctx, valid, quiet)
}

func (c *call) printToken(ctx context.Context, valid time.Duration, quiet bool) error {
	a, err := c.admin()
	if err != nil {
		return err
	}
	t, err := a.Token(ctx, cluster.TokenRequest{ValidSeconds: int(valid.Seconds())})
	if err != nil {
		return source.Coded(err)
	}
	c.io.Println(t.Token)
	if !quiet {
		c.info("the token can be used only once and is valid until %s; on the machine to be added, run: crm cluster join %s --start",
			t.Expires.UTC().Format("2006-01-02 15:04Z"), joinHost(ctx, a))
	}
	return nil
}

// joinHost is this node's address. Its name may mean nothing to the new machine.
func joinHost(ctx context.Context, a cluster.Admin) string {
	st, _ := a.Status(ctx) // the token is good without the advice
	for _, m := range st.Members {
		if m.Name == st.Node && m.Addr != "" {
			return cluster.JoinHost(m.Addr)
		}
	}
	return "THIS-HOST"
}

func joinFlags(fs *pflag.FlagSet) {
	fs.String("token-file", "", "read the token from `FILE` (- for standard input)")
	bindFlag(fs)
	fs.String("node", "", "name of this node")
	fs.Bool("witness", false, "join as a witness, which votes but runs no resources; root on a witness amounts to root on every node")
	fs.Bool("start", false, "also enable and start systoled")
	fs.BoolP("yes", "y", false, "same as --start (for crmsh compatibility)")
	fs.StringP("cluster-node", "c", "", "the `HOST` to join (for crmsh compatibility)")
}

func clusterJoin(ctx context.Context, c *call) error {
	host, err := c.nodeOperand()
	if err != nil {
		return err
	}
	cfg, err := c.daemonConf()
	if err != nil {
		return err
	}
	o := cluster.JoinOptions{Dir: cfg.ClusterDir, Host: host, Node: cfg.NodeName, Version: release.Version(), Witness: cfg.Witness, User: who(), Now: c.now}
	if c.flags.Changed("bind") || cfg.Advertise.IsValid() || cfg.Bind.IsValid() && !cfg.Bind.Addr().IsUnspecified() {
		if o.Addr, o.More, err = c.addresses(ctx, cfg); err != nil {
			return err
		}
	}
	if node, _ := c.flags.GetString("node"); node != "" {
		o.Node = node
	}
	if w, _ := c.flags.GetBool("witness"); w {
		o.Witness = true
	}
	o.Force = c.set.force
	intent := cluster.Intent{Host: host, Node: o.Node, Witness: o.Witness}
	if c.flags.Changed("bind") {
		intent.Addrs = append([]string{o.Addr}, o.More...)
	}
	token := sync.OnceValues(func() (string, error) { return c.token(ctx) })
	if !isTerminal(c.io.In) {
		_, _ = token() // a member needs none, but must not break the pipe that brings one
	}
	_, err = c.enrol(ctx, cfg, intent, c.starts(), func() (_ cluster.Report, err error) {
		if o.Token, err = token(); err != nil {
			return cluster.Report{}, err
		}
		return cluster.Join(ctx, o)
	})
	return err
}

// token comes from a file, from standard input, or from a person who types it unseen.
func (c *call) token(ctx context.Context) (string, error) {
	file, _ := c.flags.GetString("token-file")
	switch {
	case file == "-" || file == "" && !isTerminal(c.io.In):
		return cluster.ReadToken(c.io.In)
	case file != "":
		f, err := os.Open(file)
		if err != nil {
			return "", source.Coded(err)
		}
		defer f.Close()
		return cluster.ReadToken(f)
	}
	c.io.Printf("Token (from crm cluster token): ")
	typed, err := cli.Password(ctx, os.Stdin)
	c.io.Println()
	if err != nil {
		return "", fmt.Errorf("cannot read the token: %w", err)
	}
	return cluster.ReadToken(strings.NewReader(string(typed)))
}

func clusterLeave(ctx context.Context, c *call) error {
	a, err := c.admin()
	if err != nil {
		return err
	}
	if !c.set.force && c.typed && c.ask("This node will stop all its resources and leave the cluster. Continue (y/n)? ") != "y" {
		return exit.Errorf(exit.Usage, "canceled; this node has not left the cluster")
	}
	return c.said(a.Leave(ctx))
}

func removeFlags(fs *pflag.FlagSet) {
	fs.StringP("cluster-node", "c", "", "the `NODE` to remove (for crmsh compatibility)")
	fs.BoolP("yes", "y", false, "ignored (for crmsh compatibility); this command never prompts")
	fs.BoolP("force", "F", false, "remove the node even if it is online or is not a known member")
	fs.Bool("distrust", false, "also replace the CA and the cluster key, in case the removed node has kept copies of them")
}

func clusterRemove(ctx context.Context, c *call) error {
	node, err := c.nodeOperand()
	if err != nil {
		return err
	}
	a, err := c.admin()
	if err != nil {
		return err
	}
	force, _ := c.flags.GetBool("force")
	distrust, _ := c.flags.GetBool("distrust")
	return c.said(a.Remove(ctx, cluster.RemoveRequest{Node: node, Force: force || c.set.force, Distrust: distrust}))
}

func rotateFlags(fs *pflag.FlagSet) {
	fs.Bool("ca", false, "also replace the CA and all certificates")
	fs.Bool("force", false, "proceed even if some nodes do not respond")
}

func clusterRotate(ctx context.Context, c *call) error {
	a, err := c.admin()
	if err != nil {
		return err
	}
	ca, _ := c.flags.GetBool("ca")
	force, _ := c.flags.GetBool("force")
	return c.said(a.RotateKeys(ctx, cluster.RotateRequest{CA: ca, Force: force || c.set.force}))
}
