package vipclaim

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"systole/crm/api/problem"
	"systole/resources"
)

// This file runs the claim command of one address, for as long as this node holds the address. The command asks the hosting
// provider to route the address to this node. It may run only while the node has its lease, the permission to run resources.

const (
	// leaseCheckInterval bounds how long a command keeps running after the lease has expired.
	leaseCheckInterval = 100 * time.Millisecond
	// alertDelay lets one refusal, and the retry that succeeds, pass without an alert.
	alertDelay = 2 * time.Second
	// maxQuoteLength is how much of a command's last line a problem repeats.
	maxQuoteLength = 200
)

// heldAddress is a virtual IP on this node. Only its goroutine, run, uses schedule and failingSince.
type heldAddress struct {
	cfg Config
	op  resources.Op // the start or monitor that found the address here

	cancel     context.CancelFunc
	ended      chan struct{}                   // closed when run has returned
	reunited   chan struct{}                   // signals that a lost node is back, and may have moved the route meanwhile
	unanswered atomic.Bool                     // other nodes get no answer from the address
	problem    atomic.Pointer[problem.Problem] // nil unless the last command has failed

	schedule     schedule
	failingSince time.Time
}

func startClaiming(ctx context.Context, cfg Config, op resources.Op) *heldAddress {
	h := &heldAddress{cfg: cfg, op: op, ended: make(chan struct{}), reunited: make(chan struct{}, 1)}
	ctx, h.cancel = context.WithCancel(ctx)
	h.schedule.bringForward(time.Now())
	go h.run(ctx)
	return h
}

// end stops claiming, and waits until the command has exited.
func (h *heldAddress) end() {
	h.cancel()
	<-h.ended
}

// run calls the command whenever the schedule is due, until the address is released.
func (h *heldAddress) run(ctx context.Context) {
	defer close(h.ended)
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		apart := h.cfg.Node.PeerMayHoldAddresses() // the other node of a two-node cluster is unreachable
		h.schedule.followSplit(apart, time.Now())
		h.schedule.followAnswers(h.unanswered.Load() && !apart, time.Now()) // followSplit alone paces the calls while the nodes are apart
		if h.schedule.isDue(time.Now()) && h.mayCall() {
			h.call(ctx)
			tick.Reset(pollInterval) // the next pause counts from the end of the call
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-h.reunited:
			h.schedule.reunite(time.Now())
		}
	}
}

func (h *heldAddress) mayCall() bool {
	return h.cfg.Node.Remaining() > 0 && h.cfg.Node.Manages(h.op.Instance)
}

// call runs the command once. It kills the command if the lease expires, or if the next call is overdue.
func (h *heldAddress) call(ctx context.Context) {
	ctx, kill := context.WithCancel(ctx)
	defer kill()
	began := time.Now()
	h.schedule.begin()
	result := make(chan resources.Result, 1)
	go func() { result <- h.cfg.RunCommand(ctx, h.op) }()
	tick := time.NewTicker(leaseCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-h.reunited:
			h.schedule.reunite(time.Now())
		case <-tick.C:
			if h.cfg.Node.Remaining() <= 0 || h.schedule.isOverdue(time.Now()) {
				kill()
			}
		case res := <-result:
			switch {
			case !res.Failed(resources.Op{}):
				h.succeeded(began)
			case ctx.Err() != nil: // the command was killed, which does not count as a failure
				h.schedule.interrupt(time.Now())
			default:
				h.failed(began, res)
			}
			return
		}
	}
}

func (h *heldAddress) succeeded(began time.Time) {
	h.schedule.succeed(time.Now())
	h.problem.Store(nil)
	h.cfg.Log.Info("address claimed", "rsc", h.op.Instance, "took", time.Since(began).Round(time.Millisecond))
}

// failed schedules a retry, and publishes the failure as a problem.
func (h *heldAddress) failed(began time.Time, res resources.Result) {
	if h.schedule.failures == 0 {
		h.failingSince = began
	}
	h.schedule.fail(time.Now())
	p := unclaimedProblem(h.op, h.cfg.Name, reasonOf(res))
	if time.Since(h.failingSince) >= alertDelay {
		p.Handling = problem.Retrying
	}
	if last := h.problem.Swap(&p); last == nil || last.Cause != p.Cause {
		h.cfg.Log.Warn("the claim command has failed, and will be repeated",
			"rsc", h.op.Instance, "reason", reasonOf(res))
	}
}

func unclaimedProblem(op resources.Op, node, reason string) problem.Problem {
	resource := op.Instance
	address := cmp.Or(op.Params["ip"], resource)
	return problem.Problem{
		Kind: problem.Unclaimed, Subject: resource, SeenBy: node,
		Severity: problem.Critical, Handling: problem.Recovering,
		Summary: fmt.Sprintf("Clients may not reach %s: its claim command fails on %s", address, node),
		Cause:   fmt.Sprintf("The provider may still route the address to another machine: %s.", reason),
		Remedy:  "Check the provider's status, and the command's token.",
		Nodes:   []string{node}, Resources: []string{resource},
	}
}

// reasonOf adds the last line of the command's output to the reason of a failure.
func reasonOf(res resources.Result) string {
	output := strings.TrimSpace(res.Output)
	line := strings.Join(strings.Fields(output[strings.LastIndexByte(output, '\n')+1:]), " ")
	return strings.TrimRight(fmt.Sprintf("%s: %.*s", res.Reason, maxQuoteLength, line), ":. ")
}
