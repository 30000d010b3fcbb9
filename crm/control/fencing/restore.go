package fencing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/wake"
	"systole/resources"
)

// This file switches fenced machines on again, and reports those that stay off.

const (
	// restorePause is the time between two tries: some BMCs refuse "on" just after "off".
	restorePause = 5 * time.Second
	// recordedWithin is how long the CIB may still show a fenced node as online.
	recordedWithin = 30 * time.Second
)

// restorer runs each "on" in the background. A fencing that needs the device interrupts it, and it begins again afterwards.
type restorer struct {
	agent func(context.Context, Call) resources.Result
	queue *wake.Queue[*restoration]

	mu           sync.Mutex
	pending      []*restoration // the "on" calls that have not finished
	activeFences []*Call        // the fencings that are using a device now
	changed      wake.Bell
	leftOff      map[string]powerOnFailure // by node
}

// restoration is one "on" that ends a reboot.
type restoration struct {
	Call
	interrupt context.CancelFunc // nil unless its agent is running
}

// powerOnFailure says why a machine is still off.
type powerOnFailure struct {
	at                    time.Time
	device, cause, remedy string
}

func newRestorer(agent func(context.Context, Call) resources.Result) *restorer {
	return &restorer{agent: agent, queue: wake.NewQueue[*restoration](), leftOff: map[string]powerOnFailure{}}
}

// Run switches machines on until ctx is done.
func (r *restorer) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for batch := range r.queue.Batches(ctx) {
		for _, job := range batch {
			jobs.Go(func() { r.carryOut(ctx, job) })
		}
	}
}

func (r *restorer) change(edit func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	edit()
	r.changed.Ring()
}

// restore queues an "on". It never waits.
func (r *restorer) restore(on Call) {
	job := &restoration{Call: on}
	r.forget(on)
	r.change(func() { r.pending = append(r.pending, job) })
	r.queue.Post(job)
}

// forget drops the pending "on" of an earlier reboot by the same device, and any record that the target has stayed off.
func (r *restorer) forget(c Call) {
	r.change(func() {
		r.pending = slices.DeleteFunc(r.pending, c.sameOutlet)
		delete(r.leftOff, c.Target)
	})
}

func (c Call) sameOutlet(job *restoration) bool {
	return job.Device.ID == c.Device.ID && job.Target == c.Target
}

// excludes reports whether a restoration must wait for the call: both use one outlet, or a device that takes one call at a time.
func (c Call) excludes(job *restoration) bool {
	return c.sameOutlet(job) || job.Device.ID == c.Device.ID && c.Device.Limit() == 1
}

// reserveDevice interrupts the restorations that conflict with a fencing, and blocks them until release is called.
func (r *restorer) reserveDevice(c Call) (release func()) {
	r.change(func() {
		r.activeFences = append(r.activeFences, &c)
		for _, job := range r.pending {
			if job.interrupt != nil && c.excludes(job) {
				job.interrupt()
			}
		}
	})
	return func() { r.change(func() { r.activeFences = without(r.activeFences, &c) }) }
}

func without[T comparable](all []T, one T) []T {
	return slices.DeleteFunc(all, func(other T) bool { return other == one })
}

// carryOut runs one "on", with retries. A try that a fencing has interrupted does not count.
func (r *restorer) carryOut(ctx context.Context, job *restoration) {
	defer r.change(func() { r.pending = without(r.pending, job) })
	for tries := job.Device.Tries("on"); tries > 0; {
		turn, wanted := r.awaitTurn(ctx, job)
		if !wanted {
			return
		}
		res := r.agent(turn, job.Call)
		interrupted := turn.Err() != nil
		r.change(func() {
			job.interrupt()
			job.interrupt = nil
		})
		if ok(res) || !job.Device.switchesPower() {
			r.change(func() {
				if r.leftOff[job.Target].device == job.Device.ID {
					delete(r.leftOff, job.Target)
				}
			})
			return
		}
		if !interrupted {
			tries--
			r.noteFailure(job.Call, res)
			wake.Sleep(ctx, restorePause)
		}
	}
}

// awaitTurn waits until no conflicting call uses the device. wanted is false if the job was dropped meanwhile.
func (r *restorer) awaitTurn(ctx context.Context, job *restoration) (turn context.Context, wanted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for ctx.Err() == nil && slices.Contains(r.pending, job) {
		fences := slices.ContainsFunc(r.activeFences, func(c *Call) bool { return c.excludes(job) })
		restores := slices.ContainsFunc(r.pending, func(other *restoration) bool { return other.interrupt != nil && other.excludes(job) })
		if !fences && !restores {
			turn, job.interrupt = context.WithCancel(ctx)
			return turn, true
		}
		changed := r.changed.Wait()
		r.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		r.mu.Lock()
	}
	return nil, false
}

func (r *restorer) noteFailure(on Call, res resources.Result) {
	cause := fmt.Sprintf("The device %s could not power it on: %s.", on.Device.ID, strings.TrimSuffix(res.Reason, "."))
	r.change(func() {
		r.leftOff[on.Target] = powerOnFailure{time.Now(), on.Device.ID, cause, "Repair the machine, and power it on."}
	})
}

// leaveOff notes that a virtual machine was not started, unless an earlier reboot is about to start it.
func (r *restorer) leaveOff(c Call, cause string) {
	const remedy = "If it is hibernated, discard its saved state; if it runs on another host, power it off there. Then start it."
	r.change(func() {
		if !slices.ContainsFunc(r.pending, c.sameOutlet) {
			r.leftOff[c.Target] = powerOnFailure{time.Now(), c.Device.ID, cause, remedy}
		}
	})
}

// Problems lists the machines that have stayed off. It must be called regularly, because it also forgets those that are back.
func (r *restorer) Problems(seenBy string, offline func(node string) bool) (all []problem.Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(r.leftOff)) {
		switch s := r.leftOff[node]; {
		case offline(node):
			all = append(all, problem.Problem{Kind: problem.Machine, Subject: "power of " + node, SeenBy: seenBy, Nodes: []string{node},
				Severity: problem.Warning, Handling: problem.NeedsPerson,
				Summary: "Node " + node + " has stayed off since it was fenced", Cause: s.cause, Remedy: s.remedy})
		case time.Since(s.at) > recordedWithin:
			delete(r.leftOff, node)
		}
	}
	return all
}
