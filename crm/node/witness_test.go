package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A node that is reloaded as a witness gives up its resources, and is an ordinary node again after the next reload.
func TestWitnessForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		n := c.holder("r1")
		reload := func(witness bool) {
			if err := n.Restart(t.Context(), 30*time.Second); err != nil {
				t.Fatal(err)
			}
			n.halt()
			n.witness = witness
			n.daemon(nil)
		}
		reload(true)
		c.until("r1 has moved", func() bool {
			on := c.world.where("r1")
			return len(on) == 1 && !slices.Contains(on, n.name) && c.settled()
		})
		reload(false)
		c.until("no witness and no standby", func() bool {
			nodes := n.CIB().Section("nodes").String()
			return c.settled() && strings.Contains(nodes, "uname") && !strings.Contains(nodes, "witness") && !strings.Contains(nodes, "standby")
		})
		c.neverTwice()
	})
}
