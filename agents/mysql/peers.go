package mysql

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file finds and asks the other instances.

// briefly is how long a healthy server waits for one that it can do without.
const briefly = 500 * time.Millisecond

// askPeers asks some instances at the same time. One that does not answer in time is left out, and then proves nothing.
func (r *replica) askPeers(ctx context.Context, nodes []string, kept map[string]map[string]string, within time.Duration) []Instance {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answers := make([]Instance, len(nodes))
	var asking sync.WaitGroup
	for at, node := range nodes {
		asking.Go(func() {
			if i, err := r.askNode(ctx, node, kept); err == nil {
				answers[at] = i
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(answers, func(i Instance) bool { return i.Node == "" })
}

// activePeers are the other nodes on which the instance is not on record as stopped.
func (r *replica) activePeers(ctx context.Context) ([]string, error) {
	active, err := r.cluster.Active(ctx, r.op)
	return slices.DeleteFunc(slices.Clone(active), func(node string) bool { return node == r.op.Node }), err
}

// notifyList is one of the lists of nodes that the cluster gives to the operations of a clone, such as "stop".
func (r *replica) notifyList(name string) []string {
	return strings.Fields(r.op.Meta["notify_"+name+"_uname"])
}

// peersOf are the nodes where the cluster says instances run, except for this one.
func (r *replica) peersOf(ctx context.Context) (nodes []string, err error) {
	list := r.notifyList
	stopping := list("stop")
	all := slices.Concat(list("active"), list("promoted"), list("master"), list("unpromoted"), list("slave"), list("start"))
	if len(all) == 0 {
		if all, err = r.cluster.Active(ctx, r.op); err != nil {
			return nil, err
		}
	}
	slices.Sort(all)
	for _, n := range slices.Compact(all) {
		if n != r.op.Node && !slices.Contains(stopping, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes, nil
}

// askNode asks the instance of a node.
func (r *replica) askNode(ctx context.Context, node string, kept map[string]map[string]string) (Instance, error) {
	if node == r.op.Node {
		c := r.local()
		defer c.Close()
		return r.own(ctx, c)
	}
	c := r.remote(r.address(node, kept))
	defer c.Close()
	i, err := c.instance(ctx, node)
	if r.filtered(node, kept) {
		i.Filter = cmp.Or(i.Filter, "on record")
	}
	return i, err
}
