// Package lockspace decides which nodes are members of the lockspaces of the kernel's distributed lock manager (DLM).
// GFS2 has one lockspace for each file system. All nodes share one [Record] through the replicated log, and [Next]
// returns one node's next step. Each change of the members is a round: all members stop the lockspace, start it with
// the new list, and recover. The package must never drop a member without proof that the member's boot has ended.
//
// This package does no I/O; crm/service/dlm executes the steps. The safety rules L1 to L9 are listed in next.go.
package lockspace

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
)

// Record is the state of all lockspaces. Its methods return changed copies.
type Record struct {
	// Version counts the changes. A new node or round takes the current version as its number, so none is reused.
	Version int     `json:"version"`
	Nodes   []Node  `json:"nodes,omitempty"`
	Spaces  []Space `json:"spaces,omitempty"`
}

// Node is one boot of a machine on which controld, the resource agent that enables the DLM, has started.
type Node struct {
	ID   int        `json:"id"`
	Name string     `json:"name"`
	Boot string     `json:"boot"` // the kernel's boot ID
	Addr netip.Addr `json:"addr"`
	// Fenced is the time of the machine's last fencing before this boot, in Unix seconds. If the cluster has recorded
	// any other time, the machine has been fenced since.
	Fenced int64 `json:"fenced,omitempty"`
}

// Space is a lockspace with at least one member.
type Space struct {
	Name    string   `json:"name"`
	Round   int      `json:"round"` // the number of the current or last round
	Members []Member `json:"members"`
	// Journals carries over from round to round.
	Journals Journals `json:"journals,omitempty"`
	// Joiner is the node whose mount has begun this round, or 0. It cannot write before the round's recovery is over,
	// so if it dies meanwhile, there is nothing in its journal to replay.
	Joiner int `json:"joiner,omitempty"`
}

// Journals says whether the members' kernels know which GFS2 journal each member uses, and so can replay that of a
// member that dies. A kernel forgets this during a recovery, until the recovery has reached all members (L9):
//
//	Known  -> Unsure  the last member has stopped, so the recovery may begin
//	Unsure -> Known   the first member has recovered
//	Unsure -> Lost    a member dies in between; all others must then be fenced
type Journals string

// The values of Journals.
const (
	JournalsKnown  Journals = ""
	JournalsUnsure Journals = "unsure" // a recovery may be in progress
	JournalsLost   Journals = "lost"   // a member has died during a recovery; the others would not replay its journal
)

// Member is a node in a lockspace.
type Member struct {
	Node  int   `json:"node"` // a Node.ID
	Stage Stage `json:"stage"`
}

// Stage is how far a member has come in a round.
type Stage string

// The stages, in their order.
const (
	StopRequested Stage = "asked"     // the round has begun, and the member has yet to stop the lockspace
	Stopped       Stage = "stopped"   // it has stopped the lockspace
	Recovered     Stage = "recovered" // it has restarted the lockspace, and its kernel has recovered
)

// Parse reads what [Record.String] wrote; "" is the empty record. It refuses unknown fields and values, which a later
// release may have added, because this node would drop them when it writes the record back.
func Parse(text string) (r Record, _ error) {
	if text == "" {
		return r, nil
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&r)
	isInvalid := func(m Member) bool {
		return !r.hasNode(m.Node) || !slices.Contains([]Stage{StopRequested, Stopped, Recovered}, m.Stage)
	}
	for _, space := range r.Spaces {
		validJournals := slices.Contains([]Journals{JournalsKnown, JournalsUnsure, JournalsLost}, space.Journals)
		if !validJournals || slices.ContainsFunc(space.Members, isInvalid) {
			err = errors.New("lockspace " + space.Name + " has an unknown member or state")
		}
	}
	if err != nil {
		return Record{}, fmt.Errorf("the cluster's record of lockspaces cannot be read (%w): "+
			"if other nodes run a later release, upgrade this node", err)
	}
	return r, nil
}

func (r Record) String() string {
	text, _ := json.Marshal(r) // all its types can be written
	return string(text)
}

// ID returns the number by which all kernels know a lockspace; never 0.
func ID(name string) uint32 { return max(crc32.ChecksumIEEE([]byte(name)), 1) }

// Node returns a node by its number; the zero value if there is none.
func (r Record) Node(id int) Node { return find(r.Nodes, func(n Node) bool { return n.ID == id }) }

func (r Record) hasNode(id int) bool { return r.Node(id).ID != 0 }

// NodeOf returns the node of a machine's boot; the zero value if there is none.
func (r Record) NodeOf(name, boot string) Node {
	return find(r.Nodes, func(n Node) bool { return n.Name == name && n.Boot == boot })
}

