package controller

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// When a pair meets, one machine forgets its history. The scheduler would fill it with what runs on the other one.
func TestNothingMovesToANodeBeforeItIsProbed(t *testing.T) {
	s := scheduled(t, "primitive p ocf:t:T\nprimitive q ocf:t:T\nlocation lp p 10: a\nlocation lq q 10: a")
	s.apply(command.Entry{Kind: command.KindCIB, Time: s.now, Change: &command.Change{Ops: []command.Op{
		{Kind: cib.OpReplace, Section: "constraints", Data: "<constraints/>"},
	}}})
	for _, e := range command.ForgetAll(command.NodeID(s.cib, "b"), command.Entry{Time: s.now}) {
		s.apply(e)
	}
	s.elect("a", "b")
	isStop := func(line string) bool { return strings.HasPrefix(line, "order stop") }
	if !slices.Contains(s.lines, "order monitor p b") || slices.ContainsFunc(s.lines, isStop) {
		t.Fatalf("got %q, want only probes", s.lines)
	}
	if done := s.succeedExcept(""); !slices.Contains(done, "start q b") {
		t.Errorf("after the probes, the balance is not restored: %q", done)
	}
}
