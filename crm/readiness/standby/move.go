package standby

import (
	"context"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/service/apiserver"
	"systole/crm/service/rpc"
)

// This file runs the checks on which one planned move depends, on the nodes that take part. It opens and closes no problem.

// MoveAdminPath is where [Checker.MoveHandler] is mounted.
const MoveAdminPath = AdminPath + "/move"

// moveCheckTimeout bounds the checks of one node, because the move may be urgent. Each caller up the chain waits a second more.
const moveCheckTimeout = 5 * time.Second

// Blockers asks the daemon for the reasons not to carry out a move now.
func Blockers(ctx context.Context, c *api.Client, m readiness.Move) (all []readiness.Blocker, err error) {
	ctx, cancel := context.WithTimeout(ctx, moveCheckTimeout+2*time.Second)
	defer cancel()
	err = c.Do(ctx, http.MethodPost, MoveAdminPath, m, &all)
	return all, err
}

// MoveHandler serves the requests of [Blockers].
func (c *Checker) MoveHandler() http.Handler {
	redacted := func(ctx context.Context, m readiness.Move) ([]readiness.Blocker, error) {
		all := c.blockers(ctx, m)
		for i := range all {
			all[i].Text = apiserver.Redact(ctx, all[i].Text)
		}
		return all, nil
	}
	return rpc.Endpoint(api.MaxBody, redacted)
}

// blockers collects the blockers from all nodes of a move.
func (c *Checker) blockers(ctx context.Context, m readiness.Move) []readiness.Blocker {
	ctx, cancel := context.WithTimeout(ctx, moveCheckTimeout+time.Second)
	defer cancel()
	workers := c.cfg.Workers()
	nodes := slices.DeleteFunc(m.Nodes(), func(node string) bool { return !slices.Contains(workers, node) })
	var all []readiness.Blocker
	for _, reply := range moveRoute.Local(c.cfg.Node, c.localBlockers).AskAll(ctx, c.cfg.Peers, nodes, m) {
		if reply.Err != nil {
			reply.Answer = c.lastKnownBlockers(m, reply.Node, reply.Err.Error())
		}
		all = append(all, reply.Answer...)
	}
	return all
}

func (c *Checker) localBlockers(ctx context.Context, m readiness.Move) (all []readiness.Blocker, _ error) {
	ctx, cancel := context.WithTimeout(ctx, moveCheckTimeout)
	defer cancel()
	c.cfg.CatchUp(ctx)
	in := c.newInspector()
	concerns := in.cluster.Concerns(m, in.Node)
	unfinished := "" // why a check has no result
	promotion, ports := make(chan []readiness.Blocker, 1), make(chan []readiness.Blocker, 1)
	go func() { ports <- c.portBlockers(ctx, m) }()
	go func() { promotion <- c.cfg.Promotion(ctx, m) }()
	for _, task := range in.tasks {
		switch {
		case !concerns(task.Key, task.Peer):
		case task.Check == readiness.Unmountable:
			all = append(all, in.unmountBlockers(ctx, task)...)
		default:
			f := in.check(ctx, task)
			if p, faulty := f.Problem(); ctx.Err() != nil {
				unfinished = "it is busy, or its checks are slow"
			} else if f.Verdict == readiness.Unanswered {
				unfinished = f.Detail
			} else if faulty {
				all = append(all, readiness.Blocker{Weight: in.blockerWeight(task, f), Text: p.Brief()})
			}
		}
	}
	if unfinished != "" {
		all = append(all, c.lastKnownBlockers(m, in.Node, unfinished)...)
	}
	return slices.Concat(all, c.dataBlockers(ctx, m), <-promotion, <-ports), nil
}

// portBlockers reports the targets whose client ports seem closed. That is never certain, and so never fatal.
func (c *Checker) portBlockers(ctx context.Context, m readiness.Move) (all []readiness.Blocker) {
	if len(m.Stops[c.cfg.Node]) == 0 {
		return nil
	}
	findings, _ := c.addressFindings(ctx, m.Stops[c.cfg.Node]) // after an error these are the previous findings
	for _, f := range findings {
		if p, faulty := f.Problem(); faulty && f.Check == readiness.Ports && slices.Contains(m.Starts[f.Peer], f.Resource) {
			all = append(all, readiness.Blocker{Weight: readiness.Harmful, Text: p.Brief()})
		}
	}
	return all
}

// blockerWeight returns Fatal if the start is sure to fail. A third-party agent may start successfully although its validation fails.
func (in *inspector) blockerWeight(task readiness.Task, f readiness.Finding) readiness.Weight {
	if task.Check != readiness.Validation || f.Verdict != readiness.Faulty || task.Runs {
		return readiness.Harmful
	}
	if _, missing := in.Lookup(task.Op.Agent); missing != nil || in.native(task.Op.Agent) {
		return readiness.Fatal
	}
	return readiness.Harmful
}

// lastKnownBlockers stands in for a node's unfinished checks with its open problems. These may be stale, so none is fatal.
func (c *Checker) lastKnownBlockers(m readiness.Move, node, why string) []readiness.Blocker {
	all := []readiness.Blocker{{Weight: readiness.Unknown, Text: node + " was not checked: " + why}}
	concerns := readiness.Read(c.cfg.CIB().Root(), time.Now()).Concerns(m, node)
	for _, p := range c.cfg.Announced() {
		key, ours := readiness.KeyOf(p)
		if ours && p.SeenBy == node && slices.ContainsFunc(p.Nodes, func(peer string) bool { return concerns(key, peer) }) {
			all = append(all, readiness.Blocker{Weight: readiness.Harmful, Text: p.Brief()})
		}
	}
	return all
}
