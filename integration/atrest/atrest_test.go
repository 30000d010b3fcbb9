package atrest

import (
	"os"
	"strings"
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
)

func TestSettingsAreThoseOfTheTemplates(t *testing.T) {
	for file, meta := range map[string]string{"texts/common.tmpl": SingleMeta, "vip/texts/vip.crm": CloneMeta} {
		text, err := os.ReadFile("../../crm/setup/template/" + file)
		if err != nil || !strings.Contains(string(text), meta) {
			t.Errorf("%s does not write %q: %v", file, meta, err)
		}
	}
}

// expect checks that an error contains want, or that there is none if want is empty.
func expect(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestStartedMustRun(t *testing.T) {
	c, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1">
		<configuration><crm_config/><nodes><node id="1" uname="a"/></nodes>
		<resources><primitive id="www" class="ocf" provider="systole" type="Dummy"/></resources><constraints/></configuration>
		<status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
		<lrm_resource id="www" class="ocf" provider="systole" type="Dummy">
		<lrm_rsc_op id="www_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"
			transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x"/>
		</lrm_resource></lrm_resources></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	expect(t, Running{{"www", "a"}: "1"}.Matches(c, time.Now()), "")
	expect(t, Running{{"www", "b"}: "1"}.Matches(c, time.Now()), "calls www on a started")
}

var services = []Service{{Resources: []string{"ip", "www"}}, {Resources: []string{"www"}, Cloned: true}}

func TestServicesMustRun(t *testing.T) {
	expect(t, Running{{"ip", "a"}: "1", {"www", "a"}: "2", {"www", "b"}: "3"}.Serves(services, 2), "")
	expect(t, Running{{"ip", "a"}: "1", {"www", "a"}: "2"}.Serves(services, 2), "[www], but it runs on [a]")
	expect(t, Running{{"ip", "a"}: "1", {"www", "b"}: "2"}.Serves(services[:1], 2), "[ip www], but it runs on []")
}

func TestRepairMayStopOnlyASecondCopy(t *testing.T) {
	once := Running{{"ip", "a"}: "1", {"www", "a"}: "2", {"www", "b"}: "3"}
	twice := Running{{"ip", "a"}: "1", {"www", "a"}: "2", {"www", "b"}: "3", {"ip", "b"}: "4"}
	restarted := Running{{"ip", "a"}: "5", {"www", "a"}: "2", {"www", "b"}: "3"}
	expect(t, twice.Alone(services, twice).Survive(once), "")
	expect(t, once.Alone(services, once).Survive(restarted), "has stopped ip on a")
	expect(t, once.Alone(services, nil).Survive(restarted), "")
}

func TestRecipientMustKnowTheOpenProblems(t *testing.T) {
	failed := problem.Problem{Kind: problem.Failed, Subject: "www", Severity: problem.Warning}
	down := problem.Problem{Kind: problem.Down, Subject: "www", Severity: problem.Critical, Resources: []string{"www"}}
	var r Recipient
	r.SetDown(true)
	expect(t, r.Receive(failed.ID(), "", false), "does not answer")
	expect(t, r.Knows([]problem.Problem{failed}), "not been told of failed:www")
	r.SetDown(false)
	expect(t, r.Receive(failed.ID(), "", false), "")
	expect(t, r.Knows([]problem.Problem{failed}), "")
	expect(t, r.Knows(nil), "not been told that failed:www is over")
	expect(t, r.Receive(down.ID(), "", false), "")
	expect(t, r.Knows([]problem.Problem{down}), "")
	expect(t, r.Receive(down.ID(), "", true), "")
	expect(t, r.Knows([]problem.Problem{failed}), "")
}
