package node

import (
	"fmt"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// This file writes the sentences about lost nodes in the status.

const (
	// fencingShownFor is how long the status shows a fencing and its cause.
	fencingShownFor = 24 * time.Hour
	// namesShown is how many names a sentence lists.
	namesShown = 5
)

// lossWarnings says which resources cannot move until a lost node has surely stopped them, and why a node was fenced.
// answering lists the lost nodes whose daemons still respond.
func lossWarnings(c *cib.CIB, now time.Time, answering []string) []string {
	var warnings []string
	for node := range command.Records(c) {
		if node.Unproven && len(node.MayRun()) > 0 { // the node is lost, and there is no proof that it has stopped
			services := plaintext.Some(display.ServiceNames(c.Configuration(), node.MayRun(), now), namesShown)
			stillAnswers := slices.Contains(answering, node.Name)
			warnings = append(warnings, waitSentence(node.Name, services, node.ProofBy, stillAnswers))
		}
		if fencing := node.Fenced; now.Sub(fencing.At) < fencingShownFor {
			warnings = append(warnings, fmt.Sprintf(
				"Node %s was fenced at %s: %s This notice disappears automatically %.0f hours after the fencing.",
				node.Name, fencing.At.Format("2006-01-02 15:04:05 UTC"), display.Sentence(fencing.Cause),
				fencingShownFor.Hours()))
		}
	}
	return warnings
}

// waitSentence says what the cluster is waiting for. stoppedBy is the time by which the node will surely have stopped
// the resources. It is zero if no timeout can prove that, so that an administrator must act.
func waitSentence(node, resources string, stoppedBy time.Time, stillAnswers bool) string {
	switch {
	case !stoppedBy.IsZero():
		return fmt.Sprintf("Node %s is lost and was not fenced. It may still be stopping %s, "+
			"so the cluster cannot start those resources elsewhere until %s.",
			node, resources, stoppedBy.Format("15:04:05 UTC"))
	case stillAnswers:
		return fmt.Sprintf("Node %s is running, but has lost contact with the DC. "+
			"The cluster therefore cannot start %s elsewhere. "+
			"Check the addresses and the firewall (TCP and UDP), or power the node off.", node, resources)
	default:
		return fmt.Sprintf("Node %s is lost and may still be running %s. "+
			"The cluster therefore cannot start those resources elsewhere. "+
			"Bring the node back, or power it off and then run \"stonith_admin --confirm %s\".", node, resources, node)
	}
}
