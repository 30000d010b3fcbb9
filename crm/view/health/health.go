// Package health finds out what is wrong with a cluster. The daemon calls [Find] for the API, for events and for
// alerts, and the shell calls it for a CIB in a file. crm/view/verdict turns the problems into "OK" or not.
//
// It does no I/O. One fault is one problem: what does not run because of another problem is listed among that problem's resources.
// It never claims that a resource runs, or is stopped, on a node about which nothing is known. See crm/api/problem/DESIGN.md.
//
// A pair is a cluster with two voting machines. An auxiliary is a further node, which has no vote. The DC is the leader.
package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/activity"
	"systole/crm/control/catalog"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// Facts is the input of [Find]: what one node knows about the cluster. Only Status and Now are required.
type Facts struct {
	// Status is the CIB as the node shows it: without quorum, with the node's own resources as they really are.
	Status *status.Status
	Now    time.Time
	// Node is the name of the local node; empty if the CIB comes from a file.
	Node string
	// Pair is set if the node is a machine of a pair.
	Pair *pair.Report
	// Scope is what this machine of a pair may take over. It is set only while the machine works without its peer.
	Scope *pair.Scope
	// Auxiliaries are the nodes that voting-nodes=data has left without a vote; nil for a file.
	Auxiliaries []string
	// PairWithoutDC are the two machines of the pair, if the node is an auxiliary that has its lease but no DC.
	PairWithoutDC []string
	// Fencings has the failed attempts to fence nodes. Only the DC knows them.
	Fencings map[string]problem.Attempts
	// Silent are the voters that do not answer this node, if it has no quorum or no DC. On a machine of a pair that has lost
	// contact with its peer, Silent are the auxiliaries that do not answer.
	Silent []string
	// Answering are the lost nodes whose daemons still answer this node.
	Answering []string
	// Serving has the primitives that each auxiliary or the peer has reported as working, while the pair has no DC.
	Serving map[string][]string
	// Departed are the nodes that last left with a clean shutdown, which the CIB does not record.
	Departed []string
	// Starting reports that the daemon has only just started, and has not had quorum yet.
	Starting bool
	// RidingOut is true during the ride-out: the grace period after losing contact, in which the node keeps its databases running.
	RidingOut bool
	// Forecast describes which services would not fail over.
	Forecast forecast.Forecast
	// Past summarizes the event history. It is nil for a file, which has none.
	Past *Past
}

// Find returns the problems, the worst first. A node that is cut off (has no quorum, or has lost its peer) judges only its own
// resources, because its data about other nodes is old. The order matters: each step skips what earlier steps have reported.
func Find(f Facts) []problem.Problem {
	c := newFinder(f)
	c.serverChecks = catalog.Checks(c.s)
	if c.cutOff {
		c.findWhileCutOff()
	} else {
		c.findNodeProblems()
		c.findBlocked()
		c.findSurplusPromoted()
		c.findUnstoppedOrphans()
		c.findRestartLoops()
		c.findFailedServerChecks()
		c.findOutages()
	}
	c.findFailures()
	c.findBusy()
	c.findServingErrors()
	c.findDegraded()
	c.findUnreachableServers()
	c.findAdvisories()
	c.findManualOverrides()
	c.findSeparateDatabases()
	if !c.cutOff {
		c.findBlockedFailovers()
		c.findSharedCable()
		c.findFencingStillNeeded()
		c.findFailedDrills()
		c.findTemplateProblems()
		c.findVotingProblems()
	}
	c.findFailedBackup()
	c.findRepeatedFencing()
	c.findHiccups()
	c.appendAllRun()
	c.downgradeMoves()
	c.index.NameServices(c.found)
	slices.SortFunc(c.found, problem.Compare)
	return c.found
}

