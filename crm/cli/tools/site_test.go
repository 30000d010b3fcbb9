package tools

import (
	"os"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

// newSite is a story about a configuration in crm text, on the nodes a and b, after the cluster has started what it can.
func newSite(t *testing.T, text string) *story {
	t.Helper()
	draft := clitext.NewDraft(nil)
	if err := draft.Load("node 1: a\nnode 2: b\nproperty stonith-enabled=false\n"+text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	root := cib.Empty().Root().WithChildren(draft.Configuration(), cib.New("status"))
	at := time.Unix(1700000000, 0)
	root, _, err := simulate.Inject(root, []simulate.Change{{Kind: simulate.Quorum, Value: "1"}, {Kind: simulate.NodeUp, Value: "a"}, {Kind: simulate.NodeUp, Value: "b"}}, at)
	if err != nil {
		t.Fatal(err)
	}
	plan := scheduler.ScheduleStatus(status.Unpack(root, at), scheduler.Options{Sanitized: true, TransitionID: 1})
	if problems := cib.Errors(cib.Validate(root)); len(problems) > 0 {
		t.Fatal(problems)
	}
	s := newStory(t)
	s.write(simulate.Execute(root, plan.Graph, simulate.ExecuteOptions{At: at}).CIB.String())
	return s
}

func (s *story) write(doc string) {
	s.t.Helper()
	if err := os.WriteFile(s.path, []byte(doc), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// replace changes the text of the CIB.
func (s *story) replace(old, by string) {
	s.t.Helper()
	if !strings.Contains(s.cib(), old) {
		s.t.Fatalf("no %s in %s", old, s.cib())
	}
	s.write(strings.Replace(s.cib(), old, by, 1))
}
