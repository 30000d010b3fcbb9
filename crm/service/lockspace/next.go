package lockspace

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// This file decides the next step of one node. The daemon can be killed between any two steps, so a step may depend on earlier
// ones only through the shared [Record], the kernel and [Memory]. A round is one change of a lockspace's members: all members
// stop the lockspace, start it with the new list, and recover. The labels L1 to L9 refer to the safety rules in DESIGN.md.

// Facts is the input of [Next] other than the record: the state of this machine's kernel, and of the cluster's nodes.
type Facts struct {
	Name, Boot string // this machine's node name and boot ID
	Addr       netip.Addr
	// Machines has the nodes of the cluster, from the same CIB as the record.
	Machines         map[string]Machine
	ControldStarting bool   // controld, the resource agent that enables the DLM, is being started
	ProposeFailed    bool   // the last write to the replicated log has failed
	MountBlocker     string // why nothing may be mounted; "" if mounts are allowed

	// KernelID is this machine's node ID in the kernel, or 0 while controld is stopped.
	KernelID int
	Comms    []int   // the node IDs for which the kernel has an address (a "comm")
	Local    []Local // the lockspaces in the kernel
}

// Machine is what the cluster has recorded about one of its nodes.
type Machine struct {
	Online         bool
	Off            bool  // it runs nothing: it was fenced or has left, and has not come back
	Fenced         int64 // the time of its last fencing, in Unix seconds
	FenceRequested bool  // its attribute "terminate" is set
}

// CheckFencing returns an error unless fencing is safe for GFS2. storage is a fence device that only cuts off disks, or "".
func CheckFencing(fencing bool, storage string) error {
	switch {
	case !fencing:
		return errors.New("GFS2 needs fencing: configure a fence device and set stonith-enabled=true")
	case storage != "":
		return fmt.Errorf("the fence device %s leaves a fenced node running, so that node would keep its locks: for GFS2, use a device that cuts the power or resets the node", storage)
	}
	return nil
}

// Local is a lockspace in this machine's kernel.
type Local struct {
	Name string
	// HasID is true once the lockspace has its ID, and HasMembers once it has a list of members.
	HasID, HasMembers bool
	// Mounting and Unmounting are true while that operation waits for the daemon, and MountOverdue if a mount has waited too long.
	Mounting, Unmounting, MountOverdue bool
	Recovered, Withdrawn               bool // the kernel has finished its recovery; GFS2 has withdrawn after an error
	Memory
}

// Memory is what this run of the daemon has done to a lockspace.
type Memory struct {
	IsStopped bool // it was stopped, and has not been started since
	Round     int  // the round for which it was last stopped
}

// Verb is the kind of a step.
type Verb string

// The verbs. All but the first three act on the kernel.
const (
	None       Verb = ""            // nothing is to be done
	Write      Verb = "write"       // propose Record; if Space is set, first check that no other node has it (L5)
	Fence      Verb = "fence"       // ask for the fencing of this machine
	Configure  Verb = "configure"   // remove all node addresses from the kernel, and give it Node's ID
	AddComm    Verb = "add comm"    // give the kernel Node's address
	RemoveComm Verb = "remove comm" // remove Node's address, which tells the kernel that Node has failed
	Prepare    Verb = "prepare"     // clear the members left by an earlier Space of that name, and set its ID
	Stop       Verb = "stop"        // stop Space for Round
	Start      Verb = "start"       // start Space with Members
	Admit      Verb = "admit"       // let the pending mount of Space proceed
	Refuse     Verb = "refuse"      // fail the pending mount of Space
	Release    Verb = "release"     // forget the members and the id of Space, and let its unmount go on
)

// Step is one action for crm/service/dlm to execute. The list of verbs says which fields each one uses.
type Step struct {
	Verb    Verb
	Record  Record
	Node    Node
	Space   string
	Round   int
	Members []int
	Why     string // if set, a message for the log and the events
}

// After returns the Memory of the step's lockspace once the step has been executed.
func (s Step) After(m Memory) Memory {
	switch s.Verb {
	case Stop:
		return Memory{IsStopped: true, Round: s.Round}
	case Start:
		return Memory{Round: m.Round}
	case Prepare:
		return Memory{}
	}
	return m
}

// Next returns this node's next step, whose Verb is None if there is nothing to do. Steps that other nodes wait for come first.
func Next(r Record, f Facts) Step {
	v := view{r, f, r.NodeOf(f.Name, f.Boot)}
	for _, next := range []func() Step{v.removeDeadNode, v.requestOwnFencing, v.syncComms, v.advanceRounds, v.answerKernel, v.register, v.join} {
		if s := next(); s.Verb != None {
			return s
		}
	}
	return Step{}
}

// view is the input of one decision. me is this boot's entry in the record, or the zero value if it has none yet.
type view struct {
	Record
	Facts
	me Node
}

// running reports whether the kernel is configured with the ID that the record has for this boot.
func (v view) running() bool { return v.me.ID != 0 && v.KernelID == v.me.ID }

func (v view) member(space string) bool { return v.Space(space).Stage(v.me.ID) != "" }

