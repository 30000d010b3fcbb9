package lineage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/agents/mysql/internal/gtid"
)

// This file decides which instance may be promoted, and which may follow a primary. Each promotion begins a numbered "term". It
// is recorded twice: as a row in a replicated table, and in the new primary's [Note], a node attribute that outlives the node.

// Instance is the replication state that one server of the clone has reported.
type Instance struct {
	Node string
	// Term and Nonce identify the newest promotion in the server's History; 0 and "" before the first.
	Term  uint64
	Nonce string
	// Applied has the transactions in its tables. Received has those that it has fetched, and will apply from its relay log.
	Applied, Received gtid.Position
	// ReadOnly is false for a server that serves as primary.
	ReadOnly bool
	// History are all promotions in its history, by term.
	History []Promotion
	// Flaw says why it may lack writes that Applied includes, such as a replication filter that it once had; "" if none.
	Flaw string
}

// Promotion is a row of the replicated table systole.term. Each promotion adds one, and begins a new term.
type Promotion struct {
	Term  uint64
	Node  string
	Nonce string
	At    gtid.Position // where the term began
}

// Reach returns the position that an instance will have once it has applied everything that it has received.
func Reach(i Instance) gtid.Position { return i.Applied.Union(i.Received) }

// IsCopy reports whether another server wrote the instance's newest term. It is no primary then, even if it is writable.
func IsCopy(i Instance) bool {
	return len(i.History) > 0 && i.History[len(i.History)-1].Node != i.Node
}

// DescendsFrom reports whether the instance's history has the promotion that n records. Data of another cluster never has.
func DescendsFrom(i Instance, n Note) bool {
	return n.Is(i.Term, i.Nonce) || slices.ContainsFunc(i.History, func(p Promotion) bool { return n.Is(p.Term, p.Nonce) })
}

// Facts are the input of [Judge].
type Facts struct {
	Self      string          // the node that is to be promoted
	Instances []Instance      // that answered, this one among them
	Notes     map[string]Note // of all nodes, also of dead ones
	// Accept allows a promotion although acknowledged writes may be missing (accept_data_loss).
	Accept bool
}

// Verdict is the result of [Judge]: the candidate may be promoted once it has fetched from Source and reached Target.
type Verdict struct {
	Source string // the node with the most data; may be the candidate itself
	Target gtid.Position
	Term   uint64 // the term that the promotion begins
	Proof  string // one sentence for the log
	Loss   bool   // acknowledged writes may be lost; only with Facts.Accept
	State  State  // StateIn if the new primary has the writes of all older terms; see Note.State
}

// Latest returns the node and note of the newest primary, demoted or not. ok is false if there has been none.
func Latest(notes map[string]Note) (node string, note Note, ok bool) {
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		n := notes[name]
		if n.Role != RoleReplica && (!ok || n.Term > note.Term) {
			node, note, ok = name, n, true
		}
	}
	return node, note, ok
}

// Judge decides whether the instance f.Self may be promoted without losing an acknowledged write. The error explains a
// refusal to the user.
//
// Only instances whose history includes the newest promotion count. The one with the most data becomes the source, and there must
// be proof that it has every write that the last primary acknowledged. An instance that has had a replication filter may lack
// writes that its position includes, so it counts only if f.Accept is set and the others give no proof.
func Judge(f Facts) (Verdict, error) {
	unfiltered := Facts{Self: f.Self, Notes: f.Notes}
	var filtered []string
	for _, i := range f.Instances {
		if i.Flaw == "" {
			unfiltered.Instances = append(unfiltered.Instances, i)
		} else {
			filtered = append(filtered, i.Node)
		}
	}
	if len(filtered) == 0 {
		return judge(f)
	}
	why := strings.Join(filtered, " and ") + " had a replication filter or data of its own, and may lack acknowledged writes"
	v, err := judge(unfiltered)
	switch self := slices.Contains(filtered, f.Self); {
	case self && !f.Accept:
		return Verdict{}, fmt.Errorf("%s: rebuild %s, or set accept_data_loss=true", why, f.Self)
	case !self && err == nil:
		return v, nil
	case !f.Accept:
		return Verdict{}, fmt.Errorf("%s; %w", why, err)
	}
	v, err = judge(f)
	v.Loss, v.State, v.Proof = true, "", v.Proof+"; but "+why
	return v, err
}

