package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

func (s *script) configure(id string) {
	s.t.Helper()
	s.apply(command.Entry{Kind: command.KindCIB, Time: s.now, Change: &command.Change{Ops: []command.Op{
		{Kind: cib.OpCreate, Section: "resources", Data: `<primitive id="` + id + `" class="ocf" provider="t" type="T"/>`}}}})
	s.step(CIBChanged{CIB: s.cib, Index: s.index})
	s.commit()
}

// A decision names what it goes back to, whatever has triggered its plan.
func TestFirstCause(t *testing.T) {
	for _, test := range []struct {
		what string
		play func(s *script)
		want string
	}{
		{"the DC is lost", func(s *script) {
			s.step(Deposed{Cause: "test"})
			s.next(chain("start r a"))
			s.elect("a")
			s.step(NodeLost{Node: "b"})
		}, "node b lost"},
		{"a node that was fenced just before the election", func(s *script) {
			s.step(FenceDone{Target: "b", OK: true})
			s.commit()
			s.step(Deposed{Cause: "test"})
			s.next(chain("start r a"))
			s.elect("a")
		}, "node b lost"},
		{"a node that was fenced long before the election", func(s *script) {
			s.step(FenceDone{Target: "b", OK: true})
			s.commit()
			s.step(Deposed{Cause: "test"})
			s.now = s.now.Add(time.Minute)
			s.next(chain("start r a"))
			s.elect("a")
		}, "a became the DC"},
		{"a node that has rebooted before the election", func(s *script) {
			s.next(chain("start r a"))
			s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
			s.ready("a")
			s.step(NodeReady{Node: "b", Incarnation: 2 << RestartBits})
		}, "node b lost (it has since rebooted)"},
		{"a daemon that has restarted before the election", func(s *script) {
			s.next(chain("start r a"))
			s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
			s.ready("a")
			s.step(NodeReady{Node: "b", Incarnation: 1<<RestartBits + 1})
		}, "a became the DC"},
		{"the proof of a loss", func(s *script) {
			s.step(NodeLost{Node: "b", Proof: time.Second})
			s.commit()
			s.next(chain("start r a"))
			s.step(NodeProven{Node: "b"})
		}, "node b lost"},
		{"a DC that has handed over to leave", func(s *script) {
			s.attribute("b", "shutdown", "1")
			s.step(Deposed{Cause: "test"})
			s.next(chain("stop r b"))
			s.elect("a", "b")
		}, "node b is leaving"},
		{"a failure on the way", func(s *script) {
			s.next(chain("start r b", "start q b"))
			s.configure("r")
			s.next(chain("stop r b"))
			s.result("start r b", resources.ErrGeneric)
		}, "otto changed it; then start of r failed on b"},
		{"a promotion score that follows", func(s *script) {
			s.next(chain("start r b"))
			s.configure("r")
			s.attribute("b", "master-r", "5")
			s.next(chain("promote r b"))
			s.result("start r b", resources.OK)
		}, "otto changed it"},
		{"what is over is forgotten", func(s *script) {
			s.next(chain("start r b"))
			s.configure("r")
			s.result("start r b", resources.OK)
			s.next(chain("promote r b"))
			s.attribute("b", "master-r", "5")
		}, "the promotion score of r on b changed"},
	} {
		t.Run(test.what, func(t *testing.T) {
			s := newScript(t, "a b", noFencing...)
			s.elect("a", "b")
			test.play(s)
			s.commit()
			if got := s.ctl.Snapshot().Trigger; got != test.want {
				t.Errorf("the cause is %q, want %q", got, test.want)
			}
		})
	}
}

// However large a decision is, it is found under each resource, and under the id that the instances of a clone share.
func TestLargeDecision(t *testing.T) {
	for _, n := range []int{1, 12, 1000} {
		s := newScript(t, "a", noFencing...)
		s.ctl.plan = func(c *cib.CIB, now time.Time) (Plan, error) {
			p, err := s.plan(c, now)
			for i := range n {
				p.Intents = append(p.Intents, transition.Intent{Text: fmt.Sprintf("r%d starts", i), Resource: fmt.Sprintf("r%d:0", i)})
			}
			return p, err
		}
		s.next(chain("start r a"))
		s.elect("a")
		if len(s.reported) > maxParts {
			t.Errorf("%d resources make %d events", n, len(s.reported))
		}
		for i := range n {
			id := fmt.Sprint("r", i)
			at := slices.IndexFunc(s.reported, func(t command.Told) bool { return slices.Contains(t.Resources, id) })
			if at < 0 || i < 100 && !strings.Contains(s.reported[at].Text, id+" starts") || !strings.HasSuffix(s.reported[at].Text, "Cause: node a joined") {
				t.Fatalf("%s of %d has no decision with a cause: %v", id, n, s.reported)
			}
		}
	}
}

// intend gives every plan these intents.
func (s *script) intend(intents ...transition.Intent) {
	s.ctl.plan = func(c *cib.CIB, now time.Time) (Plan, error) {
		p, err := s.plan(c, now)
		p.Intents = intents
		return p, err
	}
}

// probing begins a transition that probes r on a, and then starts it.
func probing(t *testing.T) *script {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	s.intend(transition.Intent{Text: "r starts on a", Resource: "r", Nodes: []string{"a"}})
	s.next(func(g *transition.Graph) {
		chain("monitor r a", "start r a")(g)
		probe := g.Synapses[0].Action
		probe.Attributes = slices.Insert(probe.Attributes, 0, cib.Attr{Name: "CRM_meta_op_target_rc", Value: "7"})
	})
	s.configure("r")
	return s
}

func TestDecisionAwaitsProbes(t *testing.T) {
	for code, want := range map[resources.Code]int{resources.NotRunning: 1, resources.OK: 0} {
		s := probing(t)
		s.result("monitor r a", code)
		if len(s.reported) != want {
			t.Errorf("the probe says %v: want %d decisions, got %v", code, want, s.reported)
		}
	}
}

// A resource that is found running and left alone is not the cause of what follows, however long the cluster stays busy.
func TestFindingAsCause(t *testing.T) {
	for _, test := range []struct{ resource, node, want string }{
		{"q", "b", "otto changed it; then start of q failed on b"},
		{"r:1", "b", "otto changed it; then start of q failed on b"},
		{"r:0", "a", "otto changed it; then r was found running on a; then start of q failed on b"},
		{"r", "b", "otto changed it; then r was found running on a; then start of q failed on b"},
	} {
		s := probing(t)
		s.intend(transition.Intent{Resource: test.resource, Nodes: []string{test.node}})
		s.next(chain("start q b"))
		s.result("monitor r a", resources.OK)
		s.intend(transition.Intent{Resource: "r", Nodes: []string{"a"}})
		s.next(chain("stop r a"))
		s.result("start q b", resources.ErrGeneric)
		if got := s.ctl.Snapshot().Trigger; got != test.want {
			t.Errorf("after a plan for %s on %s the cause is %q, want %q", test.resource, test.node, got, test.want)
		}
	}
}
