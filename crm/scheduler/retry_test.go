package scheduler_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/crm/scheduler"
	"systole/crm/status"
	"systole/integration/scheduler/world"
)

// failedStarts is the history of a node on which web has just failed to start, and was stopped.
func failedStarts(node string, code int, count string) string {
	return fmt.Sprintf("@op %[1]s web start %[2]d remembered\n@op %[1]s web stop 0\n@attr %[1]s fail-count-web#start_0 %[3]s\n"+
		"@attr %[1]s last-failure-web#start_0 %[4]d\n", node, code, count, world.Now.Unix())
}

func TestRetry(t *testing.T) {
	const (
		nodes = "node a\nnode b\nproperty stonith-enabled=false\n@node a\n@node b\n"
		plain = "primitive web ocf:pacemaker:Dummy"
		web   = plain + " meta failure-retry=1s\n"
		never = 0
	)
	a, b := failedStarts("a", 1, "1"), failedStarts("b", 1, "INFINITY")
	onB := "@op b web start 0\n"
	for name, c := range map[string]struct {
		text    string
		seconds time.Duration
		node    string
	}{
		"first failure":      {web + a + b, 2, "a"},
		"third failure":      {web + failedStarts("a", 1, "3") + b, 8, "a"},
		"long outage":        {web + failedStarts("a", 1, "500") + b, 16, "a"},
		"not configured":     {web + failedStarts("a", 6, "1") + failedStarts("b", 6, "3"), 2, "a"},
		"clone":              {web + "clone webs web\n" + a + onB, 2, "a"},
		"group stays":        {web + "primitive db ocf:pacemaker:Dummy\ngroup g db web\n@op b db start 0\n" + a + b, 16, "b"},
		"without the option": {plain + "\n" + failedStarts("a", 1, "INFINITY") + b, never, ""},
		"runs elsewhere":     {web + "location l web 100: a\n" + a + onB, never, ""},
		"complete clone":     {web + "clone webs web meta clone-max=1\nlocation l webs 100: a\n" + a + onB, never, ""},
		"failed stop":        {web + "clone webs web\n@attr a fail-count-web#stop_0 INFINITY\n" + a + onB, never, ""},
		"on-fail=stop":       {plain + " op start on-fail=stop meta failure-retry=1s\n" + a + b, never, ""},
		"retry has worked":   {web + strings.Replace(failedStarts("a", 6, "1"), "stop 0", "start 0", 1) + failedStarts("b", 6, "1"), never, ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := parseWorld(t, nodes+c.text)
			due, want := world.Now.Add(time.Hour), time.Time{}
			if c.seconds != never {
				due = world.Now.Add(c.seconds * time.Second)
				want = due
			}
			before := scheduler.Schedule(root, due.Add(-time.Second), scheduler.Options{})
			if plan := lines(before); strings.Contains(plan, "_start_0@") || strings.Contains(plan, "_stop_0@") {
				t.Errorf("during the pause:\n%s", plan)
			}
			next := before.Status.NextRetry(before.Status.Failures[0].Res, status.NoNode)
			if !next.Equal(want) || !before.RecheckBy.Equal(want) {
				t.Errorf("next retry at %v, recheck by %v, want %v", next, before.RecheckBy, want)
			}
			plan := lines(scheduler.Schedule(root, due, scheduler.Options{}))
			if c.seconds != never && !strings.Contains(plan, "_start_0@"+c.node) {
				t.Errorf("after the pause, nothing starts on %s:\n%s", c.node, plan)
			}
		})
	}
}

// People are told of the retry while the stop is still under way, but nothing starts before it has succeeded.
func TestRetryWaitsForTheStop(t *testing.T) {
	text := "node a\nproperty stonith-enabled=false\n@node a\nprimitive web ocf:pacemaker:Dummy meta failure-retry=1s\n"
	root := parseWorld(t, text+strings.Replace(failedStarts("a", 1, "1"), "@op a web stop 0\n", "", 1))
	r := scheduler.Schedule(root, world.Now.Add(time.Minute), scheduler.Options{})
	if r.Status.NextRetry(r.Status.Failures[0].Res, status.NoNode).IsZero() {
		t.Error("no retry is announced")
	}
	if plan := lines(r); !strings.Contains(plan, "_stop_0@a") || strings.Contains(plan, "_start_0@") {
		t.Errorf("want only a stop:\n%s", plan)
	}
}