// judge is Judge without regard to filters. Each refusal that f.Accept overrides sets v.Loss instead.
func judge(f Facts) (v Verdict, err error) {
	node, last, known := Latest(f.Notes)
	term := last.Term
	for _, i := range f.Instances {
		term = max(term, i.Term)
	}
	candidates := descendants(f, last, known)
	if !slices.ContainsFunc(candidates, func(i Instance) bool { return i.Node == f.Self }) {
		lacks := fmt.Sprintf("%s may be missing writes that %s accepted while it was the primary", f.Self, node)
		switch {
		case len(candidates) > 0: // accept_data_loss does not apply
			return Verdict{}, fmt.Errorf("%s; %s has newer data and must be promoted instead", lacks, candidates[0].Node)
		case !f.Accept:
			return Verdict{}, fmt.Errorf("%s; repair the database on %s, or set accept_data_loss=true if you can afford to lose those writes", lacks, node)
		}
		candidates, v.Loss = f.Instances, true
	}
	best, found := furthest(candidates, f.Self)
	if !found {
		if !f.Accept {
			return Verdict{}, fmt.Errorf("the histories of %s have diverged, and no instance has all the transactions; put the nodes whose data you do not want in standby, and rebuild their instances later", describe(candidates))
		}
		self := slices.IndexFunc(candidates, func(i Instance) bool { return i.Node == f.Self })
		best, v.Loss = candidates[self], true
	}
	v.Source, v.Target, v.Term = best.Node, Reach(best), term+1
	why, err := proveComplete(f, candidates, best, node, last, known)
	if err != nil {
		if !f.Accept {
			return Verdict{}, fmt.Errorf("%w; bring the missing instance back, or set accept_data_loss=true if you can afford to lose any writes that exist only on that instance", err)
		}
		why, v.Loss = "accept_data_loss=true allows the promotion, although "+err.Error(), true
	}
	v.Proof = fmt.Sprintf("%s is at position %q and is the most up-to-date instance (compared: %s); %s", best.Node, v.Target, describe(candidates), why)
	if !v.Loss && (last.State == StateIn || !hasOlderNote(f.Notes, last.Term)) { // the proof extends to older terms, or there are none
		v.State = StateIn
	}
	return v, nil
}

// hasOlderNote reports whether any note is of a term before the given one.
func hasOlderNote(notes map[string]Note, term uint64) bool {
	for _, n := range notes {
		if n.Term < term {
			return true
		}
	}
	return false
}

// MayCut reports whether a starting instance, typically a crashed primary, may discard the transactions that are in its binary
// log but not yet in its tables. It may if another node has been promoted since, and is proven to have all acknowledged writes.
func MayCut(node string, notes map[string]Note) bool {
	own, noted := notes[node]
	_, last, _ := Latest(notes)
	return noted && own.Term < last.Term && last.State == StateIn
}

// descendants returns the instances that have the row of the last recorded promotion. That includes one with a higher
// term, which wrote its own row and died before it could write its note.
func descendants(f Facts, last Note, known bool) (candidates []Instance) {
	for _, i := range f.Instances {
		if !known || DescendsFrom(i, last) {
			candidates = append(candidates, i)
		}
	}
	return candidates
}

// furthest returns an instance that has all transactions of the others, preferably self. found is false if they diverge.
func furthest(candidates []Instance, self string) (best Instance, found bool) {
	for _, i := range candidates {
		lacksSome := slices.ContainsFunc(candidates, func(other Instance) bool { return !Reach(i).Covers(Reach(other)) })
		if !lacksSome && (!found || i.Node == self) {
			best, found = i, true
		}
	}
	return best, found
}

