// Package lockspace decides which nodes are members of the kernel's DLM lockspaces, on which GFS2 depends. All nodes
// share one [Record] through the replicated log, and [Next] returns one node's next step. Each change of the members
// is a round: all members stop the lockspace, start it with the new list, and recover. The package must never drop a
// member without proof that the member's boot has ended.
//
// This package does no I/O; crm/service/dlm executes the steps. The labels L1 to L9 refer to the safety rules in DESIGN.md.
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
	// Version counts the changes. A new node's ID and a new round's number are the current version, so they are never reused.
	Version int     `json:"version"`
	Nodes   []Node  `json:"nodes,omitempty"`
	Spaces  []Space `json:"spaces,omitempty"`
}

// Node is one boot of a machine on which controld, the resource agent that enables the DLM, has started.
type Node struct {
	ID   int        `json:"id"`
	Name string     `json:"name"`
	Boot string     `json:"boot"`
	Addr netip.Addr `json:"addr"`
	// Fenced is the time of the machine's last fencing before this boot, in Unix seconds. Any other time means a new fencing.
	Fenced int64 `json:"fenced,omitempty"`
}

// Space is a lockspace with at least one member.
type Space struct {
	Name    string   `json:"name"`
	Round   int      `json:"round"`
	Members []Member `json:"members"`
	// Journals carries over from round to round. Joiner is the node whose mount has begun this round, or 0.
	Journals Journals `json:"journals,omitempty"`
	Joiner   int      `json:"joiner,omitempty"`
}

// Journals says whether the members' kernels know which GFS2 journal each member uses, and so can replay a dead member's (L9).
type Journals string

// The values of Journals. A kernel forgets who uses which journal during a recovery, until the recovery has reached all members.
const (
	JournalsKnown  Journals = ""
	JournalsUnsure Journals = "unsure" // a recovery may be in progress
	JournalsLost   Journals = "lost"   // a member has died during a recovery, so the others would not replay its journal
)

// Member is a node in a lockspace.
type Member struct {
	Node  int   `json:"node"`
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

// Parse reads what [Record.String] wrote; "" is the empty record. It refuses unknown fields and values, which a later release
// may have added, because this node would drop them when it writes the record back.
func Parse(text string) (r Record, _ error) {
	if text == "" {
		return r, nil
	}
	in := json.NewDecoder(strings.NewReader(text))
	in.DisallowUnknownFields()
	err := in.Decode(&r)
	isInvalid := func(m Member) bool {
		return r.Node(m.Node).ID == 0 || !slices.Contains([]Stage{StopRequested, Stopped, Recovered}, m.Stage)
	}
	for _, s := range r.Spaces {
		if !slices.Contains([]Journals{JournalsKnown, JournalsUnsure, JournalsLost}, s.Journals) || slices.ContainsFunc(s.Members, isInvalid) {
			err = errors.New("lockspace " + s.Name + " has an unknown member or state")
		}
	}
	if err != nil {
		return Record{}, fmt.Errorf("the cluster's record of lockspaces cannot be read (%w): if other nodes run a later release, upgrade this node", err)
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

// Settled reports whether the round is over.
func (s Space) Settled() bool { return len(s.Nodes(StopRequested, Stopped)) == 0 }

// next returns a copy with the next version, which the caller may change.
func (r Record) next() Record {
	return Record{r.Version + 1, slices.Clone(r.Nodes), slices.Clone(r.Spaces)}
}

// withNode replaces the node that has n's ID. If there is none, it adds n with a new ID.
func (r Record) withNode(n Node) Record {
	r = r.next()
	if i := slices.IndexFunc(r.Nodes, func(o Node) bool { return o.ID == n.ID }); i >= 0 {
		r.Nodes[i] = n
		return r
	}
	n.ID = r.Version
	r.Nodes = append(r.Nodes, n)
	return r
}

// withoutNode deletes a node, and begins a round in every lockspace (L3, L9).
func (r Record) withoutNode(id int) Record {
	next := r.next()
	next.Nodes = slices.DeleteFunc(next.Nodes, func(n Node) bool { return n.ID == id })
	for _, s := range r.Spaces {
		if s.Journals == JournalsUnsure && s.Stage(id) != "" && id != s.Joiner { // a joiner is exempt, because it cannot have written yet
			s.Journals = JournalsLost
		}
		next.begin(s, except(s.Nodes(), id))
	}
	return next
}

func (r Record) withRound(name string, members []int) Record {
	r = r.next()
	r.begin(r.Space(name), members)
	return r
}

// begin replaces a lockspace by a new round in which all members are StopRequested. Without members, it deletes the lockspace.
func (r *Record) begin(was Space, members []int) {
	r.Spaces = slices.DeleteFunc(r.Spaces, func(s Space) bool { return s.Name == was.Name })
	s := Space{Name: was.Name, Round: r.Version, Journals: was.Journals}
	for _, id := range members {
		if was.Stage(id) == "" {
			s.Joiner = id
		}
		s.Members = append(s.Members, Member{id, StopRequested})
	}
	if len(members) > 0 {
		r.Spaces = append(r.Spaces, s)
	}
}

// withStage notes how far a member has come.
func (r Record) withStage(name string, node int, stage Stage) Record {
	r = r.next()
	s := &r.Spaces[slices.IndexFunc(r.Spaces, func(s Space) bool { return s.Name == name })]
	s.Members = slices.Clone(s.Members)
	s.Members[slices.Index(s.Nodes(), node)].Stage = stage
	switch {
	case stage == Recovered: // no kernel finishes its recovery before the recovery has reached all members
		s.Journals = JournalsKnown
	case s.Journals == JournalsKnown && len(s.Nodes(StopRequested)) == 0: // all members have stopped, so any of them may now begin the recovery
		s.Journals = JournalsUnsure
	}
	return r
}

func except(ids []int, id int) []int {
	return slices.DeleteFunc(slices.Clone(ids), func(other int) bool { return other == id })
}

func find[T any](all []T, is func(T) bool) (found T) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		found = all[i]
	}
	return found
}
