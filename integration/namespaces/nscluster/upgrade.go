package nscluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"systole/integration/namespaces/netlab"
)

// bin returns the directory with the node's programs.
func (c *Cluster) bin(n *netlab.Node) string {
	if c.o.Own {
		return filepath.Join(n.Dir, "bin")
	}
	return c.o.Bin
}

// Install replaces the node's programs with those in a directory, as a package manager does. Running processes go on
// with the old ones.
func (c *Cluster) Install(n *netlab.Node, from string) error {
	if err := os.MkdirAll(c.bin(n), 0o755); err != nil {
		return err
	}
	for _, name := range []string{"systoled", "crm"} {
		program, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		path := filepath.Join(c.bin(n), name)
		if err := errors.Join(os.WriteFile(path+".new", program, 0o755), os.Rename(path+".new", path)); err != nil {
			return err
		}
	}
	if err := os.Symlink("crm", filepath.Join(c.bin(n), "crm_attribute")); !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil
}

// Upgrade installs other programs on a node and then does the same as "systemctl reload systoled". Several nodes may be
// upgraded at the same time.
func (c *Cluster) Upgrade(ctx context.Context, n *netlab.Node, from string) error {
	if err := c.Install(n, from); err != nil {
		return err
	}
	return c.Reload(ctx, n)
}

// Reload does the same as "systemctl reload systoled".
func (c *Cluster) Reload(ctx context.Context, n *netlab.Node) error {
	pid := strconv.Itoa(c.DaemonPID(n))
	_, err := c.Tool(ctx, n, "systoled", "--reload", pid)
	return err
}

// DaemonPID returns the process id of a node's systoled, as that node sees it.
func (c *Cluster) DaemonPID(n *netlab.Node) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.daemons[n.Name]
}
