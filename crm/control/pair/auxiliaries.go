package pair

import (
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/control/controller"
	"systole/crm/effective"
	"systole/crm/options"
)

// This file says which nodes are to have no vote, so that the other two stay a pair ("Auxiliaries" in DESIGN.md).

// WatchdogVoters is how many voters it takes to fence by watchdog.
const WatchdogVoters = 3

// Auxiliaries returns the nodes from which the configuration takes the vote. Raft's configuration says which have none now.
func Auxiliaries(root *cib.Element, now time.Time) []string {
	return auxiliariesAmong(readNodes(root, now), options.Read(root.Child("configuration"), now))
}

// Dataless returns the nodes that voting-nodes=data is about, whether it is set or not, and whether the cluster
// cannot do without their votes.
func Dataless(root *cib.Element, now time.Time) (names []string, needed bool) {
	return datalessAmong(readNodes(root, now), options.Read(root.Child("configuration"), now))
}

func auxiliariesAmong(nodes []effective.Attributes, o options.Options) []string {
	names, needed := datalessAmong(nodes, o)
	if needed || o.VotingNodes() == options.AllNodesVote {
		return nil
	}
	return names
}

func datalessAmong(nodes []effective.Attributes, o options.Options) (names []string, needed bool) {
	voters := 0
	for _, n := range nodes {
		switch {
		case n["#kind"] != "cluster":
		case controller.WantsFencing(n), cib.True(n["witness"]):
			voters++
		default:
			names = append(names, n[nodeName])
		}
	}
	needsThirdVote := o.Fencing() && o.ReliesOnWatchdog() && voters < WatchdogVoters
	return names, voters == 0 || needsThirdVote
}

// nodeName is the attribute that has a node's name.
const nodeName = "#uname"

// withoutAuxiliaries returns the nodes that can be the two of a pair.
func withoutAuxiliaries(nodes []effective.Attributes, o options.Options) []effective.Attributes {
	auxiliaries := auxiliariesAmong(nodes, o)
	if len(nodes)-len(auxiliaries) < 2 { // one of them may still be the peer
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n effective.Attributes) bool { return slices.Contains(auxiliaries, n[nodeName]) })
}
