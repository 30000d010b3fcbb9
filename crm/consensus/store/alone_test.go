package store

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/command"
	"systole/integration/sim/fabric"
)

func (n *node) goAlone(entries ...command.Entry) {
	n.c.t.Helper()
	n.SetDisconnected(true)
	if err := n.GoAlone(n.c.t.Context(), 0, entries...); err != nil {
		n.c.t.Fatal(err)
	}
	synctest.Wait() // raft never answers a barrier if it stops at that very moment
	n.SetDisconnected(false)
}

func TestGoAloneSurvivesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2)
		a, b := c.nodes["a"], c.nodes["b"]
		c.dc().must(set("x", "1"))
		a.crash()
		b.goAlone(set("y", "2"))
		b.crash()
		b.reboot()
		c.dc().must(set("z", "3"))
		if dc := c.dc(); dc.name != "b" || value(b.Snapshot().CIB, "x")+value(b.Snapshot().CIB, "y") != "12" {
			t.Fatalf("%s leads with\n%s", dc.name, dc.Snapshot().CIB)
		}
		term := b.DC().Term
		a.reboot()
		time.Sleep(time.Second)
		c.sameCIB()
		if a.Voters().Has("a") || b.DC().Term != term {
			t.Errorf("the voters on a are %v, and the term went from %d to %d", a.Voters(), term, b.DC().Term)
		}
	})
}

func TestTwoThatAreAloneDoNotMixTheirLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2)
		c.settle()
		c.net.Isolate("a:1")
		for name, n := range c.nodes {
			n.goAlone(set("x", name))
		}
		time.Sleep(time.Second)
		c.nodes["a"].crash() // its next term is the higher one
		c.nodes["a"].reboot()
		c.net.HealAll()
		time.Sleep(10 * time.Second)
		for name, n := range c.nodes {
			if got := value(n.Snapshot().CIB, "x"); got != name || !n.DC().Active {
				t.Errorf("%s has x=%s and leads: %v", name, got, n.DC().Active)
			}
		}
	})
}

// Raft shows the new servers before it counts their entry. A survivor that then found an older entry would pass for a restored one.
func TestBeforeServersFindsAnEntryThatRaftHasNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2)
		n := c.dc()
		n.must(set("x", "1"))
		c.settle()
		want := n.LastIndex()
		if err := n.Store.disk.StoreLogs([]*raft.Log{{Index: want + 1, Term: n.DC().Term, Type: raft.LogConfiguration}}); err != nil {
			t.Fatal(err)
		}
		if got, err := n.BeforeServers(); got != want || err != nil {
			t.Errorf("the entry before the new servers is %d (%v), want %d", got, err, want)
		}
	})
}

func TestBranchTakesNoConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2)
		c.dc().must(set("x", "1"))
		c.nodes["b"].crash()
		a := c.nodes["a"]
		a.crash()
		a.reboot()
		a.SetDisconnected(true)
		tail, index, err := a.Tail()
		if err != nil || value(tail, "x") != "1" {
			t.Fatalf("the tail is %s, %v", tail, err)
		}
		a.Branch(tail, index, 0, func(command.Entry) error { return nil })
		if _, err := a.Propose(t.Context(), set("x", "2")); !errors.Is(err, ErrApart) {
			t.Errorf("a change: %v", err)
		}
		attribute := command.Entry{Kind: command.KindAttrs, Attrs: &command.Attrs{Node: "a", Changes: []command.AttrChange{{Name: "n", Value: "v"}}}}
		a.must(attribute)
		if got := command.RecordOf(a.EndBranch(), "a").Attribute("n"); got != "v" || a.DC().Active || a.Stats().LastIndex != index {
			t.Errorf("the branch had %q; now %+v", got, a.Stats())
		}
		if _, err := a.ProposeAs(t.Context(), 0, true, attribute); err == nil {
			t.Error("an entry was taken for a branch that has ended")
		}
	})
}

func TestDiscardOnDisk(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Node: "a", Incarnation: "1", Bootstrap: testCIB(), Timing: halfSecond(), Clock: Boottime}
	open := func() *Store {
		f := fabric.New(1).Attach("a:1", "a")
		t.Cleanup(func() { f.Close() })
		cfg.Fabric = f
		s, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	s.cfg.Dir += "/missing"
	discardErr := s.Discard()
	if isDue, err := readUint64(s.files.stable, keyDiscard); discardErr == nil || isDue != 0 || err != nil {
		t.Fatalf("although the configuration cannot be saved: %v, and the flag is %d, %v", discardErr, isDue, err)
	}
	s.cfg.Dir = cfg.Dir
	if err := errors.Join(s.SetNote("kept", 7), s.Discard()); err != nil {
		t.Fatal(err)
	}
	if err := s.Run(t.Context()); err != ErrDiscarded {
		t.Fatalf("Run: %v", err)
	}
	s = open()
	defer func() { s.fail(ErrDiscarded); _ = s.Run(t.Context()) }() // closes it
	note, _ := s.Note("kept")
	if st := s.Stats(); s.ID() == "a/1" || st.LastIndex != 0 || st.Term != 0 || note != 7 || len(s.Discarded()) != 1 {
		t.Fatalf("id %s, %+v, note %d, files %v", s.ID(), st, note, s.Discarded())
	}
	if saved, err := os.ReadFile(s.Discarded()[0]); err != nil || !strings.Contains(string(saved), "<configuration>") {
		t.Errorf("saved: %s, %v", saved, err)
	}
}

// The pair repeats a failed Discard, and reports each file as a saved configuration. A limit on the size of files stands in
// for a full disk.
func TestFailedSaveLeavesNoFile(t *testing.T) {
	const room = 16 << 20 // the limit also applies to the files of "go test"
	dir := t.TempDir()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: room, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	saveErr := save(dir, strings.Repeat("x", room+1))
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); saveErr == nil || err != nil || len(left) > 0 {
		t.Errorf("after the error %v, the directory has %v; %v", saveErr, left, err)
	}
}
