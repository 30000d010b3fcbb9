package scheduler_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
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

// The retry is reported while the stop is still under way, but nothing starts before it has succeeded.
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

// The database works on a, and web has failed on both nodes. Either pause may end first.
func TestRetryMovesNothing(t *testing.T) {
	const (
		cluster = "node a\nnode b\nproperty stonith-enabled=false\n@node a\n@node b\nprimitive web ocf:pacemaker:Dummy meta failure-retry=1s priority=1\n"
		loose   = "primitive db ocf:pacemaker:Stateful\n@op a db start 0\n"
		db      = loose + "rsc_defaults resource-stickiness=100\n"
		ip      = "primitive ip ocf:pacemaker:Dummy\n@op a ip start 0\n"
		primary = db + "clone dbs db meta promotable=true\n@op a db promote 0\n@op b db start 0\n@attr a master-db 10\n@attr b master-db 10\n"
	)
	for name, c := range map[string]struct{ text, node string }{
		"mandatory":   {db + "colocation c inf: web db\n", "a"},
		"advisory":    {db + "colocation c 500: web db\n", "a"},
		"reverse":     {db + "colocation c 500: db web\n", "a"},
		"apart":       {db + "colocation c -inf: web db\n", "b"},
		"repels":      {db + "colocation c -inf: db web\n", "b"},
		"chain":       {db + ip + "colocation c inf: web ip\ncolocation d inf: ip db\n", "a"},
		"set":         {db + ip + "colocation c inf: db ip web\n", "a"},
		"group":       {db + ip + "group g db ip\ncolocation c inf: web g\n", "a"},
		"promoted":    {primary + "colocation c inf: web dbs:Promoted\n", "a"},
		"via address": {primary + ip + "colocation c inf: web ip\ncolocation d inf: ip dbs:Promoted\n", "a"},
		"clone":       {db + "clone dbs db meta clone-max=1\ncolocation c inf: web dbs\n", "a"},
		"preference":  {db + "colocation c inf: web db\nlocation l web 500: b\n", "a"},
		"balance":     {loose, "b"},
		"last chance": {db + "clone webs web\ncolocation c 500: db webs\n", "b"},
	} {
		for _, code := range []int{1, 6} {
			for _, counts := range [][2]string{{"1", "3"}, {"3", "1"}} {
				root := parseWorld(t, cluster+c.text+failedStarts("a", code, counts[0])+failedStarts("b", code, counts[1]))
				var plan string
				for _, after := range []time.Duration{2 * time.Second, time.Minute} {
					plan = lines(scheduler.Schedule(root, world.Now.Add(after), scheduler.Options{}))
					if strings.Contains(plan, "_stop_0@") || strings.Contains(plan, "_demote_0@") {
						t.Errorf("%s, exit status %d, failures %v: something moves after %v:\n%s", name, code, counts, after, plan)
					}
				}
				if !strings.Contains(plan, "_start_0@"+c.node) {
					t.Errorf("%s, exit status %d, failures %v: no retry on %s:\n%s", name, code, counts, c.node, plan)
				}
			}
		}
	}
}

// The member web has failed for the third time on a, and its pause ends while the member before it is still stopping.
func TestRetryYieldsToMove(t *testing.T) {
	const (
		cluster = "node a\nnode b\nproperty stonith-enabled=false\n@node a\n" +
			"rsc_defaults resource-stickiness=100 migration-threshold=3 failure-retry=1s\n" +
			"primitive db ocf:pacemaker:Dummy\nprimitive web ocf:pacemaker:Dummy\nprimitive ip ocf:pacemaker:Dummy\n"
		group = "group g db web ip\n"
		b     = "@node b\n"
	)
	failed := fmt.Sprintf("@op a db start 0\n@op a web monitor=1000 7 remembered\n@op a web stop 0\n"+
		"@attr a fail-count-web#monitor_1000 3\n@attr a last-failure-web#monitor_1000 %d\n", world.Now.Unix())
	for name, c := range map[string]struct{ text, node string }{
		"group":            {b + group, "b"},
		"preference":       {b + group + "location l g 500: a\n", "b"},
		"colocation":       {b + "colocation c inf: web db\n", "b"},
		"single instance":  {b + group + "clone gs g meta clone-max=1\n", "b"},
		"stopped member":   {b + "primitive x ocf:pacemaker:Dummy meta target-role=Stopped\ngroup g db web x\n", "b"},
		"peer is off":      {group, "a"},
		"peer in standby":  {b + group + "@attr b standby on\n", "a"},
		"peer is banned":   {b + group + "location l g -inf: b\n", "a"},
		"member is banned": {b + group + "location l ip -inf: b\n", "a"},
		"failed there too": {b + group + failedStarts("b", 1, "1"), "a"},
	} {
		root := parseWorld(t, cluster+c.text+failed)
		plan := lines(scheduler.Schedule(root, world.Now.Add(time.Second), scheduler.Options{}))
		if !regexp.MustCompile(`web(:0)?_start_0@` + c.node).MatchString(plan) {
			t.Errorf("%s: web does not start on %s:\n%s", name, c.node, plan)
		}
	}
}
