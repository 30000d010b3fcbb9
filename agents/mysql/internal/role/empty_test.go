package role

import (
	"strings"
	"testing"

	"systole/agents/mysql/internal/lineage"
	"systole/resources"
)

// The clone has room for two instances.
func TestEmptyServerLeavesThePromotionToOthers(t *testing.T) {
	for _, c := range []struct {
		name                        string
		withTables, active, offline string // nodes
		a, b                        string
		accept                      bool
		want                        string
	}{
		{name: "it has tables", withTables: "a b", active: "a b"},
		{name: "all are empty", active: "a b"},
		{name: "a running instance has tables", withTables: "a", active: "a b", want: "the server on a has data"},
		{name: "even with accept_data_loss", withTables: "a", active: "a b", accept: true,
			want: "the server on a has data"},
		{name: "a stopped instance has tables", withTables: "a", active: "b", want: "there is data on a"},
		{name: "which may be given up", withTables: "a", active: "b", accept: true},
		{name: "or has no room in the clone", withTables: "c", active: "a b"},
		{name: "an offline node may have tables", active: "b", offline: "a", want: "there may be data on a"},
		{name: "but only before the first promotion", active: "b", offline: "a", a: primaryAlone},
		{name: "the last primary is exempt", withTables: "a", active: "a b", b: primaryAlone},
		{name: "unless it lacks its row", withTables: "a", active: "a b", b: "primary term=3 nonce=y",
			want: "a has data"},
	} {
		t.Run(c.name, func(t *testing.T) {
			op := resources.Op{Meta: map[string]string{"clone_max": "2"}}
			f := newFixture(t, Config{Op: op, AcceptDataLoss: c.accept}, c.a, c.b)
			f.cluster.active, f.cluster.offline = strings.Fields(c.active), strings.Fields(c.offline)
			for _, node := range strings.Fields(c.withTables) {
				f.cluster.kept[node] = map[string]string{"db-has-tables": "true"}
			}
			f.db.empty = !strings.Contains(c.withTables, "b")
			err := f.checkEmpty(t.Context(), f.c, instanceOf(2, "x", "a"), notesOf(t, c.a, c.b), f.cluster.kept)
			checkError(t, err, c.want)
			if err != nil && !isEmpty(err) {
				t.Errorf("%v would not change the score", err)
			}
		})
	}
}

// Any two servers of MariaDB begin with the same positions, so equal ones show nothing.
func TestServerWithoutARowIsJudgedByItsTables(t *testing.T) {
	const seeded, keptOut = "this instance is empty", "tables of its own"
	for _, c := range []struct {
		name                    string
		empty                   bool
		hadTables, position     string
		fetched, primaryFetched int
		want                    string
	}{
		{name: "both began empty", empty: true, hadTables: "0"},
		{name: "the primary began with tables", empty: true, hadTables: "1", want: seeded},
		{name: "it has replicated its position", hadTables: "1", position: "0-1-9", fetched: 9, primaryFetched: 1},
		{name: "the primary has replicated it", hadTables: "1", position: "0-1-9", fetched: 1, primaryFetched: 9},
		{name: "it has written more since", hadTables: "1", position: "0-1-9", fetched: 8, primaryFetched: 8,
			want: keptOut},
		{name: "tables without a position", hadTables: "1", fetched: 1, primaryFetched: 1, want: keptOut},
		{name: "the primary began empty", hadTables: "0", fetched: 1, primaryFetched: 1, want: keptOut},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, primary := newFixture(t, Config{}), newFixture(t, Config{})
			f.db.empty, f.db.received = c.empty, c.fetched
			primary.db.origin, primary.db.received = map[string]string{"had_tables": c.hadTables}, c.primaryFetched
			self := lineage.Instance{Applied: parsePosition(t, c.position)}
			checkError(t, f.checkOrigin(t.Context(), f.c, primary.c, self, "a", f.cluster.kept), c.want)
		})
	}
}
