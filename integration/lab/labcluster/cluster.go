// Package labcluster sets up a Systole cluster on the nodes of integration/lab, as an administrator would. It uses
// the built programs, initializes the cluster on the first node and joins the others with a token.
// The suites in integration/lab use it.
package labcluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/crm/config/options"
	"systole/crm/consensus/lease"
	"systole/integration/lab"
)

// formWithin is how long it may take to form a cluster. Three nodes on an idle computer need about 5 s.
const formWithin = 90 * time.Second

// RideOut is the default of the cluster option ride-out.
var RideOut = options.Options{}.RideOut()

// Cluster is a running Systole cluster.
type Cluster struct {
	Lab   *lab.Lab
	Nodes []*lab.Node

	// DetectWithin is the daemons' detect-within; the default is 2 s on the reference machine. These nodes are slow: with
	// a shorter time the cluster would consider working nodes lost.
	DetectWithin time.Duration
	// Prepare is a shell script that prepares each node for its resources. It runs as root before the first start of
	// the daemon.
	Prepare string

	power power
}

// logName is the name of the daemon's log in the node's directory.
const logName = "systoled.log"

// Form boots the nodes, forms the cluster and waits until all are members.
func (c *Cluster) Form(ctx context.Context) error {
	ctx, cancel := c.Lab.Within(ctx, formWithin)
	defer cancel()
	for _, program := range []string{"systoled", "crm", "systole-tools"} {
		if _, err := c.Lab.Put(filepath.Join(c.Lab.Bin(), program)); err != nil {
			return fmt.Errorf("%w (remedy: make build)", err)
		}
	}
	if err := c.Lab.Boot(ctx); err != nil {
		return err
	}
	if c.DetectWithin == 0 {
		c.DetectWithin = c.Lab.DetectWithin(2 * time.Second)
	}
	links, err := c.links()
	if err != nil {
		return err
	}
	if _, err := c.Nodes[0].Shell(ctx, "cd /lab/bin\n"+links); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		conf := fmt.Sprintf("mkdir -p /etc/systole && printf 'detect-within = %v\\n' > /etc/systole/systole.conf", c.DetectWithin)
		if _, err := n.Shell(ctx, conf); err != nil {
			return err
		}
		if c.Prepare != "" {
			if _, err := n.Shell(ctx, c.Prepare); err != nil {
				return err
			}
		}
		if _, err := n.Run(ctx, "sync"); err != nil { // so that a power cut does not lose these files
			return err
		}
	}
	first := c.Nodes[0]
	if _, err := first.Run(ctx, "crm", "cluster", "init", "--name", "lab", "--bind", first.Addr.String()); err != nil {
		return err
	}
	if err := c.StartDaemon(ctx, first); err != nil {
		return err
	}
	if err := c.AwaitMembers(ctx, first, 1); err != nil {
		return err
	}
	for i, n := range c.Nodes[1:] {
		token, err := first.Run(ctx, "crm", "cluster", "token", "--quiet")
		if err != nil {
			return err
		}
		join := fmt.Sprintf("umask 077; cat > /root/token && crm cluster join %s --token-file /root/token", first.Addr)
		if _, err := n.Feed(ctx, token, "sh", "-c", join); err != nil {
			return err
		}
		if err := c.StartDaemon(ctx, n); err != nil {
			return err
		}
		if err := c.AwaitMembers(ctx, first, i+2); err != nil {
			return err
		}
	}
	return nil
}

// links creates the names under which the tools are installed, because agents and handlers call them.
func (c *Cluster) links() (string, error) {
	entries, err := os.ReadDir(c.Lab.Bin())
	if err != nil {
		return "", err
	}
	var script strings.Builder
	for _, e := range entries {
		if to, err := os.Readlink(filepath.Join(c.Lab.Bin(), e.Name())); err == nil && (to == "crm" || to == "systole-tools") {
			fmt.Fprintf(&script, "ln -sf %s %s\n", to, e.Name())
		}
	}
	return script.String(), nil
}

// StartDaemon starts systoled on a node, as its init system would. Where it has one, that does.
func (c *Cluster) StartDaemon(ctx context.Context, n *lab.Node) error {
	if n.Root != "" {
		return nil
	}
	_, err := n.Spawn(ctx, logName, "systoled")
	return err
}

// Return boots a node that is off, starts its daemon and waits until the node ask sees it as a member again.
func (c *Cluster) Return(ctx context.Context, n, ask *lab.Node) error {
	if !n.Running() {
		if err := n.Boot(ctx); err != nil {
			return err
		}
	}
	if err := c.StartDaemon(ctx, n); err != nil {
		return err
	}
	return c.AwaitMembers(ctx, ask, len(c.Nodes))
}

// Configure loads a configuration as crm text, and waits until the cluster has carried it out.
func (c *Cluster) Configure(ctx context.Context, on *lab.Node, text string) error {
	file, err := on.Write("load.crm", c.Lab.WithLongerTimeouts(text), 0o600)
	if err != nil {
		return err
	}
	_, err = on.Run(ctx, "crm", "-w", "configure", "load", "update", file)
	return err
}

// Target converts the longest expected outage on the reference machine, with the default of detect-within, to that of this
// cluster. 0 stays 0, which means no target.
func (c *Cluster) Target(there time.Duration) time.Duration {
	if there == 0 {
		return 0
	}
	return c.Lab.Long(there) + max(0, c.DetectWithin-lease.DefaultDetectWithin)
}

// Others returns all nodes except one.
func (c *Cluster) Others(but *lab.Node) (others []*lab.Node) {
	for _, n := range c.Nodes {
		if n != but {
			others = append(others, n)
		}
	}
	return others
}
