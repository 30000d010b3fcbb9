package filesystem

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestInodesRunOut(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	agent, dir := New(Config{}), t.TempDir()
	do := func(action resources.Action) resources.Result {
		return agent.Execute(t.Context(), resources.Op{Resource: "data", Action: action, Interval: time.Second,
			Params: map[string]string{"device": "scratch", "directory": dir, "fstype": "tmpfs", "options": "nr_inodes=100"}})
	}
	do(resources.ActionStart)
	defer do(resources.ActionStop)
	if got := do(resources.ActionMonitor); got.Code != resources.OK {
		t.Errorf("at first: got %+v", got)
	}
	for i := range 90 {
		if err := os.MkdirAll(fmt.Sprint(dir, "/cache/", i), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if got := do(resources.ActionMonitor); got.Impact != resources.ImpactAdvisory || !strings.Contains(got.Reason, dir+" has used more than 90% of its inodes") {
		t.Errorf("got %+v", got)
	}
	for i := 90; i < 100; i++ {
		_ = os.Mkdir(fmt.Sprint(dir, "/cache/", i), 0o755) // the last ones fail
	}
	if got := do(resources.ActionMonitor); got.Advice != resources.AdviceFreeSpace || !strings.Contains(got.Reason, "no free inodes") {
		t.Errorf("without inodes: got %+v", got)
	}
	err := os.RemoveAll(dir + "/cache")
	if got := do(resources.ActionMonitor); got.Code != resources.OK {
		t.Errorf("after the cleanup (%v): got %+v", err, got)
	}
}
