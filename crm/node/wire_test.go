package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"systole/crm/pair"
)

// wireSwitches change what a node finds on the addresses' network.
type wireSwitches struct {
	noCarrier  atomic.Bool // like unplugged, but the node notices it
	dropsPings atomic.Bool // the tie-breaker answers only ARP
	hasRouter  atomic.Bool
}

func (n *testNode) offside() bool { return n.unplugged.Load() || n.noCarrier.Load() }

// testWire answers from the world.
type testWire struct{ n *testNode }

func (w testWire) Claimed(_ context.Context, params map[string]string) (bool, error) {
	if w.n.noCarrier.Load() {
		return false, errors.New("no carrier")
	}
	others := slices.DeleteFunc(w.n.c.world.where(params["ip"]), func(node string) bool { return node == w.n.name || w.n.c.nodes[node].offside() })
	return len(others) > 0 && !w.n.offside(), nil
}

func (w testWire) Attachment(_ map[string]string, hosts []string) pair.Attachment {
	if w.n.hasRouter.Load() {
		hosts = append([]string{"router"}, hosts...)
	}
	return pair.Attachment{Device: "eth0", Down: w.n.noCarrier.Load(), Neighbours: hosts}
}

func (w testWire) Resolve(context.Context, pair.Neighbour) bool { return !w.n.offside() }
func (w testWire) Has(host string) bool                         { return w.n.name == "a" && host == addressOfA }
func (w testWire) Announce(map[string]string)                   { w.n.announced.Add(1) }
func (w testWire) Ping(context.Context, string) bool            { return !w.n.offside() && !w.n.dropsPings.Load() }
