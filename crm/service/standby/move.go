package standby

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/service/apiserver"
	"systole/crm/service/rpc"
	"systole/crm/view/lists"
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
	leavesSilentNode := false
	for _, reply := range moveRoute.Local(c.cfg.Node, c.localBlockers).AskAll(quick, c.cfg.Peers, nodes, m) {
		if reply.Err != nil {
			reply.Answer = c.lastKnownBlockers(m, reply.Node, reply.Err.Error())
			reply.Answer[0].AwaitsResult = len(m.Starts[reply.Node]) > 0
			leavesSilentNode = leavesSilentNode || len(m.Stops[reply.Node]) > 0 && len(m.Starts[reply.Node]) == 0
		}
		if slices.ContainsFunc(reply.Answer, func(b readiness.Blocker) bool { return b.AwaitsPages }) {
			waiting = append(waiting, reply.Node)
		}
		all = append(all, reply.Answer...)
	}
	for i := range all { // the targets' checks need the answers of that node, and it may be urgent to leave it
		all[i].AwaitsResult = all[i].AwaitsResult && !leavesSilentNode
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
	promotion, ports := make(chan []readiness.Blocker, 1), make(chan []readiness.Blocker, 1)
	go func() { ports <- c.portBlockers(ctx, m) }()
	go func() { promotion <- c.cfg.Promotion(ctx, m) }()
	var unchecked []readiness.Task
	why := ""
	for _, task := range in.moveTasks(m) {
		if task.Check == readiness.Unmountable {
			all = append(all, in.unmountBlockers(ctx, task)...)
			continue
		}
		f := in.checkOrLastResult(ctx, task)
		if f.Verdict == readiness.Unanswered {
			unchecked, why = append(unchecked, task), cmp.Or(why, f.Detail)
		} else if p, faulty := f.Problem(); faulty {
			all = append(all, readiness.Blocker{Weight: in.blockerWeight(task, f), Text: p.Brief()})
		}
	}
	if unchecked != nil {
		lastKnown := c.lastKnownBlockers(m, in.Node, why)
		lastKnown[0].AwaitsResult = len(m.Starts[in.Node]) > 0 && slices.ContainsFunc(unchecked, in.isWorthWaitingFor)
		all = append(all, lists.Filter(lastKnown, func(b readiness.Blocker) bool {
			return !slices.ContainsFunc(all, func(found readiness.Blocker) bool { return found.Text == b.Text })
		})...)
		c.checkSoon(unchecked)
	}
	return slices.Concat(all, c.dataBlockers(ctx, m), in.jobBlockers(ctx, m), <-promotion, <-ports), nil
}

// moveTasks returns this node's checks that concern a move. The comparisons of versions come first: they wait for no
// other operation, and they show whether the active node answers.
func (in *inspector) moveTasks(m readiness.Move) []readiness.Task {
	concerns := in.cluster.Concerns(m, in.Node)
	var versions, others []readiness.Task
	for _, task := range slices.Concat(in.tasks, in.cluster.SwitchTasks(m, in.Node)) {
		switch {
		case !concerns(task.Key, task.Peer):
		case task.Check == readiness.Versions:
			versions = append(versions, task)
		default:
			others = append(others, task)
		}
	}
	return append(versions, others...)
}

// checkOrLastResult runs a check. If that does not finish, it returns the check's last result, or else an unanswered finding.
func (in *inspector) checkOrLastResult(ctx context.Context, task readiness.Task) (f readiness.Finding) {
	if ctx.Err() == nil {
		f = in.check(ctx, task)
	}
	if ctx.Err() != nil {
		f = f.With(readiness.Unanswered, "it is busy, or its checks are slow")
	}
	if f.Verdict != readiness.Unanswered {
		return f
	}
	if task.Check == readiness.Versions {
		if last, isCurrent := in.checker.releases.current(task); isCurrent {
			return in.judgeVersions(task, last.Skew)
		}
	} else if last, isCurrent := in.checker.results.get(checkID{Key: task.Key}).resultFor(task); isCurrent {
		return last
	}
	return f
}

// isWorthWaitingFor reports whether a check without a result may still get one, which it cannot without its peer.
func (in *inspector) isWorthWaitingFor(task readiness.Task) bool {
	isSilent := len(in.usages) > 0
	for _, reply := range in.usages {
		isSilent = isSilent && reply.err != nil
	}
	return task.Peer == "" || in.cluster.Online(task.Peer) && !isSilent
}

// checkSoon has the next round run some checks, and starts that round. Its checks have more time than those of a move.
func (c *Checker) checkSoon(tasks []readiness.Task) {
	for _, task := range tasks {
		c.results.with(checkID{Key: task.Key}, func(e *entry) { e.inconclusive = true })
	}
	requestRound(c.requests[standbyChecks], cibChanged)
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
	mayConvert := slices.ContainsFunc(m.Starts[node], cluster.OwnsData)
	all := []readiness.Blocker{{Weight: readiness.Unknown, Text: node + " was not checked: " + why, OneWay: mayConvert}}
	concerns := cluster.Concerns(m, node)
	for _, p := range c.cfg.Announced() {
		key, ours := readiness.KeyOf(p)
		if ours && p.SeenBy == node && slices.ContainsFunc(p.Nodes, func(peer string) bool { return concerns(key, peer) }) {
			all = append(all, readiness.Blocker{Weight: readiness.Harmful, Text: p.Brief()})
		}
	}
	return all
}