// Space returns a lockspace; one without members if there is none.
func (r Record) Space(name string) Space {
	s := find(r.Spaces, func(s Space) bool { return s.Name == name })
	s.Name = name
	return s
}

// spacesOf returns the names of the lockspaces of which a node is a member.
func (r Record) spacesOf(node int) (names []string) {
	for _, space := range r.Spaces {
		if space.hasMember(node) {
			names = append(names, space.Name)
		}
	}
	return names
}

func (s Space) hasMember(node int) bool { return s.Stage(node) != "" }

// Stage returns a node's stage in the current round, or "" if the node is not a member.
func (s Space) Stage(node int) Stage {
	return find(s.Members, func(m Member) bool { return m.Node == node }).Stage
}

// Nodes returns the IDs of the members that are at one of these stages. Without arguments it returns all members.
func (s Space) Nodes(stages ...Stage) (ids []int) {
	for _, m := range s.Members {
		if len(stages) == 0 || slices.Contains(stages, m.Stage) {
			ids = append(ids, m.Node)
		}
	}
	return ids
}

// awaitsStops reports whether some member has yet to stop the lockspace for this round.
func (s Space) awaitsStops() bool { return len(s.Nodes(StopRequested)) > 0 }

// Settled reports whether the round is over.
func (s Space) Settled() bool { return len(s.Nodes(StopRequested, Stopped)) == 0 }

// nextVersion returns a copy with the next version, which the caller may change.
func (r Record) nextVersion() Record {
	return Record{Version: r.Version + 1, Nodes: slices.Clone(r.Nodes), Spaces: slices.Clone(r.Spaces)}
}

// withNode replaces the node that has n's ID. If there is none, it adds n with a new ID.
func (r Record) withNode(n Node) Record {
	r = r.nextVersion()
	if i := slices.IndexFunc(r.Nodes, func(o Node) bool { return o.ID == n.ID }); i >= 0 {
		r.Nodes[i] = n
		return r
	}
	n.ID = r.Version
	r.Nodes = append(r.Nodes, n)
	return r
}

// withoutNode deletes a node. It begins a round in every lockspace, because all of them must be stopped before the
// kernel is told of a failed node (L3).
func (r Record) withoutNode(id int) Record {
	next := r.nextVersion() // beginRound changes next.Spaces, so the loop runs over those of r
	next.Nodes = slices.DeleteFunc(next.Nodes, func(n Node) bool { return n.ID == id })
	for _, space := range r.Spaces {
		// A member that dies during a recovery leaves a journal that nobody replays (L9).
		mayHaveWritten := space.hasMember(id) && id != space.Joiner
		if space.Journals == JournalsUnsure && mayHaveWritten {
			space.Journals = JournalsLost
		}
		next.beginRound(space, except(space.Nodes(), id))
	}
	return next
}

// withRound begins a round that gives a lockspace these members.
func (r Record) withRound(name string, members []int) Record {
	r = r.nextVersion()
	r.beginRound(r.Space(name), members)
	return r
}

// beginRound replaces a lockspace, in place, by one whose members all have yet to stop. Without members, it deletes
// the lockspace.
func (r *Record) beginRound(old Space, members []int) {
	r.Spaces = slices.DeleteFunc(r.Spaces, func(s Space) bool { return s.Name == old.Name })
	space := Space{Name: old.Name, Round: r.Version, Journals: old.Journals}
	for _, id := range members {
		if !old.hasMember(id) { // a round adds at most one node
			space.Joiner = id
		}
		space.Members = append(space.Members, Member{Node: id, Stage: StopRequested})
	}
	if len(members) > 0 {
		r.Spaces = append(r.Spaces, space)
	}
}

// withStage notes how far a member has come.
func (r Record) withStage(name string, node int, stage Stage) Record {
	r = r.nextVersion()
	space := &r.Spaces[slices.IndexFunc(r.Spaces, func(s Space) bool { return s.Name == name })]
	space.Members = slices.Clone(space.Members)
	space.Members[slices.Index(space.Nodes(), node)].Stage = stage
	switch {
	case stage == Recovered: // no kernel finishes its recovery before the recovery has reached all members
		space.Journals = JournalsKnown
	case space.Journals == JournalsKnown && !space.awaitsStops(): // any member may now begin the recovery
		space.Journals = JournalsUnsure
	}
	return r
}

// except returns a copy of ids without id.
func except(ids []int, id int) []int {
	return slices.DeleteFunc(slices.Clone(ids), func(other int) bool { return other == id })
}

// find returns the first element that matches, or the zero value.
func find[T any](all []T, matches func(T) bool) (found T) {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		found = all[i]
	}
	return found
}
