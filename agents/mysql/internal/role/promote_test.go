package role

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/rpc"
)

func TestPostponedPromotion(t *testing.T) {
	later := func(why error) error { return fmt.Errorf("%w: %w", errLater, why) }
	for _, c := range []struct {
		err       error
		postponed bool
		score     int
	}{
		{nil, false, 0},
		{errNoDC, false, 0},
		{later(errBacklog), true, -1},
		{later(emptyError("a has data")), true, attrs.ScoreNever},
		{later(dbserver.ErrDetached), true, attrs.ScoreNever},
		{errUnproven, true, attrs.ScoreNever},
	} {
		if score, postponed := scoreWhilePostponed(c.err); postponed != c.postponed || postponed && score != c.score {
			t.Errorf("%v: got %d, %t; want %d, %t", c.err, score, postponed, c.score, c.postponed)
		}
	}
}

func TestPromotionWritesRowThenNoteThenOpens(t *testing.T) {
	v := lineage.Verdict{Term: 3, State: lineage.StateIn}
	f := newFixture(t, Config{}, primaryWithB, replicaIn)
	checkError(t, f.becomePrimary(t.Context(), f.c, v, f.cluster.kept), "")
	f.inOrder(t, "STOP SLAVE SQL_THREAD", "INSERT INTO systole.term VALUES (3, 'b'", "primary term=3",
		"SET GLOBAL read_only=OFF")
	if note := f.cluster.note(); !strings.HasSuffix(note, " state=in at=0-1-9 gen=0 with=") {
		t.Errorf("the note is %q, want a primary that begins alone at 0-1-9", note)
	}

	f = newFixture(t, Config{}, primaryWithB, replicaIn)
	f.cluster.refusal = errNoDC
	checkError(t, f.becomePrimary(t.Context(), f.c, v, f.cluster.kept), "no DC")
	if f.db.readOnly[0] != "ON" {
		t.Error("the server is writable without a note")
	}
}

func TestOtherMembersMustVouch(t *testing.T) {
	for _, c := range []struct {
		name, answer string
		err          error
		want         lineage.State
	}{
		{"it has custody", "true", nil, lineage.StateIn},
		{"it has lost it", "false", nil, lineage.StateAcking},
		{"its daemon does not answer", "", errors.New("no route"), lineage.StateAcking},
		{"it does not know the question", "", errors.ErrUnsupported, lineage.StateAcking},
	} {
		open := func(context.Context, string, rpc.Request) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(c.answer)), c.err
		}
		notes := notesOf(t, primaryWithB+",c:5", replicaIn, "replica term=2 nonce=x gen=5 state=in")
		f := newFixture(t, Config{Daemon: &Daemon{Open: open}})
		got := f.verifiedNotes(t.Context(), []lineage.Instance{{Node: "b"}, {Node: "c"}}, notes)
		if got["c"].State != c.want || got["b"].State != lineage.StateIn {
			t.Errorf("%s: b is %s and c is %s, want in and %s", c.name, got["b"].State, got["c"].State, c.want)
		}
	}
}

func TestMonitorRestoresTheScoreOnlyWithAProof(t *testing.T) {
	for _, c := range []struct {
		name, a, b string
		accept     bool
		want       string
	}{
		{name: "a member", a: primaryWithB, b: replicaIn},
		{name: "a member that has restarted", a: primaryWithB, b: replicaOut, want: "not promoted"},
		{name: "the primary was alone", a: primaryAlone, b: replicaIn, want: "not promoted"},
		{name: "accept_data_loss", a: primaryAlone, b: replicaIn, accept: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, Config{AcceptDataLoss: c.accept}, c.a, c.b)
			f.cluster.transient["b"]["master-db"] = strconv.Itoa(attrs.ScoreNever)
			err := f.stillRefused(t.Context(), instanceOf(2, "x", "a"), notesOf(t, c.a, c.b), f.cluster.kept)
			checkError(t, err, c.want)
		})
	}
}

// A demotion on record is a proof, so only the server that wrote the term may give one.
func TestWhoRecordsADemotion(t *testing.T) {
	const otherTerm, otherNonce = "primary term=3 nonce=y at= gen=0 with=", "primary term=2 nonce=y at= gen=0 with="
	const earlierEnd = "demoted term=2 nonce=x at=0-1-7"
	for _, c := range []struct{ name, before, want string }{
		{"the primary", primaryAlone, demoted},
		{"a primary without a proof", "primary term=2 nonce=x at= gen=0 with=", "demoted term=2 nonce=x at=0-1-9"},
		{"a primary with older data", otherTerm, otherTerm},
		{"a primary with another cluster's data", otherNonce, otherNonce},
		{"a second demotion", earlierEnd, earlierEnd},
		{"a replica", replicaIn, replicaIn},
	} {
		f := newFixture(t, Config{}, "", c.before)
		f.db.writer = "b"
		err := f.recordDemotion(t.Context(), f.c) // the others update their score, for which they find no socket
		if got := f.cluster.note(); got != c.want {
			t.Errorf("%s: the note is %q (%v), want %q", c.name, got, err, c.want)
		}
		if c.want != c.before && f.cluster.score() != strconv.Itoa(attrs.ScoreIn) {
			t.Errorf("%s: the score is %q, want %d", c.name, f.cluster.score(), attrs.ScoreIn)
		}
	}
}
