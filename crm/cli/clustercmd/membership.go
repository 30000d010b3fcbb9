package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"systole/conf/release"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/shell"
	"systole/crm/control/forecast"
	"systole/crm/service/cluster"
)

// This file has the commands by which nodes come and go: init, token, join, leave, remove and rotate-keys.

// currentUser returns the user's name, for the audit record.
func currentUser() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return strconv.Itoa(os.Getuid())
}

func printReport(c *shell.Call, r cluster.Report, err error) error {
	for _, line := range r.Done {
		c.IO.Println(line)
	}
	return source.WithExitCode(err)
}

func initFlags(fs *pflag.FlagSet) {
	fs.BoolP("yes", "y", false, "same as --start (for crmsh compatibility)")
	fs.StringP("name", "n", "", "display name of the cluster")
	fs.Bool("start", false, "also enable and start systoled, and print a token for the next machine")
	bindFlag(fs)
	fs.String("node", "", "name of this node")
}

func clusterInit(ctx context.Context, c *shell.Call) error {
	cfg, err := daemonConf(c)
	if err != nil {
		return err
	}
	addr, more, err := ownAddresses(ctx, c, cfg)
	if err != nil {
		return err
	}
	name, _ := c.Flags.GetString("name")
	node, _ := c.Flags.GetString("node")
	name, node = cmp.Or(name, "systole"), cmp.Or(node, cfg.NodeName)
	intent := cluster.Intent{Cluster: name, Node: node}
	if c.Flags.Changed("bind") {
		intent.Addrs = append([]string{addr}, more...)
	}
	changed, err := enrol(ctx, c, cfg, intent, wantsStart(c), func() (cluster.Report, error) {
		return cluster.Init(cluster.InitOptions{Dir: cfg.ClusterDir, Cluster: name, Node: node, Addr: addr, More: more, User: currentUser(), Now: c.Now()})
	})
	if err != nil || !changed || !wantsStart(c) {
		return err
	}
	return printToken(ctx, c, cluster.DefaultTokenLife, false)
}

// wantsStart reports whether init or join must also start the daemon.
func wantsStart(c *shell.Call) bool {
	start, _ := c.Flags.GetBool("start")
	yes, _ := c.Flags.GetBool("yes")
	return start || yes
}

// nodeOperand returns the node or host for join and remove: the only argument, or crmsh's option -c.
func nodeOperand(c *shell.Call) (string, error) {
	words := slices.Clone(c.Args)
	if word, _ := c.Flags.GetString("cluster-node"); word != "" {
		words = slices.Insert(words, 0, word)
	}
	switch len(words) {
	case 0:
		return "", exit.Errorf(exit.Usage, "an argument is missing; usage: %s", c.Usage)
	case 1:
		return words[0], nil
	}
	return "", c.ExtraArgError(words[1])
}

func tokenFlags(fs *pflag.FlagSet) {
	fs.BoolP("quiet", "q", false, "print only the token")
	fs.Duration("valid", cluster.DefaultTokenLife, "how long the token is valid")
}

func clusterToken(ctx context.Context, c *shell.Call) error {
	valid, _ := c.Flags.GetDuration("valid")
	quiet, _ := c.Flags.GetBool("quiet")
	warnOfThirdNode(ctx, c)
	return printToken(ctx, c, valid, quiet)
}

func printToken(ctx context.Context, c *shell.Call, valid time.Duration, quiet bool) error {
	a, err := openAdmin(c)
	if err != nil {
		return err
	}
	t, err := a.Token(ctx, cluster.TokenRequest{ValidSeconds: int(valid.Seconds())})
	if err != nil {
		return source.WithExitCode(err)
	}
	c.IO.Println(t.Token)
	if !quiet {
		c.Info("the token can be used only once and is valid until %s; on the machine to be added, run: crm cluster join %s --start",
			t.Expires.UTC().Format("2006-01-02 15:04Z"), joinHost(ctx, a))
	}
	return nil
}

