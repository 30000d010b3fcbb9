package readiness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/catalog"
	"systole/crm/view/display"
)

// This file defines the kinds of checks and their results (findings), and builds the problem that users see for each fault.

// Check is a kind of check. It is also the kind of the problem that the check finds.
type Check problem.Kind

const (
	Validation  = Check(problem.NotReady)     // the agent's validate-all, and what goes with it
	Files       = Check(problem.Files)        // the comparison of same-files
	Stray       = Check(problem.Stray)        // whether a unit runs that should be stopped; Finding.Detail lists the units
	Unmountable = Check(problem.Held)         // whether a file system could be unmounted
	Versions    = Check(problem.Versions)     // whether the active node has the same software
	Reachable   = Check(problem.Unanswered)   // whether a virtual IP on Finding.Node answers probes from Finding.Peer
	Duplicate   = Check(problem.Duplicate)    // whether another machine answers for a virtual IP
	Certificate = Check(problem.Certificate)  // whether the certificates at a virtual IP are valid for long enough
	Ports       = Check(problem.StandbyPorts) // whether the standby Finding.Peer would accept the clients of a virtual IP
	Watched     = Check(problem.Unwatched)    // whether a unit has a monitor, and does more than group other units
	LeftBehind  = Check(problem.LeftBehind)   // whether all data of a service would move with it
	Jobs        = Check(problem.Jobs)         // whether the scheduled jobs that use a service follow it
	Enabled     = Check(problem.NotEnabled)   // whether the daemon starts at boot
)

// checkTopics name the subject of some checks, for the message about one that hangs.
var checkTopics = map[Check]string{
	Validation: "its configuration and the paths in it", Files: "its files", Versions: "its programs", Unmountable: "its users", LeftBehind: "its data",
	Jobs: "its jobs",
}

// ConcernsServing reports whether a check tests how a virtual IP serves clients now, as opposed to after a failover.
func (c Check) ConcernsServing() bool { return c == Reachable || c == Duplicate || c == Certificate }

// OfAddress reports whether a check is made by the node of a virtual IP.
func (c Check) OfAddress() bool { return c.ConcernsServing() || c == Ports }

// Key identifies a check on one node.
type Key struct {
	Check    Check
	Resource string
}

// KeyOf returns the check that has found a problem; false if the problem is of another kind.
func KeyOf(p problem.Problem) (Key, bool) {
	check := Check(p.Kind)
	if p.Kind == problem.Unreachable {
		check = Reachable
	}
	return Key{check, p.Subject}, slices.Contains([]Check{Validation, Files, Stray, Unmountable, Versions, Reachable, Watched, LeftBehind, Enabled,
		Jobs, Duplicate, Certificate, Ports, Check(problem.Unchecked)}, check)
}

// Verdict is the outcome of a check.
type Verdict string

const (
	Passed       Verdict = "passed"
	Faulty       Verdict = "faulty"       // the agent refuses, or the files differ
	Lacking      Verdict = "lacking"      // the node lacks a port, user, module or program that the resource uses
	CannotFence  Verdict = "cannot-fence" // the resource is a fence device, and does not work for the Peer
	Unreadable   Verdict = "unreadable"   // the list of files is wrong, or a file cannot be read
	Misaddressed Verdict = "misaddressed" // a UDP server answers from another address than the one that was asked
	Unreached    Verdict = "unreached"    // a client port does not answer, but an outage is not certain
	Unsynced     Verdict = "unsynced"     // a standby director gets no copy of the connection table
	Expiring     Verdict = "expiring"     // a certificate is not valid for much longer, or one that may be unused has expired
	Twinned      Verdict = "twinned"      // a service keeps a separate data directory for each host name
	Hung         Verdict = "hung"         // the agent did not answer in time, which is a fault only if it lasts
	Overdue      Verdict = "overdue"      // the check itself hangs, or has long had no result
	Noted        Verdict = "noted"        // only a suspicion: it is shown as a note, and is no problem
	NotChecked   Verdict = "not-checked"  // a standby cannot find out
	Unanswered   Verdict = "unanswered"   // this attempt gave no result, so the previous finding still holds
)

// Concludes reports whether a check has come to a result.
func (v Verdict) Concludes() bool { return v != Unanswered && v != Hung && v != Overdue }

