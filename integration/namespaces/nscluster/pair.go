package nscluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/crm/api"
	"systole/integration/namespaces/netlab"
	"systole/integration/waittest"
)

// TakeAddresses is the configuration with which a pair without a fence device takes over by itself.
const TakeAddresses = "property two-node-takeover=addresses\n"

// Pair returns the state of the pair as one of its machines sees it.
func (c *Cluster) Pair(ctx context.Context, n *netlab.Node) (api.PairStatus, error) {
	client := api.NewClient(c.Socket(n))
	defer client.Close()
	status, err := client.Status(ctx)
	if err != nil {
		return api.PairStatus{}, err
	}
	if status.Pair == nil {
		return api.PairStatus{}, fmt.Errorf("%s is not in a pair", n.Name)
	}
	return *status.Pair, nil
}

// AwaitPair waits until a machine sees the pair in one of these states.
func (c *Cluster) AwaitPair(ctx context.Context, n *netlab.Node, states ...string) error {
	var last string
	reached := func() bool {
		p, err := c.Pair(ctx, n)
		last = fmt.Sprintf("%q, %v", p.Sentence, err)
		return err == nil && slices.Contains(states, p.State)
	}
	if !waittest.Until(ctx, 10*time.Millisecond, reached) {
		return fmt.Errorf("%w: %s is not %s: %s", context.Cause(ctx), n.Name, strings.Join(states, " or "), last)
	}
	return nil
}

// ShutDown stops the daemon of a node in good order, and then switches the node off.
func (c *Cluster) ShutDown(ctx context.Context, n *netlab.Node) error {
	if err := c.SignalDaemon(n, syscall.SIGTERM); err != nil {
		return err
	}
	defer n.PowerCut()
	return n.AwaitExit(ctx, "systoled")
}

// Other returns the peer of a machine in a pair.
func Other(pair []*netlab.Node, n *netlab.Node) *netlab.Node { return pair[1-slices.Index(pair, n)] }
