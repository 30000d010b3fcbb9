package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

// This file reports the nodes that are offline, and those that must be fenced but have not been yet.

func confirmFix(node string) problem.Fix { return problem.Fix{Action: problem.Confirm, Target: node} }

func (c *finder) nodeNames(matches func(*status.Node) bool) (names []string) {
	for _, id := range c.s.NodesByName {
		if n := &c.s.Nodes[id]; matches(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

func isWitness(n *status.Node) bool { return cib.True(n.Attributes["witness"]) }

// daemonAnswers reports whether the daemon of a node is known to be running.
func (c *finder) daemonAnswers(node string) bool {
	n, known := c.s.Node(node)
	return slices.Contains(c.Answering, node) || known && n.Online && !c.cutOff
}

func (c *finder) findNodeProblems() {
	for _, id := range c.s.NodesByName {
		switch n := &c.s.Nodes[id]; {
		case n.Kind != status.Member: // skip remote and guest nodes
		case n.Unclean && c.s.Options.Fencing, (n.Unclean || n.Unproven) && len(n.Active) > 0: // not yet known to be off
			c.addUnfenced(n)
		case !n.Online:
			c.addOffline(n)
		}
	}
}

// addUnfenced reports a node that is not yet known to be off, how far its fencing has got, and what waits for that.
func (c *finder) addUnfenced(n *status.Node) {
	p := problem.Problem{Kind: problem.Unfenced, Subject: n.Name, Severity: problem.Critical, Handling: problem.Recovering,
		Summary: "Node " + n.Name + " is being fenced", Nodes: []string{n.Name}, Fix: confirmFix(n.Name),
		Remedy: "Bring " + n.Name + " back, or make sure that it is off and run %s."}
	why, progress := "The node is lost", ""
	if n.Online {
		why = "The node must be fenced, because " + cmp.Or(c.failedStop(n), command.ReadRecord(n.State).Attribute(command.AttrTerminateFor), n.UncleanReason)
	}
	switch f := c.Fencings[n.Name]; {
	case f.Failures > 0:
		p.Handling, p.Summary = problem.Retrying, "Node "+n.Name+" cannot be fenced"
		p.Remedy = "Repair the fence device, or make sure that " + n.Name + " is off and run %s."
		p.Remedy = sentences(p.Remedy, c.passwordAdvice(f.Reason))
		reason := strings.TrimPrefix(f.Reason, "cannot fence "+n.Name+": ")
		progress = "Fencing has failed: " + reason
		if f.GivenUp {
			p.Handling, progress = problem.NeedsPerson, fmt.Sprintf("Fencing was abandoned after %d attempts: %s", f.Failures, reason)
		}
	case c.s.CanFence(n.Index):
		markRecovering(&p)
	case !n.ProofBy.IsZero(): // at that time the node is certain to have stopped its resources by itself
		p.Summary = "Node " + n.Name + " is lost"
		progress = "The node may still be stopping its resources, so the cluster waits until " + n.ProofBy.UTC().Format("15:04:05 UTC")
		p.Remedy = "To shorten the wait, make sure that " + n.Name + " is off and run %s."
	default:
		p.Handling, p.Summary, progress = problem.NeedsPerson, "Node "+n.Name+" cannot be fenced", "The cluster has no fence device in use"
	}
	for _, r := range n.Active {
		if name := c.s.Resources[r].BaseID; !slices.Contains(p.Resources, name) && !c.isRedundant(r, n) {
			p.Resources = append(p.Resources, name)
		}
	}
	waits := ""
	if p.Resources != nil {
		waits = namesWithVerb(c.captions(p.Resources), "is", "are") + " blocked and cannot start elsewhere yet"
		p.Summary += "; " + namesWithVerb(c.index.NamesOf(p.Resources), "waits", "wait") + " to fail over"
	}
	p.Cause = sentences(why, progress, waits)
	c.add(p)
}

// isRedundant reports whether a resource is a clone instance that need not fail over, because another one does its work.
func (c *finder) isRedundant(id status.ResID, n *status.Node) bool {
	r := &c.s.Resources[id]
	replica := r.Instance != "" && !r.Unique && r.Role != status.RolePromoted && c.mayBePromoted(r.BaseID, []string{n.Name}) == nil
	return replica && slices.ContainsFunc(c.leaves(&c.s.Resources[c.s.Top(id)]), func(other *status.Resource) bool {
		return other != r && other.BaseID == r.BaseID && c.isServing(other)
	})
}

// failedStop describes a stop that has failed on a node; "" if there is none.
func (c *finder) failedStop(n *status.Node) string {
	for _, f := range c.s.Failures {
		if f.Node == n.Index && f.Op.Get("operation") == "stop" {
			return "the" + strings.TrimPrefix(c.describe(f, n.Name), "The")
		}
	}
	return ""
}

// addOffline reports a node that is offline and needs no fencing: why it has left, and what the cluster lacks without it.
func (c *finder) addOffline(n *status.Node) {
	p := problem.Problem{Kind: problem.NodeOffline, Subject: n.Name, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "Node " + n.Name + " is offline", Nodes: []string{n.Name}, Command: "crm history events --node " + n.Name,
		Remedy: "Start the node again; %s shows what happened to it."}
	why, effect := "", "The cluster has less redundancy until the node is online"
	switch r := command.ReadRecord(n.State); {
	case !r.Seen || n.Pending:
		p.Handling, why = problem.Recovering, "The node has not joined the cluster yet"
	case slices.Contains(c.Departed, n.Name):
		why = c.explainShutdown(&p, n)
	case c.isRecent(r.Fenced.At, time.Hour):
		why = c.describeFencing(r.Fenced)
	}
	if command.IsIdleWitness(c.s.Source, n.Name) {
		effect = "It is a witness and needs no fencing, but the cluster lacks its vote"
	}
	losses := c.Forecast.Losses()
	switch {
	case slices.Contains(c.Auxiliaries, n.Name):
		effect = "It has no vote, so the cluster lacks only its capacity"
	case c.Pair != nil && c.Pair.Shown() == pair.ShownAlone: // this machine of a pair runs without its peer
		effect, losses = c.Pair.Sentence(), "" // that sentence already names the losses
	}
	p.Cause = sentences(why, effect, losses)
	c.add(p)
}

// rebootGracePeriod is how long a node may stay away after a clean shutdown before that needs a person.
const rebootGracePeriod = 10 * time.Minute

// explainShutdown completes the problem of a node that has shut down cleanly, and returns the cause.
func (c *finder) explainShutdown(p *problem.Problem, n *status.Node) string {
	p.ActOn, p.Command = n.Name, "systemctl start systoled"
	p.Remedy = `Start the machine. If it is up, run %s; if that fails, "journalctl -u systoled" shows why. ` +
		`If the daemon is running already, "crm health" on ` + n.Name + " shows why it has not joined."
	at := c.history().Shutdowns[n.Name]
	announced := n.Standby || n.Maintenance || c.s.Options.Maintenance
	if announced || c.isRecent(at, rebootGracePeriod) {
		p.Handling = problem.Deliberate
	}
	return "It shut down cleanly at " + c.formatTime(at) + ", and is not back"
}

func (c *finder) describeFencing(f command.Fencing) string {
	if f.Cause != command.ConfirmedByHand {
		return "It was fenced at " + c.formatTime(f.At) + ": " + f.Cause
	}
	return "An administrator confirmed at " + c.formatTime(f.At) + " that it is off"
}
