package store

import (
	"errors"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// transferFlag is raft's note that a hand-over is under way. Whether an interruption leaves it set depends on a random select in raft.
func (n *node) transferFlag() *atomic.Int32 {
	field := reflect.ValueOf(n.raft).Elem().FieldByName("leaderState").FieldByName("leadershipTransferInProgress")
	return (*atomic.Int32)(field.Addr().UnsafePointer())
}

// Hole 8: a leader that refuses all entries keeps the role.
func TestHoleRefusedBarrier(t *testing.T) {
	hole(t, func(t *testing.T) bool {
		c := grow(t, 2)
		c.nodes["b"].transferFlag().Store(1)
		if err := c.nodes["a"].HandOver(t.Context()); err != nil {
			t.Fatal(err)
		}
		// If b steps down before a has its last entry, only b can be elected. Its store then stops, and the service manager starts it again.
		b := c.nodes["b"]
		select {
		case err := <-b.ended:
			if !errors.Is(err, errRefusesEntries) {
				t.Errorf("the store stopped with %v", err)
			}
			b.ended <- err
			b.crash()
			b.reboot()
		case <-time.After(12 * time.Second):
		}
		time.Sleep(3 * time.Second)
		return !slices.ContainsFunc(c.running(), func(n *node) bool { return n.DC().Active })
	})
}

// refusingAlone starts the only voter of a cluster with a raft that refuses entries.
func refusingAlone(t *testing.T) *node {
	a := grow(t, 1).nodes["a"]
	a.crash()
	a.reboot()
	a.transferFlag().Store(1)
	for a.DC().Elected == 0 {
		time.Sleep(time.Millisecond)
	}
	return a
}

func TestOnlyVoterRepeatsItsBarrier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := refusingAlone(t)
		time.Sleep(time.Second)
		a.transferFlag().Store(0)
		a.c.dc().must(set("x", "1"))
	})
}

func TestOnlyVoterStopsIfRaftKeepsRefusing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := refusingAlone(t)
		select {
		case err := <-a.ended:
			a.ended <- err // for the end of the test
			if !errors.Is(err, errRefusesEntries) {
				t.Errorf("the store stopped with %v", err)
			}
		case <-time.After(time.Minute):
			t.Error("the store goes on without a DC")
		}
	})
}