// proveComplete explains why best has every write that the last primary (node, with note last) acknowledged, or fails.
func proveComplete(f Facts, candidates []Instance, best Instance, node string, last Note, known bool) (why string, err error) {
	isCandidate := func(node string) bool {
		return slices.ContainsFunc(candidates, func(i Instance) bool { return i.Node == node })
	}
	switch {
	case !known && best.Term == 0:
		return "no primary is on record: this is the first promotion", nil
	case !known:
		return "", fmt.Errorf("the record of promotion %d is missing from the cluster's node attributes", best.Term)
	case last.Role == RoleDemoted && Reach(best).Covers(last.At):
		return fmt.Sprintf("%s was demoted cleanly at position %q", node, last.At), nil
	case isCandidate(node):
		return fmt.Sprintf("the last primary, %s, is among those instances", node), nil
	case last.Role == RoleDemoted:
		return "", fmt.Errorf("%s was demoted at position %q, but no available instance has reached that position", node, last.At)
	case len(last.With) == 0:
		return "", fmt.Errorf("the last primary, %s, is not available, and no replica was acknowledging that primary's transactions", node)
	}
	var caughtUp []string // members that are available and have StateIn
	for _, m := range last.With {
		switch state := StateOf(last, m, f.Notes); {
		case state == "": // it never began to acknowledge, so no write depends on it
		case state != StateIn && isCandidate(m.Node):
			return "", fmt.Errorf("the replica on %s was restarted or had not caught up, or its replication was stopped, so it may lack the latest transactions of the last primary, %s", m.Node, node)
		case !isCandidate(m.Node):
			return "", fmt.Errorf("the replica on %s cannot provide its data at the moment, and no other replica is known to have the latest transactions of the last primary, %s", m.Node, node)
		default:
			caughtUp = append(caughtUp, m.Node)
		}
	}
	if len(caughtUp) == 0 {
		return "", fmt.Errorf("the last primary, %s, is not available, and no replica had caught up with it", node)
	}
	slices.Sort(caughtUp)
	return fmt.Sprintf("every write that %s acknowledged had first been received by %s", node, strings.Join(caughtUp, " or ")), nil
}

func describe(candidates []Instance) string {
	var parts []string
	for _, i := range slices.SortedFunc(slices.Values(candidates), func(a, b Instance) int { return cmp.Compare(a.Node, b.Node) }) {
		parts = append(parts, fmt.Sprintf("%s (%q)", i.Node, Reach(i)))
	}
	return strings.Join(parts, ", ")
}

// DivergedError reports that an instance has transactions that are not in the primary's history.
type DivergedError struct{ Node, Primary, What string }

func (e DivergedError) Error() string {
	return fmt.Sprintf("cannot rejoin as a replica: the data on %s has diverged from the primary (%s): %s", e.Node, e.Primary, e.What)
}

// Joins returns nil if self may replicate from primary, and otherwise a [DivergedError]. For example, an instance in
// term 3 may follow a primary in term 5 if both have the same row 3, and it has nothing beyond the start of term 4.
func Joins(self, primary Instance) error {
	diverged := func(format string, args ...any) error {
		return DivergedError{self.Node, primary.Node, fmt.Sprintf(format, args...)}
	}
	// shared is the index of self's newest promotion in the primary's history; -1 if it is not there, or self has none.
	shared := slices.IndexFunc(primary.History, func(p Promotion) bool { return p.Term == self.Term && p.Nonce == self.Nonce })
	if shared < 0 && self.Term > 0 {
		return diverged("this instance has a record of a promotion (number %d) that is not in the primary's history", self.Term)
	}
	if shared+1 == len(primary.History) {
		return nil // both are in the same term, and so have their transactions from the same primary
	}
	if next := primary.History[shared+1]; !next.At.Covers(self.Applied) {
		return diverged("this instance has transactions that the primary does not have (this instance is at position %q, but the primary's history had reached only %q when %s took over in promotion %d)", self.Applied, next.At, next.Node, next.Term)
	}
	return nil
}

// ActsAsPrimary fails unless an instance is writable, and in the term of the last promotion.
func ActsAsPrimary(i Instance, last Note) error {
	if i.ReadOnly || !last.Is(i.Term, i.Nonce) {
		return fmt.Errorf("the server on %s is not currently acting as the primary", i.Node)
	}
	return nil
}
