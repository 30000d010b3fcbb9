package lineage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/agents/mysql/internal/gtid"
)

// Instance is one server of the clone that was asked and answered.
type Instance struct {
	Node string
	// Term and Nonce are of the newest promotion in its history, 0 and "" before the first.
	Term  uint64
	Nonce string
	// Applied is its history; Received is what it will yet apply from its relay log.
	Applied, Received gtid.Position
	// ReadOnly is false for a server that serves as primary.
	ReadOnly bool
	// History are all promotions in its history, by term.
	History []Promotion
	// Filter names one that it has or has had, or another flaw of its data: it may lack what Applied says it has.
	Filter string
}

// Promotion is a row of the table of terms.
type Promotion struct {
	Term  uint64
	Node  string
	Nonce string
	At    gtid.Position // where the term began
}

// Reach is the position that an instance has once it has applied its backlog.
func Reach(i Instance) gtid.Position { return i.Applied.Union(i.Received) }

// IsCopy tells whether another server wrote the instance's newest term. It is no primary then, even if it is writable.
func IsCopy(i Instance) bool {
	return len(i.History) > 0 && i.History[len(i.History)-1].Node != i.Node
}

// DescendsFrom tells whether the instance holds the row of a promotion. The data of another cluster does not, whatever its term.
func DescendsFrom(i Instance, n Note) bool {
	return n.Is(i.Term, i.Nonce) || slices.ContainsFunc(i.History, func(p Promotion) bool { return n.Is(p.Term, p.Nonce) })
}

// Facts are what a promotion is judged by.
type Facts struct {
	Self      string
	Instances []Instance      // that answered, this one among them
	Notes     map[string]Note // of all nodes, also of dead ones
	// Accept that confirmed transactions may be missing (accept_data_loss).
	Accept bool
}

// Verdict says that an instance may be promoted once it holds Target, which
// Source (maybe itself) has.
type Verdict struct {
	Source string
	Target gtid.Position
	Term   uint64 // of the new primary
	Proof  string // one sentence for the log
	Loss   bool   // it is not proven that nothing is lost
	State  State  // of the new primary's note
}

// Latest is the newest primary on record.
func Latest(notes map[string]Note) (node string, note Note, ok bool) {
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		n := notes[name]
		if n.Role != RoleReplica && (!ok || n.Term > note.Term) {
			node, note, ok = name, n, true
		}
	}
	return node, note, ok
}

