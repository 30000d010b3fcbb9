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
// Only a target that is slow to answer what the holder serves gets longer.
const moveCheckTimeout = 5 * time.Second

// Blockers asks the daemon for the reasons not to carry out a move now.
func Blockers(ctx context.Context, c *api.Client, m readiness.Move) (all []readiness.Blocker, err error) {
	ctx, cancel := context.WithTimeout(ctx, moveCheckTimeout+tryTimeout+3*time.Second)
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
	quick, cancel := context.WithTimeout(ctx, moveCheckTimeout+time.Second)
	defer cancel()
	workers := c.cfg.Workers()
	nodes := slices.DeleteFunc(m.Nodes(), func(node string) bool { return !slices.Contains(workers, node) })
	var all []readiness.Blocker
	var waiting []string
	for _, reply := range moveRoute.Local(c.cfg.Node, c.localBlockers).AskAll(quick, c.cfg.Peers, nodes, m) {
		if reply.Err != nil {
			reply.Answer = c.lastKnownBlockers(m, reply.Node, reply.Err.Error())
		}
		if slices.ContainsFunc(reply.Answer, func(b readiness.Blocker) bool { return b.AwaitsPages }) {
			waiting = append(waiting, reply.Node)
		}
		all = append(all, reply.Answer...)
	}
	if slices.ContainsFunc(all, func(b readiness.Blocker) bool { return b.Weight == readiness.Fatal }) {
		return all
	}
	slow, cancel := context.WithTimeout(ctx, tryTimeout+time.Second)
	defer cancel()
	for _, reply := range pagesRoute.Local(c.cfg.Node, c.slowPageBlockers).AskAll(slow, c.cfg.Peers, waiting, m) {
		if reply.Err == nil {
			all = slices.DeleteFunc(all, func(b readiness.Blocker) bool { return b.AwaitsPages || slices.Contains(reply.Answer, b) })
			all = append(all, reply.Answer...)
		}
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
	mayBeOneWay := false
	promotion, ports := make(chan []readiness.Blocker, 1), make(chan []readiness.Blocker, 1)
	go func() { ports <- c.portBlockers(ctx, m) }()
	go func() { promotion <- c.cfg.Promotion(ctx, m) }()
	for _, task := range slices.Concat(in.tasks, in.cluster.SwitchTasks(m, in.Node)) {
		switch {
		case !concerns(task.Key, task.Peer):
		case task.Check == readiness.Unmountable:
			all = append(all, in.unmountBlockers(ctx, task)...)
		default:
			f := in.check(ctx, task)
			lacksVersions := task.Check == readiness.Versions && (ctx.Err() != nil || f.Verdict == readiness.Unanswered)
			mayBeOneWay = mayBeOneWay || lacksVersions && in.cluster.OwnsData(task.Resource)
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
		lastKnown := c.lastKnownBlockers(m, in.Node, unfinished)
		lastKnown[0].OneWay = mayBeOneWay
		all = append(all, lastKnown...)
	}
	return slices.Concat(all, c.dataBlockers(ctx, m), <-promotion, <-ports), nil
}

// portBlockers checks the addresses that leave this node, and reports the targets that may turn their clients away.
func (c *Checker) portBlockers(ctx context.Context, m readiness.Move) []readiness.Blocker {
	if len(m.Stops[c.cfg.Node]) == 0 {
		return nil
	}
	began := time.Now()
	findings, _ := c.addressFindings(ctx, m.Stops[c.cfg.Node]) // what has not finished counts with its last finding
	return m.ClientBlockers(findings, began)
}

// slowPageBlockers is portBlockers for a move whose target has not answered all requests in time. It waits for the answers.
func (c *Checker) slowPageBlockers(ctx context.Context, m readiness.Move) ([]readiness.Blocker, error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	c.awaitPages(ctx, m.Stops[c.cfg.Node])
	return m.ClientBlockers(c.lastAddressFindings(m.Stops[c.cfg.Node]), time.Time{}), nil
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
// The first blocker says that the node was not checked.
func (c *Checker) lastKnownBlockers(m readiness.Move, node, why string) []readiness.Blocker {
	cluster := readiness.Read(c.cfg.CIB().Root(), time.Now())
	all := []readiness.Blocker{
		{Weight: readiness.Unknown, Text: node + " was not checked: " + why, OneWay: slices.ContainsFunc(m.Starts[node], cluster.OwnsData)},
	}
	concerns := cluster.Concerns(m, node)
	for _, p := range c.cfg.Announced() {
		key, ours := readiness.KeyOf(p)
		if ours && p.SeenBy == node && slices.ContainsFunc(p.Nodes, func(peer string) bool { return concerns(key, peer) }) {
			all = append(all, readiness.Blocker{Weight: readiness.Harmful, Text: p.Brief()})
		}
	}
	return all
}
