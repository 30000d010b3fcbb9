package alerts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/fencing"
)

var now = time.Date(2026, 3, 9, 4, 5, 6, 123456789, time.UTC)

func state0(t *testing.T, configuration, status string) *cib.CIB {
	t.Helper()
	c, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources/><constraints/>` +
		configuration + `</configuration><status>` + status + `</status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func state(node, attrs, inside string) string {
	return fmt.Sprintf(`<node_state id="%s1" uname="%s" %s>%s</node_state>`, node, node, attrs, inside)
}

func history(ops string) string {
	return `<lrm id="1"><lrm_resources><lrm_resource id="r">` + ops + `</lrm_resource></lrm_resources></lrm>`
}

func op(id, operation string, call, rc, status, interval, target int) string {
	return fmt.Sprintf(`<lrm_rsc_op id="%s" operation="%s" call-id="%d" rc-code="%d" op-status="%d" interval="%d" exec-time="12" transition-key="3:4:%d:11111111-2222-3333-4444-555555555555"/>`,
		id, operation, call, rc, status, interval, target)
}

func TestBetween(t *testing.T) {
	for _, c := range []struct{ name, before, after string }{
		{"nothing", state("a", `crmd="online"`, ""), state("a", `crmd="online"`, "")},
		{"lost", state("a", `crmd="online"`, "") + state("b", `crmd="online"`, ""), state("a", `crmd="online"`, "") + state("b", `crmd="offline"`, "")},
		{"joined", state("a", `crmd="online"`, ""), state("a", `crmd="online"`, "") + state("b", `crmd="online"`, "")},
		{"left", state("b", `crmd="online"`, ""), state("b", `crmd="offline" expected="down"`, "")},
		{"lost and fenced", state("b", `crmd="online"`, ""), state("b", `crmd="offline" fenced="1773029106 nothing was heard of it" fenced-by="off systoled a"`, "")},
		{"fenced by an old DC", state("b", `fenced="1 x"`, ""), state("b", `fenced="2 x"`, "")},
		{"back", state("b", `crmd="offline" fenced="2 x"`, ""), state("b", `crmd="online" fenced="2 x"`, "")},
		{"pending", state("a", "", history("")), state("a", "", history(op("r_last_0", "start", 1, 193, -1, 0, 0)))},
		{"started", state("a", "", history(op("r_last_0", "start", 1, 193, -1, 0, 0))), state("a", "", history(op("r_last_0", "start", 1, 0, 0, 0, 0)))},
		{"failed", state("a", "", history("")), state("a", "", history(op("r_last_failure_0", "stop", 7, 1, 2, 0, 0)+op("r_last_0", "stop", 7, 1, 2, 0, 0)))},
		{"two at once", state("a", "", history("")), state("a", "", history(op("r_monitor_10000", "monitor", 9, 0, 0, 10000, 0)+op("r_last_0", "start", 8, 0, 0, 0, 0)))},
		{"probed", state("a", "", ""), state("a", "", history(op("r_last_0", "monitor", 2, 7, 0, 0, 7)))},
		{"found", state("a", "", ""), state("a", "", history(op("r_last_0", "monitor", 2, 0, 0, 0, 7)))},
		{"attributes", state("a", "", attributes("x", "1", "y", "1", "gone", "1")), state("a", "", attributes("x", "2", "y", "1", "new", ""))},
	} {
		var got []string
		for _, e := range Between(state0(t, "", c.before), state0(t, "", c.after), now) {
			got = append(got, fmt.Sprintf("%s failed=%v routine=%v", e.Text(), e.Failed(), e.Routine()))
		}
		if want := stories[c.name]; !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", c.name, got, want)
		}
	}
}

var stories = map[string][]string{
	"lost":                {"Node b is lost failed=true routine=false"},
	"joined":              {"Node b is in the cluster failed=false routine=false"},
	"left":                {"Node b has left: it was asked to leave failed=false routine=false"},
	"lost and fenced":     {"Node b is lost failed=true routine=false", "Node b was fenced (off): nothing was heard of it failed=false routine=false"},
	"fenced by an old DC": {"Node b was fenced (reboot): x failed=false routine=false"},
	"back":                {"Node b is in the cluster failed=false routine=false"},
	"started":             {"start of r on a: ok failed=false routine=false"},
	"failed":              {"stop of r on a: Timed Out failed=true routine=false"},
	"two at once":         {"start of r on a: ok failed=false routine=false", "monitor of r on a: ok failed=false routine=true"},
	"found":               {"monitor of r on a: ok failed=true routine=false"},
	"attributes": {`Attribute x of node a is now "2" failed=false routine=false`, `Attribute new of node a is now "" failed=false routine=false`,
		"Attribute gone of node a was deleted failed=false routine=false"},
}

func attributes(pairs ...string) string {
	s := `<transient_attributes id="1"><instance_attributes id="s">`
	for i := 0; i < len(pairs); i += 2 {
		s += fmt.Sprintf(`<nvpair id="s-%s" name="%s" value="%s"/>`, pairs[i], pairs[i], pairs[i+1])
	}
	return s + `</instance_attributes></transient_attributes>`
}

// What a node did while it was cut off is reported with the time when it did it.
func TestLateResultKeepsItsTime(t *testing.T) {
	then := now.Add(-time.Hour).Truncate(time.Second)
	late := fmt.Sprintf(`<lrm_rsc_op id="r_last_0" operation="stop" call-id="1" rc-code="0" op-status="0" interval="0" last-rc-change="%d"/>`, then.Unix())
	events := Between(state0(t, "", state("a", "", "")), state0(t, "", state("a", "", history(late))), now)
	if len(events) != 1 || !events[0].Time.Equal(then) {
		t.Errorf("%+v, want one event of %v", events, then)
	}
}

func TestNotFenced(t *testing.T) {
	f := fencing.Event{Target: "b", Action: "reboot", Client: "systoled", Origin: "a"}
	if got := NotFenced(f, fencing.ErrNoDevice, now); got.Text() != "Node b could not be fenced (reboot): "+fencing.ErrNoDevice.Error() || !got.Failed() {
		t.Errorf("%q %+v", got.Text(), got)
	}
}
