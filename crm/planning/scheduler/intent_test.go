package scheduler_test

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
)

func TestStartUnderWayIsNoRestart(t *testing.T) {
	for op, want := range map[string]string{"start 193 pending": "", "start 0 changed": "r restarts on n1"} {
		root := parseWorld(t, "primitive r stonith:fence_x params ip=1\n@node n1\n@op n1 r "+op+"\n")
		if want == "" { // the DC records an order without a digest
			var err error
			if root, err = cib.Parse([]byte(strings.ReplaceAll(root.String(), "op-digest=", "ignored="))); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for _, i := range scheduler.Schedule(root, now, scheduler.Options{}).Intents() {
			got = append(got, i.Text)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("after %s the decision is %q, want %q", op, got, want)
		}
	}
}