// Judge decides whether the instance Self may be promoted. Its error says why
// not, in a sentence for people.
//
// The rules, of which DESIGN.md gives the reasons: every instance that counts
// holds the row of the newest promotion; the source reaches at least as far as
// all of them; and whatever the newest primary confirmed is on one of them.
// An instance that has had a filter counts only where loss is accepted, and the others have no proof.
func Judge(f Facts) (Verdict, error) {
	whole := Facts{Self: f.Self, Notes: f.Notes}
	var filtered []string
	for _, i := range f.Instances {
		if i.Filter == "" {
			whole.Instances = append(whole.Instances, i)
		} else {
			filtered = append(filtered, i.Node)
		}
	}
	if len(filtered) == 0 {
		return judge(f)
	}
	why := strings.Join(filtered, " and ") + " had a replication filter or data of its own, and may lack acknowledged writes"
	v, err := judge(whole)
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

func judge(f Facts) (v Verdict, err error) {
	node, last, known := Latest(f.Notes)
	term := last.Term
	for _, i := range f.Instances {
		term = max(term, i.Term)
	}
	line := lineage(f, last, known)
	if !slices.ContainsFunc(line, func(i Instance) bool { return i.Node == f.Self }) {
		lacks := fmt.Sprintf("%s may be missing writes that %s accepted while it was the primary", f.Self, node)
		switch {
		case len(line) > 0: // accept_data_loss does not apply
			return Verdict{}, fmt.Errorf("%s; %s has newer data and must be promoted instead", lacks, line[0].Node)
		case !f.Accept:
			return Verdict{}, fmt.Errorf("%s; repair the database on %s, or set accept_data_loss=true if you can afford to lose those writes", lacks, node)
		}
		line, v.Loss = f.Instances, true
	}
	best, found := furthest(line, f.Self)
	if !found {
		if !f.Accept {
			return Verdict{}, fmt.Errorf("the histories of %s have diverged, and no instance has all the transactions; put the nodes whose data you do not want in standby, and rebuild their instances later", describe(line))
		}
		best, v.Loss = line[slices.IndexFunc(line, func(i Instance) bool { return i.Node == f.Self })], true
	}
	v.Source, v.Target, v.Term = best.Node, Reach(best), term+1
	why, err := complete(f, line, best, node, last, known)
	if err != nil {
		if !f.Accept {
			return Verdict{}, fmt.Errorf("%w; bring the missing instance back, or set accept_data_loss=true if you can afford to lose any writes that exist only on that instance", err)
		}
		why, v.Loss = "accept_data_loss=true allows the promotion, although "+err.Error(), true
	}
	v.Proof = fmt.Sprintf("%s is at position %q and is the most up-to-date instance (compared: %s); %s", best.Node, v.Target, describe(line), why)
	if !v.Loss && (last.State == StateIn || !behind(f.Notes, last.Term)) {
		v.State = StateIn
	}
	return v, nil
}

// behind tells whether a note is of an older term.
func behind(notes map[string]Note, term uint64) bool {
	for _, n := range notes {
		if n.Term < term {
			return true
		}
	}
	return false
}

// MayCut tells whether an instance that starts may leave out what its log has and
// its tables have not: it has missed a promotion, and all that was confirmed up to
// then is proven to be in the history of the last primary.
func MayCut(node string, notes map[string]Note) bool {
	own, noted := notes[node]
	_, last, _ := Latest(notes)
	return noted && own.Term < last.Term && last.State == StateIn
}

// lineage are the instances that hold the newest promotion's row. One with a
// higher term wrote its row and died before it was on record: its history is
// the recorded one and that row.
func lineage(f Facts, last Note, known bool) (line []Instance) {
	for _, i := range f.Instances {
		if !known || DescendsFrom(i, last) {
			line = append(line, i)
		}
	}
	return line
}

// furthest is an instance that covers all others: self, if it does.
func furthest(line []Instance, self string) (best Instance, found bool) {
	for _, i := range line {
		if !slices.ContainsFunc(line, func(other Instance) bool { return !Reach(i).Covers(Reach(other)) }) &&
			(!found || i.Node == self) {
			best, found = i, true
		}
	}
	return best, found
}

// complete says why nothing that was confirmed to a client is missing.
func complete(f Facts, line []Instance, best Instance, node string, last Note, known bool) (why string, err error) {
	present := func(node string) bool {
		return slices.ContainsFunc(line, func(i Instance) bool { return i.Node == node })
	}
	switch {
	case !known && best.Term == 0:
		return "no primary is on record: this is the first promotion", nil
	case !known:
		return "", fmt.Errorf("the record of promotion %d is missing from the cluster's node attributes", best.Term)
	case last.Role == RoleDemoted && Reach(best).Covers(last.At):
		return fmt.Sprintf("%s was demoted cleanly at position %q", node, last.At), nil
	case present(node):
		return fmt.Sprintf("the last primary, %s, is among those instances", node), nil
	case last.Role == RoleDemoted:
		return "", fmt.Errorf("%s was demoted at position %q, but no available instance has reached that position", node, last.At)
	case len(last.With) == 0:
		return "", fmt.Errorf("the last primary, %s, is not available, and no replica was acknowledging that primary's transactions", node)
	}
	var in []string
	for _, m := range last.With {
		switch state := StateOf(last, m, f.Notes); {
		case state == "":
		case state != StateIn && present(m.Node):
			return "", fmt.Errorf("the replica on %s was restarted or had not caught up, or its replication was stopped, so it may lack the latest transactions of the last primary, %s", m.Node, node)
		case !present(m.Node):
			return "", fmt.Errorf("the replica on %s cannot provide its data at the moment, and no other replica is known to have the latest transactions of the last primary, %s", m.Node, node)
		default:
			in = append(in, m.Node)
		}
	}
	if len(in) == 0 {
		return "", fmt.Errorf("the last primary, %s, is not available, and no replica had caught up with it", node)
	}
	slices.Sort(in)
	return fmt.Sprintf("every write that %s acknowledged had first been received by %s", node, strings.Join(in, " or ")), nil
}

func describe(line []Instance) string {
	var parts []string
	for _, i := range slices.SortedFunc(slices.Values(line), func(a, b Instance) int { return cmp.Compare(a.Node, b.Node) }) {
		parts = append(parts, fmt.Sprintf("%s (%q)", i.Node, Reach(i)))
	}
	return strings.Join(parts, ", ")
}

// DivergedError: an instance has transactions that the primary's history has not.
type DivergedError struct{ Node, Primary, What string }

func (e DivergedError) Error() string {
	return fmt.Sprintf("cannot rejoin as a replica: the data on %s has diverged from the primary (%s): %s", e.Node, e.Primary, e.What)
}

// Joins tells whether an instance may follow a primary: its history must be a
// part of the primary's. Where it left the primary's line, the primary's row of
// the next term says where that line went on.
func Joins(self, primary Instance) error {
	diverged := func(format string, args ...any) error {
		return DivergedError{self.Node, primary.Node, fmt.Sprintf(format, args...)}
	}
	shared := slices.IndexFunc(primary.History, func(p Promotion) bool { return p.Term == self.Term && p.Nonce == self.Nonce })
	if shared < 0 && self.Term > 0 {
		return diverged("this instance has a record of a promotion (number %d) that is not in the primary's history", self.Term)
	}
	if shared+1 == len(primary.History) {
		return nil // both are in the same term, which one server wrote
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
