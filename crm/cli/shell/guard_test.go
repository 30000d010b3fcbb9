package shell_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/service/apiserver"
)

// stage is a CIB of two nodes with the primitives up and down, the group g of one and two, and the promotable clone k of
// db. Each of the events is RESOURCE:NODE:OPERATION:RESULT, or an XML element to be added to the resources.
func stage(events ...string) string {
	primitive := func(id, agent string) string {
		return fmt.Sprintf(`<primitive id="%s" class="ocf" provider="systole" type="%s"/>`, id, agent)
	}
	resources := primitive("up", "Dummy") + primitive("down", "Dummy") + `<group id="g">` + primitive("one", "Dummy") + primitive("two", "Dummy") + `</group>` +
		`<clone id="k"><meta_attributes id="km"><nvpair id="kp" name="promotable" value="true"/></meta_attributes>` + primitive("db", "Stateful") + `</clone>`
	history, counts := map[string]string{}, map[string]string{}
	for _, e := range events {
		if strings.HasPrefix(e, "<") {
			resources += e
			continue
		}
		f := strings.Split(e, ":")
		agent := map[bool]string{true: "Stateful", false: "Dummy"}[f[0] == "db"]
		if f[3] == "count" {
			counts[f[1]] += fmt.Sprintf(`<nvpair id="f-%s-%s" name="fail-count-%[1]s#start_0" value="INFINITY"/>`, f[0], f[1])
			f[3] = "0"
		}
		history[f[1]] += fmt.Sprintf(`<lrm_resource id="%s" type="%s" class="ocf" provider="systole"><lrm_rsc_op id="%[1]s_last_0" operation_key="%[1]s_%[3]s_0" operation="%[3]s" `+
			`transition-key="4:1:0:a" transition-magic="0:%[4]s;4:1:0:a" call-id="5" rc-code="%[4]s" op-status="0" interval="0"/></lrm_resource>`, f[0], agent, f[2], f[3])
	}
	status := ""
	for _, n := range []string{"n1", "n2"} {
		status += fmt.Sprintf(`<node_state id="%s" uname="%[1]s" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="%[1]s">`+
			`<instance_attributes id="status-%[1]s">%s</instance_attributes></transient_attributes><lrm id="%[1]s"><lrm_resources>%[3]s</lrm_resources></lrm></node_state>`, n, counts[n], history[n])
	}
	return `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"><configuration><crm_config><cluster_property_set id="cib-bootstrap-options">` +
		`<nvpair id="s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config><nodes><node id="n1" uname="n1"/><node id="n2" uname="n2"/></nodes>` +
		`<resources>` + resources + `</resources><constraints/></configuration><status>` + status + `</status></cib>`
}

func serving(r *running) apiserver.Handler {
	r.status = api.Status{Node: "n1", DC: "n1", Nodes: []api.NodeStatus{{Name: "n1", Online: true}}}
	return apiserver.Handler{Backend: r, Access: apiserver.Access{UID: os.Getuid()}, Cluster: http.NotFoundHandler()}
}

// Every way to take a running resource out of the configuration is refused, and crm -F opens it.
func TestWhatRunsIsNotTakenAway(t *testing.T) {
	const bare = `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources/><constraints/></configuration></cib>`
	for _, command := range []string{
		"configure delete up", "configure rename up other", "configure erase", "configure rollback 0.1", "configure filter true up",
		"configure load replace -\nproperty stonith-enabled=false", "configure load push -\nproperty stonith-enabled=false", "configure load xml replace -\n" + bare,
		"\ncib new s empty\ncib commit s", "configure\ndelete --force one\ndelete up",
	} {
		for force, want := range map[string]int{"": 107, "-F ": 0} {
			r := &running{doc: stage("up:n1:start:0", "one:n2:start:0"), old: bare}
			code, errs := crmAgainst(t, serving(r), force+command)
			if code != want || (r.commits == 0) != (want != 0) || strings.Contains(errs, "up is running on n1") != (want != 0) {
				t.Errorf("crm %s%s: status %d, %d commits\n%s", force, command, code, r.commits, errs)
			}
		}
	}
}

func TestGuard(t *testing.T) {
	for _, c := range []struct {
		command       string
		code, commits int
		says          string
	}{
		{"configure delete down", 0, 1, ""},
		{"configure delete --force one two", 0, 1, "group g removed"},
		{"configure\ndelete up\nprimitive up ocf:systole:Dummy meta priority=1", 0, 1, ""},
		{"configure erase", 107, 0, "stop them first (crm -w resource stop up g)"},
		{"--dry-run configure erase", 107, 0, "no new cluster actions"},
		{"configure delete n2", 0, 1, ""},
		{"-F configure delete n1", 107, 0, "crm cluster remove n1"},
		{"configure erase nodes", 107, 0, "crm cluster remove n1"},
		{"--dry-run node delete n2", 64, 0, "nothing was done"},
		{"--dry-run resource restart up", 64, 0, "nothing was done"},
		{"--dry-run resource failcount up set n1 3 start", 64, 0, "nothing was done"},
		{"--dry-run node standby n1 reboot", 0, 1, "up ( n1 -> n2 )"},
		{"--dry-run cluster leave", 64, 0, "nothing was done"},
		{"--dry-run cluster link add 192.0.2.1", 64, 0, "nothing was done"},
	} {
		r := &running{doc: stage("up:n1:start:0", "one:n2:start:0")}
		code, out, errs := outputAgainst(t, serving(r), c.command)
		if code != c.code || c.code == 0 && r.commits != c.commits || c.code != 0 && r.commits > 0 && !strings.HasPrefix(c.command, "--dry-run configure") || !strings.Contains(out+errs, c.says) {
			t.Errorf("crm %s: status %d, %d commits\n%s%s", c.command, code, r.commits, out, errs)
		}
	}
}

