package node

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/pair"
	"systole/crm/service/cluster"
	"systole/crm/service/events"
)

// These tests deliver announcements late, twice or never. In the end, the history of every node must say what the
// responsible node sees.

func (n *testNode) seenProblems() []problem.Problem {
	if p := n.seen.Load(); p != nil {
		return []problem.Problem{*p}
	}
	return nil
}

// seesBrokenLink gives the node a problem that only it can see, and returns that problem when it has been announced.
func (n *testNode) seesBrokenLink() problem.Problem {
	p := problem.Problem{Kind: problem.Link, Subject: "2", SeenBy: n.name, Nodes: []string{n.name}, Since: time.Now(),
		Severity: problem.Warning, Handling: problem.NeedsPerson, Summary: "Link 2 is broken"}
	n.seen.Store(&p)
	time.Sleep(5 * time.Second)
	return p
}

func (n *testNode) seesNoProblem() {
	n.seen.Store(nil)
	time.Sleep(5 * time.Second)
}

// commitsLate commits an announcement as the DC does with a request that its sender has given up.
func (c *testCluster) commitsLate(p problem.Problem) {
	c.dc().Remember(c.t.Context(), events.Announcement(p, time.Now()))
}

// settlesOn checks that the running nodes come to have just these open problems, and that the history then rests.
func (c *testCluster) settlesOn(want ...string) {
	c.t.Helper()
	time.Sleep(time.Minute)
	lastEvent := c.dc().api.history.events.Newest()
	time.Sleep(time.Minute)
	for name, n := range c.nodes {
		if n.stop == nil {
			continue
		}
		var open []string
		for _, p := range n.AnnouncedProblems() {
			open = append(open, p.ID())
		}
		slices.Sort(open)
		if shown := slices.Sorted(slices.Values(n.problems(c.t))); !slices.Equal(open, want) || !slices.Equal(shown, want) {
			c.t.Errorf("%s shows %q, and its history has %q open, want %q\n%s",
				name, shown, open, want, strings.Join(n.story(c.t), "\n"))
		}
	}
	if c.dc().api.history.events.Newest() != lastEvent {
		c.t.Errorf("the history keeps growing:\n%s", strings.Join(c.dc().story(c.t), "\n"))
	}
}

// Two machines on one storage stall together. The announcement of the hung disk of b waits for the disk of the DC, so it
// is committed after b has given it up, and in the longest stall the DC drops the request with its end.
func TestStallOfADiskEnds(t *testing.T) {
	for _, longerBy := range []time.Duration{0, 4 * time.Second, 9 * time.Second} {
		t.Run(longerBy.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, b := couple(t, takeover("fenced", "ride-out", "6s")...)
				b.disk.Hang(true)
				go a.leaveNote("a-write-that-hangs")
				time.Sleep(100 * time.Millisecond)
				a.disk.Hang(true)
				time.Sleep(4 * time.Second)
				b.disk.Hang(false)
				time.Sleep(longerBy)
				a.disk.Hang(false)
				c.settlesOn()
				if story := strings.Join(a.story(t), "\n"); !strings.Contains(story, "The disk on node b is hung") {
					t.Errorf("the stall was never announced:\n%s", story)
				}
			})
		})
	}
}

func TestOpeningThatArrivesAfterItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, b := couple(t, noFencing...)
		c.alert(pager)
		p := b.seesBrokenLink()
		b.seesNoProblem()
		c.commitsLate(p)
		c.settlesOn()
		if got, want := c.messagesAbout(p.ID()), []string{"b 1", "b 0"}; !slices.Equal(got, want) {
			t.Errorf("the alerts are %q, want %q", got, want)
		}
	})
}

func TestEndThatArrivesAfterTheNextOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, b := couple(t, noFencing...)
		c.alert(pager)
		first := b.seesBrokenLink()
		first.Until = time.Now()
		b.seesNoProblem()
		b.seesBrokenLink()
		c.commitsLate(first)
		c.settlesOn(first.ID())
		if got, want := c.messagesAbout(first.ID()), []string{"b 1", "b 0", "b 1"}; !slices.Equal(got, want) {
			t.Errorf("the alerts are %q, want %q", got, want)
		}
	})
}

// Both announcements are those of a former DC.
func TestDCCorrectsLateAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		c.nodes["c"].powerOff()
		time.Sleep(time.Minute)
		stillOffline := problem.Problem{Kind: problem.NodeOffline, Subject: "c", Since: time.Now(), Until: time.Now()}
		longBack := problem.Problem{Kind: problem.NodeOffline, Subject: "b", Since: time.Now()}
		c.commitsLate(stillOffline)
		c.commitsLate(longBack)
		c.settlesOn(stillOffline.ID())
	})
}

