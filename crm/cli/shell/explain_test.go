package shell

import (
	"strings"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/view/explain"
)

func TestExplainNamesWhatIsAwaited(t *testing.T) {
	running := api.TransitionStatus{
		Awaited:  []api.Awaited{{Node: "a", Resource: "mail", Task: "stop"}, {Node: "b", Resource: "db:0", Task: "start", Since: time.Unix(61, 0)}},
		HeldBack: []api.HeldBack{{Resource: "web", By: 1}},
	}
	const waits = " is waiting for the start of db:0 on b, which has been running since 00:01:01 UTC."
	for id, want := range map[string]string{"web": "web" + waits, "db": "db" + waits, "vip": ""} {
		answer := explain.Answer{Resource: id, Accounts: []explain.Account{{Resource: id}}}
		if got := strings.Join(waitsOf(answer, running), "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
