package quorum

import (
	"math/bits"
	"slices"
	"testing"
)

var names = Voters{"a", "b", "c", "d", "e", "f", "g"}

// subset takes the bits of a number for the voters that are present.
func subset(set uint) func(string) bool {
	return func(voter string) bool { return set>>slices.Index(names, voter)&1 == 1 }
}

func TestAQuorumIsMoreThanHalf(t *testing.T) {
	for n := range len(names) + 1 {
		for set := range uint(1) << n {
			if got, want := names[:n].Met(subset(set)), 2*bits.OnesCount(set) > n; got != want {
				t.Errorf("%b of %d voters: Met = %v, want %v", set, n, got, want)
			}
		}
	}
}

func TestAwayIsNotRemoved(t *testing.T) {
	four, allButD := names[:4], subset(0b0111)
	if four.MetWithout("a", allButD) {
		t.Error("b and c are a quorum of four voters")
	}
	if !four.Without("a").Met(allButD) {
		t.Error("b and c are no quorum of b, c and d")
	}
	if !four.MetWithout("g", allButD) || four.Has("g") {
		t.Error("a node without a vote counts")
	}
	if got := four.Absent(allButD); !slices.Equal(got, []string{"d"}) {
		t.Errorf("Absent = %v, want d", got)
	}
}
