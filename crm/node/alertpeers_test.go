package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/service/alerts"
)

// memoryLedger is the file in which a machine keeps its receipts.
type memoryLedger struct{ atomic.Value }

func (m *memoryLedger) Save(text []byte) error { m.Store(text); return nil }

func (m *memoryLedger) Load() ([]byte, error) {
	text, _ := m.Value.Load().([]byte)
	return text, nil
}

func (n *testNode) deliverAlert(ctx context.Context, call alerts.Call) error {
	if n.alertsFail.Load() {
		return errors.New("no route to host")
	}
	if call.Connected != nil {
		if err := call.Connected(); err != nil {
			return err
		}
	}
	return n.c.reported(n.name)(ctx, call)
}

func (c *testCluster) failAlerts(fail bool) {
	for _, n := range c.nodes {
		n.alertsFail.Store(fail)
	}
}

// messagesAbout returns the sender and the rc of each message about a problem: "a 1" for an opening, "b 0" for an end.
func (c *testCluster) messagesAbout(id string) (messages []string) {
	for _, line := range c.world.reported() {
		if _, rc, found := strings.Cut(line, " "+id+" "); found {
			messages = append(messages, strings.Fields(line)[0]+" "+rc)
		}
	}
	return messages
}

// forMailAndFile runs a test with five nodes, for a recipient of incidents and for one of single problems.
func forMailAndFile(t *testing.T, test func(t *testing.T, c *testCluster)) {
	for _, path := range []string{"mail", "file"} {
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 5, 1, noFencing...)
				c.allIn()
				c.alert(strings.Replace(pager, `path="file"`, `path="`+path+`"`, 1))
				time.Sleep(time.Second)
				test(t, c)
			})
		})
	}
}

func TestUndeliveredProblemOutlivesItsDC(t *testing.T) {
	forMailAndFile(t, func(t *testing.T, c *testCluster) {
		c.failAlerts(true)
		c.nodes["e"].powerOff()
		time.Sleep(30 * time.Second)
		old := c.dc()
		old.powerOff()
		time.Sleep(30 * time.Second)
		old.start(nil)
		time.Sleep(30 * time.Second)
		c.failAlerts(false)
		time.Sleep(time.Minute)
		if got := c.messagesAbout("offline:e"); !slices.Equal(got, []string{c.dc().name + " 1"}) {
			t.Errorf("the alerts are %q", c.world.reported())
		}
	})
}

func TestRestartOfAllDaemonsRepeatsNoProblem(t *testing.T) {
	forMailAndFile(t, func(t *testing.T, c *testCluster) {
		c.nodes["e"].powerOff()
		time.Sleep(30 * time.Second)
		names := []string{"a", "b", "c", "d"}
		for _, name := range names {
			c.nodes[name].kill()
		}
		for _, name := range names {
			c.nodes[name].daemon(nil)
		}
		time.Sleep(time.Minute)
		c.nodes["e"].start(nil)
		time.Sleep(time.Minute)
		if got, want := c.messagesAbout("offline:e"), []string{"a 1", c.dc().name + " 0"}; !slices.Equal(got, want) {
			t.Errorf("the messages are %q, want %q, of %q", got, want, c.world.reported())
		}
	})
}

func TestAnotherNodeDeliversAProblem(t *testing.T) {
	forMailAndFile(t, func(t *testing.T, c *testCluster) {
		c.failAlerts(true)
		c.nodes["d"].alertsFail.Store(false)
		c.nodes["e"].powerOff()
		time.Sleep(time.Minute)
		if got := c.messagesAbout("offline:e"); !slices.Equal(got, []string{"d 1"}) || !slices.Contains(c.dc().problems(t), "alert:p1@a") {
			t.Errorf("the alerts are %q, and the problems %q", c.world.reported(), c.dc().problems(t))
		}
	})
}

// The network returns at every phase of the pause between two attempts.
func TestReturningNodeSendsNothingStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, b := naming{"a", "b"}.couple(t, noFencing...)
		c.alert(pager)
		time.Sleep(time.Second)
		for phase := range 11 {
			c.world.change(func() { c.world.alerts = nil })
			b.alertsFail.Store(true)
			c.net.Isolate(b.addr())
			time.Sleep(time.Duration(7+phase) * time.Second)
			if !slices.ContainsFunc(b.problems(t), func(id string) bool { return strings.HasPrefix(id, "pair-waits:") }) {
				t.Fatalf("the problems of the isolated node are %q", b.problems(t))
			}
			c.net.HealAll()
			b.alertsFail.Store(false)
			time.Sleep(30 * time.Second)
			for _, line := range c.heard(b.name, "pager") {
				if strings.Contains(line, "pair-waits:") {
					t.Fatalf("in phase %d the alerts are %q", phase, c.world.reported())
				}
			}
		}
	})
}
