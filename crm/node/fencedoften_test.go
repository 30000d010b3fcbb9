package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
)

// Each of these fencings has healed, but together they need an administrator, who can also clear them.
func TestRepeatedFencingIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.allIn()
		n := c.nodes["c"]
		for round := range 3 {
			if got := c.dc().problems(t); slices.Contains(got, "machine:fencing of c") {
				t.Fatalf("after %d fencings: %q", round, got)
			}
			before := command.RecordOf(c.dc().CIB(), "c").Fenced
			n.powerOff()
			c.until("c is fenced", func() bool { return command.RecordOf(c.dc().CIB(), "c").Fenced != before })
			time.Sleep(2 * time.Second)
			n.start(nil)
			c.until("c is back", func() bool { return c.settled() && command.RecordOf(c.dc().CIB(), "c").Online })
		}
		if got := c.nodes["b"].problems(t); !slices.Contains(got, "machine:fencing of c") {
			t.Errorf("after 3 fencings: %q", got)
		}
		if err := c.dc().Backend().ForgetFenceHistory(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if got := c.nodes["b"].problems(t); slices.Contains(got, "machine:fencing of c") {
			t.Errorf("after the cleanup: %q", got)
		}
	})
}
