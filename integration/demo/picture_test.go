package main

import (
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

func TestPicture(t *testing.T) {
	cut := time.Now()
	svg := blackout{cut, "b", "a"}.draw([]netlab.Answer{
		{At: cut.Add(-time.Hour), Body: "b"}, {At: cut.Add(-shownBefore), Body: "b"}, {At: cut.Add(shownAfter), Body: "a"},
	})
	for _, want := range []string{`d="M100.0 50v24"`, `d="M730.0 90v24"`, "b loses power"} {
		if !strings.Contains(svg, want) {
			t.Errorf("%s is missing in\n%s", want, svg)
		}
	}
}
