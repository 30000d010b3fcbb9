package scenario

import (
	"regexp"
	"testing"
	"time"
)

// samplesOf makes samples: one each second, half a second long. "?" is a sample without an answer.
func samplesOf(node string, began time.Time, found ...string) *nodeSamples {
	l := &nodeSamples{node: node}
	for i, what := range found {
		from := began.Add(time.Duration(i) * time.Second)
		s := nodeSample{from: from, to: from.Add(500 * time.Millisecond)}
		if what != "?" {
			s.running = map[string]bool{what: what != ""}
		}
		l.add(s)
	}
	return l
}

func TestOverlap(t *testing.T) {
	began := time.Now()
	for _, c := range []struct {
		name        string
		here, there *nodeSamples
		want        int
	}{
		{"one machine", samplesOf("a", began, "db", "db", "db"), samplesOf("b", began, "", "", ""), 0},
		{"both, all the time", samplesOf("a", began, "db", "db"), &nodeSamples{"b", []nodeSample{{began.Add(600 * time.Millisecond), began.Add(900 * time.Millisecond), map[string]bool{"db": true}}}}, 1},
		{"a move during one look", samplesOf("a", began, "db", "", ""), &nodeSamples{"b", []nodeSample{{began.Add(200 * time.Millisecond), began.Add(2 * time.Second), map[string]bool{"db": true}}}}, 0},
		{"a move between two looks", samplesOf("a", began, "db", "", ""), samplesOf("b", began.Add(600*time.Millisecond), "db", "db"), 0},
		{"a machine that did not answer", samplesOf("a", began, "db", "?", "db"), samplesOf("b", began.Add(600*time.Millisecond), "db", "?"), 0},
		{"another service", samplesOf("a", began, "db", "db"), &nodeSamples{"b", []nodeSample{{began.Add(600 * time.Millisecond), began.Add(900 * time.Millisecond), map[string]bool{"nfs": true}}}}, 0},
	} {
		if got := overlap(c.here, c.there); len(got) != c.want {
			t.Errorf("%s: %q, want %d", c.name, got, c.want)
		}
	}
}

func TestSampleScript(t *testing.T) {
	got := sampleScript([]Service{Mounted("/srv/site"), {"x", "/proc/x", regexp.MustCompile("^y$")}})
	if want := "grep -shE -e ' /srv/site |^y$' /proc/mounts /proc/x; true"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