// Finding is the result of one check on one node. Without a key it stands for all checks of the node, or of all nodes.
type Finding struct {
	Key
	Node string
	// Peer is the other node of the check: the one compared with, the prober, the standby, or a fence device's target.
	Peer string
	// Runs reports that the resource already runs on the Node.
	Runs bool
	// Upgrading describes how the packages differ between two nodes whose files do.
	Upgrading string `json:",omitempty"`
	// OfAccounts is true if a [Files] check has found accounts that differ.
	OfAccounts bool `json:",omitempty"`
	Verdict    Verdict
	// Confirmed is true for a fault that has lasted long enough to be a problem at once.
	Confirmed bool `json:",omitempty"`
	// PortIsOpen is true if a [Reachable] check has seen an open port, and nothing more.
	PortIsOpen bool `json:",omitempty"`
	// AnswerHasChanged is true if a [Reachable] check is [Unreached] only because the server has begun to turn clients away.
	AnswerHasChanged bool `json:",omitempty"`
	// HasUncheckedPages is true if a [Ports] check is [NotChecked] because some sites cannot be requested on the standby.
	HasUncheckedPages bool `json:",omitempty"`
	// Pages are those of the Node for a [Reachable] check, and those of the Peer for a [Ports] check.
	Pages PageStates `json:",omitempty"`
	// At is when the check has ended.
	At time.Time `json:",omitzero"`
	// Detail is one line for people.
	Detail string
	// Remedy and Command tell the user how to fix the fault. Only [LeftBehind], [Jobs] and the checks of a virtual IP set them.
	Remedy, Command string `json:",omitempty"`
}

// maxDetailRunes bounds what an agent can put into alerts and the log.
const maxDetailRunes = 1000

// With returns the finding with its outcome.
func (f Finding) With(v Verdict, detail string) Finding {
	f.Verdict = v
	f.Detail = fmt.Sprintf("%.*s", maxDetailRunes, strings.TrimSuffix(display.Folded(detail), "."))
	return f
}

// IsSound reports whether the check has come to a result that is no fault.
func (f Finding) IsSound() bool {
	_, faulty := f.Problem()
	return f.Verdict.Concludes() && !faulty
}

// String describes what was checked where, and the detail: "the files of web on b: no answer from a in time".
func (f Finding) String() string {
	switch {
	case f.Node == "":
		return "all nodes: " + f.Detail
	case f.Resource == "" && strings.HasPrefix(f.Detail, "node "+f.Node+" "):
		return f.Detail
	case f.Resource == "":
		return "node " + f.Node + ": " + f.Detail
	case f.Verdict == Overdue:
		return "the check of " + f.Resource + " on " + f.Node + " " + f.Detail
	case f.Check == Files:
		return "the files of " + f.Resource + " on " + f.Node + ": " + f.Detail
	}
	return f.Resource + " on " + f.Node + ": " + f.Detail
}