// finder holds the state of one call of [Find]. Its find… methods each append one kind of problem to found.
type finder struct {
	Facts
	s            *status.Status // short for Facts.Status
	ev           *status.Evaluator
	primitives   []*primitive
	index        catalog.Index // maps resources to the services that users know
	serverChecks []catalog.Check
	cutOff       bool // the node has no quorum, or waits for its peer or for the pair

	found          []problem.Problem
	awaitFencing   map[int][]string // stopped primitives that wait for a fencing, by the problem's index in found
	cachedSchedule *schedule
	cachedPromoted *[]activity.Instance
}

func newFinder(f Facts) *finder {
	return &finder{
		Facts: f, s: f.Status, primitives: primitivesOf(f.Status), awaitFencing: map[int][]string{}, ev: f.Status.Evaluator(),
		index:  catalog.NewIndex(f.Status),
		cutOff: f.waitsForPeer() || f.PairWithoutDC != nil || !f.Status.Quorum,
	}
}

func (f Facts) waitsForPeer() bool { return f.Pair != nil && pair.Waits(f.Pair.Shown()) }

// isCurrent reports whether the CIB's data about a node is up to date. A node that is cut off trusts only its own.
func (c *finder) isCurrent(n status.NodeID) bool {
	return !c.cutOff || c.Node == "" || c.s.NameOf(n) == c.Node
}

// isRecent reports whether t is less than span ago. A time that a wrong clock has put far in the future is not recent.
func (c *finder) isRecent(t time.Time, span time.Duration) bool {
	age := c.Now.Sub(t)
	return age < span && age >= -status.ClockTolerance
}

// add completes a problem and records it. The problem's command, or that of its fix, replaces %s in the remedy.
func (c *finder) add(p problem.Problem) {
	if p.Fix.Action == problem.Confirm && c.daemonAnswers(p.Fix.Target) { // the daemon refuses to confirm that a running node is off
		p.Remedy = p.Fix.Target + " is still running: repair the fault, or power " + p.Fix.Target + " off."
		p.Fix = problem.Fix{}
	}
	if p.Fix.Action == problem.Confirm {
		p.Cause = sentences(c.describePreparedOnlyOn(p.Fix.Target, p.Resources), p.Cause)
	}
	if p.Fix.Action == problem.Cleanup {
		c.locateFault(&p)
	}
	p.Command = cmp.Or(p.Fix.Command(), p.Command)
	if p.Command != "" {
		p.Remedy = strings.Replace(p.Remedy, "%s", `"`+p.Command+`"`, 1)
	}
	p.Cause = sentence(p.Cause)
	c.found = append(c.found, p)
}

// hasCriticalProblem reports whether a critical problem names a resource already.
func (c *finder) hasCriticalProblem(resource string) bool {
	return slices.ContainsFunc(c.found, func(p problem.Problem) bool {
		return p.Severity == problem.Critical && slices.Contains(p.Resources, resource)
	})
}

// maxCauseLength bounds a cause in characters: each of 32 nodes may have a long message of its own.
const maxCauseLength = 1000

// sentence puts a text on one line, and ends it with a full stop.
func sentence(text string) string {
	text = display.Folded(text)
	if runes := []rune(text); len(runes) > maxCauseLength {
		return string(runes[:maxCauseLength]) + "…"
	}
	return display.Sentence(text)
}

// sentences joins texts, each as a sentence.
func sentences(texts ...string) string {
	for i := range texts {
		texts[i] = sentence(texts[i])
	}
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), " ")
}

// listNames returns "a, b and c". A long list is cut to "a, b, c, d, e and 3 more".
func listNames(names []string) string {
	const shown = 5
	if len(names) > shown+1 {
		return plaintext.Some(names, shown)
	}
	return plaintext.And(names)
}

func soleName(names []string) string {
	if len(names) != 1 {
		return ""
	}
	return names[0]
}

// namesWithVerb returns "a is" or "a and b are".
func namesWithVerb(names []string, one, many string) string {
	if len(names) == 1 {
		return names[0] + " " + one
	}
	return listNames(names) + " " + many
}
