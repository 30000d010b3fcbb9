package status_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// TestStates runs the files under testdata: the state of a small world (see readWorld), a group of rules a file.
func TestStates(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "*.state"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
				root, err := readWorld(d.Input)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				return show(status.Unpack(root, now))
			})
		})
	}
}

// FuzzUnpack: whatever a CIB says, it means something, and every question about that has an answer.
func FuzzUnpack(f *testing.F) {
	files, err := filepath.Glob(filepath.Join("testdata", "*.state"))
	if err != nil {
		f.Fatal(err)
	}
	for _, file := range files {
		datadriven.RunTestAny(f, file, func(_ testing.TB, d *datadriven.TestData) string {
			if root, err := readWorld(d.Input); err == nil {
				f.Add([]byte(root.String()))
			}
			return d.Expected
		})
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		root, err := cib.Parse(doc)
		if err != nil || root.Name() != "cib" || len(doc) > 20_000 {
			return
		}
		ask(status.Unpack(root, now))
	})
}

// TestBounds: a slip of the keyboard does not make a million instances.
func TestBounds(t *testing.T) {
	root, err := readWorld(`primitive a ocf:pacemaker:Dummy
clone as a meta clone-max=1000000
primitive w ocf:pacemaker:Dummy
bundle b docker image=w replicas=1000000 network control-port=3121 primitive w
@node n
`)
	if err != nil {
		t.Fatal(err)
	}
	if s := status.Unpack(root, now); len(s.Resources) > 10*cib.MaxCloneInstances || len(s.Problems) != 2 {
		t.Errorf("%d resources, problems: %q", len(s.Resources), s.Problems)
	}
}

// ask puts every question that a state answers.
func ask(s *status.Status) {
	ev := s.Evaluator()
	for i := range s.Resources {
		r := &s.Resources[i]
		s.CurrentNode(r.Index)
		s.IsDisabled(r.Index)
		s.Bundled(r.Index)
		for _, task := range []string{"start", "stop", "monitor", "promote", "demote", "notify"} {
			ev.OpMeta(r.Index, task, 0, true)
		}
		for j := range s.Nodes {
			n := s.Nodes[j].Index
			s.CanFence(n)
			ev.Params(r.Index, n)
			ev.FailCount(r.Index, n, true, true, nil)
			for op := range ev.History(n, r.HistoryName()).Each("lrm_rsc_op") {
				ev.CompareDigests(r.Index, n, op)
			}
		}
	}
}

// BenchmarkUnpack reads 16 nodes that remember 500 resources each.
func BenchmarkUnpack(b *testing.B) {
	var text strings.Builder
	for r := range 500 {
		fmt.Fprintf(&text, "primitive r%d ocf:pacemaker:Dummy op monitor interval=10s\n", r)
	}
	for n := range 16 {
		fmt.Fprintf(&text, "@node n%d\n", n)
		for r := range 500 {
			history := "monitor=7"
			if r%16 == n {
				history += " start=0 monitor/10=0"
			}
			fmt.Fprintf(&text, "@on n%d r%d %s\n", n, r, history)
		}
	}
	root, err := readWorld(text.String())
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		status.Unpack(root, now)
	}
}