// joinHost returns this node's address for the join command, since the new machine may not resolve its name.
func joinHost(ctx context.Context, a cluster.Admin) string {
	st, _ := a.Status(ctx) // on an error, the message shows a placeholder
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

func clusterJoin(ctx context.Context, c *shell.Call) error {
	host, err := nodeOperand(c)
	if err != nil {
		return err
	}
	cfg, err := daemonConf(c)
	if err != nil {
		return err
	}
	o := cluster.JoinOptions{Dir: cfg.ClusterDir, Host: host, Node: cfg.NodeName, Version: release.Version(), Witness: cfg.Witness, User: currentUser(), Now: c.Now}
	confHasAddress := cfg.Advertise.IsValid() || cfg.Bind.IsValid() && !cfg.Bind.Addr().IsUnspecified()
	if c.Flags.Changed("bind") || confHasAddress {
		if o.Addr, o.More, err = ownAddresses(ctx, c, cfg); err != nil {
			return err
		}
	}
	if node, _ := c.Flags.GetString("node"); node != "" {
		o.Node = node
	}
	if w, _ := c.Flags.GetBool("witness"); w {
		o.Witness = true
	}
	o.Force = c.Force()
	intent := cluster.Intent{Host: host, Node: o.Node, Witness: o.Witness}
	if c.Flags.Changed("bind") {
		intent.Addrs = append([]string{o.Addr}, o.More...)
	}
	token := sync.OnceValues(func() (string, error) { return readToken(ctx, c) })
	if !c.OnTerminal() {
		_, _ = token() // read it even if this node is already a member, so that the writer gets no broken pipe
	}
	_, err = enrol(ctx, c, cfg, intent, wantsStart(c), func() (_ cluster.Report, err error) {
		if o.Token, err = token(); err != nil {
			return cluster.Report{}, err
		}
		return cluster.Join(ctx, o)
	})
	return err
}

// readToken reads the join token from a file, from standard input, or from the terminal without echo.
func readToken(ctx context.Context, c *shell.Call) (string, error) {
	file, _ := c.Flags.GetString("token-file")
	switch {
	case file == "-" || file == "" && !c.OnTerminal():
		return cluster.ReadToken(c.IO.In)
	case file != "":
		f, err := os.Open(file)
		if err != nil {
			return "", source.WithExitCode(err)
		}
		defer f.Close()
		return cluster.ReadToken(f)
	}
	c.IO.Printf("Token (from crm cluster token): ")
	typed, err := cli.ReadPassword(ctx, os.Stdin)
	c.IO.Println()
	if err != nil {
		return "", fmt.Errorf("cannot read the token: %w", err)
	}
	return cluster.ReadToken(strings.NewReader(string(typed)))
}

func clusterLeave(ctx context.Context, c *shell.Call) error {
	a, err := openAdmin(c)
	if err != nil {
		return err
	}
	if err := c.AskAboutOutage(ctx, forecast.Leave); err != nil {
		return err
	}
	if !c.Force() && c.Declines("This node will stop all its resources and leave the cluster. Continue (y/n)? ") {
		return exit.Errorf(exit.Usage, "canceled; this node has not left the cluster")
	}
	report, err := a.Leave(ctx)
	return printReport(c, report, err)
}

func removeFlags(fs *pflag.FlagSet) {
	fs.StringP("cluster-node", "c", "", "the `NODE` to remove (for crmsh compatibility)")
	fs.BoolP("yes", "y", false, "ignored (for crmsh compatibility); this command never prompts")
	fs.BoolP("force", "F", false, "remove the node even if it is online or is not a known member")
	fs.Bool("distrust", false, "also replace the CA and the cluster key, in case the removed node has kept copies of them; all other nodes must respond")
}

func clusterRemove(ctx context.Context, c *shell.Call) error {
	node, err := nodeOperand(c)
	if err != nil {
		return err
	}
	a, err := openAdmin(c)
	if err != nil {
		return err
	}
	force, _ := c.Flags.GetBool("force")
	distrust, _ := c.Flags.GetBool("distrust")
	report, err := a.Remove(ctx, cluster.RemoveRequest{Node: node, Force: force || c.Force(), Distrust: distrust})
	return printReport(c, report, err)
}

func rotateFlags(fs *pflag.FlagSet) {
	fs.Bool("ca", false, "also replace the CA and all certificates")
	fs.Bool("force", false, "proceed even if some nodes do not respond; with --ca, they must then join again")
}

func clusterRotate(ctx context.Context, c *shell.Call) error {
	a, err := openAdmin(c)
	if err != nil {
		return err
	}
	ca, _ := c.Flags.GetBool("ca")
	force, _ := c.Flags.GetBool("force")
	report, err := a.RotateKeys(ctx, cluster.RotateRequest{CA: ca, Force: force || c.Force()})
	return printReport(c, report, err)
}
