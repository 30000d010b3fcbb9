package role

import (
	"errors"
	"testing"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
)

func TestPromotionScore(t *testing.T) {
	current, flawed, writable := instanceOf(2, "x", "a"), instanceOf(2, "x", "a"), instanceOf(2, "x", "b")
	flawed.Flaw, writable.ReadOnly = "replicate-do-db", false
	const onlyWithLoss = 1
	for _, c := range []struct {
		name string
		self lineage.Instance
		a, b string
		want int
	}{
		{"the primary", writable, "", primaryAlone, attrs.ScorePrimary},
		{"a member that lacks nothing", current, primaryWithB, replicaIn, attrs.ScoreIn},
		{"the demoted primary", instanceOf(2, "x", "b"), "", demoted, attrs.ScoreIn},
		{"the restarted primary", instanceOf(2, "x", "b"), "", primaryAlone, attrs.ScoreIn},
		{"a member that is catching up", current, primaryWithB, replicaAcks, attrs.ScoreBehind},
		{"a member that has resigned", current, primaryWithB, replicaOut, attrs.ScoreBehind},
		{"a member of an older term", current, primaryAlone, "replica term=1 nonce=w gen=4 state=in",
			attrs.ScoreBehind},
		{"the primary of an older term", current, primaryAlone, "demoted term=1 nonce=w at=0-1-5", attrs.ScoreBehind},
		{"before the first promotion", lineage.Instance{Node: "b", ReadOnly: true}, "", "", attrs.ScoreBehind},
		{"a marked member", flawed, primaryWithB, replicaIn, onlyWithLoss},
		{"without the last row", instanceOf(1, "w", "a"), primaryWithB, replicaIn, onlyWithLoss},
		{"the data of another cluster", instanceOf(2, "other", "a"), primaryWithB, replicaIn, onlyWithLoss},
	} {
		if got := scoreOf(c.self, notesOf(t, c.a, c.b)); got != c.want {
			t.Errorf("%s: the score is %d, want %d", c.name, got, c.want)
		}
	}
}

// Each case changes the facts of a healthy member. max_slave_lag is 60, and evict_outdated_slaves is set.
func TestVerdictOnAReplica(t *testing.T) {
	type facts = replicaFacts
	const in, never, none = attrs.ScoreIn, attrs.ScoreNever, -1
	unfit := errors.New("a setting is unfit")
	for _, c := range []struct {
		name            string
		change          func(*facts)
		score           int
		fault           string
		readable, evict bool
	}{
		{name: "healthy", change: func(*facts) {}, score: in, readable: true},

		{name: "a dead primary is no fault", score: in, readable: true, change: func(f *facts) {
			f.hasPrimary, f.now.Connected, f.notFollowing = false, false, errors.New("the primary is not running")
		}},
		{name: "a backlog removes the score", score: none, fault: "cannot take over now",
			change: func(f *facts) { f.hasPrimary, f.backlog = false, errBacklog }},
		{name: "a refused promotion", score: never, fault: "not promoted",
			change: func(f *facts) { f.hasPrimary, f.refused, f.unfit = false, errUnproven, unfit }},
		{name: "unfit without a primary", score: in, fault: "unfit",
			change: func(f *facts) { f.hasPrimary, f.unfit = false, unfit }},
		{name: "the only copy is not evicted", score: in, fault: "more than 30 seconds",
			change: func(f *facts) { f.hasPrimary, f.now.Lag = false, "61" }},

		{name: "empty", score: never, fault: "it is empty",
			change: func(f *facts) { f.empty = emptyError("a has data") }},
		{name: "empty with a backlog", score: never, fault: "cannot take over now",
			change: func(f *facts) { f.hasPrimary, f.backlog, f.empty = false, errBacklog, emptyError("a has data") }},
		{name: "tables unknown", score: in, fault: "no DC", change: func(f *facts) { f.empty = errNoDC }},

		{name: "unfit comes first", score: in, fault: "unfit",
			change: func(f *facts) { f.unfit, f.now.Applying = unfit, false }},
		{name: "not following", score: in, fault: "not following the primary (a): there is no DC",
			change: func(f *facts) { f.notFollowing = errNoDC }},
		{name: "a stopped thread loses nothing", score: in, fault: "replication has stopped",
			change: func(f *facts) { f.now.Applying = false }},
		{name: "disconnected", score: in, fault: "cannot replicate from the primary a at a:3306 (no response)",
			change: func(f *facts) { f.now.Connected = false }},
		{name: "without the last row", score: 1, fault: "the row that records promotion 2",
			change: func(f *facts) { f.self = instanceOf(1, "w", "a") }},
		{name: "a delay loses nothing", score: in, fault: "MASTER_DELAY=0", change: func(f *facts) { f.now.Delay = 5 }},

		{name: "an unknown lag", score: in, readable: true, change: func(f *facts) { f.now.Lag = "" }},
		{name: "a tolerated lag", score: in, readable: true, change: func(f *facts) { f.now.Lag = "30" }},
		{name: "a reported lag", score: in, readable: true, fault: "more than 30 seconds",
			change: func(f *facts) { f.now.Lag = "60" }},
		{name: "too much lag", score: in, evict: true, fault: "more than 30 seconds",
			change: func(f *facts) { f.now.Lag = "61" }},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := facts{self: instanceOf(2, "x", "a"), notes: notesOf(t, primaryWithB, replicaIn), hasPrimary: true,
				now: session.Replication{Source: "a:3306", Fetching: true, Connected: true, Applying: true, Lag: "0"}}
			c.change(&f)
			v := f.judge(Config{MaxLag: 60, EvictLagging: true})
			checkError(t, v.fault, c.fault)
			if v.score != c.score || v.readable != c.readable || v.evict != c.evict {
				t.Errorf("got %+v, want score %d, readable %t, evict %t", v, c.score, c.readable, c.evict)
			}
			if f.judge(Config{MaxLag: 60}).evict {
				t.Error("it is evicted without evict_outdated_slaves")
			}
		})
	}
}
