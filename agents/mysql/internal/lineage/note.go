package lineage

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/agents/mysql/internal/gtid"
)

// Note is the replication record of one node, such as "replica term=3 nonce=ab12 gen=4 state=in". It is a permanent
// node attribute in the CIB, so other nodes can still read it when the node is dead. Only that node's agent writes it.
type Note struct {
	Role Role
	// Term counts promotions, and the random Nonce distinguishes two with the same number. Both are also in a row of
	// the replicated table of terms, so a server with that row has the history up to that promotion.
	Term  uint64
	Nonce string
	// At is the position at which the term began (for RolePrimary) or ended (for RoleDemoted).
	At gtid.Position
	// With lists a primary's members: the replicas that may confirm (acknowledge) its commits in semi-synchronous replication.
	With []Member
	// Gen numbers the memberships of a term. A primary stores the last number that it has assigned. A replica stores the number of
	// the membership that its State refers to.
	Gen uint64
	// State is a replica's state as a member. A primary or demoted one has StateIn if it is proven to have all writes
	// that were acknowledged in the terms of all older notes.
	State State
}

// Role is the role of the instance that wrote a [Note].
type Role string

// The roles. RoleDemoted is a former primary that ended cleanly: it wrote nothing after Note.At.
const (
	RolePrimary Role = "primary"
	RoleDemoted Role = "demoted"
	RoleReplica Role = "replica"
)

// State is how far a replica can be relied on as a member.
type State string

// The states of a member.
const (
	StateAcking State = "acking" // it may confirm new transactions, but may still lack older ones
	StateIn     State = "in"     // it has caught up, and still has everything that it has confirmed
	StateOut    State = "out"    // it has stopped confirming, and may have lost transactions that it confirmed
)

// Member is a replica that the primary allows to confirm transactions.
type Member struct {
	Node    string
	Gen     uint64 // the number of this membership, which is never reused within a term
	Leaving bool   // the primary asks it to stop confirming
}

// String formats the member as in a note: "node:gen" or "node:gen:leaving".
func (m Member) String() string {
	if m.Leaving {
		return fmt.Sprintf("%s:%d:leaving", m.Node, m.Gen)
	}
	return fmt.Sprintf("%s:%d", m.Node, m.Gen)
}

// Is reports whether the note refers to the promotion with this term and nonce.
func (n Note) Is(term uint64, nonce string) bool { return n.Term == term && n.Nonce == nonce }

func (n Note) Member(node string) (Member, bool) {
	i := slices.IndexFunc(n.With, func(m Member) bool { return m.Node == node })
	if i < 0 {
		return Member{}, false
	}
	return n.With[i], true
}

// StateOf returns the state that a replica has recorded as member m of the primary with note n; "" if it has recorded none.
func StateOf(n Note, m Member, notes map[string]Note) State {
	if replica := notes[m.Node]; replica.Role == RoleReplica && n.Is(replica.Term, replica.Nonce) && replica.Gen == m.Gen {
		return replica.State
	}
	return ""
}

// Relies reports whether node is a member of the primary with note n, and has StateIn.
func Relies(n Note, node string, notes map[string]Note) bool {
	m, is := n.Member(node)
	return is && StateOf(n, m, notes) == StateIn
}

func (n Note) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s term=%d nonce=%s", n.Role, n.Term, n.Nonce)
	if n.Role != RoleReplica && n.State != "" {
		fmt.Fprintf(&b, " state=%s", n.State)
	}
	switch n.Role {
	case RolePrimary:
		var with []string
		for _, m := range n.With {
			with = append(with, m.String())
		}
		fmt.Fprintf(&b, " at=%s gen=%d with=%s", n.At, n.Gen, strings.Join(with, ","))
	case RoleDemoted:
		fmt.Fprintf(&b, " at=%s", n.At)
	case RoleReplica:
		fmt.Fprintf(&b, " gen=%d state=%s", n.Gen, n.State)
	}
	return b.String()
}

func ParseNote(s string) (Note, error) {
	n, err := parseNote(s)
	if err != nil {
		return Note{}, fmt.Errorf("invalid replication record %q: %w; you can delete the node attribute that holds this record, but only while all instances are running", s, err)
	}
	return n, nil
}

func parseNote(s string) (n Note, err error) {
	words := strings.Fields(s)
	if len(words) == 0 {
		return n, errors.New("the record is empty")
	}
	n.Role = Role(words[0])
	if n.Role != RolePrimary && n.Role != RoleDemoted && n.Role != RoleReplica {
		return n, fmt.Errorf("%q is not a role", words[0])
	}
	for _, w := range words[1:] {
		name, value, _ := strings.Cut(w, "=")
		switch name {
		case "term":
			n.Term, err = strconv.ParseUint(value, 10, 64)
		case "nonce":
			n.Nonce = value
		case "at":
			n.At, err = gtid.ParsePosition(value)
		case "gen":
			n.Gen, err = strconv.ParseUint(value, 10, 64)
		case "with":
			n.With, err = parseMembers(value)
		case "state":
			n.State = State(value)
			if n.State != StateAcking && n.State != StateIn && n.State != StateOut {
				err = fmt.Errorf("%q is not a state", value)
			}
		default:
			err = fmt.Errorf("%q is not a known field", w)
		}
		if err != nil {
			return n, err
		}
	}
	if n.Role == RoleReplica && n.State == "" {
		return n, errors.New("the record has no state")
	}
	return n, nil
}

func parseMembers(s string) (ms []Member, err error) {
	if s == "" {
		return nil, nil
	}
	for item := range strings.SplitSeq(s, ",") {
		parts := strings.Split(item, ":")
		wellFormed := len(parts) == 2 || len(parts) == 3 && parts[2] == "leaving"
		if !wellFormed || parts[0] == "" {
			return nil, fmt.Errorf("%q is not a valid replica entry", item)
		}
		m := Member{Node: parts[0], Leaving: len(parts) == 3}
		if m.Gen, err = strconv.ParseUint(parts[1], 10, 64); err != nil {
			return nil, fmt.Errorf("%q is not a valid replica entry", item)
		}
		ms = append(ms, m)
	}
	return ms, nil
}
