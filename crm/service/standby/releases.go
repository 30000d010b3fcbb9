package standby

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/service/apiserver"
	"systole/crm/service/rpc"
	"systole/crm/service/standby/usage"
)

// This file keeps the last comparison of each server's programs, and reports it as the evidence for a planned move.

// ReleasesAdminPath is where [Checker.ReleasesHandler] is mounted.
const ReleasesAdminPath = MoveAdminPath + "/releases"

// releasesTimeout bounds a request for evidence, which compares nothing.
const releasesTimeout = 3 * time.Second

// comparison is the result of a [readiness.Versions] check, whether of a round or of a move.
type comparison struct {
	usage.Skew
	peer   string
	theirs []usage.Program
	at     time.Time
}

// releaseTable has what this node knows about the releases of its servers, by resource. Make it with newReleaseTable. It is
// safe for concurrent use.
type releaseTable struct {
	mu   sync.Mutex
	last map[string]comparison
	// started is when this node last started the server. A comparison that began earlier is obsolete.
	started map[string]time.Time
	// programs are those that the server was last seen to run, on any node.
	programs map[string][]usage.Program
}

func newReleaseTable() *releaseTable {
	return &releaseTable{last: map[string]comparison{}, started: map[string]time.Time{}, programs: map[string][]usage.Program{}}
}

// record stores a comparison, which was made for the cluster as it was at the time began.
func (t *releaseTable) record(resource string, c comparison, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.started[resource].After(began) {
		t.last[resource] = c
	}
}

func (t *releaseTable) get(resource string) comparison {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last[resource]
}

// takeForStart returns the last comparison, and forgets it: a later restart must not repeat a ban that was cleared.
func (t *releaseTable) takeForStart(resource string) comparison {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer delete(t.last, resource)
	t.started[resource] = time.Now()
	return t.last[resource]
}

// remember keeps the programs of a server if it runs. Otherwise it returns those that were kept before.
func (t *releaseTable) remember(resource string, now []usage.Program) (earlier []usage.Program) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.ContainsFunc(now, func(p usage.Program) bool { return p.IsProcess }) {
		return t.programs[resource]
	}
	t.programs[resource] = now
	return nil
}

// current returns the last comparison for a task, unless it was with another node, has expired, or was of other files.
func (t *releaseTable) current(task readiness.Task) (comparison, bool) {
	last := t.get(task.Resource)
	return last, last.peer == task.Peer && time.Since(last.at) < readiness.ExpiresAfter && !last.IsOutdated()
}

// Releases asks the daemon what the targets of a move have found out about their releases. Call it after [Blockers].
func Releases(ctx context.Context, c *api.Client, m readiness.Move) (all []readiness.Release, err error) {
	ctx, cancel := context.WithTimeout(ctx, releasesTimeout+time.Second)
	defer cancel()
	err = c.Do(ctx, http.MethodPost, ReleasesAdminPath, m, &all)
	return all, err
}

// ReleasesHandler serves the requests of [Releases]. A node that does not answer has no evidence.
func (c *Checker) ReleasesHandler() http.Handler {
	return rpc.Endpoint(api.MaxBody, func(ctx context.Context, m readiness.Move) (all []readiness.Release, _ error) {
		ctx, cancel := context.WithTimeout(ctx, releasesTimeout)
		defer cancel()
		targets := slices.DeleteFunc(slices.Clone(c.cfg.Workers()), func(node string) bool { return len(m.Starts[node]) == 0 })
		for _, reply := range releasesRoute.Local(c.cfg.Node, c.localReleases).AskAll(ctx, c.cfg.Peers, targets, m) {
			for _, r := range reply.Answer {
				r.Why = apiserver.Redact(ctx, r.Why)
				all = append(all, r)
			}
		}
		return all, nil
	})
}

func (c *Checker) localReleases(_ context.Context, m readiness.Move) (all []readiness.Release, _ error) {
	in := c.newInspector()
	for _, task := range slices.Concat(in.tasks, in.cluster.SwitchTasks(m, in.Node)) {
		if task.Check != readiness.Versions || !slices.Contains(m.Starts[in.Node], task.Resource) {
			continue
		}
		r := readiness.Release{Resource: task.Resource, Node: in.Node, Why: in.Node + " could not be checked in time"}
		if last, isCurrent := c.releases.current(task); isCurrent {
			r.Relation, r.Why = last.Relation, last.Why
		}
		all = append(all, r)
	}
	return all, nil
}
