package node

import (
	"context"
	"errors"
	"sync/atomic"

	"systole/crm/control/pair"
)

// wireSwitches change what a node finds on the addresses' network.
type wireSwitches struct {
	noCarrier  atomic.Bool // like unplugged, but the node notices it
	dropsPings atomic.Bool // the tie-breaker answers only ARP
	hasRouter  atomic.Bool
	proxy      atomic.Pointer[pair.Responder] // answers for every address
}

func (n *testNode) offside() bool { return n.unplugged.Load() || n.noCarrier.Load() }

// testWire answers from the world.
type testWire struct{ n *testNode }

func (w testWire) Responders(_ context.Context, params map[string]string, _ bool) (all []pair.Responder, err error) {
	if w.n.noCarrier.Load() {
		return nil, errors.New("no carrier")
	}
	if w.n.offside() {
		return nil, nil
	}
	if proxy := w.n.proxy.Load(); proxy != nil {
		all = append(all, *proxy)
	}
	for _, node := range w.n.c.world.where(params["ip"]) {
		if node != w.n.name && !w.n.c.nodes[node].offside() {
			all = append(all, pair.Responder{MAC: "mac-" + node})
		}
	}
	return all, nil
}

func (w testWire) MACs() []string                 { return []string{"mac-" + w.n.name} }
func (w testWire) SetProxies(map[string][]string) {}

func (w testWire) SetSilences(map[string]pair.Silence) {}

func (w testWire) AwaitLinkLoss(ctx context.Context, _ []string) { <-ctx.Done() }

func (w testWire) Attachment(_ map[string]string, hosts []string) pair.Attachment {
	if w.n.hasRouter.Load() {
		hosts = append([]string{"router"}, hosts...)
	}
	return pair.Attachment{Device: "eth0", Down: w.n.noCarrier.Load(), Neighbours: hosts}
}

func (testWire) Cabling(device string) pair.Cabling { return pair.Cabling{Cable: device} }
func (testWire) Broadcast(string, []byte) error     { return nil }
func (testWire) Listen(ctx context.Context, _ func(string, []byte)) error {
	<-ctx.Done()
	return nil
}

func (w testWire) Resolve(context.Context, pair.Neighbour) bool { return !w.n.offside() }
func (w testWire) Has(host string) bool                         { return w.n.name == "a" && host == addressOfA }
func (w testWire) Announce(map[string]string)                   { w.n.announced.Add(1) }
func (w testWire) Ping(context.Context, string) bool            { return !w.n.offside() && !w.n.dropsPings.Load() }
