package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
)

// story is what a node tells, a line for each event.
func (n *testNode) story(t *testing.T) (lines []string) {
	t.Helper()
	events, err := n.Backend().Events(t.Context(), api.EventQuery{})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		lines = append(lines, fmt.Sprintf("%s %s %v %s", e.ID, e.Kind, e.Warning, e.Text))
	}
	return lines
}

// A node is lost and fenced, and what it ran starts elsewhere: all nodes tell the same story, with the causes. The
// node itself tells it too when it is back, even what it could not read in its log.
func TestEventsOfALostNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		n := c.holder("r1")
		c.until("settled", c.settled)
		n.kernel.timer.Stop()
		n.kill()
		c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 && c.world.where("r1")[0] != n.name && c.settled() })
		dc, to := c.dc(), c.world.where("r1")[0]
		reported := dc.story(t)
		for _, want := range []string{
			"node true Node " + n.name + " is lost", "fencing true Node " + n.name + " was fenced (reboot): it stopped answering at",
			fmt.Sprintf("decision false Decision: node %s is fenced (reboot), r1 moves from %s to %s. Cause: node %s lost", n.name, n.name, to, n.name),
			"resource false r1 started on " + to,
		} {
			if !slices.ContainsFunc(reported, func(line string) bool { return strings.Contains(line, want) }) {
				t.Errorf("nobody is told %q, but\n%s", want, strings.Join(reported, "\n"))
			}
		}
		of, _ := dc.Backend().Events(t.Context(), api.EventQuery{Resource: "r1"})
		for _, want := range []string{"Node " + n.name + " is lost", "Node " + n.name + " was fenced"} {
			if !slices.ContainsFunc(of, func(e api.HistoryEvent) bool { return strings.HasPrefix(e.Text, want) }) {
				t.Errorf("the events of r1 lack %q: %v", want, of)
			}
		}
		dc.api.history.events.Learn([]api.HistoryEvent{{ID: "1.9", Text: "before everything"}})
		n.powerOff()
		n.start(nil)
		c.until("it is back", func() bool { return n.LeaseRemaining() > 0 && c.settled() })
		time.Sleep(2 * missedEventsPause)
		if reported, heard := dc.story(t), n.story(t); !slices.Equal(reported, heard) {
			t.Errorf("%s tells another story:\n%s\nthan:\n%s", n.name, strings.Join(heard, "\n"), strings.Join(reported, "\n"))
		}
	})
}

// Who follows gets each event once, when it happens.
func TestFollowEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.until("settled", c.settled)
		var got []string
		go func() {
			for e, err := range c.nodes["b"].Backend().FollowEvents(t.Context(), api.EventQuery{Resource: "r1"}) {
				if err == nil {
					got = append(got, e.Text)
				}
			}
		}()
		synctest.Wait()
		if _, err := c.nodes["b"].Backend().Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceCleanup, Resource: "r1", Node: "a"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if len(got) != 1 || !strings.Contains(got[0], "cleaned up the failures of r1 on node a") {
			t.Errorf("followed %q", got)
		}
	})
}

func TestOneEventForACleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.until("settled", c.settled)
		if _, err := c.dc().Backend().Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceCleanup, Resource: "r1"}); err != nil {
			t.Fatal(err)
		}
		if reported := strings.Join(c.dc().story(t), "\n"); strings.Count(reported, "cleaned up the failures of r1") != 1 {
			t.Errorf("a cleanup on three nodes is told as\n%s", reported)
		}
	})
}

// The cause of the first decision of a new DC is the loss of the old one, not its own election.
func TestCauseAfterTheLossOfTheDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 3)
		c.until("settled", c.settled)
		n := c.dc()
		n.kernel.timer.Stop()
		n.kill()
		c.until("it is fenced", func() bool {
			dc := c.dc()
			return dc != nil && dc != n && c.settled() && strings.Contains(strings.Join(dc.story(t), "\n"), "was fenced")
		})
		if reported := c.dc().story(t); !slices.ContainsFunc(reported, func(line string) bool {
			return strings.Contains(line, "is fenced (reboot)") && strings.HasSuffix(line, "Cause: node "+n.name+" lost")
		}) {
			t.Errorf("told\n%s", strings.Join(reported, "\n"))
		}
	})
}
