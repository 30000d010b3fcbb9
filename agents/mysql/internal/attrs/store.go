package attrs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/resources"
)

// Store has the node attributes of one resource, as one node sees them. It caches nothing.
type Store struct {
	// cluster is nil if the agent runs without a cluster. Notes then fails, and nothing else may be read or written.
	cluster Cluster
	// op names the resource and this node, and has the lists of a notification.
	op resources.Op
	// reader is the name of the attribute that says whether clients may read on a node.
	reader string
}

// New returns the attributes of an operation's resource. reader is the parameter reader_attribute.
func New(cluster Cluster, op resources.Op, reader string) Store {
	return Store{cluster: cluster, op: op, reader: reader}
}

// InCluster reports whether the agent runs in a cluster, and so has node attributes.
func (a Store) InCluster() bool { return a.cluster != nil }

// Active returns the nodes on which the instance is not known to be stopped.
func (a Store) Active(ctx context.Context) ([]string, error) { return a.cluster.Active(ctx, a.op) }

// Transient returns the transient attributes of all nodes, by node and name.
func (a Store) Transient(ctx context.Context) (map[string]map[string]string, error) {
	return a.cluster.Transient(ctx, a.op)
}

// Set sets a transient attribute of this node.
func (a Store) Set(ctx context.Context, name, value string) error {
	return a.cluster.Set(ctx, a.op, name, value)
}

// ScoreLater sets the promotion score after a delay; a negative one removes it.
func (a Store) ScoreLater(ctx context.Context, score int, delay time.Duration) error {
	return a.cluster.ScoreLater(ctx, a.op, score, delay)
}

// Offline is [Roster.Offline]. It is empty for a cluster that has no roster.
func (a Store) Offline(ctx context.Context) ([]string, error) {
	if roster, ok := a.cluster.(Roster); ok {
		return roster.Offline(ctx, a.op)
	}
	return nil, nil
}

// Cluster gives the agent access to the node attributes in the CIB, through which the instances share their state.
type Cluster interface {
	// Score sets the instance's promotion score on this node; a negative one removes it.
	Score(ctx context.Context, op resources.Op, score int) error
	// ScoreLater returns at once, and sets the score after a delay, unless the score is set again before.
	ScoreLater(ctx context.Context, op resources.Op, score int, delay time.Duration) error
	// Set sets a transient attribute of this node.
	Set(ctx context.Context, op resources.Op, name, value string) error
	// Transient are the transient attributes of all nodes, by node and name.
	Transient(ctx context.Context, op resources.Op) (map[string]map[string]string, error)
	// Keep sets a permanent attribute of this node. When it returns, the cluster has it.
	Keep(ctx context.Context, op resources.Op, name, value string) error
	// Kept returns the permanent attributes of all nodes, by node and name, as committed at the time of the call.
	Kept(ctx context.Context, op resources.Op) (map[string]map[string]string, error)
	// Active returns the nodes on which the instance may run: it has not been stopped there, nor is the node proven down.
	Active(ctx context.Context, op resources.Op) ([]string, error)
}

// Roster is an optional part of a [Cluster]. Without it, a first promotion does not wait for nodes that are offline.
type Roster interface {
	// Offline are the cluster nodes that are not online.
	Offline(ctx context.Context, op resources.Op) ([]string, error)
}

// Resource returns the name that the attributes are derived from.
func (a Store) Resource() string { return cmp.Or(a.op.Instance, a.op.Resource) }

func (a Store) String() string { return fmt.Sprintf("%s on %s", a.Resource(), a.op.Node) }

// ActivePeers returns the other nodes on which the instance is not on record as stopped.
func (a Store) ActivePeers(ctx context.Context) ([]string, error) {
	active, err := a.cluster.Active(ctx, a.op)
	return slices.DeleteFunc(slices.Clone(active), func(node string) bool { return node == a.op.Node }), err
}

// NotifyList returns one of the lists of nodes that the cluster gives to the operations of a clone, such as "stop".
func (a Store) NotifyList(name string) []string {
	return strings.Fields(a.op.Meta["notify_"+name+"_uname"])
}

// RemainingPeers returns the other nodes on which an instance runs or is starting, and is not about to be stopped.
func (a Store) RemainingPeers(ctx context.Context) (nodes []string, err error) {
	list := a.NotifyList
	stopping := list("stop")
	all := slices.Concat(list("active"), list("promoted"), list("master"), list("unpromoted"), list("slave"), list("start"))
	if len(all) == 0 { // only notifications and some operations carry these lists
		if all, err = a.cluster.Active(ctx, a.op); err != nil {
			return nil, err
		}
	}
	slices.Sort(all)
	for _, n := range slices.Compact(all) {
		if n != a.op.Node && !slices.Contains(stopping, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes, nil
}
