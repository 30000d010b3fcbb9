package lockspace

import (
	"fmt"
	"slices"
	"strings"
)

// This file decides the next step of one node. The kernel trusts whatever list of members it is given, and a wrong list
// destroys the file system. The daemon can be killed between any two steps, so a step may depend on earlier ones only
// through the shared [Record], the kernel and [Memory].
//
// A lockspace holds the locks of one GFS2 file system. A round is one change of its members: all members stop the
// lockspace, start it with the new list, and let their kernels recover. The record has each member's stage in the
// round. When node B mounts a file system that A has mounted, the steps are:
//
//	B        Prepare, then Write: a new round with A and B, both at the stage StopRequested
//	A and B  Stop, then Write: the stage Stopped
//	A and B  when both are at Stopped: Start with the new list; B also lets its mount proceed (Admit)
//	A and B  when the kernel has recovered, Write: the stage Recovered
//
// Each node writes its changes to a journal of its own, which another node must replay if it dies. These rules keep all
// that safe (see DESIGN.md):
//
//	L1  No member starts a lockspace before all members have stopped it.
//	L2  A node is deleted from the record only with proof that its boot has ended.
//	L3  The kernel is told of a deleted node by removing its address, with all lockspaces stopped.
//	L4  A node joins, or gets a new ID, only when all members have dealt with the last departure.
//	L5  A lockspace is created only if no other machine's kernel has it.
//	L6  A node that unmounts stops the lockspace, leaves it, and waits until the others have stopped.
//	L7  A node whose file system has failed, or that uses a lockspace without being a member, asks to be fenced.
//	L8  A daemon that does not remember the current round begins a new one.
//	L9  If a member dies during a recovery, no kernel would replay its journal, so all members ask to be fenced.

// Next returns this node's next step, whose Verb is None if there is nothing to do.
func Next(record Record, facts Facts) Step {
	v := newView(record, facts)
	// The order matters: steps that other nodes wait for come first, and addresses are removed before a round goes on.
	for _, decide := range []func() Step{
		v.removeDeadNode, v.requestOwnFencing, v.syncComms, v.advanceRounds, v.answerKernel, v.register, v.join,
	} {
		if step := decide(); step.Verb != None {
			return step
		}
	}
	return Step{}
}

// view is the input of one decision. Each of its methods that returns a Step returns the zero Step for "nothing to do".
type view struct {
	Record      // what the nodes have agreed on: Nodes, and the members of the Spaces
	Facts       // what this machine finds: its Name, its kernel's lockspaces (Local), and the cluster's Machines
	me     Node // the record's entry for this boot of this machine; zero if there is none yet
}

func newView(record Record, facts Facts) view {
	return view{Record: record, Facts: facts, me: record.NodeOf(facts.Name, facts.Boot)}
}

// kernelConfigured reports whether the kernel has the ID that the record has for this boot.
func (v view) kernelConfigured() bool { return v.me.ID != 0 && v.KernelID == v.me.ID }

func (v view) isMember(space string) bool { return v.Space(space).hasMember(v.me.ID) }

// journalsLost reports whether this node's kernel would skip the journal of a dead member (L9).
func (v view) journalsLost(space string) bool {
	return v.isMember(space) && v.Space(space).Journals == JournalsLost
}

// removeDeadNode deletes a node from the record, which releases its locks. That needs proof that the node's boot has
// ended (L2).
func (v view) removeDeadNode() Step {
	for _, node := range v.Nodes {
		machine, inCluster := v.Machines[node.Name]
		// Both are times of the machine's last fencing: as it is now, and as it was when the node registered.
		fencedSinceRegistered := machine.Fenced != node.Fenced
		switch {
		case node == v.me:
			if machine.Online && fencedSinceRegistered {
				// This boot is alive, so the fencing has hit an earlier one. It must not count as proof later.
				node.Fenced = machine.Fenced
				return Step{Verb: Write, Record: v.withNode(node)}
			}
			if node.Addr != v.Addr && !v.usesLockspaces() {
				return v.deleteNode(node, "has changed its address") // it then registers again
			}
		case node.Name == v.Name: // an entry of this machine with another boot ID
			return v.deleteNode(node, "has rebooted")
		case !inCluster:
			return v.deleteNode(node, "was removed from the cluster")
		case machine.Off && fencedSinceRegistered: // Off alone is no proof: a node that has left may still have mounts
			return v.deleteNode(node, "was fenced")
		}
	}
	return Step{}
}

// usesLockspaces reports whether this node has any lockspace, in its kernel or in the record.
func (v view) usesLockspaces() bool { return len(v.Local) > 0 || len(v.spacesOf(v.me.ID)) > 0 }

