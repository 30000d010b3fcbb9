package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func withAuxiliary(t *testing.T, voters int) (*cluster, *node) {
	c := grow(t, voters)
	x := c.add("x")
	x.start(nil)
	if err := c.dc().AddAuxiliary(t.Context(), x.ID(), x.addr()); err != nil {
		t.Fatal(err)
	}
	c.settle()
	return c, x
}

// The auxiliary has heard the side of a pair that drew the higher term, and lost.
func TestLeaderOvertakesTheTermOfAnAuxiliary(t *testing.T) {
	for _, voters := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c, x := withAuxiliary(t, voters)
			const lost = 500 * termLeap
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
			if err := x.gate.injectRPC(t.Context(), &raft.AppendEntriesRequest{RPCHeader: header, Term: lost}); err != nil {
				t.Fatal(err)
			}
			x.crash()
			x.reboot()
			time.Sleep(5 * time.Second)
			switch term := c.dc().DC().Term; {
			case term <= lost:
				t.Fatalf("%d voters are still in term %d", voters, term)
			case voters == 1 && term < lost+termLeap:
				t.Fatalf("the only voter is in term %d, which the other machine may use too", term)
			}
			c.dc().must(set("x", "1"))
			c.sameCIB()
		})
	}
}

func TestAuxiliaryNoticesThatItIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, x := withAuxiliary(t, 2)
		time.Sleep(time.Minute)
		if x.MayBeForgotten() {
			t.Error("it follows the leader, but would ask to be admitted")
		}
		c.net.Isolate(x.addr())
		if err := c.dc().Remove(t.Context(), x.ID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if !x.MayBeForgotten() {
			t.Error("no leader knows it, but it would not ask")
		}
	})
}

func TestAuxiliarySavesNoDiscardedConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, x := withAuxiliary(t, 2)
		c.dc().must(set("x", "1"))
		c.sameCIB()
		synctest.Wait() // Run has read the directory
		x.cfg.Dir = t.TempDir()
		term := x.raft.CurrentTerm() + 1
		fork := &raft.AppendEntriesRequest{Term: term, Entries: []*raft.Log{{Index: x.raft.AppliedIndex(), Term: term}}}
		if err := x.refuseFork(fork); err != errForked || x.Discarded() != nil {
			t.Errorf("got %v, and the files %v", err, x.Discarded())
		}
	})
}
