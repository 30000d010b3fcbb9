package role

import (
	"testing"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/session"
)

func TestWhomToFollow(t *testing.T) {
	const older = "primary term=1 nonce=w at= gen=0 with="
	for _, c := range []struct {
		name, a, b string
		want       bool
	}{
		{"nobody was promoted yet", "", "", false},
		{"another is the primary", primaryWithB, replicaIn, true},
		{"it has replaced this one", primaryAlone, older, true},
		{"it was demoted", demoted, replicaIn, false},
		{"this one has replaced it", older, primaryAlone, false},
		{"this one has replaced it, and was demoted", older, demoted, false},
	} {
		if got := hasPrimary("b", notesOf(t, c.a, c.b)); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

// Setting replication up discards the backlog.
func TestWhenReplicationIsSetUpAgain(t *testing.T) {
	type state = session.Replication
	for _, c := range []struct {
		name   string
		now    state
		broken bool
		halted string // why it is left alone nevertheless
	}{
		{name: "it runs", now: state{Fetching: true, Connected: true, Applying: true}},
		{name: "it is reconnecting", now: state{Fetching: true, Applying: true, FetchError: "no route"}},
		{name: "error 1236 must not be cleared", now: state{Applying: true, PositionRefused: true, FetchError: "1236"}},
		{name: "an old password", now: state{Fetching: true, Applying: true, LoginDenied: true, FetchError: "denied"},
			broken: true},
		{name: "a full disk", now: state{Fetching: true, ApplyError: "full", ApplyErrno: "1021"}, broken: true},
		{name: "a duplicate key", now: state{Fetching: true, ApplyError: "duplicate", ApplyErrno: "1062"},
			broken: true, halted: "stopped at an error (duplicate)"},
		{name: "applying was stopped", now: state{Fetching: true}, broken: true, halted: "an administrator"},
		{name: "fetching was stopped", now: state{Applying: true}, broken: true, halted: "an administrator"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := needsSetup(c.now); got != c.broken {
				t.Errorf("needsSetup is %t, want %t", got, c.broken)
			}
			if c.broken {
				checkError(t, haltReason(c.now, dialect.MariaDB, "rebuild it"), c.halted)
			}
		})
	}
}

func TestHaltedMemberResignsOnlyWithoutThreads(t *testing.T) {
	for now, want := range map[*session.Replication]string{
		{Fetching: true}: replicaIn, {Applying: true}: replicaIn, {}: replicaOut,
	} {
		f := newFixture(t, Config{}, primaryWithB, replicaIn)
		err := f.leaveHalted(t.Context(), f.c, *now, notesOf(t, primaryWithB, replicaIn), errBacklog)
		checkError(t, err, errBacklog.Error())
		if got := f.cluster.note(); got != want {
			t.Errorf("%+v: the note is %q, want %q", *now, got, want)
		}
	}
}
