package standby

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/control/fencing"
	"systole/crm/readiness"
	"systole/resources"
)

// This file keeps checks from running at the same time as real operations. For example, "nginx -t" binds the server's
// ports, so a start could fail, and a probe could take it for the server.

const (
	// quietPeriod is how long the node must be idle before a check. It bridges the gap between the operations of a transition.
	quietPeriod = time.Second
	// slowAfter is when an operation stops blocking the checks of other agents. A server has bound its ports by then.
	slowAfter = 3 * time.Second
	// A real operation cancels a running validation of the same agent, and waits for it to end. That takes a millisecond, unless
	// the agent ignores SIGTERM. A start then goes ahead after startDelay. A probe waits for probeDelay, until the SIGKILL, because
	// mistaking the validation for the server would restart the service.
	startDelay = 100 * time.Millisecond
	probeDelay = 3 * time.Second
)

// Lookup finds an agent, as executor.Config has it.
type Lookup = func(resources.AgentID) (resources.Agent, error)

// Gate keeps validations out of the way of real operations. It admits one validation at a time, and only while the node runs
// nothing but recurring monitors and slow operations of other agents. Run all real operations through [Gate.Agents] and
// [Gate.Fencer], and give the same Gate to the [Checker]. The zero value is ready, and it is safe for concurrent use.
type Gate struct {
	// OnMountChange is called before a file system is mounted or unmounted, and again afterwards. It may be nil.
	OnMountChange func()

	mu          sync.Mutex
	operations  []*operation // in progress
	lastEnded   time.Time    // of an operation
	current     *validation
	beforeStart func(ctx context.Context, resource string) // nil until there is a Checker
	switched    []fencing.Call                             // those that have switched a machine, until a round has saved them
}

// operation is a real operation in progress. Its agent is anyAgent if it is a fencing.
type operation struct {
	agent resources.AgentID
	began time.Time
}

// anyAgent conflicts with every agent. noAgent conflicts with none, and is for a check that only reads.
var anyAgent, noAgent = resources.AgentID{}, resources.AgentID{Type: "none"}

// blocks reports whether a validation must wait for the operation. A slow operation blocks only its own agent.
func (o *operation) blocks(v *validation) bool {
	related := o.agent == v.agent || o.agent == anyAgent || v.agent == anyAgent
	return related || time.Since(o.began) < slowAfter
}

type validation struct {
	agent  resources.AgentID
	cancel context.CancelFunc
	ended  chan struct{}
}

// Agents wraps a lookup, so that the operations of the agents that it returns take precedence over checks.
func (g *Gate) Agents(lookup Lookup) Lookup {
	return func(id resources.AgentID) (resources.Agent, error) {
		a, err := lookup(id)
		if err != nil {
			return nil, err
		}
		if w, watches := a.(resources.Watcher); watches {
			return gatedWatcher{gated{a, g}, w}, nil
		}
		return gated{a, g}, nil
	}
}

type gated struct {
	resources.Agent
	gate *Gate
}

type gatedWatcher struct {
	gated
	resources.Watcher
}

// Execute cancels the validation in progress, unless the operation is a recurring monitor, and runs the operation.
func (a gated) Execute(ctx context.Context, op resources.Op) resources.Result {
	if op.Interval == 0 {
		v, end := a.gate.beginOperation(op.Agent)
		if v != nil {
			v.yieldTo(ctx, op)
		}
		defer end()
	}
	isStartOrStop := op.Action == resources.ActionStart || op.Action == resources.ActionStop
	if isStartOrStop && readiness.Mounts(op.Agent) && a.gate.OnMountChange != nil {
		a.gate.OnMountChange()
		defer a.gate.OnMountChange()
	}
	if op.Action == resources.ActionStart {
		a.gate.announceStart(ctx, op.Resource)
	}
	return a.Agent.Execute(ctx, op)
}

// onStart has f called before each start of a resource.
func (g *Gate) onStart(f func(ctx context.Context, resource string)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.beforeStart = f
}

func (g *Gate) announceStart(ctx context.Context, resource string) {
	g.mu.Lock()
	f := g.beforeStart
	g.mu.Unlock()
	if f != nil {
		f(ctx, resource)
	}
}

func (g *Gate) beginOperation(agent resources.AgentID) (running *validation, end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	o := &operation{agent, time.Now()}
	g.operations = append(g.operations, o)
	return g.current, func() { g.endOperation(o) }
}

func (g *Gate) endOperation(ended *operation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.operations = slices.DeleteFunc(g.operations, func(o *operation) bool { return o == ended })
	g.lastEnded = time.Now()
}

// yieldTo cancels the validation, and waits briefly for its end if op uses the same agent.
func (v *validation) yieldTo(ctx context.Context, op resources.Op) {
	v.cancel()
	if op.Agent != v.agent {
		return
	}
	timeout := startDelay
	if op.IsProbe() {
		timeout = probeDelay
	}
	select {
	case <-v.ended:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}

// whenQuiet calls validate as soon as the node is idle. It returns false if ctx has ended, or an operation has cancelled it.
func (g *Gate) whenQuiet(ctx context.Context, agent resources.AgentID, validate func(context.Context)) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	v := &validation{agent: agent, cancel: cancel, ended: make(chan struct{})}
	if !wake.Until(ctx, quietPeriod/4, func() bool { return g.admit(v) }) {
		return false
	}
	release := sync.OnceFunc(g.release)
	defer release()
	stopTimedRelease := context.AfterFunc(ctx, func() { time.AfterFunc(probeDelay, release) }) // in case validate hangs
	defer stopTimedRelease()
	validate(ctx)
	return ctx.Err() == nil
}

// turnTimeout is how long a check that is no validation waits for its turn.
const turnTimeout = 10 * time.Second

// whenQuietWithTimeout is whenQuiet, but waits at most turnTimeout for its turn. The check itself has no limit.
func (g *Gate) whenQuietWithTimeout(ctx context.Context, agent resources.AgentID, check func(context.Context)) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(turnTimeout, cancel)
	defer timeout.Stop()
	return g.whenQuiet(ctx, agent, func(ctx context.Context) {
		timeout.Stop()
		check(ctx)
	})
}

func (g *Gate) admit(v *validation) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	keptOut := slices.ContainsFunc(g.operations, func(o *operation) bool { return o.blocks(v) })
	quiet := g.current == nil && !keptOut && time.Since(g.lastEnded) >= quietPeriod
	if quiet {
		g.current = v
	}
	return quiet
}

func (g *Gate) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.current.ended)
	g.current = nil
}
