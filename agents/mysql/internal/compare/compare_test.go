package compare

import (
	"slices"
	"strings"
	"testing"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/session"
)

func TestDifferenceOfATable(t *testing.T) {
	const table tableKind = "BASE TABLE"
	for _, c := range []struct {
		kind   tableKind
		change func(replica *checksum)
		want   string
	}{
		{table, func(*checksum) {}, ""},
		{table, func(r *checksum) { r.Sum = "other" }, "the rows have other values"},
		{table, func(r *checksum) { r.Rows = "2" }, "the replica has 2 rows, the primary 3"},
		{table, func(r *checksum) { *r = checksum{} }, "the replica lacks the table"},
		{table, func(r *checksum) { r.Definition.Kind = kindView }, "the replica has a view, the primary a table"},
		{table, func(r *checksum) { r.Definition.Columns = "other" }, "the columns differ"},
		{table, func(r *checksum) { r.Definition.Keys = "other" }, "the keys or constraints differ"},
		{table, func(r *checksum) { r.Definition.Triggers = "other" }, "the triggers differ"},
		{"", func(r *checksum) { r.Definition.Kind = kindSequence }, "only the replica has the sequence"},
		{kindView, func(r *checksum) { r.Definition.Query = "other" }, "the view has another definition"},
		{kindSequence, func(r *checksum) { r.Sum = "other" }, "the sequence has another value or other options"},
		{kindVersioned, func(r *checksum) { r.Rows = "4" }, "the rows or their history differ"},
	} {
		primary := checksum{Definition: definition{Kind: c.kind}, Rows: "3", Sum: "17"}
		sums := checksums{primary, primary}
		c.change(&sums.replica)
		if got := sums.difference(); got != c.want {
			t.Errorf("%+v: got %q, want %q", sums, got, c.want)
		}
	}
}

func TestDifferenceWithoutSnapshotsMustRepeat(t *testing.T) {
	sums := func(primary, replica string) checksums {
		return checksums{checksum{Sum: primary}, checksum{Sum: replica}}
	}
	for _, c := range []struct {
		engine string
		second checksums
		counts bool
	}{
		{"InnoDB", sums("3", "4"), true},
		{"MyISAM", sums("1", "2"), true},
		{"MyISAM", sums("3", "3"), true},
		{"MyISAM", sums("3", "4"), false},
	} {
		if err := checkSteady(session.Table{Engine: c.engine}, sums("1", "2"), c.second); (err == nil) != c.counts {
			t.Errorf("%s, then %+v: got %v, want the result to count: %t", c.engine, c.second, err, c.counts)
		}
	}
}

// A verdict without tables removes the mark, and so lets the replica be promoted.
func TestVerdictNeedsAProof(t *testing.T) {
	findings := func(tables string) (all []TableFinding) {
		for _, table := range strings.Fields(tables) {
			all = append(all, TableFinding{Table: table})
		}
		return all
	}
	for _, c := range []struct {
		different, skipped, want string
		proven                   bool
	}{
		{proven: true},
		{skipped: "s"},
		{different: "a", skipped: "s", want: "a", proven: true},
		{different: "a b c d", want: "a b c", proven: true},
	} {
		got, proven := verdictOf(Comparison{Different: findings(c.different), Skipped: findings(c.skipped)})
		if !slices.Equal(got, strings.Fields(c.want)) || proven != c.proven {
			t.Errorf("%+v: got %q, %t", c, got, proven)
		}
	}
}

func TestVerdictChangesOnlyItsOwnMark(t *testing.T) {
	for _, c := range []struct{ before, different, want string }{
		{"", "", ""},
		{"", "a b", "differs: a, b"},
		{"differs: a", "b", "differs: b"},
		{"differs: a", "", ""},
		{"replicate-do-db", "", "replicate-do-db"},
		{"stray: INSERT", "a", "stray: INSERT"},
	} {
		m := Comparer{Server: &dbserver.Server{DataDir: t.TempDir()}}
		if err := m.Server.SetFlaw(c.before); err != nil {
			t.Fatal(err)
		}
		if err := m.TakeVerdict(strings.Fields(c.different)); err != nil || m.Server.Flaw() != c.want {
			t.Errorf("%+v: the mark is %q (%v)", c, m.Server.Flaw(), err)
		}
	}
}
