package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/crm/planning/transition"
	"systole/resources"
)

// burst plans count starts on b that wait for nothing.
func burst(count int) func(*transition.Graph) {
	return func(g *transition.Graph) {
		for i := range count {
			chain(fmt.Sprintf("start r%d b", i))(g)
			g.Synapses[i].Inputs = nil
		}
	}
}

// ordered counts the starts ordered since it was last asked.
func (s *script) ordered() (count int) {
	for _, l := range s.saw() {
		if strings.HasPrefix(l, "order start") {
			count++
		}
	}
	return count
}

// However much there is to do, a node gets only what it can do without delaying its beats.
func TestBurstIsBounded(t *testing.T) {
	for _, test := range []struct {
		what          string
		options       []string
		b, dc         int // how busy they are
		first, second int // ordered at first, and a second later
	}{
		{"idle", nil, 10, 10, 32, 0},
		{"busy node", nil, 90, 10, 16, 1},
		{"busy DC", nil, 10, 90, 32, 0},
		{"higher threshold", []string{"load-threshold", "95%"}, 90, 90, 32, 0},
		{"own limit", []string{"node-action-limit", "3"}, 10, 10, 3, 0},
		{"no limit", []string{"batch-limit", "-1"}, 90, 90, 100, 0},
	} {
		t.Run(test.what, func(t *testing.T) {
			s := newScript(t, "a b", test.options...)
			s.elect("a", "b")
			s.step(NodeLoad{Node: "a", Load: Load{Busy: test.dc, Processors: 2}})
			s.step(NodeLoad{Node: "b", Load: Load{Busy: test.b, Processors: 2}})
			s.next(func(g *transition.Graph) {
				burst(100)(g)
				if len(test.options) > 0 && test.options[0] == "batch-limit" {
					g.BatchLimit = -1
				}
			})
			s.saw()
			s.reconsider("test")
			s.commit()
			if got := s.ordered(); got != test.first {
				t.Errorf("%d starts at once, want %d", got, test.first)
			}
			if at := s.ctl.Wake(); test.second > 0 && at.After(s.now.Add(time.Second)) {
				t.Errorf("a busy node is looked at again in %v, want 1 s", at.Sub(s.now))
			}
			s.now = s.now.Add(time.Second)
			s.step(Tick{})
			s.commit()
			if got := s.ordered(); got != test.second {
				t.Errorf("%d more a second later, want %d", got, test.second)
			}
			if test.first == 100 {
				return
			}
			want, ended := min(test.first, 8), 0 // many places are filled eight at a time
			for more := 0; more == 0 && ended < test.first; ended++ {
				s.result(fmt.Sprintf("start r%d b", ended), resources.OK)
				more = s.ordered()
			}
			if test.first < 16 {
				want = 1
			}
			if ended != want {
				t.Errorf("more after %d have ended, want %d", ended, want)
			}
		})
	}
}
