// Package drainorders delivers the orders with which the agent ocf:systole:entrance drains client connections before a
// load-balanced site moves to another node. An order tells the LVS directors to hold back new connections, or tells the real
// servers to finish their requests. Only online nodes are contacted, and each only for the order's timeout plus transitMargin.
package drainorders

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"systole/agents/entrance"
	"systole/crm/planning/status"
	"systole/crm/service/lvs"
	"systole/crm/service/rpc"
)

var orderRoute = rpc.Route[entrance.Order, struct{}]{Path: rpc.Prefix + "lvs/visitors", Limit: maxMessage}

const (
	// transitMargin is added to an order's own timeout, for the network and for the last TCP resets.
	transitMargin = 700 * time.Millisecond
	// maxMessage bounds an order and its answer, in bytes. It has room for the packets of the step Return.
	maxMessage = 1 << 20
)

// Server sends orders, and takes those of other nodes. It is safe for concurrent use.
type Server struct {
	Node string
	// Status returns the cluster's state as this node knows it.
	Status func() *status.Status
	// Obey carries out an order on this node.
	Obey func(context.Context, entrance.Order) error
	// Peers is an HTTP client whose URL host is a node name.
	Peers *http.Client
}

// Mount adds the route on which other nodes send their orders.
func (s Server) Mount(mux *rpc.Mux) {
	orderRoute.Mount(mux, func(ctx context.Context, o entrance.Order) (struct{}, error) { return struct{}{}, s.Obey(ctx, o) })
}

// Send delivers an order to all its recipients at once, and waits for them. The step Return needs only one node.
func (s Server) Send(ctx context.Context, o entrance.Order) error {
	deliver := func(node string) error {
		ctx, cancel := context.WithTimeout(ctx, o.Within+transitMargin)
		defer cancel()
		if err := s.sendTo(ctx, node, o); err != nil {
			return fmt.Errorf("%s on %s: %w", o.Step, node, err)
		}
		return nil
	}
	if o.Step == entrance.Return {
		return untilOneObeys(s.neighbours(), deliver)
	}
	return errors.Join(rpc.FromAll(s.recipients(o.Step), deliver)...)
}

func untilOneObeys(nodes []string, deliver func(node string) error) error {
	err := errors.New("no other director or real server is online")
	for _, node := range nodes {
		if err = deliver(node); err == nil {
			break
		}
	}
	return err
}

// neighbours returns some other nodes that may be on the clients' network. The directors surely are.
func (s Server) neighbours() []string {
	const enough = 3
	state, others := s.Status(), []string{}
	for _, node := range slices.Concat(lvs.DirectorNodes(state), lvs.RealServerNodes(state)) {
		if node != s.Node && !slices.Contains(others, node) && len(others) < enough {
			others = append(others, node)
		}
	}
	return others
}

// recipients returns the real servers and this node for the step Finish, and the directors for any other step.
func (s Server) recipients(step entrance.Step) []string {
	if step != entrance.Finish {
		return lvs.DirectorNodes(s.Status())
	}
	nodes := lvs.RealServerNodes(s.Status())
	if !slices.Contains(nodes, s.Node) {
		nodes = append(nodes, s.Node)
	}
	return nodes
}

func (s Server) sendTo(ctx context.Context, node string, o entrance.Order) error {
	if node != s.Node {
		_, err := orderRoute.Ask(ctx, s.Peers, node, o)
		return err
	}
	if o.Step == entrance.Finish { // this node's server is about to stop, so it must also reset unfinished connections
		o.Step = entrance.Leave
	}
	return s.Obey(ctx, o)
}
