package clustercmd

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"systole/conf"
	"systole/conf/release"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/service/cluster"
)

// This file implements "crm cluster form", with which two machines form a cluster from a shared secret, without a token.

func formCommand() *shell.Command {
	return &shell.Command{
		Name: "form", Args: "ADDRESS ADDRESS [--secret-file FILE]", Short: "Form a cluster of two machines from a shared secret", Min: 2, Max: 2,
		Run: clusterForm,
		Flags: func(fs *pflag.FlagSet) {
			fs.String("secret-file", "-", "read the secret from `FILE` (- for standard input)")
			fs.StringP("name", "n", "systole", "display name of the cluster")
			fs.String("node", "", "name of this node")
			fs.Duration("timeout", 30*time.Minute, "how long to wait for the other machine")
		},
		Long: "Run the same command on both machines, in either order, with their IP addresses and a random secret of at least 32 characters. " +
			"Each machine waits for the other, and then enables and starts systoled. A cluster is formed only if neither machine is in one. " +
			"On a node of that cluster, the command changes nothing.",
		Example: "crm cluster form 192.0.2.11 192.0.2.12 --secret-file /run/systole-secret",
	}
}

func clusterForm(ctx context.Context, c *shell.Call) error {
	cfg, err := daemonConf(c)
	if err != nil {
		return err
	}
	name, _ := c.Flags.GetString("name")
	node, _ := c.Flags.GetString("node")
	timeout, _ := c.Flags.GetDuration("timeout")
	o := cluster.FormOptions{Dir: cfg.ClusterDir, Cluster: name, Node: cmp.Or(node, cfg.NodeName),
		Version: release.Version(), User: currentUser(), Now: c.Now, Force: c.Force()}
	if o.Addr, o.Peer, err = ownAndPeer(cfg, c.Args); err != nil {
		return err
	}
	intent := cluster.Intent{Cluster: name, Node: o.Node, Addrs: []string{o.Addr.String()}, Host: o.Peer.String()}
	isNew := false // set if enrol forms the cluster now
	_, err = enrol(ctx, c, cfg, intent, true, func() (_ cluster.Report, err error) {
		if o.Secret, err = formSecret(c); err != nil {
			return cluster.Report{}, err
		}
		isNew = true
		c.Info("waiting up to %v for the same command on %s", timeout, o.Peer.Addr())
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return cluster.Form(ctx, o)
	})
	if err != nil {
		return err
	}
	return awaitPair(ctx, c, o.Peer, min(timeout, 2*startTimeout), isNew)
}

// awaitPair waits until the peer has joined, so that the next command can configure the cluster. In a new cluster the peer must
// have its vote. In an existing one it only has to be a member, because a peer that is down has no vote.
func awaitPair(ctx context.Context, c *shell.Call, peer netip.AddrPort, within time.Duration, isNew bool) error {
	a, err := openAdmin(c)
	if err != nil {
		return err
	}
	joined := func() bool {
		st, err := a.Status(ctx)
		if isNew {
			return err == nil && st.Voters > 1
		}
		return err == nil && len(st.Members) > 1
	}
	if !wake.Within(ctx, within, daemonPoll, joined) {
		return exit.Errorf(exit.Timeout, "this node is running, but %s has not finished joining; see the command's output on that machine", peer.Addr())
	}
	return nil
}

// ownAndPeer finds out which of two addresses is this machine's.
func ownAndPeer(cfg conf.Config, args []string) (own, peer netip.AddrPort, _ error) {
	for _, arg := range args {
		text, err := transport.ParseAddr(arg, cluster.DefaultPort)
		if err != nil {
			return own, peer, exit.With(exit.Usage, err)
		}
		addr, err := netip.ParseAddrPort(text)
		if err != nil {
			return own, peer, exit.With(exit.Usage, err)
		}
		if listensAt(cfg, addr) {
			own = addr
		} else {
			peer = addr
		}
	}
	if !own.IsValid() || !peer.IsValid() {
		return own, peer, exit.Errorf(exit.Usage, "exactly one of %s and %s must be this machine's address; check ip address, and bind in systole.conf",
			args[0], args[1])
	}
	return own, peer, nil
}

// listensAt reports whether addr can be this machine's daemon. A test bind would prove nothing under ip_nonlocal_bind.
func listensAt(cfg conf.Config, addr netip.AddrPort) bool {
	if cfg.Bind.IsValid() && !cfg.Bind.Addr().IsUnspecified() {
		return addr == cfg.Bind
	}
	local, _ := net.InterfaceAddrs() // without any, the caller refuses
	return slices.ContainsFunc(local, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == addr.Addr()
	})
}

func formSecret(c *shell.Call) (cluster.Secret, error) {
	file, _ := c.Flags.GetString("secret-file")
	if file == "-" && c.OnTerminal() {
		return nil, exit.Errorf(exit.Usage, "the secret is missing: pass it on standard input, or with --secret-file")
	}
	if file == "-" {
		return cluster.ReadFormSecret(c.IO.In)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, source.WithExitCode(err)
	}
	defer f.Close()
	return cluster.ReadFormSecret(f)
}
