package problem

import "testing"

// Views that show only the first problem must show the cause, and a past failure must not hide that nobody was notified of it.
func TestOrderWithinASeverity(t *testing.T) {
	for _, pair := range [][2]Kind{{NodeOffline, Down}, {NodeOffline, Degraded}, {Failed, Degraded}, {Undelivered, Failed}} {
		if Compare(Problem{Kind: pair[0], Severity: Warning}, Problem{Kind: pair[1], Severity: Warning}) >= 0 {
			t.Errorf("%s does not come before %s", pair[0], pair[1])
		}
	}
}