func TestOutageThatArrivesAfterItsAnnouncerHasDied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		c.nodes["c"].powerOff()
		time.Sleep(time.Minute)
		c.commitsLate(problem.Problem{Kind: problem.Unanswered, Subject: "r1", SeenBy: "c", Severity: problem.Critical,
			Handling: problem.NeedsPerson, Since: time.Now()})
		c.settlesOn("offline:c")
	})
}

// The DC ends the outages of an offline node without knowing whether they are over.
func TestOutageThatOutlastsItsNodesAbsence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		n := c.nodes["c"]
		outage := problem.Problem{Kind: problem.Unanswered, Subject: "other", SeenBy: n.name, Severity: problem.Critical,
			Handling: problem.NeedsPerson}
		n.seen.Store(&outage)
		time.Sleep(5 * time.Second)
		c.net.Isolate(n.addr())
		time.Sleep(time.Minute)
		c.net.HealAll()
		c.settlesOn(outage.ID())
	})
}

func TestProblemOfARemovedNodeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		c.commitsLate(problem.Problem{Kind: problem.Link, Subject: "2", SeenBy: "removed", Since: time.Now()})
		c.settlesOn()
	})
}

func TestProblemChangesWhileThePairWaits(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, b := names.couple(t, takeover("fenced")...)
			for _, n := range c.nodes {
				n.keepsJournal(t)
			}
			a.seesBrokenLink()
			c.sever()
			a.seesNoProblem()
			p := b.seesBrokenLink()
			if restarts {
				for _, n := range c.nodes {
					n.kill()
					n.daemon(nil)
				}
			}
			c.net.HealAll()
			c.settlesOn(p.ID())
		})
	}
}

// keepsJournal restarts the daemon with a journal that outlasts it.
func (n *testNode) keepsJournal(t *testing.T) {
	n.journal = events.File(filepath.Join(t.TempDir(), "events"))
	n.kill()
	n.daemon(nil)
	time.Sleep(20 * time.Second)
	n.c.together()
}

// A node that is cut off remembers only its newest announcements for the log.
func TestEndBeforeManyOtherAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		b := c.nodes["b"]
		b.seesBrokenLink()
		c.net.Isolate(b.addr())
		b.seesNoProblem()
		for range maxPendingEvents / 2 {
			b.seen.Store(&problem.Problem{Kind: problem.Link, Subject: "3", SeenBy: b.name, Handling: problem.NeedsPerson})
			time.Sleep(3 * time.Second)
			b.seesNoProblem()
		}
		c.net.HealAll()
		c.settlesOn()
	})
}

// Both machines have run alone, so their logs have different entries at the same indexes. The log of b is discarded.
func TestProblemsOutlastADiscardedLog(t *testing.T) {
	for _, longerLog := range []string{"a", "b"} {
		t.Run(longerLog, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, b := couple(t, noFencing...)
				b.keepsJournal(t)
				a.seesBrokenLink()
				b.seesBrokenLink()
				c.sever()
				for _, turn := range [][2]*testNode{{b, a}, {a, b}} {
					time.Sleep(time.Second)
					if err := errors.Join(turn[0].confirmUnplugged(turn[1].name), turn[0].leaveNote("by-"+turn[0].name)); err != nil {
						t.Fatal(err)
					}
				}
				for i := range 50 {
					if err := c.nodes[longerLog].leaveNote(fmt.Sprint("note-", i)); err != nil {
						t.Fatal(err)
					}
				}
				a.seesNoProblem()
				b.seesNoProblem()
				c.net.HealAll()
				c.until("one is overruled", func() bool {
					return a.mode().Report.State == pair.Overruled || b.mode().Report.State == pair.Overruled
				})
				if b.mode().Report.State != pair.Overruled {
					t.Fatal("the log of b has won")
				}
				time.Sleep(time.Second)
				b.kill()
				b.daemon(nil)
				if err := a.Host().Admit(t.Context(), cluster.Entrant{Name: b.name, Addr: b.addr(), RaftID: b.Store().ID()}); err != nil {
					t.Fatal(err)
				}
				c.together()
				c.settlesOn()
				c.settlesOn(a.seesBrokenLink().ID())
				a.seesNoProblem()
				c.settlesOn()
			})
		})
	}
}