// Problem returns the problem that users see for a finding; false if the finding is no fault.
func (f Finding) Problem() (problem.Problem, bool) {
	p := problem.Problem{Kind: problem.Kind(f.Check), Subject: f.Resource, SeenBy: f.Node, Nodes: []string{f.Node},
		Severity: problem.Warning, Handling: problem.NeedsPerson, Cause: f.Detail + ".", Command: "crm health --check"}
	switch {
	case f.Verdict == Unreadable:
		p.Summary = "The files of " + f.Resource + " cannot be compared"
		p.Cause = "The comparison failed " + p.Cause
		p.Remedy = fmt.Sprintf("Fix that, or the meta attribute same-files of %s, then run %q.", f.Resource, p.Command)
	case f.Verdict == CannotFence:
		p.Summary = fmt.Sprintf("%s cannot fence %s with the device %s", f.Node, f.Peer, f.Resource)
		p.Cause = "The device fails its check: " + p.Cause
		p.Resources = []string{f.Resource}
		p.Remedy = fmt.Sprintf(`Fix the device or its parameters ("crm resource secret set %s password" changes its password), then run %q.`,
			f.Resource, p.Command)
	case f.Verdict == Overdue:
		p.Kind, p.Summary = problem.Unchecked, fmt.Sprintf("A check of %s on %s does not finish", f.Resource, f.Node)
		p.Cause = fmt.Sprintf("The check of %s %s", cmp.Or(checkTopics[f.Check], "it"), p.Cause)
		p.Remedy = fmt.Sprintf("Look for a mount that hangs on %s, then run %q. "+
			`If that mount is gone, run "systemctl reload systoled".`, strings.TrimSuffix(f.Node+" or "+f.Peer, " or "), p.Command)
	case f.Verdict == Misaddressed, f.Verdict == Unreached, f.Verdict == Expiring, f.Verdict == Unsynced,
		f.Verdict == Faulty && f.Check.OfAddress():
		return f.clientProblem(p), true
	case f.Verdict == Twinned:
		p.Summary = f.Resource + " keeps its data under the host name"
		p.Cause = "It has both " + f.Detail + ", so each machine serves different data."
		p.Resources, p.Remedy = []string{f.Resource}, f.Remedy
	case f.Verdict != Faulty && f.Verdict != Lacking && f.Verdict != Hung:
		return problem.Problem{}, false
	case f.Check == LeftBehind:
		p.Summary = f.Resource + " has data that would not fail over"
		p.Cause = "It has written to " + p.Cause
		p.Resources, p.Remedy, p.Command = []string{f.Resource}, f.Remedy, cmp.Or(f.Command, p.Command)
	case f.Check == Jobs:
		p.Summary = "A scheduled job on " + f.Node + " would not run where the data of " + f.Resource + " is"
		p.Resources, p.Remedy, p.Command = []string{f.Resource}, f.Remedy, f.Command
	case f.Check == Unmountable:
		p.Summary = f.Node + " cannot release the file system " + f.Resource
		p.Cause = "A move would end in a failed stop, because " + p.Cause
		p.Resources = []string{f.Resource}
		p.Remedy = fmt.Sprintf("End that use on %s, or make it a resource that depends on %s, then run %q.", f.Node, f.Resource, p.Command)
	case f.Check == Stray:
		p.Summary = f.Resource + " is running on " + f.Node + " outside the cluster's control"
		p.Cause = "The cluster has not started it there, so it may be working on the wrong data."
		p.Command = "systemctl disable --now " + f.Detail
		p.Remedy = fmt.Sprintf("Run %q on %s.", p.Command, f.Node)
	case f.Check == Versions:
		p.Summary = fmt.Sprintf("The software of %s differs between %s and %s", f.Resource, f.Peer, f.Node)
		p.Resources = []string{f.Resource}
		p.Remedy = fmt.Sprintf("Finish the upgrade, so that both have the same release, then run %q.", p.Command)
	case f.Check == Watched:
		p.Summary = "The cluster would not notice a failure of " + f.Resource + " on " + f.Node
		p.Command = "crm configure monitor " + f.Resource + " 10s"
		p.Cause, p.Remedy = "It has no recurring monitor.", fmt.Sprintf("Add one with %q.", p.Command)
		if f.Verdict == Faulty { // the unit only groups others, which Detail lists
			p.Command = "crm configure edit " + f.Resource
			p.Cause, p.Remedy = "Its unit only groups other units.", fmt.Sprintf("Use %s instead; see %q.", f.Detail, p.Command)
		}
	case f.Check == Enabled:
		p.Summary = f.Node + " would not rejoin the cluster after a reboot"
		p.Command = "systemctl enable systoled"
		p.Remedy = fmt.Sprintf("Run %q on %s.", p.Command, f.Node)
	case f.Check == Files && f.OfAccounts:
		p.Summary = fmt.Sprintf("The accounts of %s differ between %s and %s", f.Resource, f.Peer, f.Node)
		p.Nodes, p.Command = []string{f.Peer, f.Node}, "crm cluster diff"
		p.Remedy = fmt.Sprintf(`Review them with %q, then run "crm cluster copy" on the node where they were changed.`, p.Command)
	case f.Check == Files:
		p.Summary = fmt.Sprintf("The files of %s differ between %s and %s", f.Resource, f.Peer, f.Node)
		p.Nodes = []string{f.Peer, f.Node}
		p.Command = "crm cluster diff"
		p.Remedy = fmt.Sprintf(`Review them with %q, then run "crm cluster copy" on the node that has the right version.`, p.Command)
		p.Remedy += ` If a file differs on purpose, add "except" and its path to the meta attribute same-files.`
		if f.Upgrading != "" {
			p.Remedy = "Finish the upgrade before you copy any files: " + f.Upgrading + "."
		}
	default: // a failed validation
		p.Summary = f.Node + " is not ready to take over " + f.Resource
		p.Cause = "The resource agent reports on " + f.Node + ": " + p.Cause
		if f.Verdict != Faulty {
			p.Cause = "On " + f.Node + ", " + f.Detail + "."
		} else if f.Runs {
			p.Summary = f.Resource + " would not start again on " + f.Node
		}
		p.Resources = []string{f.Resource}
		p.Remedy = fmt.Sprintf("Fix that on %s, then run %q.", f.Node, p.Command)
	}
	if f.Verdict == Hung {
		p.Remedy += fmt.Sprintf(` If it is only slow, add "op validate-all timeout=..." to %s.`, f.Resource)
	}
	return p, true
}

// Catalog returns the services of the cluster.
func (c *Cluster) Catalog() catalog.Index { return catalog.NewIndex(c.s) }

// ProblemTitled is [Finding.Problem] with a summary that has the title of the service. The details and commands keep the resource's ID.
func (f Finding) ProblemTitled(title string) (problem.Problem, bool) {
	p, faulty := f.Problem()
	id := f.Resource
	if !faulty || title == id {
		return p, faulty
	}
	f.Resource = title
	titled, _ := f.Problem()
	if titled.Summary != p.Summary {
		p.Summary = titled.Summary
		p.Cause += " The resource is " + id + "."
	}
	return p, true
}
