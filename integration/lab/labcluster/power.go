package labcluster

import (
	"context"
	"sync"
	"time"

	"systole/integration/lab"
)

// power records which machines a test has switched off on purpose: true while they must stay off, false when they may
// come back.
type power struct {
	mu    sync.Mutex
	taken map[*lab.Node]bool
}

// Take says that the test is about to switch a machine off. [Cluster.Attend] then leaves it off until [Cluster.Give].
func (c *Cluster) Take(n *lab.Node) {
	c.power.mu.Lock()
	defer c.power.mu.Unlock()
	if c.power.taken == nil {
		c.power.taken = map[*lab.Node]bool{}
	}
	c.power.taken[n] = true
}

// Give allows Attend to switch the machine on again.
func (c *Cluster) Give(n *lab.Node) {
	c.power.mu.Lock()
	defer c.power.mu.Unlock()
	c.power.taken[n] = false
}

// kept says whether a machine must stay off.
func (c *Cluster) kept(n *lab.Node) bool {
	c.power.mu.Lock()
	defer c.power.mu.Unlock()
	return c.power.taken[n]
}

// forget removes the record of a machine, and says whether there was one.
func (c *Cluster) forget(n *lab.Node) bool {
	c.power.mu.Lock()
	defer c.power.mu.Unlock()
	_, taken := c.power.taken[n]
	delete(c.power.taken, n)
	return taken
}

// Attend switches machines on again after the cluster has fenced them, and starts their daemons, until ctx is done. The
// cluster itself leaves them off. Attend waits until the
// cluster knows that the machine is off; otherwise the cluster might switch it off again after its boot.
// It calls back for each machine. taken says whether the test had switched it off.
func (c *Cluster) Attend(ctx context.Context, back func(n *lab.Node, taken bool, err error)) {
	for ctx.Err() == nil {
		for _, n := range c.Nodes {
			if c.kept(n) || !c.seenOff(n) {
				continue
			}
			n.Reconnect()
			taken, err := c.forget(n), n.Boot(ctx)
			if err == nil {
				err = c.StartDaemon(ctx, n)
			}
			if ctx.Err() == nil {
				back(n, taken, err)
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// seenOff says whether a machine is off and the cluster knows it: a node has switched it off, and then asked for its status.
// A status alone is not enough, because the cluster also asks before it fences.
func (c *Cluster) seenOff(n *lab.Node) bool {
	const off = 2 // the exit code of the action "status" for a machine that is off (fence agent API)
	since, is := n.OffSince()
	fencers := map[string]bool{}
	for _, call := range c.Lab.Switch.Calls("off", "status") {
		switch {
		case call.Plug != n.Name || call.Done.Before(since):
		case call.Action == "off":
			fencers[call.By] = call.Code == 0
		case call.Code == off && fencers[call.By]:
			return is
		}
	}
	return false
}
