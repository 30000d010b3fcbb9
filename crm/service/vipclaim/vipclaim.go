// Package vipclaim runs the claim command of a virtual IP, which makes a hosting provider route the address to this node.
// After a network split, it also reruns the notification scripts of ocf:systole:notify. cmd/systoled runs it on every node.
//
// It must never run a command for an address that this node does not hold, and it never starts or stops a resource.
// See DESIGN.md.
package vipclaim

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"systole/agents/script"
	"systole/agents/vip"
	"systole/crm/api/problem"
	"systole/crm/consensus/wake"
	"systole/crm/control/risk"
	"systole/resources"
	"systole/resources/executor"
)

// pollInterval is the pause between two checks of the cluster's state.
const pollInterval = 500 * time.Millisecond

// Lookup finds a resource agent by its ID. It has the type of executor.Config.Lookup.
type Lookup = func(resources.AgentID) (resources.Agent, error)

// Node is what the Claimer needs from the running node.
type Node interface {
	resources.Lease
	Manages(instance string) bool // false in maintenance, and for an unmanaged resource
	Active() []*executor.Active
	Remind(ctx context.Context, instance string) (resources.Result, error) // runs the programs of a promoted instance again
	// OpenProblems returns the open problems.
	OpenProblems() []problem.Problem
	View() View
	// PeerMayHoldAddresses reports whether this node is cut off from its peer in a two-node cluster, so that both may hold an address.
	PeerMayHoldAddresses() bool
}

// Config is what a [Claimer] needs.
type Config struct {
	Name string
	Node Node
	// RunCommand runs the claim command of an address once. Its result must not contain secrets.
	RunCommand func(context.Context, resources.Op) resources.Result
	Log        *slog.Logger
}

// Claimer runs the claim commands for this node's addresses. The executor must get its agents from [Claimer.Agents]. Call
// [Claimer.Run] once. A Claimer is safe for concurrent use.
type Claimer struct {
	cfg Config

	mu        sync.Mutex              // guards addresses
	addresses map[string]*heldAddress // by instance; nil once Run has ended
}

// New makes a Claimer. It does not use the Node yet.
func New(cfg Config) *Claimer { return &Claimer{cfg: cfg, addresses: map[string]*heldAddress{}} }

// Run requests new claims when a lost node returns or an address gets no answer. When ctx is done, it kills the commands.
func (c *Claimer) Run(ctx context.Context) {
	defer c.close()
	var reminders sync.WaitGroup
	defer reminders.Wait()
	var detector changeDetector
	for wake.Next(ctx, pollInterval) {
		held, masters := c.held(), c.masters()
		if len(held) == 0 && len(masters) == 0 {
			detector = changeDetector{}
			continue
		}
		observed := detector.observe(c.cfg.Node.View())
		if observed == split {
			reminders.Go(func() { c.remind(ctx) })
		}
		for _, h := range held {
			if observed >= reunion {
				wake.Nudge(h.reunited)
			}
			h.unanswered.Store(c.isUnanswered(h.op.Instance))
		}
	}
}

// Problems returns a problem for each address whose last claim command has failed.
func (c *Claimer) Problems() (all []problem.Problem) {
	for _, h := range c.held() {
		if p := h.problem.Load(); p != nil {
			all = append(all, *p)
		}
	}
	slices.SortFunc(all, problem.Compare)
	return all
}

// Agents wraps the agents of virtual IPs, so that their results show which addresses this node holds.
func (c *Claimer) Agents(lookup Lookup) Lookup {
	return func(id resources.AgentID) (resources.Agent, error) {
		a, err := lookup(id)
		if err != nil || risk.Of(id) != risk.Address {
			return a, err
		}
		if w, watches := a.(resources.Watcher); watches {
			return trackedWatcher{trackedAgent{a, c}, w}, nil
		}
		return trackedAgent{a, c}, nil
	}
}

type trackedAgent struct {
	resources.Agent
	claimer *Claimer
}

type trackedWatcher struct {
	trackedAgent
	resources.Watcher
}

// Execute runs the operation. A start or stop first kills the claim command; a successful start or monitor begins claiming.
func (a trackedAgent) Execute(ctx context.Context, op resources.Op) resources.Result {
	op.Instance = cmp.Or(op.Instance, op.Resource)
	if op.Action == resources.ActionStop || op.Action == resources.ActionStart {
		a.claimer.release(op.Instance)
	}
	res := a.Agent.Execute(ctx, op)
	isHere := res.Status == resources.StatusDone && res.Code.Plain() == resources.OK
	switch {
	case op.Action != resources.ActionStart && op.Action != resources.ActionMonitor: // other actions say nothing about where the address is
	case !isHere:
		a.claimer.release(op.Instance)
	case op.Params[vip.ClaimParam] != "":
		a.claimer.hold(ctx, op)
	}
	return res
}

// hold starts claiming an address, unless that has begun already. The commands inherit from ctx the tag that marks the
// resource's processes, so that a restarted daemon can find a command that this daemon has left running.
func (c *Claimer) hold(ctx context.Context, op resources.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.addresses != nil && c.addresses[op.Instance] == nil {
		c.addresses[op.Instance] = startClaiming(context.WithoutCancel(ctx), c.cfg, op)
	}
}

// release stops claiming an address, and waits until its command has exited.
func (c *Claimer) release(instance string) {
	c.mu.Lock()
	h := c.addresses[instance]
	delete(c.addresses, instance)
	c.mu.Unlock()
	if h != nil {
		h.end()
	}
}

func (c *Claimer) close() {
	c.mu.Lock()
	all := c.addresses
	c.addresses = nil
	c.mu.Unlock()
	for _, h := range all {
		h.end()
	}
}

func (c *Claimer) held() []*heldAddress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.addresses))
}

func (c *Claimer) isUnanswered(instance string) bool {
	return slices.ContainsFunc(c.cfg.Node.OpenProblems(), func(p problem.Problem) bool {
		return p.Kind == problem.Unanswered && p.Subject == instance && slices.Contains(p.Nodes, c.cfg.Name)
	})
}

// masters returns the promoted instances of ocf:systole:notify.
func (c *Claimer) masters() (instances []string) {
	notifier := resources.AgentID{Class: resources.ClassOCF, Provider: "systole", Type: script.NotifyMetadata.Name}
	for _, a := range c.cfg.Node.Active() {
		if a.Op.Agent == notifier && a.Role == executor.RolePromoted {
			instances = append(instances, a.ID)
		}
	}
	return instances
}

// remind reruns the scripts of the notify instances that are still promoted after a split. It first waits for the node's lease.
func (c *Claimer) remind(ctx context.Context) {
	leased := func() bool { return c.cfg.Node.Remaining() > 0 }
	if !wake.Sleep(ctx, settleDelay) || !wake.Until(ctx, pollInterval, leased) {
		return
	}
	for _, instance := range c.masters() {
		if !c.cfg.Node.Manages(instance) {
			continue
		}
		if _, err := c.cfg.Node.Remind(ctx, instance); err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("the master's programs were not repeated after a split", "rsc", instance, "err", err)
		}
	}
}
