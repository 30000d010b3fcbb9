package role

import (
	"testing"
	"testing/synctest"
	"time"
)

// The member has received 20 transactions and applied 9, and its threads are on record.
func TestDrainBeforeAPromotion(t *testing.T) {
	for _, c := range []struct {
		name        string
		change      func(*fakeServer)
		accept      bool
		err, note   string
		applied     int
		clientsLeft int
	}{
		{name: "the backlog is applied", change: func(*fakeServer) {}, note: replicaIn, applied: 20, clientsLeft: 1},
		{name: "a stopped applier is started", change: func(s *fakeServer) { s.applier = 0 },
			note: replicaIn, applied: 20, clientsLeft: 1},
		{name: "a client's lock is ended",
			change: func(s *fakeServer) { s.locked = true }, note: replicaIn, applied: 20},
		{name: "an error keeps the backlog", change: func(s *fakeServer) { s.applier, s.applyError = 0, "duplicate" },
			err: "replication has stopped: duplicate", note: replicaIn, applied: 9, clientsLeft: 1},
		{name: "accept_data_loss gives it up", change: func(s *fakeServer) { s.applier, s.applyError = 0, "duplicate" },
			accept: true, note: replicaIn, applied: 9, clientsLeft: 1},
		{name: "both threads were restarted",
			change: func(s *fakeServer) { s.fetcher, s.applier, s.received = 21, 22, 9 },
			note:   replicaAcks, applied: 9, clientsLeft: 1},
		{name: "both threads were stopped", change: func(s *fakeServer) { s.fetcher, s.applier, s.received = 0, 0, 9 },
			note: replicaAcks, applied: 9, clientsLeft: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, Config{AcceptDataLoss: c.accept}, primaryWithB, replicaIn)
				f.db.received, f.db.clients = 20, []string{"7"}
				checkError(t, f.checkCustody(t.Context(), f.c), "")
				c.change(f.db)

				_, err := f.drain(t.Context(), f.c, 5*time.Second)
				checkError(t, err, c.err)
				if got := f.cluster.note(); got != c.note {
					t.Errorf("the note is %q, want %q", got, c.note)
				}
				if f.db.applied != c.applied || len(f.db.clients) != c.clientsLeft {
					t.Errorf("it has applied %d, with %d clients; want %d, %d",
						f.db.applied, len(f.db.clients), c.applied, c.clientsLeft)
				}
				if fetches := f.db.fetcher != 0; fetches != (err != nil) {
					t.Errorf("fetching is %t after the error %v", fetches, err)
				}
			})
		})
	}
}

func TestCustodyOfTheBacklog(t *testing.T) {
	for _, c := range []struct {
		name         string
		earlier, now threadSet
		want         bool
	}{
		{"there was no backlog", nil, threadSet{"1/11"}, true},
		{"one thread has lived", threadSet{"1/11", "1/12"}, threadSet{"1/12", "1/13"}, true},
		{"both are new", threadSet{"1/11", "1/12"}, threadSet{"1/13", "1/14"}, false},
		{"both have stopped", threadSet{"1/11", "1/12"}, nil, false},
		{"the server has restarted", threadSet{"1/11", "1/12"}, threadSet{"2/11", "2/12"}, false},
	} {
		if got := c.now.continues(c.earlier); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

// Otherwise the next operation would find the new threads on record, and the note still in.
func TestLostCustodyIsRememberedWithoutADC(t *testing.T) {
	f := newFixture(t, Config{}, primaryWithB, replicaIn)
	checkError(t, f.checkCustody(t.Context(), f.c), "")
	f.db.fetcher, f.db.applier, f.cluster.refusal = 21, 22, errNoDC
	checkError(t, f.checkCustody(t.Context(), f.c), "no DC")
	f.cluster.refusal = nil
	checkError(t, f.checkCustody(t.Context(), f.c), "")
	if got := f.cluster.note(); got != replicaAcks {
		t.Errorf("the note is %q, want %q", got, replicaAcks)
	}
}
