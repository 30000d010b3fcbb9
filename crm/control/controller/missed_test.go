package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/scheduler"
	"systole/resources"
)

// preferringB has the real scheduler, and a resource r that prefers b to a, where it has the given score.
func preferringB(t *testing.T, onA string) *script {
	s := newScript(t, "a b", noFencing...)
	s.ctl = New("a", func(c *cib.CIB, now time.Time) (Plan, error) {
		return Plan{Graph: scheduler.Schedule(c.Root(), now, scheduler.Options{}).Graph}, nil
	}, ottosChange)
	s.apply(command.Entry{Kind: command.KindCIB, Time: s.now, Change: &command.Change{Ops: []command.Op{
		{Kind: cib.OpCreate, Section: "resources", Data: `<primitive id="r" class="ocf" provider="t" type="T"/>`},
		{Kind: cib.OpReplace, Section: "constraints", Data: fmt.Sprintf(
			`<constraints><rsc_location id="b" rsc="r" node="b" score="100"/><rsc_location id="a" rsc="r" node="a" score="%s"/></constraints>`, onA)},
	}}})
	s.elect("a", "b")
	return s
}

// serve answers all orders for two minutes, except that the first one of a kind goes to miss. It returns the orders, without the probes.
func (s *script) serve(kind string, miss func(*script, Order)) (ordered []string) {
	for end := s.now.Add(90 * time.Second); s.now.Before(end); s.pass(time.Second) {
		for _, line := range s.saw() {
			what, isOrder := strings.CutPrefix(line, "order ")
			if !isOrder {
				continue
			}
			o := s.orders[what]
			if !o.Op.IsProbe() {
				ordered = append(ordered, what)
			}
			if what == kind {
				kind = ""
				miss(s, o)
				s.commit()
			} else {
				s.result(what, map[bool]resources.Code{true: resources.NotRunning}[o.Op.IsProbe()])
			}
		}
	}
	return ordered
}

func refuse(s *script, o Order) {
	s.step(OrderRefused{Transition: o.Transition, Action: o.Action, Reason: "busy"})
}

func TestMissedOrderCountsInTheNextPlan(t *testing.T) {
	drop := func(s *script, o Order) {
		s.step(Written{Index: s.index, Results: []command.Result{{Key: o.Key.String(), Status: int(resources.StatusCancelled), Reason: "dropped"}}})
	}
	ignore := func(*script, Order) {}
	for _, c := range []struct {
		name, onA, order string
		miss             func(*script, Order)
		want             []string
	}{
		{"refused start", "0", "start r b", refuse, []string{"start r b", "start r a"}},
		{"dropped start", "0", "start r b", drop, []string{"start r b", "stop r b", "start r a"}},
		{"unanswered start, which may have run", "0", "start r b", ignore, []string{"start r b", "stop r b", "start r a"}},
		{"refused probe", "0", "monitor r b", refuse, []string{"start r a"}},
		{"unanswered probe", "0", "monitor r b", ignore, []string{"start r a"}},
		{"no other node can run it", "-INFINITY", "start r b", refuse, []string{"start r b", "start r b"}},
	} {
		if got := preferringB(t, c.onA).serve(c.order, c.miss); !slices.Equal(got, c.want) {
			t.Errorf("%s: ordered %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMissedOrderIsForgotten(t *testing.T) {
	for name, forget := range map[string]func(*script){
		"at the recheck":      func(s *script) { s.pass(13 * time.Minute) },
		"when the node joins": func(s *script) { s.ready("b"); s.reconsider("test") },
		"after a change": func(s *script) {
			s.apply(command.Entry{Kind: command.KindCIB, Time: s.now, Change: &command.Change{Ops: []command.Op{
				{Kind: cib.OpModify, Section: "constraints", Data: `<rsc_location id="b" score="200"/>`}}}})
			s.step(CIBChanged{CIB: s.cib, Index: s.index})
		},
	} {
		s := preferringB(t, "0")
		s.serve("start r b", refuse)
		s.reconsider("test")
		if got := s.serve("", nil); slices.Contains(got, "start r b") {
			t.Errorf("too early: ordered %q", got)
		}
		forget(s)
		if got := s.serve("", nil); !slices.Contains(got, "start r b") {
			t.Errorf("%s: ordered %q, want a start on b", name, got)
		}
	}
}
