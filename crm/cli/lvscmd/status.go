package lvscmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"systole/agents/ipvs/control"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/lvs"
	"systole/crm/view/display"
)

// directorStatus is the status of an LVS director, and the node on which it runs.
type directorStatus struct {
	control.Status
	// Node is the node on which the director runs; absent if a local director was queried directly, without the daemon.
	Node string `json:"node,omitempty"`
	here bool   // the director runs on this node
}

// directorTimeout limits one query to a director's process.
const directorTimeout = 5 * time.Second

// lvsStatus implements crm lvs status: it queries the named director on this node, or all directors of the cluster.
func lvsStatus(ctx context.Context, c *shell.Call) ([]directorStatus, error) {
	if len(c.Args) == 0 {
		return clusterDirectors(ctx, c)
	}
	ctx, cancel := context.WithTimeout(ctx, directorTimeout)
	defer cancel()
	st, err := control.Ask(ctx, control.Socket(c.IO.Getenv("HA_RSCTMP"), c.Args[0]), control.Request{Do: control.Show})
	if err != nil {
		return nil, exit.With(exit.NotRunning, fmt.Errorf("cannot query director %s on this node: %w; to see the directors on all nodes, run crm lvs status without an argument", c.Args[0], err))
	}
	return []directorStatus{{Status: st, here: true}}, nil
}

// clusterDirectors returns all directors, those on this node first. If the daemon is not running, it returns only the local
// ones. It warns of each node or director that does not respond. If a local director does not respond, the command also fails.
func clusterDirectors(ctx context.Context, c *shell.Call) ([]directorStatus, error) {
	nodes, localOnlyWarning, err := c.Directors(ctx)
	if err != nil {
		return nil, err
	}
	if localOnlyWarning != "" {
		c.Warn("%s", localOnlyWarning)
	}
	all := []directorStatus{}
	for i, n := range nodes {
		where := display.OneLine(cmp.Or(n.Node, "this node"))
		if n.Error != "" {
			c.Warn("cannot list the directors on %s: %s", where, display.OneLine(n.Error))
		}
		for _, s := range n.Silent {
			c.Warn("director %s on %s is not responding: %s", display.OneLine(s.Resource), where, display.OneLine(s.Why))
			if i == 0 { // this node
				err = exit.With(exit.NotRunning, shell.ErrStatusOnly)
			}
		}
		for _, d := range n.Directors {
			all = append(all, directorStatus{d, n.Node, i == 0})
		}
	}
	return all, err
}

func printDirectors(c *shell.Call, all []directorStatus) error {
	if len(all) == 0 {
		c.IO.Println("no director was found")
	}
	for _, d := range all {
		if !d.here {
			c.IO.Printf("on %s:\n", display.OneLine(d.Node))
		}
		c.IO.Printf("%s", lvs.StatusText(d.Status, c.Now()))
	}
	return nil
}
