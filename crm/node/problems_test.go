package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/service/events"
	"systole/resources"
)

const pager = `<alert id="pager" path="file"><select><select_attributes><attribute id="p" name="#problems"/></select_attributes></select><recipient id="p1" value="/log"/></alert>`

func (n *testNode) problems(t *testing.T) (ids []string) {
	t.Helper()
	all, err := n.Backend().Problems(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		ids = append(ids, p.ID())
	}
	return ids
}

// A node that is cut off reports that by itself, and shows as stopped what it has stopped. Afterwards all nodes have its events, once.
func TestCutOffNodeReportsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		c.alert(pager)
		n := c.holder("r1")
		time.Sleep(time.Second)
		c.net.Isolate(n.addr())
		time.Sleep(5 * time.Second)
		id := "no-quorum@" + n.name
		opened := "problem " + n.name + " " + id + " 1"
		if got := c.heard(n.name, "pager"); !slices.Equal(got, []string{opened}) || !slices.Equal(n.problems(t), []string{id}) {
			t.Errorf("it has told %q, and lists %q", got, n.problems(t))
		}
		if last := command.RecordOf(n.ShownCIB(), n.name).History("r1").Last(); !last.Stopped() {
			t.Errorf("it shows r1 after %s", last.Action())
		}
		if story := strings.Join(n.story(t), "\n"); !strings.Contains(story, "do not answer. "+n.name+" has stopped everything") {
			t.Errorf("its own history:\n%s", story)
		}
		c.net.HealAll()
		time.Sleep(20 * time.Second)
		for name, other := range c.nodes {
			story := strings.Join(other.story(t), "\n")
			if strings.Count(story, n.name+" has no quorum") != 2 || strings.Count(story, "Resolved after") != 2 || other.problems(t) != nil {
				t.Errorf("%s lists %q, and has the history\n%s", name, other.problems(t), story)
			}
		}
	})
}

// A new DC does not announce a problem again, knows when it began, and closes it.
func TestProblemOutlivesItsDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 5, 1, noFencing...)
		c.until("e has joined", func() bool { return c.settled() && command.RecordOf(c.dc().CIB(), "e").Online })
		c.alert(pager)
		off := c.nodes["e"]
		off.powerOff()
		time.Sleep(5 * time.Second)
		if err := c.dc().Store().HandOver(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for name, n := range c.nodes {
			if n == off {
				continue
			}
			all, _ := n.Backend().Problems(t.Context())
			if len(all) != 1 || all[0].Kind != problem.NodeOffline || time.Since(all[0].Since) < time.Minute {
				t.Errorf("%s lists %+v", name, all)
			}
		}
		off.start(nil)
		time.Sleep(10 * time.Second)
		if got, want := c.world.reported(), []string{"a pager: problem a offline:e 1", c.dc().name + " pager: problem " + c.dc().name + " offline:e 0"}; !slices.Equal(got, want) || c.dc().name == "a" {
			t.Errorf("told %q, want %q from two DCs", got, want)
		}
	})
}

// A confirmation changes the cause of an outage, and who finds it. Only the start of the service ends it.
func TestOutageIsResolvedWhenTheServiceRuns(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		c.alert(strings.Replace(pager, `path="file"`, `path="mail"`, 1))
		c.world.change(func() { c.world.failOn["start db "+b.name] = resources.ErrGeneric })
		time.Sleep(time.Second)
		a.powerOff()
		time.Sleep(time.Minute)
		if err := b.confirm(a.name); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		from, waits := "problem "+b.name+" ", "pair-waits:"+a.name+"@"+b.name
		want := []string{from + waits + " 1", from + "down:db 1"}
		if got := c.heard(b.name, "pager"); !slices.Equal(got, want) {
			t.Errorf("while db is down, the mails are %q, want %q", got, want)
		}
		a.start(nil)
		c.runsOn("db", a.name)
		time.Sleep(time.Minute)
		want = append(want, from+waits+" 0")
		if got := c.heard(b.name, "pager"); !slices.Equal(got, want) || c.heard(a.name, "pager") != nil {
			t.Errorf("the mails are %q, want %q", c.world.reported(), want)
		}
	})
}