// journalsLost reports whether this node's kernel would skip the journal of a dead member (L9).
func (v view) journalsLost(space string) bool {
	return v.member(space) && v.Space(space).Journals == JournalsLost
}

// removeDeadNode deletes a node from the record once there is proof that its boot has ended (L2).
func (v view) removeDeadNode() Step {
	noLockspaces := len(v.Local) == 0 && !slices.ContainsFunc(v.Spaces, func(s Space) bool { return v.member(s.Name) })
	for _, n := range v.Nodes {
		m, configured := v.Machines[n.Name]
		var why string
		switch {
		case n == v.me && m.Online && m.Fenced != n.Fenced: // this boot is alive, so the recorded fencing must have hit an earlier boot
			n.Fenced = m.Fenced
			return Step{Verb: Write, Record: v.withNode(n)}
		case n == v.me && n.Addr != v.Addr && noLockspaces:
			why = "has changed its address"
		case n == v.me:
			continue
		case n.Name == v.Name: // an entry of this machine with another boot ID
			why = "has rebooted"
		case !configured:
			why = "was removed from the cluster"
		case m.Off && m.Fenced != n.Fenced:
			why = "was fenced"
		default:
			continue
		}
		step := Step{Verb: Write, Record: v.withoutNode(n.ID)}
		var memberOf []string
		for _, s := range v.Spaces {
			if s.Stage(n.ID) != "" {
				memberOf = append(memberOf, s.Name)
			}
		}
		if memberOf != nil {
			step.Why = fmt.Sprintf("node %s %s, so its locks in %s are released", n.Name, why, strings.Join(memberOf, ", "))
		}
		return step
	}
	return Step{}
}

// Fault returns why this machine must be fenced, or "" if it need not be (L7, L9).
func Fault(r Record, f Facts) string { return view{r, f, r.NodeOf(f.Name, f.Boot)}.fault() }

func (v view) fault() string {
	for _, l := range v.Local {
		switch {
		case l.Withdrawn:
			return fmt.Sprintf("GFS2 has withdrawn from %s on %s after an error", l.Name, v.Name)
		case l.HasMembers && l.HasID && !l.Unmounting && !v.member(l.Name):
			return fmt.Sprintf("the kernel of %s has joined the lockspace %s, but the cluster does not list that node as a member of the lockspace", v.Name, l.Name)
		case v.journalsLost(l.Name) && !l.Unmounting:
			return fmt.Sprintf("a node failed while the members of %s were changing, and the failed node's journal can no longer be replayed on %s", l.Name, v.Name)
		}
	}
	return ""
}

func (v view) requestOwnFencing() Step {
	if why := v.fault(); why != "" && !v.Machines[v.Name].FenceRequested {
		return Step{Verb: Fence, Why: why}
	}
	return Step{}
}

// syncComms makes the kernel's node addresses match the record. All lockspaces are stopped before an address is removed (L3).
func (v view) syncComms() Step {
	if !v.running() {
		return Step{}
	}
	for _, id := range v.Comms {
		if v.Node(id).ID != 0 {
			continue // the node is still in the record
		}
		for _, l := range v.Local {
			if !l.IsStopped {
				return Step{Verb: Stop, Space: l.Name, Round: v.Space(l.Name).Round}
			}
		}
		return Step{Verb: RemoveComm, Node: Node{ID: id}}
	}
	for _, n := range v.Nodes {
		if !slices.Contains(v.Comms, n.ID) {
			return Step{Verb: AddComm, Node: n}
		}
	}
	return Step{}
}

// advanceRounds returns the next step in the first lockspace, among those of which this node is a member, that needs one.
func (v view) advanceRounds() Step {
	for _, s := range v.Spaces {
		if v.member(s.Name) {
			if step := v.advanceRound(s, find(v.Local, func(l Local) bool { return l.Name == s.Name })); step.Verb != None {
				return step
			}
		}
	}
	return Step{}
}

// advanceRound returns this node's next step in one lockspace. Normally the node stops the lockspace, writes Stopped, waits until
// all members have stopped (L1), starts it with the new members, admits a pending mount, and writes Recovered after the kernel's
// recovery. The first three cases handle an unmount (L6), in which the node stops the lockspace and removes itself from it.
func (v view) advanceRound(s Space, l Local) Step {
	stage := s.Stage(v.me.ID)
	stop := Step{Verb: Stop, Space: s.Name, Round: s.Round}
	leaving := l.Unmounting && !l.Withdrawn // a withdrawn node may have a dirty journal, so it must be fenced
	switch {
	case leaving && !l.IsStopped:
		return stop
	case leaving && len(s.Members) == 1 && v.ProposeFailed: // the last member need not wait for the log
		return Step{Verb: Release, Space: s.Name}
	case leaving, !l.HasID: // !HasID: the lockspace was already unmounted, and another mount may have begun
		return Step{Verb: Write, Record: v.withRound(s.Name, except(s.Nodes(), v.me.ID))}
	case stage == StopRequested && l.Memory != (Memory{IsStopped: true, Round: s.Round}): // not stopped for this round yet
		return stop
	case stage == StopRequested:
		return Step{Verb: Write, Record: v.withStage(s.Name, v.me.ID, Stopped)}
	case stage == Recovered, v.journalsLost(s.Name): // the round is over for this node, or the node is waiting to be fenced
		return Step{}
	case l.Round != s.Round:
		// The daemon has restarted. The previous one may have started the lockspace already, so begin a new round.
		return Step{Verb: Write, Record: v.withRound(s.Name, s.Nodes())}
	case len(s.Nodes(StopRequested)) > 0: // wait until all members have stopped
		return Step{}
	case l.IsStopped:
		return Step{Verb: Start, Space: s.Name, Members: s.Nodes()}
	case l.Mounting:
		return Step{Verb: Admit, Space: s.Name}
	case l.Recovered:
		return Step{Verb: Write, Record: v.withStage(s.Name, v.me.ID, Recovered)}
	}
	return Step{}
}