// deleteNode returns the step that deletes a node. The reason completes the sentence "node NAME ...".
func (v view) deleteNode(node Node, reason string) Step {
	step := Step{Verb: Write, Record: v.withoutNode(node.ID)}
	if spaces := v.spacesOf(node.ID); len(spaces) > 0 {
		names := strings.Join(spaces, ", ")
		step.Why = fmt.Sprintf("node %s %s, so its locks in %s are released", node.Name, reason, names)
	}
	return step
}

// requestOwnFencing asks for the fencing of this machine if it has a fault, and has not asked yet.
func (v view) requestOwnFencing() Step {
	if why := v.fault(); why != "" && !v.Machines[v.Name].FenceRequested {
		return Step{Verb: Fence, Why: why}
	}
	return Step{}
}

// Fault returns why this machine must be fenced, or "" if it need not be (L7, L9).
func Fault(record Record, facts Facts) string { return newView(record, facts).fault() }

func (v view) fault() string {
	for _, local := range v.Local {
		kernelHasJoined := local.HasID && local.HasMembers
		switch {
		case local.Withdrawn: // GFS2 has given the file system up
			return fmt.Sprintf("GFS2 has withdrawn from %s on %s after an error", local.Name, v.Name)
		case local.Unmounting:
			continue // it writes nothing any more
		case kernelHasJoined && !v.isMember(local.Name):
			return fmt.Sprintf("the kernel of %s has joined the lockspace %s, "+
				"but the cluster does not list that node as a member of the lockspace", v.Name, local.Name)
		case v.journalsLost(local.Name):
			return fmt.Sprintf("a node failed while the members of %s were changing, "+
				"and the failed node's journal can no longer be replayed on %s", local.Name, v.Name)
		}
	}
	return ""
}

// syncComms makes the kernel's node addresses ("comms") match the record.
func (v view) syncComms() Step {
	if !v.kernelConfigured() {
		return Step{}
	}
	for _, id := range v.Comms {
		if !v.hasNode(id) {
			return v.removeComm(id)
		}
	}
	for _, node := range v.Nodes {
		if !slices.Contains(v.Comms, node.ID) {
			return Step{Verb: AddComm, Node: node}
		}
	}
	return Step{}
}

// removeComm stops all lockspaces, and then removes the address of a deleted node. Only that tells the kernel that the
// node has failed, and that its journals must be replayed (L3).
func (v view) removeComm(id int) Step {
	for _, local := range v.Local {
		if !local.IsStopped {
			return stopStep(v.Space(local.Name))
		}
	}
	return Step{Verb: RemoveComm, Node: Node{ID: id}}
}

func stopStep(space Space) Step { return Step{Verb: Stop, Space: space.Name, Round: space.Round} }

// advanceRounds returns the next step in the first of this node's lockspaces that needs one.
func (v view) advanceRounds() Step {
	for _, space := range v.Spaces {
		if !v.isMember(space.Name) {
			continue
		}
		if step := v.advanceRound(space); step.Verb != None {
			return step
		}
	}
	return Step{}
}

// advanceRound returns this member's next step in one lockspace. The first case that applies wins.
func (v view) advanceRound(space Space) Step {
	local := find(v.Local, func(l Local) bool { return l.Name == space.Name })
	switch stage := space.Stage(v.me.ID); {
	case local.Unmounting && !local.Withdrawn: // after a withdrawal the journal may be dirty: wait to be fenced (L7)
		return v.leave(space, local)
	case !local.HasID: // it was already unmounted: the kernel has no such lockspace, or only that of a new mount
		return v.dropMembership(space)
	case stage == StopRequested:
		return v.stopForRound(space, local)
	case stage == Recovered: // the round is over for this node
		return Step{}
	case v.journalsLost(space.Name): // wait to be fenced (L9)
		return Step{}
	}
	return v.startRound(space, local)
}

// leave stops a lockspace that is being unmounted, and takes this node out of it (L6). answerKernel does the rest.
func (v view) leave(space Space, local Local) Step {
	if !local.IsStopped {
		return stopStep(space)
	}
	if len(space.Members) == 1 && v.ProposeFailed {
		// The last member need not wait for the log, so the last machine of a cluster can shut down.
		return Step{Verb: Release, Space: space.Name}
	}
	return v.dropMembership(space)
}

// dropMembership begins a round without this node.
func (v view) dropMembership(space Space) Step {
	return Step{Verb: Write, Record: v.withRound(space.Name, except(space.Nodes(), v.me.ID))}
}

