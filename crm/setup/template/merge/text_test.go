package merge

import (
	"strings"
	"testing"
)

func FuzzText(f *testing.F) {
	f.Add("a\nb\nc\n", "a\nmine\nc\n", "b\nnew\n")
	f.Fuzz(func(t *testing.T, original, current, wanted string) {
		merged, _ := Text(original, current, wanted)
		for _, line := range trimmed(lines(current)) {
			if !strings.Contains(original, line) && !strings.Contains(merged, line) {
				t.Errorf("the owner's line %q is lost", line)
			}
		}
	})
}
