package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"systole/conf"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/cluster"
)

// This file reads the local daemon's configuration, connects to the daemon, and starts it.

// confEnv is the environment variable that overrides the path of systole.conf.
const confEnv = "SYSTOLE_CONF"

func daemonConf(c *shell.Call) (conf.Config, error) {
	cfg, err := conf.Load(cmp.Or(c.IO.Getenv(confEnv), conf.Path))
	return cfg, exit.With(exit.Config, err)
}

// openAdmin returns a client for the daemon's administration.
func openAdmin(c *shell.Call) (cluster.Admin, error) {
	client, err := c.Source.Client()
	return cluster.Admin{API: client}, err
}

// startTimeout is how long a new node may take to come online.
const startTimeout = time.Minute

// startDaemon enables and starts the daemon, and waits until the node is online.
func startDaemon(ctx context.Context, c *shell.Call) error {
	if output, err := exec.CommandContext(ctx, "systemctl", "--quiet", "enable", "--now", "systoled").CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl enable --now systoled failed: %w: %s\nthe node is configured, but you need to start systoled yourself", err, bytes.TrimSpace(output))
	}
	node, err := awaitOnline(ctx, c, startTimeout)
	if err == nil {
		c.IO.Printf("systoled is enabled, and %s is online.\n", node)
		warnOfFailover(ctx, c)
	}
	return err
}

// awaitOnline waits until this node is online in a cluster that has a DC, and returns its name.
func awaitOnline(ctx context.Context, c *shell.Call, within time.Duration) (string, error) {
	client, err := c.Source.Client()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		s, _ := client.Status(ctx) // errors are expected while the daemon starts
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
