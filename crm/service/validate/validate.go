// Package validate asks resource agents to validate parameters before they are committed to the cluster. Parameters that the
// agent rejects would fail on every node, and a stop that fails gets the node fenced.
//
// It runs the agent's validate-all action on this node or, if the agent or something that it needs is missing here, on other
// nodes. Nothing is started or changed. [Server] runs in the daemon and has no state.
package validate

import (
	"context"
	"sync"
	"time"

	"systole/resources"
)

// Question is one resource with the parameters it is to get.
type Question struct {
	Resource string
	Agent    resources.AgentID
	Params   map[string]string
	Meta     map[string]string // as resources.Op has it
}

// Verdict is the result of a validation. Among the verdicts of several nodes, the greatest counts.
type Verdict int

// The verdicts.
const (
	Unasked      Verdict = iota // no node with the agent answered
	Inconclusive                // the agent lacks something, which may be there later or on another node
	Refused                     // it cannot run with these parameters
	Fine                        // the parameters are accepted
)

// Answer is the result for one Question.
type Answer struct {
	Resource string
	Verdict  Verdict
	Node     string // that answered
	Reason   string // one line; "" when it is fine
}

const (
	// parallel bounds the agents that are asked at a time: each may be a few processes.
	parallel = 4
	// totalTimeout bounds all validations of one commit, and peerTimeout the part of them on other nodes.
	totalTimeout = 4 * time.Second
	peerTimeout  = 2 * time.Second
)

// Local asks the agents of one node.
type Local struct {
	Node string
	// Lookup returns agents that get their secrets. Native reports whether an agent is built in. Built-in agents answer
	// "not configured" only for parameters that are wrong on every node.
	Lookup func(resources.AgentID) (resources.Agent, error)
	Native func(resources.AgentID) bool
}

// Ask validates the resources in parallel, and returns the answers in order. Those for which time runs out are Unasked.
func (l Local) Ask(ctx context.Context, qs []Question) []Answer {
	out := make([]Answer, len(qs))
	next := make(chan int)
	var wait sync.WaitGroup
	for range min(parallel, len(qs)) {
		wait.Go(func() {
			for i := range next {
				out[i] = l.askAgent(ctx, qs[i])
			}
		})
	}
	for i := range qs {
		next <- i
	}
	close(next)
	wait.Wait()
	return out
}

// askAgent runs validate-all for one resource, and maps the exit status to a verdict.
func (l Local) askAgent(ctx context.Context, q Question) Answer {
	a := Answer{Resource: q.Resource, Node: l.Node}
	if ctx.Err() != nil {
		a.Reason = "there was no time left to run the validation"
		return a
	}
	agent, err := l.Lookup(q.Agent)
	if err != nil {
		a.Reason = err.Error()
		return a
	}
	op := resources.Op{
		Resource: q.Resource, Instance: q.Resource, Agent: q.Agent, Action: resources.ActionValidateAll,
		Timeout: totalTimeout, Params: q.Params, Meta: q.Meta, Node: l.Node,
	}
	res := agent.Execute(ctx, op)
	a.Reason = res.Reason
	switch {
	case ctx.Err() != nil:
		a.Reason = "its agent did not answer in time"
	case res.Status == resources.StatusNoSecrets:
		a.Verdict = Inconclusive
	case res.Code == resources.OK || res.Code == resources.ErrUnimplemented:
		a.Verdict, a.Reason = Fine, ""
	case res.Code != resources.ErrConfigured && res.Code != resources.ErrArgs:
		a.Verdict = Inconclusive
	case l.Native(q.Agent) || !l.probeSucceeds(ctx, agent, op): // "not configured": from a script, that is final only if a probe fails too
		a.Verdict = Refused
	default:
		a.Verdict = Inconclusive
	}
	if a.Verdict != Fine && a.Reason == "" {
		a.Reason = "the agent gave no reason"
	}
	return a
}

// probeSucceeds reports whether a probe works with these parameters. Scripts also answer "not configured" while a file
// system is not mounted. That is harmless if the probe works, because the start comes after the mount.
func (l Local) probeSucceeds(ctx context.Context, agent resources.Agent, op resources.Op) bool {
	op.Action = resources.ActionMonitor
	switch agent.Execute(ctx, op).Code {
	case resources.OK, resources.NotRunning, resources.RunningPromoted, resources.Degraded, resources.DegradedPromoted:
		return true
	}
	return false
}