// The DC ends an outage whose announcer has died.
func TestOutageOutlivesItsAnnouncer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.allIn()
		c.alert(strings.Replace(pager, `path="file"`, `path="mail"`, 1))
		n := c.holder("r1")
		refused := problem.Problem{Kind: problem.Unanswered, Subject: "r1", SeenBy: n.name, Severity: problem.Critical,
			Handling: problem.NeedsPerson, Resources: []string{"r1"}, Since: time.Now()}
		other := c.nodes[map[bool]string{true: "b", false: "a"}[n.name == "a"]]
		other.Remember(t.Context(), events.Announcement(refused, time.Now()))
		n.powerOff()
		time.Sleep(time.Minute)
		if reported := strings.Join(c.world.reported(), "\n"); strings.Count(reported, refused.ID()+" 0") != 1 {
			t.Errorf("the mails are\n%s", reported)
		}
	})
}

func (w *world) reported() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.alerts)
}

// A daemon whose disk was full has not stored its announcement of that, and learns of it only after its start.
func TestProblemOfAnEarlierDaemonIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		full := problem.Problem{Kind: problem.Machine, Subject: "disk", SeenBy: "b", Nodes: []string{"b"}, Since: time.Now(),
			Severity: problem.Warning, Handling: problem.NeedsPerson, Summary: "The disk is full"}
		c.dc().Remember(t.Context(), events.Announcement(full, time.Now()))
		time.Sleep(time.Minute)
		for name, n := range c.nodes {
			story := strings.Join(n.story(t), "\n")
			if strings.Count(story, full.Summary) != 2 || n.problems(t) != nil {
				t.Errorf("%s lists %q, and has the history\n%s", name, n.problems(t), story)
			}
		}
	})
}

// Only the DC knows that fencing fails, and every node shows it.
func TestFailedFencingIsShownEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.allIn()
		lost := c.holder("r1")
		lost.kernel.timer.Stop()
		c.world.change(func() { c.world.failOn["fence "+lost.name] = resources.ErrGeneric })
		lost.killBoth()
		for _, want := range []problem.Handling{problem.Retrying, problem.NeedsPerson} {
			time.Sleep(map[problem.Handling]time.Duration{problem.Retrying: 8 * time.Second, problem.NeedsPerson: 5 * time.Minute}[want])
			for name, n := range c.nodes {
				if n == lost {
					continue
				}
				if all, _ := n.Backend().Problems(t.Context()); len(all) != 1 || all[0].Kind != problem.Unfenced || all[0].Handling != want {
					t.Errorf("%s lists %v, want %s", name, all, want)
				}
			}
		}
	})
}

// A reboot wakes nobody, unless the machine is not back after ten minutes.
func TestCleanShutdownIsDeliberate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		c.alert(pager)
		if err := c.dc().Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.nodes["a"].powerOff()
		time.Sleep(9 * time.Minute)
		all, _ := c.nodes["b"].Backend().Problems(t.Context())
		if reported := c.world.reported(); reported != nil || len(all) != 1 || all[0].Handling != problem.Deliberate {
			t.Errorf("told %q, and lists %v", reported, all)
		}
		time.Sleep(2 * time.Minute)
		if reported := c.world.reported(); len(reported) != 1 {
			t.Errorf("after eleven minutes the alerts are %q, want one", reported)
		}
	})
}

// After all were off, the CIB has a node online until its ride-out ends. That must not pass for a healthy cluster.
func TestNodeThatStaysOffIsAProblemAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, off := withRideOut(t, false)
		for _, n := range c.nodes {
			n.powerOff()
		}
		a := c.nodes["a"]
		a.start(nil)
		c.nodes["c"].start(nil)
		c.until("a has quorum", func() bool { return a.LeaseRemaining() > 0 })
		if !command.RecordOf(a.CIB(), off.name).Online {
			t.Fatal("the ride-out is over already")
		}
		if got := a.problems(t); !slices.Contains(got, "offline:"+off.name) || slices.Contains(got, "offline:c") {
			t.Errorf("the problems are %q", got)
		}
	})
}
