package store

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/command"
)

// snapshotAt is where the snapshot of these tests ends.
var snapshotAt = position{index: 10, term: 3}

// script plays the leaders of one real voter.
type script struct {
	*testing.T
	voter  *node
	leader *actor
}

func newScript(t *testing.T) script {
	_, voter, a, b := ensemble(t)
	a.serve(refuseAll)
	b.serve(refuseAll)
	return script{t, voter, a}
}

// appends sends the entries after prev up to last, in last's term. Each sets the option x to its term and index.
func (s script) appends(prev, last position, commit uint64) bool {
	q := &raft.AppendEntriesRequest{RPCHeader: s.leader.header(), Term: last.term, PrevLogEntry: prev.index, PrevLogTerm: prev.term, LeaderCommitIndex: commit}
	for index := prev.index + 1; index <= last.index; index++ {
		data, err := command.Encode(set("x", fmt.Sprint(last.term, "/", index)))
		if err != nil {
			s.Fatal(err)
		}
		q.Entries = append(q.Entries, &raft.Log{Index: index, Term: last.term, Data: data})
	}
	var r raft.AppendEntriesResponse
	err := s.leader.trans.AppendEntries("", s.voter.target(), q, &r)
	return err == nil && r.Success
}

func (s script) mustAppend(prev, last position, commit uint64) {
	s.Helper()
	if !s.appends(prev, last, commit) {
		s.Fatalf("the entries after %v up to %v were refused", prev, last)
	}
}

func (s script) install() {
	s.Helper()
	var data bytes.Buffer
	if err := writeSnapshot(&data, state{cib: testCIB(), index: snapshotAt.index, term: snapshotAt.term}); err != nil {
		s.Fatal(err)
	}
	q := &raft.InstallSnapshotRequest{RPCHeader: s.leader.header(), SnapshotVersion: raft.SnapshotVersionMax, Term: snapshotAt.term,
		LastLogIndex: snapshotAt.index, LastLogTerm: snapshotAt.term, Size: int64(data.Len()),
		Configuration: raft.EncodeConfiguration(s.voter.raft.GetConfiguration().Configuration()), ConfigurationIndex: 1}
	var r raft.InstallSnapshotResponse
	if err := s.leader.trans.InstallSnapshot("", s.voter.target(), q, &r, &data); err != nil || !r.Success {
		s.Fatalf("the snapshot was refused: %v", err)
	}
}

func (s script) restart() {
	s.voter.crash()
	s.voter.reboot()
	s.leader.trans.CloseStreams()
}

func (s script) wantX(want string) {
	s.Helper()
	synctest.Wait()
	if got := value(s.voter.Snapshot().CIB, "x"); got != want {
		s.Errorf("x is %q, want %q", got, want)
	}
}

// entriesOf counts the entries of a term on the voter's disk.
func (s script) entriesOf(term uint64) (n int) {
	for index := range 3 * snapshotAt.index {
		var entry raft.Log
		if s.voter.disk.GetLog(index, &entry) == nil && entry.Term == term {
			n++
		}
	}
	return n
}

// Hole 7: entries that were never committed outlive a snapshot, whether they end before it, with it or after it.
func TestHoleStaleLog(t *testing.T) {
	for name, install := range map[string]func(script){
		"running":            func(s script) { s.install() },
		"sent twice":         func(s script) { s.install(); s.install() },
		"crash after answer": func(s script) { s.install(); s.restart() },
		"crash before answer": func(s script) {
			// Skipping what the store does before it answers leaves the disk as such a crash does.
			s.voter.gate.snapshotAnswered = func(r raft.RPCResponse) raft.RPCResponse { return r }
			s.install()
			s.restart()
		},
	} {
		for _, last := range []uint64{9, 10, 20} {
			t.Run(fmt.Sprint(name, " with a log up to ", last), func(t *testing.T) {
				hole(t, func(t *testing.T) bool {
					s := newScript(t)
					s.mustAppend(position{1, 1}, position{last, 2}, 0)
					install(s)
					s.appends(snapshotAt, snapshotAt, 15)
					s.wantX("")
					if !s.appends(snapshotAt, position{12, 3}, 15) {
						return true
					}
					s.wantX("3/12")
					return s.entriesOf(2) > 0 || s.voter.raft.LastIndex() != 12
				})
			})
		}
	}
}

// Hole 7 again: the stale entries came after the snapshot, so the log lacks the entry before them.
func TestHoleStaleEntriesAfterSnapshot(t *testing.T) {
	hole(t, func(t *testing.T) bool {
		s := newScript(t)
		s.install()
		s.mustAppend(snapshotAt, position{20, 3}, 0)
		return !s.appends(snapshotAt, position{12, 4}, 12)
	})
}

func TestSnapshotKeepsAcknowledgedEntries(t *testing.T) {
	last := position{20, 3}
	for _, prev := range []position{{1, 1}, snapshotAt} {
		synctest.Test(t, func(t *testing.T) {
			s := newScript(t)
			if prev == snapshotAt {
				s.install()
			}
			s.mustAppend(prev, last, 0)
			s.install()
			s.mustAppend(snapshotAt, position{12, 3}, 0) // a late copy
			s.restart()
			if got, want := s.entriesOf(3), int(last.index-prev.index); got != want {
				t.Errorf("%d entries after %v are left, want %d", got, prev, want)
			}
			s.mustAppend(last, last, last.index)
			s.wantX("3/20")
		})
	}
}
