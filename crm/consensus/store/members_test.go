package store

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/integration/sim/fabric"
)

// Two renumbered machines have swapped their addresses. They report that one after the other, so for a while both have the same.
func TestAddressesAreSwapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		dc, b := c.dc(), c.nodes["b"]
		for _, move := range [][2]*node{{b, c.nodes["c"]}, {c.nodes["c"], b}} {
			id, addr := move[0].ID(), move[1].addr()
			c.net.Isolate(move[0].addr()) // a renumbered machine no longer answers at its old address
			synctest.Wait()
			if err := dc.AddNonvoter(t.Context(), id, addr); err != nil {
				t.Fatal(err)
			}
			c.net.HealAll()
			if err := dc.Promote(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			for _, s := range dc.Servers() {
				if s.ID == id && (s.Addr != addr || !s.Voter) {
					t.Errorf("got %+v, want a voter at %s", s, addr)
				}
			}
		}
	})
}

// A voter that answers datagrams and takes no log would leave the new configuration uncommitted, and every change after it.
func TestRemovalNeedsVotersThatTakeTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		dc := c.dc()
		c.net.Impair("c:1", fabric.NoStreams)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		err := dc.Remove(ctx, c.nodes["b"].ID())
		if refusal, ok := errors.AsType[*MajorityError](err); !ok || !slices.Equal(refusal.Absent, []string{"c"}) {
			t.Fatalf("got %v, want a refusal that names c", err)
		}
		dc.must(set("x", "1"))
	})
}
