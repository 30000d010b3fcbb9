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

// fencingShownFor is how long the status shows a fencing and its cause.
const fencingShownFor = 24 * time.Hour

// lossWarnings returns sentences about lost nodes: which resources cannot move until the node has surely stopped them, and why a
// node was fenced. answering lists the lost nodes whose daemons still respond.
func lossWarnings(c *cib.CIB, now time.Time, answering []string) []string {
	var out []string
	for r := range command.Records(c) {
		if r.Unproven && len(r.MayRun()) > 0 {
			services := display.ServiceNames(c.Configuration(), r.MayRun(), now)
			out = append(out, waitSentence(r.Name, plaintext.Some(services, namesShown), r.ProofBy, slices.Contains(answering, r.Name)))
		}
		if f := r.Fenced; now.Sub(f.At) < fencingShownFor {
			out = append(out, fmt.Sprintf("Node %s was fenced at %s: %s This notice disappears automatically %.0f hours after the fencing.",
				r.Name, f.At.Format("2006-01-02 15:04:05 UTC"), display.Sentence(f.Cause), fencingShownFor.Hours()))
		}
	}
	return out
}

func waitSentence(node, resources string, proofBy time.Time, answers bool) string {
	if proofBy.IsZero() && answers {
		return fmt.Sprintf("Node %s is running, but has lost contact with the DC. The cluster therefore cannot start %s elsewhere. "+
			"Check the addresses and the firewall (TCP and UDP), or power the node off.", node, resources)
	}
	if proofBy.IsZero() {
		return fmt.Sprintf("Node %s is lost and may still be running %s. The cluster therefore cannot start those resources elsewhere. Bring the node back, or power it off and then run \"stonith_admin --confirm %s\".", node, resources, node)
	}
	return fmt.Sprintf("Node %s is lost and was not fenced. It may still be stopping %s, so the cluster cannot start those resources elsewhere until %s.",
		node, resources, proofBy.Format("15:04:05 UTC"))
}

// namesShown is how many names a sentence lists.
const namesShown = 5
