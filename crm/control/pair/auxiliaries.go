package pair

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
)

// This file reads from the configuration which nodes form a pair, and which are its auxiliaries: nodes without data
// that get no vote under voting-nodes=data, such as web servers beside two database machines.

// WatchdogVoters is how many voters it takes to fence by watchdog.
const WatchdogVoters = 3

// Auxiliaries returns the nodes that should have no vote. Raft's configuration says which have none now.
func Auxiliaries(root *cib.Element, now time.Time) []string {
	return auxiliariesAmong(readNodes(root, now), options.Read(root.Child("configuration"), now))
}

// Dataless returns the nodes that would lose their vote under voting-nodes=data. mustVote is true if they must keep it,
// because no voter would be left, or too few for watchdog fencing.
func Dataless(root *cib.Element, now time.Time) (names []string, mustVote bool) {
	return datalessAmong(readNodes(root, now), options.Read(root.Child("configuration"), now))
}

func auxiliariesAmong(nodes []effective.Attributes, o options.Options) []string {
	names, mustVote := datalessAmong(nodes, o)
	if mustVote || o.VotingNodes() == options.AllNodesVote {
		return nil
	}
	return names
}

func datalessAmong(nodes []effective.Attributes, o options.Options) (names []string, mustVote bool) {
	voters := 0
	for _, n := range nodes {
		switch {
		case n["#kind"] != "cluster": // a remote or guest node is no raft server
		case controller.WantsFencing(n), cib.True(n["witness"]):
			voters++
		default:
			names = append(names, n[nodeName])
		}
	}
	needsThirdVote := o.Fencing() && o.ReliesOnWatchdog() && voters < WatchdogVoters
	return names, voters == 0 || needsThirdVote
}

const nodeName = "#uname"

// withoutAuxiliaries returns the nodes that can be the two of a pair.
func withoutAuxiliaries(nodes []effective.Attributes, o options.Options) []effective.Attributes {
	auxiliaries := auxiliariesAmong(nodes, o)
	if len(nodes)-len(auxiliaries) < 2 { // one of them may still be the peer
		return nodes
	}
	isAuxiliary := func(n effective.Attributes) bool { return slices.Contains(auxiliaries, n[nodeName]) }
	return slices.DeleteFunc(slices.Clone(nodes), isAuxiliary)
}

// Machines returns the two members that are left without the auxiliaries; nil if there are more or fewer.
func Machines(members, auxiliaries []string) []string {
	isAuxiliary := func(node string) bool { return slices.Contains(auxiliaries, node) }
	rest := slices.DeleteFunc(slices.Clone(members), isAuxiliary)
	if len(rest) != 2 {
		return nil
	}
	return rest
}

// MachinesIn returns the two nodes of a configuration's pair, or nil. It is for tools; daemons use raft's list of
// voters.
func MachinesIn(root *cib.Element, now time.Time) []string {
	doc, err := cib.FromRoot(root)
	if err != nil {
		return nil
	}
	return Machines(command.NodeNames(doc), Auxiliaries(root, now))
}
