package peer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file asks the MySQL servers of a clone about their replication state, so that the agent can decide which of them
// may be promoted, stopped or rebuilt without losing writes. It uses these terms:
//
//   - An instance is the server on one node, and its position is the set of transactions (GTIDs) that it has.
//   - A note is a node's replication record in the cluster. The latest one names the primary; see [lineage.Note].
//   - A flaw is a reason why an instance may lack writes that its position includes, such as a replication filter.

// Group queries the servers of one clone, from the node Node.
type Group struct {
	Node    string
	Server  *dbserver.Server // the local server; the others are assumed to have its dialect
	Attrs   attrs.Store      // says where instances run, and under which addresses
	Account session.Account  // the replication account as configured; see Login
	Port    string           // the same on all nodes
	TLS     session.TLS      // for replication and for the agent's own connections
	Log     *slog.Logger
}

// AskAll is like Ask for several nodes in parallel. It leaves out those that do not answer within the given time.
func (g *Group) AskAll(
	ctx context.Context, nodes []string, nodeAttrs attrs.NodeAttrs, within time.Duration,
) []lineage.Instance {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answers := make([]lineage.Instance, len(nodes))
	var asking sync.WaitGroup
	for at, node := range nodes {
		asking.Go(func() {
			if i, err := g.Ask(ctx, node, nodeAttrs); err == nil {
				answers[at] = i
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(answers, func(i lineage.Instance) bool { return i.Node == "" })
}

// Ask returns the replication state of the instance on a node.
func (g *Group) Ask(ctx context.Context, node string, nodeAttrs attrs.NodeAttrs) (lineage.Instance, error) {
	if node == g.Node {
		c := g.Server.Connect()
		defer c.Close()
		return g.AskSelf(ctx, c)
	}
	c := g.Connect(g.Address(node, nodeAttrs))
	defer c.Close()
	i, err := c.Instance(ctx, node)
	if g.Attrs.IsFlawed(node, nodeAttrs) {
		i.Flaw = cmp.Or(i.Flaw, "on record") // the attribute says only that there is a flaw, and not which
	}
	return i, err
}

// MayHaveOnlyCopy reports whether this is a replica of a primary that no longer answers,
// so that a restart could lose writes.
func (g *Group) MayHaveOnlyCopy(ctx context.Context) bool {
	notes, nodeAttrs, err := g.Attrs.Notes(ctx)
	if err != nil {
		hasCluster := !ocferr.Is(err, resources.ErrConfigured)
		return hasCluster // if its notes cannot be read, assume the worst
	}
	node, last, _ := lineage.Latest(notes)
	own := notes[g.Node]
	followsLatestPrimary := own.Role == lineage.RoleReplica && last.Is(own.Term, own.Nonce)
	if !followsLatestPrimary {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timing.Remaining(ctx)/2)
	defer cancel()
	primary, err := g.Ask(ctx, node, nodeAttrs)
	primaryAnswers := err == nil && last.Is(primary.Term, primary.Nonce)
	return !primaryAnswers
}

// AwaitSuccessor waits until some replica has received everything up to p, and returns its node. It returns "" if none
// has within half of the remaining time.
func (g *Group) AwaitSuccessor(ctx context.Context, p gtid.Position, nodeAttrs attrs.NodeAttrs) string {
	wait, cancel := context.WithTimeout(ctx, timing.Remaining(ctx)/2)
	defer cancel()
	peers, err := g.Attrs.RemainingPeers(ctx)
	if err != nil {
		g.Log.Warn("cannot check whether a replica has all the data, because the other instances cannot be listed",
			"err", err)
	}
	successors := make(chan string, len(peers))
	var asking sync.WaitGroup
	for _, node := range peers {
		asking.Go(func() {
			if g.awaitReceived(wait, node, p, nodeAttrs) {
				successors <- node
				cancel()
			}
		})
	}
	asking.Wait()
	close(successors)
	return <-successors // the first one, or "" from the closed channel
}

// awaitReceived waits until a node's instance has received everything up to p. It gives up on one that does not answer.
func (g *Group) awaitReceived(ctx context.Context, node string, p gtid.Position, nodeAttrs attrs.NodeAttrs) bool {
	for {
		i, err := g.Ask(ctx, node, nodeAttrs)
		if err == nil && lineage.Reach(i).Covers(p) {
			return true
		}
		if err != nil || !retry.Sleep(ctx, timing.PollInterval) {
			return false
		}
	}
}

// RecordTables asks the running server whether it has tables, and stores the answer in a node attribute.
func (g *Group) RecordTables(
	ctx context.Context, c *session.Session, nodeAttrs attrs.NodeAttrs,
) (has bool, err error) {
	if has, err = g.Server.HasTables(ctx, c); err != nil {
		return false, err
	}
	return has, g.Attrs.WriteHasTables(ctx, has, nodeAttrs)
}

// AskSelf returns the local server's replication state. If it is a replica with a filter, its data is marked as flawed.
func (g *Group) AskSelf(ctx context.Context, c *session.Session) (lineage.Instance, error) {
	self, err := c.Instance(ctx, g.Node)
	if self.ReadOnly {
		if err := g.Server.AddFlaw(self.Flaw); err != nil {
			g.Log.Warn("cannot record that this replica has a replication filter", "err", err)
		}
	}
	self.Flaw = cmp.Or(self.Flaw, g.Server.Flaw())
	return self, err
}

// LivePrimary returns the other node whose server acts as the primary now, or an error. That server has every
// acknowledged write, so this instance's data may be replaced.
func (g *Group) LivePrimary(ctx context.Context) (string, error) {
	notes, nodeAttrs, err := g.Attrs.Notes(ctx)
	node, last, _ := lineage.Latest(notes)
	switch {
	case err != nil:
		return "", err
	case last.Role != lineage.RolePrimary:
		return "", fmt.Errorf(`%s has no primary to copy from; see "crm health"`, g.Attrs.Resource())
	case node == g.Node:
		return "", fmt.Errorf("%s is the primary, and only a replica can be rebuilt", g.Attrs.String())
	}
	if err := g.Server.LearnDialect(ctx); err != nil {
		return "", err
	}
	primary, err := g.Ask(ctx, node, nodeAttrs)
	if err != nil {
		return "", fmt.Errorf("the primary on %s does not answer: %w", node, err)
	}
	return node, lineage.ActsAsPrimary(primary, last)
}

// KeepsUp reports whether this replica reaches the present position of the primary at addr within half of StallTime.
func (g *Group) KeepsUp(ctx context.Context, c *session.Session, addr string) bool {
	primary := g.Connect(addr)
	defer primary.Close()
	ask, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	target, err := primary.Logged(ask)
	deadline := time.Now().Add(timing.StallTime / 2)
	for ; err == nil && time.Now().Before(deadline); time.Sleep(timing.PollInterval) {
		var self lineage.Instance
		if self, err = c.Instance(ctx, g.Node); err == nil && lineage.Reach(self).Covers(target) {
			return true
		}
	}
	return false
}

// AnotherIsReady reports whether another instance is the primary, or could be promoted without this one.
func (g *Group) AnotherIsReady(ctx context.Context, notes map[string]lineage.Note, nodeAttrs attrs.NodeAttrs) bool {
	peers, _ := g.Attrs.ActivePeers(ctx) // on error, no peer counts as ready
	others := g.AskAll(ctx, peers, nodeAttrs, timing.ShortWait)
	return slices.ContainsFunc(others, func(i lineage.Instance) bool {
		_, err := lineage.Judge(lineage.Facts{Self: i.Node, Instances: others, Notes: notes})
		return err == nil
	})
}

// PositionAt returns the position of the server at addr. It logs in as a replica does, so it also tests that login.
func (g *Group) PositionAt(ctx context.Context, addr string) (gtid.Position, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*timing.ShortWait)
	defer cancel()
	c := g.Connect(addr)
	defer c.Close()
	return c.Logged(ctx)
}