// A resource that is stopped on purpose has not failed because it failed once before.
func TestWaitingIgnoresOldFailures(t *testing.T) {
	r := &running{doc: stage("up:n1:start:0", "up:n2:stop:count"), then: stage("up:n2:stop:count")}
	if code, errs := crmAgainst(t, serving(r), "-w configure property stop-all-resources=true"); code != 0 {
		t.Errorf("status %d\n%s", code, errs)
	}
}

// With -w the status is 0 only if the cluster has done what was asked for.
func TestWaitingReportsTheOutcome(t *testing.T) {
	const fresh = `<primitive id="new" class="ocf" provider="systole" type="Dummy"/>`
	for _, c := range []struct {
		command   string
		good, bad string // events after which it has come about, and has not
		says      string
	}{
		{"resource start down", "down:n2:start:0", "", "down is not running; run crm explain down"},
		{"resource start down", "down:n2:start:0", "down:n2:start:1", "down is not running"},
		{"resource start g", "one:n1:start:0 two:n1:start:0", "one:n1:start:0", "two is not running"},
		{"resource start k", "db:n1:start:0", "", "db is not running"},
		{"resource stop up", "up:n1:stop:0", "up:n1:stop:1", "up is still running on n1"},
		{"resource meta down set target-role Started", "down:n2:start:0", "", "down is not running"},
		{"resource promote k", "db:n1:promote:0", "db:n1:start:0", "k is not promoted"},
		{"resource demote db", "db:n1:start:0", "db:n1:promote:0", "db is still promoted"},
		{"resource move up n2", "up:n2:start:0", "up:n1:start:0", "up is not running on n2"},
		{"resource move up n2", "up:n2:start:0", "up:n1:start:0", "the constraint stays in place until you run crm resource clear up"},
		{"resource move up --force", "up:n2:start:0", "", "up is not running;"},
		{"resource ban up n1 --force", "", "up:n1:start:0", "up is still running on n1"},
		{"node standby n1", "up:n2:start:0", "up:n1:start:0", "up is still running on n1"},
		{"node standby n1 --force", "up:n2:start:0 down:n2:stop:count", "up:n2:stop:count", "up has failed"},
		{"resource param up set fake 1", "up:n1:start:0", "up:n1:stop:count", "up has failed"},
		{"configure primitive new ocf:systole:Dummy", "+", "+ new:n1:stop:count", "new has failed"},
		{"configure delete --force up", "-", "- up:n1:stop:1", "up is still running on n1"},
	} {
		for events, want := range map[string]int{c.good: 0, c.bad: 113} {
			list := strings.Fields(strings.TrimLeft(events, "+-"))
			if strings.HasPrefix(events, "+") {
				list = append(list, fresh)
			}
			r := &running{doc: stage("up:n1:start:0"), then: stage(list...)}
			if strings.HasPrefix(events, "-") {
				r.then = strings.Replace(r.then, `<primitive id="up" class="ocf" provider="systole" type="Dummy"/>`, "", 1)
			}
			if code, errs := crmAgainst(t, serving(r), "-w "+c.command); code != want || want != 0 && !strings.Contains(errs, c.says) {
				t.Errorf("crm -w %s, then %q: status %d, want %d\n%s", c.command, events, code, want, errs)
			}
		}
	}
}

// Whoever deletes a resource wants it gone, even if its stop had failed before. Other changes are not blamed for that failure.
func TestWaitAfterAFailedStop(t *testing.T) {
	const up = `<primitive id="up" class="ocf" provider="systole" type="Dummy"/>`
	stuck := strings.Replace(stage("up:n1:stop:1"), up, up[:len(up)-2]+`><meta_attributes id="m"><nvpair id="t" name="target-role" value="Stopped"/></meta_attributes></primitive>`, 1)
	for command, c := range map[string]struct {
		then string
		want int
	}{
		"configure delete --force up":      {strings.Replace(stage("up:n1:stop:1"), up, "", 1), 113},
		"configure property batch-limit=3": {stuck, 0},
	} {
		if code, errs := crmAgainst(t, serving(&running{doc: stuck, then: c.then}), "-w "+command); code != c.want {
			t.Errorf("crm -w %s: status %d, want %d\n%s", command, code, c.want, errs)
		}
	}
}
