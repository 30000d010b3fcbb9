package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/resources"
)

// remove does what crm cluster remove has the DC do.
func (c *testCluster) remove(name string) error {
	h := c.dc().Host()
	release, err := h.Silence(c.t.Context(), name)
	if err != nil {
		return err
	}
	defer release()
	return h.Remove(c.t.Context(), name)
}

// removeOnline removes a node that leaves when it is asked to, as cmd/systoled does.
func (c *testCluster) removeOnline(n *testNode) error {
	go func() {
		<-n.cause
		if err := n.Leave(c.t.Context()); err != nil {
			c.t.Error(err)
		}
	}()
	return c.remove(n.name)
}

// A node that is online is emptied before it is taken out.
func TestRemoveOnline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...).allOnline()
		n := c.holder("r1")
		n.exclusive.Store(true)
		if err := c.removeOnline(n); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(command.NodeNames(c.dc().CIB()), n.name) {
			t.Errorf("%s is still a node", n.name)
		}
		c.until("r1 runs elsewhere", func() bool { w := c.world.where("r1"); return len(w) == 1 && w[0] != n.name && c.settled() })
		c.neverTwice()
	})
}

// A node that was lost is taken out after the same proof as any: fencing, a human's word, or the time by which it
// has stopped. Cut off, it may go on.
func TestRemoveLost(t *testing.T) {
	for name, row := range map[string]struct {
		options []string
		refused bool
	}{
		"its stop takes time":      {noFencing, false},
		"its lease proves nothing": {[]string{"stonith-enabled", "false", "no-quorum-policy", "ignore"}, true},
		"not fenced":               {nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, row.options...)
				c.allIn() // a voter that has not joined yet is another reason to refuse
				n := c.holder("r1")
				c.world.change(func() { c.world.failOn["fence "+n.name] = resources.ErrGeneric })
				if row.refused {
					n.kernel.timer.Stop()
				}
				n.killBoth()
				err := c.remove(n.name)
				if row.refused != (err != nil) {
					t.Fatalf("removed: %v", err)
				}
				time.Sleep(time.Minute)
				c.neverTwice()
				if !row.refused {
					return
				}
				if api.ExitCode(err) != api.CodeUnsafe || !strings.Contains(err.Error(), "stonith_admin --confirm "+n.name) {
					t.Errorf("it says %v", err)
				}
				if on := c.world.where("r1"); !slices.Equal(on, []string{n.name}) {
					t.Errorf("r1 is active on %v", on)
				}
				c.world.off(n.name)
				if err := (c.dc().Node.backend()).ConfirmFence(t.Context(), n.name); err != nil {
					t.Fatal(err)
				}
				if err := c.remove(n.name); err != nil {
					t.Errorf("after a human's word: %v", err)
				}
				c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 })
				c.neverTwice()
			})
		})
	}
}
