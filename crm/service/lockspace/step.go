package lockspace

// This file has the output of [Next]: one action on the replicated log or on the kernel's lock manager.
//
// A lockspace holds the locks of one GFS2 file system. Each change of its members is a numbered round, in which all of
// them stop it and start it again. A "comm" is the kernel's name for the address of a node.

// Step is one action for crm/service/dlm to execute. The list of verbs says which fields each one uses.
type Step struct {
	Verb    Verb
	Record  Record
	Node    Node
	Space   string // the name of a lockspace
	Round   int
	Members []int  // node IDs
	Why     string // if set, a message for the log and the events
}

// Verb is the kind of a step.
type Verb string

// These verbs do not touch the kernel.
const (
	None  Verb = ""      // there is nothing to do
	Write Verb = "write" // propose Record; if Space is set, first check that no other node's kernel has it
	Fence Verb = "fence" // ask for the fencing of this machine
)

// These verbs act on the kernel.
const (
	Configure  Verb = "configure"   // remove all node addresses from the kernel, and give it Node's ID
	AddComm    Verb = "add comm"    // give the kernel Node's address
	RemoveComm Verb = "remove comm" // remove Node's address, which tells the kernel that Node has failed
	Prepare    Verb = "prepare"     // clear the members left by an earlier Space of that name, and set its ID
	Stop       Verb = "stop"        // stop Space for Round
	Start      Verb = "start"       // start Space with Members
	Admit      Verb = "admit"       // let the pending mount of Space proceed
	Refuse     Verb = "refuse"      // fail the pending mount of Space
	Release    Verb = "release"     // forget the members and the ID of Space, and let its unmount proceed
)

// After returns what the daemon remembers of the step's lockspace once the step has been executed.
func (s Step) After(before Memory) Memory {
	switch s.Verb {
	case Stop:
		return Memory{IsStopped: true, Round: s.Round}
	case Start:
		return Memory{Round: before.Round} // no longer stopped
	case Prepare: // a new mount begins
		return Memory{}
	}
	return before
}
