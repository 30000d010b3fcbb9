package controller

import (
	"strconv"
	"strings"
	"time"
)

// This file limits how many actions each node gets at the same time, so that busy nodes still send heartbeats in time.

// Load is how busy a node's processors were lately.
type Load struct {
	Busy       int `json:"busy_percent"`
	Processors int `json:"processors"` // 0: nothing is known
}

// These constants limit how much a node gets to do at once. A node that is too busy sends its beats late,
// loses its lease and must stop what it runs.
const (
	// maxJobs is twice what a node's executor runs at once (executor.DefaultParallel), so
	// that the next operation is there already when one ends.
	maxJobs = 32
	// busyJobs is the limit for each processor of a node whose load is above load-threshold. It is above
	// 1 because agents mostly wait for disks and other processes.
	busyJobs = 8
	// busyOrders is how many orders a busy DC has under way for each of its processors, for all nodes together.
	// An order costs the DC two commits, a comparison of the CIB and a message.
	busyOrders = 16
	// busyBatch is the least that a node gets from a busy DC: several orders sent together cost the
	// DC and the other nodes little more than one.
	busyBatch = 16
	// extraJobInterval is how long a busy node waits for one more job although none has ended. Its operations may only
	// be waiting; its answer to the new order reports its current load.
	extraJobInterval = time.Second
)

// limitJobs sets for every node how many actions it may have under way, from its own load and the DC's.
func (c *Controller) limitJobs(r *run) {
	if r.graph.BatchLimit < 0 {
		return
	}
	o := c.options()
	threshold := percent(o.Text("load-threshold"))
	configured, _ := strconv.Atoi(o.Text("node-action-limit"))
	share := maxJobs
	if m := c.nodes[c.node]; m != nil && m.load.Busy > threshold {
		share = max(busyBatch, busyOrders*m.load.Processors/max(1, r.Working()))
	}
	for name, m := range c.nodes {
		jobs := min(maxJobs, share)
		if m.load.Busy > threshold {
			jobs = min(jobs, busyJobs*m.load.Processors)
		}
		jobs = max(1, jobs) + int(c.now.Sub(m.loadAt)/extraJobInterval)
		if configured > 0 {
			jobs = min(jobs, configured)
		}
		r.Bound(name, min(jobs, maxJobs))
	}
}

// nextJobAt is when a node that has reached its limit may get another job; zero when no node has.
func (c *Controller) nextJobAt(r *run) (at time.Time) {
	for name, m := range c.nodes {
		if !r.Held(name) || m.loadAt.IsZero() {
			continue // it gets another job only when one ends
		}
		at = earliest(at, m.loadAt.Add((c.now.Sub(m.loadAt)/extraJobInterval+1)*extraJobInterval))
	}
	return at
}

// percent parses load-threshold. An invalid value gives the default.
func percent(text string) int {
	n, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(text), "%"))
	if err != nil || n <= 0 {
		return 80
	}
	return n
}
