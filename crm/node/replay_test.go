package node

import (
	"crypto/sha256"
	"strings"
	"testing"

	"systole/integration/sim/replay"
)

// A story takes the same course twice, and another course with another seed. Between them, these stories have a power cut, fencing,
// a pair, and a journal in a real file.
func TestStoriesRepeat(t *testing.T) {
	replay.NeedsOverlay(t)
	t.Setenv("SYSTOLE_TEST_LOG", "1")
	for _, name := range namesOf(TestLostDC, TestLostNodeIsFencedFirst, TestPairTakesAddresses, TestFirstBeatDoesNotWaitForAFullJournal) {
		t.Run(name, func(t *testing.T) {
			trace := func(seed uint64) string {
				output, err := replay.Play(t.Context(), name, seed)
				if err != nil || !strings.Contains(output, "node=b") {
					t.Fatalf("seed %d has failed, or has left no log: %v\n%s", seed, err, output)
				}
				return output
			}
			first, again := trace(1), trace(1)
			if again != first {
				t.Errorf("the seed does not repeat:\n%s\nbut then:\n%s", first, again)
			}
			if trace(2) == first {
				t.Error("another seed takes the same course")
			}
			t.Logf("%d lines, trace %.6x", strings.Count(first, "\n"), sha256.Sum256([]byte(first)))
		})
	}
}