// stopForRound is the first half of a round: the member stops the lockspace, and then records that it has.
func (v view) stopForRound(space Space, local Local) Step {
	stoppedForThisRound := local.IsStopped && local.Round == space.Round // local.Round: that of this daemon's last Stop
	if !stoppedForThisRound {
		return stopStep(space)
	}
	return Step{Verb: Write, Record: v.withStage(space.Name, v.me.ID, Stopped)}
}

// startRound is the second half of a round, for a member at the stage Stopped. Its cases apply one after the other, as
// the round goes on.
func (v view) startRound(space Space, local Local) Step {
	switch {
	case local.Round != space.Round:
		// The record says that this node has stopped for the round, but this daemon has not done that, so it has
		// restarted. The previous one may have started the lockspace already, and it must not be started twice. So a
		// new round begins (L8).
		return Step{Verb: Write, Record: v.withRound(space.Name, space.Nodes())}
	case space.awaitsStops(): // another member may still be running with the old list (L1)
		return Step{}
	case local.IsStopped:
		return Step{Verb: Start, Space: space.Name, Members: space.Nodes()}
	case local.Mounting:
		return Step{Verb: Admit, Space: space.Name}
	case local.Recovered:
		return Step{Verb: Write, Record: v.withStage(space.Name, v.me.ID, Recovered)}
	}
	return Step{}
}

// answerKernel handles the lockspaces of which this node is not a member. It lets an unmount proceed once the
// remaining members have stopped (L6), and refuses a mount that cannot succeed.
func (v view) answerKernel() Step {
	for _, local := range v.Local {
		if v.isMember(local.Name) {
			continue
		}
		if local.Unmounting && !v.Space(local.Name).awaitsStops() {
			return Step{Verb: Release, Space: local.Name}
		}
		if !local.Mounting {
			continue
		}
		if reason := v.refusalReason(local); reason != "" {
			why := fmt.Sprintf("%s cannot be mounted on %s: %s", local.Name, v.Name, reason)
			return Step{Verb: Refuse, Space: local.Name, Why: why}
		}
	}
	return Step{}
}

// refusalReason returns why a pending mount must be refused, or "".
func (v view) refusalReason(local Local) string {
	sameID := find(v.Spaces, func(s Space) bool { return s.Name != local.Name && ID(s.Name) == ID(local.Name) })
	switch {
	case !v.kernelConfigured():
		return "controld is not running there"
	case v.MountBlocker != "":
		return v.MountBlocker
	case sameID.Name != "":
		return "the file system's name has the same checksum as the name of another file system, " + sameID.Name +
			"; rename one of the two with tunegfs2"
	case v.Space(local.Name).Journals == JournalsLost: // the mount must not wait: the fencing waits for it to end
		return "the nodes that have it mounted must be fenced first"
	case local.MountOverdue:
		return "the mount timed out waiting for the other nodes"
	}
	return ""
}

// register adds this boot to the record, which gives it a node ID, and then configures the kernel with that ID.
func (v view) register() Step {
	controldUnused := !v.ControldStarting && v.KernelID == 0 // controld is the resource that enables the lock manager
	oldIDInUse := len(v.Local) > 0                           // the kernel's ID must not change while it has lockspaces
	if v.kernelConfigured() || controldUnused || oldIDInUse {
		return Step{}
	}
	if isRegistered := v.me.ID != 0; isRegistered {
		return Step{Verb: Configure, Node: v.me}
	}
	if slices.ContainsFunc(v.Spaces, Space.awaitsStops) {
		return Step{} // a member may still have this machine's address under its old ID (L4)
	}
	thisBoot := Node{Name: v.Name, Boot: v.Boot, Addr: v.Addr, Fenced: v.Machines[v.Name].Fenced}
	return Step{Verb: Write, Record: v.withNode(thisBoot)}
}

// join makes this node a member of a lockspace that is being mounted.
func (v view) join() Step {
	isOffline := func(id int) bool { return !v.Machines[v.Node(id).Name].Online }
	for _, local := range v.Local {
		if !local.Mounting || v.isMember(local.Name) {
			continue
		}
		switch space := v.Space(local.Name); {
		case !local.HasID:
			return Step{Verb: Prepare, Space: local.Name}
		case len(space.Members) == 0:
			// The first member creates the lockspace. A Write that has Space set first makes sure that no other kernel
			// has it (L5).
			return Step{Verb: Write, Record: v.withRound(local.Name, []int{v.me.ID}), Space: local.Name}
		case slices.ContainsFunc(space.Nodes(), isOffline):
			continue // a new round would block all members until the offline one is back
		case space.Settled(): // every kernel has dealt with the last departure (L4)
			return Step{Verb: Write, Record: v.withRound(local.Name, append(space.Nodes(), v.me.ID))}
		}
	}
	return Step{}
}
