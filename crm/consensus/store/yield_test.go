package store

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// c has b's pre-vote before b's own request arrives. With c's pre-vote, b would vote for itself too.
func TestLateCandidateGetsNoPreVote(t *testing.T) {
	now, reached := time.Hour, uint64(2)
	c := &gate{self: "c", timing: lease.Default(), voter: lease.NewVoter(0, reached, 0), clock: func() time.Duration { return now }}
	c.followedLeader = func() (raft.ServerAddress, raft.ServerID, uint64, uint64) { return "", "", reached, 0 }
	if !c.awaitTurn(3) || !c.confirmPreVote("d", 3) {
		t.Fatal("a node that has only asked for pre-votes must give its own")
	}
	reached = 3
	if c.confirmPreVote("b", 3) {
		t.Error("b gets a pre-vote for the term in which c has just voted for itself")
	}
	now += yieldSlots * c.timing.Slot
	if !c.confirmPreVote("b", 3) {
		t.Error("b is still refused when c's request must have been lost")
	}
}
