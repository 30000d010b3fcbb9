package node

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/cib"
	"systole/crm/transition"
	"systole/crm/wake"
	"systole/resources"
)

// This file reads from an agent's metadata which parameters can be changed without a restart of the resource.

// paramRules says what a change of an agent's parameters needs.
type paramRules struct {
	// reload is the action that takes over changed parameters without a restart; "" if the agent has none.
	reload resources.Action
	// restart are the parameters whose change always needs a restart.
	restart []string
	// private are the parameters that reports must hide.
	private []string
}

// secretNames are the parameters that count as private if an agent's metadata does not mark any.
var secretNames = []string{"password", "passwd", "user"}

// newParamRules reads the rules of Pacemaker Explained, "Reloading an agent after a definition change":
// an agent of OCF 1.1 with reload-agent says which parameters are reloadable; an older one
// with reload may take up every change of one that is not unique.
func newParamRules(m *resources.Metadata) paramRules {
	modern := slices.Compare(strings.Split(m.API, "."), []string{"1", "1"}) >= 0
	var out paramRules
	switch {
	case modern && m.Offers(string(resources.ActionReloadAgent)):
		out.reload = resources.ActionReloadAgent
	case !modern && m.Offers(string(resources.ActionReload)):
		out.reload = resources.ActionReload
	}
	declared := slices.ContainsFunc(m.Parameters, func(p resources.Parameter) bool { return p.Private })
	for _, p := range m.Parameters {
		if modern && !p.Reloadable || !modern && p.Unique {
			out.restart = append(out.restart, p.Name)
		}
		if p.Private || !declared && slices.Contains(secretNames, p.Name) {
			out.private = append(out.private, p.Name)
		}
	}
	return out
}

// paramCache keeps what was read, for each agent once in a run of the daemon. Agents are asked
// beside the first operation they are ordered to do, so that results need not wait for it.
type paramCache struct {
	lookup func(resources.AgentID) (resources.Agent, error)
	log    *slog.Logger

	mu    sync.Mutex // guards known
	known map[resources.AgentID]*reading
	asked *wake.Queue[*reading]
}

// reading is one agent's; nothing of it changes once done is closed.
type reading struct {
	agent      resources.AgentID
	paramRules paramRules
	failed     bool // it could not be read
	done       chan struct{}
}

func newParamCache(lookup func(resources.AgentID) (resources.Agent, error), log *slog.Logger) *paramCache {
	return &paramCache{lookup: lookup, log: log, known: map[resources.AgentID]*reading{}, asked: wake.NewQueue[*reading]()}
}

// ask has the agent's metadata read, unless it was, or is being read. With again, an
// agent that could not tell is asked once more.
func (m *paramCache) ask(id resources.AgentID, again bool) *reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.known[id]
	if r == nil || again && r.hasFailed() {
		r = &reading{agent: id, done: make(chan struct{})}
		m.known[id] = r
		m.asked.Post(r)
	}
	return r
}

func (r *reading) hasFailed() bool {
	select {
	case <-r.done:
		return r.failed
	default:
		return false
	}
}

// of is an agent's rules. Metadata that cannot be read, or not before ctx is done, says
// nothing: then every change is a restart.
func (m *paramCache) of(ctx context.Context, id resources.AgentID) paramRules {
	r := m.ask(id, false)
	select {
	case <-r.done:
		return r.paramRules
	case <-ctx.Done():
		return paramRules{}
	}
}

// metadataTimeout bounds one question for metadata; scripts answer within a fraction of it.
const metadataTimeout = 5 * time.Second

// run asks the agents, each in a goroutine of its own: one that hangs holds up no other.
func (m *paramCache) run(ctx context.Context) {
	var wait sync.WaitGroup
	defer wait.Wait()
	for batch := range m.asked.Batches(ctx) {
		for _, r := range batch {
			wait.Go(func() { m.read(ctx, r) })
		}
	}
}

func (m *paramCache) read(ctx context.Context, r *reading) {
	defer close(r.done)
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	meta, err := m.metadata(ctx, r.agent)
	if err != nil {
		m.log.Debug("agent metadata not read: its parameters cannot be reloaded", "agent", r.agent.String(), "err", err)
		r.failed = true
		return
	}
	r.paramRules = newParamRules(meta)
}

func (m *paramCache) metadata(ctx context.Context, id resources.AgentID) (*resources.Metadata, error) {
	a, err := m.lookup(id)
	if err != nil {
		return nil, err
	}
	doc, err := a.MetaData(ctx)
	if err != nil {
		return nil, err
	}
	return resources.ParseMetadata(doc)
}

// digests are the attributes of an lrm_rsc_op by which the scheduler finds out what a change of
// parameters calls for: op-digest of all; where the agent can reload, the list of those that
// need a restart and their digest; where some are private, their list and the digest of the others.
func digests(op resources.Op, m paramRules) map[string]string {
	out := map[string]string{"op-digest": digest(op)}
	if m.reload != "" && op.Interval == 0 {
		out["op-force-restart"] = list(m.restart)
		out["op-restart-digest"] = digest(only(op, func(name string) bool { return slices.Contains(m.restart, name) }))
	}
	if len(m.private) > 0 {
		out["op-secure-params"] = list(m.private)
		out["op-secure-digest"] = digest(only(op, func(name string) bool { return !slices.Contains(m.private, name) }))
	}
	return out
}

// list is names as the field writes them: a space before and after each.
func list(names []string) string {
	return " " + strings.Join(append(slices.Clone(names), ""), " ")
}

// only is the operation with those of its parameters.
func only(op resources.Op, keep func(name string) bool) resources.Op {
	op.Params = maps.Clone(op.Params)
	maps.DeleteFunc(op.Params, func(name, _ string) bool { return !keep(name) })
	return op
}

// digest returns the op-digest. The scheduler uses it to notice changed parameters.
func digest(op resources.Op) string {
	var attrs []cib.Attr
	for k, v := range op.Params {
		attrs = append(attrs, cib.Attr{Name: k, Value: v})
	}
	for k, v := range op.Meta {
		attrs = append(attrs, cib.Attr{Name: "CRM_meta_" + k, Value: v})
	}
	return transition.Digest(attrs, op.Interval > 0)
}