// answerKernel lets unmounts proceed (L6) and refuses impossible mounts, in the lockspaces of which this node is not a member.
func (v view) answerKernel() Step {
	for _, l := range v.Local {
		s := v.Space(l.Name)
		switch {
		case v.member(l.Name):
		case l.Unmounting && len(s.Nodes(StopRequested)) == 0:
			return Step{Verb: Release, Space: l.Name}
		case l.Mounting && v.refusalReason(l) != "":
			return Step{Verb: Refuse, Space: l.Name, Why: fmt.Sprintf("%s cannot be mounted on %s: %s", l.Name, v.Name, v.refusalReason(l))}
		}
	}
	return Step{}
}

// refusalReason returns why a pending mount must be refused, or "".
func (v view) refusalReason(l Local) string {
	sameID := find(v.Spaces, func(s Space) bool { return s.Name != l.Name && ID(s.Name) == ID(l.Name) })
	switch {
	case !v.running():
		return "controld is not running there"
	case v.MountBlocker != "":
		return v.MountBlocker
	case sameID.Name != "":
		return "the file system's name has the same checksum as the name of another file system, " + sameID.Name + "; rename one of the two with tunegfs2"
	case v.Space(l.Name).Journals == JournalsLost: // do not let the mount wait, because the fencing waits for the mount to end
		return "the nodes that have it mounted must be fenced first"
	case l.MountOverdue:
		return "the mount timed out waiting for the other nodes"
	}
	return ""
}

// register adds this boot to the record, which gives it a node ID (L4), and then configures the kernel with that ID.
func (v view) register() Step {
	switch {
	case v.running(), !v.ControldStarting && v.KernelID == 0, len(v.Local) > 0:
		return Step{} // already configured, or controld is not in use, or lockspaces still use the old ID
	case v.me.ID != 0:
		return Step{Verb: Configure, Node: v.me}
	case slices.ContainsFunc(v.Spaces, func(s Space) bool { return len(s.Nodes(StopRequested)) > 0 }):
		return Step{} // wait until all members have removed this machine's old ID, which has the same address
	}
	return Step{Verb: Write, Record: v.withNode(Node{Name: v.Name, Boot: v.Boot, Addr: v.Addr, Fenced: v.Machines[v.Name].Fenced})}
}

// join makes this node a member of a lockspace that is being mounted (L4, L5).
func (v view) join() Step {
	for _, l := range v.Local {
		s := v.Space(l.Name)
		switch {
		case !l.Mounting || v.member(l.Name):
		case !l.HasID:
			return Step{Verb: Prepare, Space: l.Name}
		case len(s.Members) == 0: // the first member creates the lockspace
			return Step{Verb: Write, Record: v.withRound(l.Name, []int{v.me.ID}), Space: l.Name}
		case slices.ContainsFunc(s.Nodes(), func(id int) bool { return !v.Machines[v.Node(id).Name].Online }):
			// Wait, because a new round would block all members until the offline one is back.
		case s.Settled():
			return Step{Verb: Write, Record: v.withRound(l.Name, append(s.Nodes(), v.me.ID))}
		}
	}
	return Step{}
}

// Waits returns a warning that names the nodes for which a lockspace waits, or "". An offline member is always reported. An
// unfinished round is reported only if slow is true, which means that the round has taken too long.
func (r Record) Waits(s Space, machines map[string]Machine, slow bool) string {
	names := func(ids []int) (all []string) {
		for _, id := range ids {
			all = append(all, r.Node(id).Name)
		}
		return all
	}
	for _, name := range names(s.Nodes()) {
		if !machines[name].Online {
			return fmt.Sprintf("Access to the GFS2 file system %s may block until node %s is back or fenced; if that machine is off, confirm it with \"stonith_admin --confirm %[2]s\".", s.Name, name)
		}
	}
	switch {
	case !slow || s.Settled():
		return ""
	case len(s.Nodes(StopRequested)) > 0:
		return fmt.Sprintf("The GFS2 file system %s is waiting for the daemon on %s: see that daemon's log.", s.Name, strings.Join(names(s.Nodes(StopRequested)), ", "))
	}
	return fmt.Sprintf("The GFS2 file system %s is waiting for the kernel lock managers on %s; check that these nodes can reach each other on TCP port 21064.", s.Name, strings.Join(names(s.Nodes()), ", "))
}
