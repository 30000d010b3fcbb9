package mysql

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/lineage"
	"systole/resources"
)

// slowStart keeps the next server from answering until finish is called.
func (m *machine) slowStart() (finish func()) {
	file := filepath.Join(m.dir, "init.sql")
	if err := unix.Mkfifo(file, 0o600); err != nil {
		m.t.Fatal(err)
	}
	m.params["additional_parameters"] += " --init-file=" + file
	return func() { os.WriteFile(file, []byte("DO 1;\n"), 0o600) }
}

func TestCrashedPrimaryYields(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newPair(t)
		a.supervise()
		a.shop()
		b.stopReplica("IO_THREAD")
		a.commit("INSERT INTO shop.t VALUES (1)") // if it recovered now, it would have diverged
		a.kill()
		a.do(resources.ActionStart, resources.OK)
		c.noCandidate(a)
		a.probe(resources.OK)
		a.says(resources.ActionPromote, resources.ErrGeneric, "still starting")
		b.do(resources.ActionPromote, resources.OK)
		b.exec("INSERT INTO shop.t VALUES (2)")
		c.settle("a holds everything", c.protected("a"), "b", "a")
		a.awaitWord("SELECT GROUP_CONCAT(n) FROM shop.t", "2")
	})
}

func TestSlowStartGoesOnInTheBackground(t *testing.T) {
	long(t)
	c, _, b := newPair(t)
	b.supervise()
	finish := b.slowStart()
	restart := func() {
		b.do(resources.ActionStop, resources.OK)
		b.probe(resources.NotRunning)
		b.do(resources.ActionStart, resources.OK)
		b.says(resources.ActionMonitor, resources.Degraded, "still starting")
	}
	restart()
	b.kill()
	b.says(resources.ActionMonitor, resources.ErrPerm, "the server exited")

	b.op.Timeout = 8 * time.Second
	restart()
	c.settle("it fails without progress", func() bool { return b.try(resources.ActionMonitor).Code == resources.ErrPerm })

	b.op.Timeout = time.Minute
	restart()
	finish()
	c.settle("b holds everything", c.protected("b"), "a", "b")
}

func TestNewPrimaryDoesNotWaitForItsReplica(t *testing.T) {
	long(t)
	c, a, b := newShop(t)
	a.do(resources.ActionDemote, resources.OK)
	b.do(resources.ActionPromote, resources.OK)
	a.op.Meta["notify_type"], a.op.Meta["notify_operation"] = "post", "promote"
	a.do(resources.ActionNotify, resources.OK)
	if n := c.note("a"); n.Role != lineage.RoleDemoted {
		t.Errorf("the notification has done the monitor's work: %v", n)
	}
	a.notices(func() {})
	c.level(b, a)
}

func TestRefusedPromotionIsNoFailure(t *testing.T) {
	long(t)
	c, a, b := newPair(t)
	a.kill()
	b.kill()
	c.running("b")
	b.do(resources.ActionStart, resources.OK)
	if res := b.do(resources.ActionPromote, resources.ErrGeneric); res.Status != resources.StatusCancelled {
		t.Errorf("%+v", res)
	}
	b.says(resources.ActionMonitor, resources.Degraded, "not promoted", "was restarted")
	c.noCandidate(b)
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	c.settle("b is a candidate", func() bool { return c.transient["b"]["master-db"] == "10" }, "b")
}

func TestCommitsDoNotRelyOnADroppedReplica(t *testing.T) {
	note := lineage.Note{Role: lineage.RolePrimary, Term: 1, Gen: 3, With: []lineage.Member{{Node: "c", Gen: 3}}}
	for state, want := range map[lineage.State]bool{lineage.StateIn: false, lineage.StateAcking: false, lineage.StateOut: true} {
		s := lineage.Sight{Connected: []string{"c"}, Confirming: 1, Notes: map[string]lineage.Note{
			"b": {Role: lineage.RoleReplica, Term: 1, Gen: 1, State: state},
			"c": {Role: lineage.RoleReplica, Term: 1, Gen: 3, State: lineage.StateAcking},
		}}
		if got := lineage.PlanMembers(note, s).Wait; got != want {
			t.Errorf("b is %s: commits wait: %v, want %v", state, got, want)
		}
	}
}
