package role

import (
	"testing"
	"testing/synctest"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

const primaryDroppingB = primaryWithB + ":leaving"

func TestMonitorWithoutAPrimaryAppliesTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Config{}, primaryWithB, replicaIn)
		f.db.received, f.db.applyError = 20, "duplicate"
		f.cluster.transient["b"]["master-db"] = "100"
		if err := f.monitorReplica(t.Context(), f.c); !ocferr.Is(err, resources.Degraded) || f.cluster.score() != "-1" {
			t.Errorf("with a backlog: %v, and the score %s; want a warning and no score", err, f.cluster.score())
		}
		f.db.applyError = ""
		checkError(t, f.monitorReplica(t.Context(), f.c), "")
		if f.db.applied != 20 || f.cluster.score() != "100" || f.cluster.note() != replicaIn {
			t.Errorf("it has applied %d, with the score %s and the note %q",
				f.db.applied, f.cluster.score(), f.cluster.note())
		}
	})
}

// The replica is disconnected, so none of these steps asks the primary.
func TestStepsOfAMember(t *testing.T) {
	const former = "replica term=2 nonce=x gen=3 state=out"
	for _, c := range []struct {
		name, a, b, wantNote   string
		confirms, wantConfirms bool
	}{
		{"a member stays", primaryWithB, replicaIn, replicaIn, true, true},
		{"an offer waits for a connection", primaryWithB, former, former, false, false},
		{"acking confirms, and is not in yet", primaryWithB, replicaAcks, replicaAcks, false, true},
		{"leaving", primaryDroppingB, replicaIn, replicaOut, true, false},
		{"leaving before it has begun", primaryDroppingB, former, replicaOut, false, false},
		{"dropped", primaryAlone, replicaIn, replicaOut, true, false},
		{"out until it has a new number", primaryWithB, replicaOut, replicaOut, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, Config{}, c.a, c.b)
			f.db.confirms = c.confirms
			now := session.Replication{Fetching: true, Applying: true}
			checkError(t, f.updateMembership(t.Context(), f.c, now, notesOf(t, c.a, c.b), f.cluster.kept), "")
			if got := f.cluster.note(); got != c.wantNote || f.db.confirms != c.wantConfirms {
				t.Errorf("the note is %q, confirming %t; want %q, %t", got, f.db.confirms, c.wantNote, c.wantConfirms)
			}
			if c.confirms && !c.wantConfirms { // out says that it confirms no more
				f.inOrder(t, "SET GLOBAL rpl_semi_sync_slave_enabled=false", "STOP SLAVE IO_THREAD", replicaOut)
			}
		})
	}
}

func TestMarkedReplicaDeclinesAnOffer(t *testing.T) {
	const former = "replica term=2 nonce=x gen=3 state=out"
	for marked, want := range map[bool]string{true: replicaOut, false: former} {
		f := newFixture(t, Config{}, primaryWithB, former)
		checkError(t, f.withdraw(t.Context(), f.c, notesOf(t, primaryWithB, former), marked), "")
		if got := f.cluster.note(); got != want {
			t.Errorf("marked %t: the note is %q, want %q", marked, got, want)
		}
	}
}

func TestReconnectingWithoutAnApplierResigns(t *testing.T) {
	for applier, want := range map[int]string{12: replicaIn, 0: replicaOut} {
		f := newFixture(t, Config{}, primaryWithB, replicaIn)
		f.db.applier, f.db.received = applier, 20
		checkError(t, f.reconnect(t.Context(), f.c), "")
		if got := f.cluster.note(); got != want || f.db.fetcher == 0 {
			t.Errorf("applier %d: the note is %q, want %q; the fetcher is %d", applier, got, want, f.db.fetcher)
		}
	}
}

func TestReplicaReportsThatItIsNotIn(t *testing.T) {
	const notYet = "cannot take over yet"
	for _, c := range [][3]string{
		{primaryWithB, replicaIn, ""}, {primaryWithB, replicaAcks, notYet}, {primaryAlone, replicaIn, notYet},
	} {
		checkError(t, newFixture(t, Config{}, c[0], c[1]).checkMembership(t.Context()), c[2])
	}
}
