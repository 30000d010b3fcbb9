package lineage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file decides which replicas acknowledge ("confirm") the primary's commits in semi-synchronous replication. These are its
// "members". The primary lists them in its [Note], and each member records its own state in its own note.

// Sight is the primary's snapshot of its replicas, and the input of [PlanMembers].
type Sight struct {
	// Connected are the nodes whose replicas are connected to the primary.
	Connected []string
	// Confirming is how many connections confirm (acknowledge) transactions in semi-synchronous replication.
	Confirming int
	// Waiting means that commits wait for a confirmation (semi-sync is on).
	Waiting bool
	// Stalled means that commits have waited too long for a confirmation. The primary then drops all members, and stops waiting.
	Stalled bool
	// Unsound, if not nil, says why a commit may return although no member has received it, such as an unsafe setting.
	Unsound error
	// Stopped are the nodes where the cluster says that no instance runs.
	Stopped []string
	// Filtered are the nodes whose replicas have had a filter. They do not become members.
	Filtered []string
	Notes    map[string]Note
}

// Plan is what the primary does next, in this order: if Probe is set, make a test write, and drop the plan unless that
// is confirmed; store Note; switch semi-synchronous replication to Wait.
type Plan struct {
	Note  Note
	Probe bool
	Wait  bool
}

// PlanMembers decides which replicas are members, that is, may confirm transactions. A failover relies on the members having
// every acknowledged write. So a replica is listed in the primary's note before it confirms anything. It is removed only when a
// remaining member is known to have every write, or when no member is left and the note says so before commits stop waiting.
func PlanMembers(note Note, s Sight) Plan {
	p := Plan{Note: note, Wait: s.Waiting}
	if s.Unsound != nil || s.Stalled { // continue without members, so that no promotion relies on them
		p.Note.With, p.Wait = nil, false
		return p
	}
	p.Note.With = slices.Clone(note.With)
	remaining := slices.DeleteFunc(slices.Clone(note.With), func(m Member) bool { // the members that have not resigned or stopped
		return StateOf(note, m, s.Notes) == StateOut || slices.Contains(s.Stopped, m.Node)
	})
	connected := slices.ContainsFunc(remaining, func(m Member) bool { return slices.Contains(s.Connected, m.Node) })
	cutOff := s.Waiting && (s.Confirming == 0 || !connected) // commits wait, but no remaining member can confirm them
	switch {
	case len(remaining) < len(note.With) && (len(remaining) == 0 || !s.Waiting):
		p.Note.With = remaining // no member is left, or commits have not been relying on any
	case len(remaining) < len(note.With) && !cutOff:
		p.Note.With, p.Probe = remaining, true // a confirmed test write proves that a remaining member has every write
		return p
	}
	for i := range p.Note.With {
		p.Note.With[i].Leaving = cutOff
	}
	if len(remaining) > 0 && cutOff {
		return p // admit nobody until the unreachable members have resigned
	}
	for _, node := range s.Connected {
		if _, is := p.Note.Member(node); !is && !slices.Contains(s.Stopped, node) && !slices.Contains(s.Filtered, node) {
			p.Note.Gen++
			p.Note.With = append(p.Note.With, Member{Node: node, Gen: p.Note.Gen})
		}
	}
	// Commits begin to wait only once a member has recorded that it confirms, since s.Confirming also counts dead connections.
	memberConfirms := slices.ContainsFunc(remaining, func(m Member) bool { return StateOf(note, m, s.Notes) != "" })
	keepsWaiting := len(remaining) > 0 && s.Waiting
	beginsWaiting := memberConfirms && s.Confirming > 0 && !formerMemberConfirms(note, s)
	p.Wait = keepsWaiting || beginsWaiting
	return p
}

// formerMemberConfirms reports whether a dropped replica may still confirm. A commit could then return although no
// member has it.
func formerMemberConfirms(note Note, s Sight) bool {
	for node, replica := range s.Notes {
		m, _ := note.Member(node)
		confirms := replica.Role == RoleReplica && note.Is(replica.Term, replica.Nonce) && replica.State != StateOut
		if confirms && replica.Gen != m.Gen && !slices.Contains(s.Stopped, node) {
			return true
		}
	}
	return false
}

// Exposure returns a warning if, after the plan is carried out, commits block or no replica could take over; otherwise nil.
func (p Plan) Exposure(s Sight) error {
	var leaving, behind, in []string
	for _, m := range p.Note.With {
		switch state := StateOf(p.Note, m, s.Notes); {
		case m.Leaving:
			leaving = append(leaving, m.Node)
		case state == StateIn:
			in = append(in, m.Node)
		case state != "":
			behind = append(behind, m.Node)
		}
	}
	const risk = "no replica can take over without losing data: "
	switch {
	case s.Unsound != nil:
		return fmt.Errorf(risk+"%w", s.Unsound)
	case len(leaving) > 0:
		return fmt.Errorf("commits are blocked: no acknowledgement from %s; check the network between the servers", strings.Join(leaving, " or "))
	case len(behind) > 0:
		return fmt.Errorf(risk+"%s has not caught up yet", strings.Join(behind, " and "))
	case len(in) == 0:
		return errors.New(risk + "no replica is acknowledging this primary's writes")
	}
	return nil
}

// Outsiders fails if a replica outside the clone confirms transactions, since the server accepts anybody's confirmation. hosts
// names all replica connections, also dead ones. The server reports only how many confirm, so this compares the counts.
func Outsiders(note Note, s Sight, hosts []string) error {
	var names []string
	own := 0 // how many of the confirming connections may belong to the clone
	for i, host := range hosts {
		m, _ := note.Member(host)
		state := StateOf(note, m, s.Notes)
		switch _, known := s.Notes[host]; {
		case !known:
			names = append(names, host)
		case state == StateAcking, state == StateIn, // a member, or the dead connection of a stopped or reconnected instance
			!slices.Contains(s.Connected, host), slices.Contains(hosts[:i], host):
			own++
		}
	}
	if len(names) == 0 || s.Confirming <= own {
		return nil
	}
	slices.Sort(names)
	return fmt.Errorf("a replica outside the cluster (%q) is acknowledging transactions; turn off semi-synchronous replication on that replica", names)
}

// Duty is the next action that a replica must take about its membership.
type Duty int

// The actions of a replica.
const (
	DutyNone    Duty = iota
	DutyConfirm      // record StateAcking, then begin to confirm
	DutyCatchUp      // record StateIn once nothing is missing
	DutyResign       // stop confirming, then record StateOut
)

// ReplicaDuty returns a replica's next action, from the primary's note and its own.
func ReplicaDuty(node string, primary, own Note) Duty {
	m, is := primary.Member(node)
	mine := own.Role == RoleReplica && primary.Is(own.Term, own.Nonce) && own.Gen == m.Gen // own is about the current membership
	switch {
	case !is:
		return DutyNone
	case m.Leaving && mine && own.State == StateOut:
		return DutyNone
	case m.Leaving:
		return DutyResign
	case !mine:
		return DutyConfirm
	case own.State == StateAcking:
		return DutyCatchUp
	}
	return DutyNone // it has StateIn, or has StateOut and waits for a new membership
}
