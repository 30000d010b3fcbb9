package analyze

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func cluster(t testing.TB, nodes []string, text string) *cib.Element {
	t.Helper()
	root := cib.Empty().Root().With("have-quorum", "1")
	d := clitext.NewDraft(root.Child("configuration"))
	var states []*cib.Element
	for i, n := range nodes {
		id := strconv.Itoa(i + 1)
		if node := "node " + id + ": " + n; !strings.Contains(text, node) {
			text = node + "\n" + text
		}
		states = append(states, cib.New("node_state", "id", id, "uname", n, "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member").
			WithChildren(cib.New("lrm", "id", id).WithChildren(cib.New("lrm_resources"))))
	}
	if err := d.Load("property stonith-enabled=false\n"+text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return root.WithChildren(d.Configuration(), cib.New("status").WithChildren(states...))
}

func study(t testing.TB, root *cib.Element, o Options) (*Study, Report) {
	t.Helper()
	s, err := New(root, now, o)
	if err != nil {
		t.Fatal(err)
	}
	return s, everything(t, s)
}

// everything runs all scenarios of a study.
func everything(t interface{ Fatal(...any) }, s *Study) Report {
	var outcomes []Outcome
	p := s.Planner()
	for _, sc := range s.Scenarios() {
		o, err := p.Run(sc)
		if err != nil {
			t.Fatal(err)
		}
		outcomes = append(outcomes, o)
	}
	return s.Report(outcomes, nil)
}

func (r Report) of(t testing.TB, what string) Outcome {
	t.Helper()
	i := slices.IndexFunc(r.Outcomes, func(o Outcome) bool { return o.String() == what })
	if i < 0 {
		t.Fatalf("no scenario %q in\n%s", what, r)
	}
	return r.Outcomes[i]
}

// Three nodes; db may run on two of them, web on all, and lonely on one.
const three = `primitive db ocf:systole:Dummy
primitive web ocf:systole:Dummy
primitive lonely ocf:systole:Dummy
location db-a db 100: a
location db-not-c db -inf: c
location web-a web 50: a
location lonely-b lonely 10: b
location lonely-not-a lonely -inf: a
location lonely-not-c lonely -inf: c
`

func TestOneLoss(t *testing.T) {
	_, r := study(t, cluster(t, []string{"a", "b", "c"}, three), Options{Depth: 1, KeepQuorum: true})
	a := r.of(t, "loss of a")
	if len(a.Stops) > 0 || len(a.Moves) != 2 || a.Moves[0].Resource != "db" || a.Moves[0].To[0] != "b" {
		t.Errorf("loss of a: %+v", a)
	}
	if got := strings.Join(a.Unprotected, " "); got != "db lonely" {
		t.Errorf("after the loss of a, %q is unprotected, want db (only b is left) and lonely (was it before)", got)
	}
	if b := r.of(t, "loss of b"); strings.Join(b.Stops, " ") != "lonely" || strings.Join(b.Unprotected, " ") != "db" {
		t.Errorf("loss of b: %+v", b)
	}
	if r.Stopping != 2 { // the loss of b, and the failure of lonely
		t.Errorf("%d scenarios stop something, want 2:\n%s", r.Stopping, r)
	}
}

func TestTwoLosses(t *testing.T) {
	root := cluster(t, []string{"a", "b", "c"}, three)
	_, r := study(t, root, Options{Depth: 2, KeepQuorum: true})
	if o := r.of(t, "loss of a, b"); strings.Join(o.Stops, " ") != "db lonely" {
		t.Errorf("loss of a and b: %+v", o)
	}
	_, r = study(t, root, Options{Depth: 2})
	if o := r.of(t, "loss of a, c"); o.Quorum || len(o.Stops) != 3 {
		t.Errorf("two of three lost: quorum %v, stops %v; want no quorum, and everything stopped", o.Quorum, o.Stops)
	}
}

func TestResourceFailures(t *testing.T) {
	_, r := study(t, cluster(t, []string{"a", "b", "c"}, three), Options{Depth: 1, KeepQuorum: true})
	if o := r.of(t, "failure of lonely on b"); strings.Join(o.Stops, " ") != "lonely" {
		t.Errorf("lonely fails: %+v", o)
	}
	if o := r.of(t, "failure of db on a"); len(o.Stops) > 0 || strings.Join(o.Unprotected, " ") != "db" {
		t.Errorf("db fails: %+v, want it on b and nowhere to go from there", o)
	}
	if o := r.of(t, "failure of web on a"); len(o.Stops)+len(o.Unprotected) > 0 {
		t.Errorf("web fails: %+v, want it safe", o)
	}
}

// A bundle is studied as a whole, with failures of its containers; a guest node with the resource that makes it.
func TestContainersAndGuests(t *testing.T) {
	_, r := study(t, cluster(t, []string{"a", "b", "c"}, `primitive httpd ocf:systole:Dummy
bundle web docker image=web replicas=1 network ip-range-start=192.0.2.10 port-mapping port=80 primitive httpd
location web-not-b web -inf: b
location web-not-c web -inf: c
location web-not-guest web -inf: guest
primitive vm ocf:systole:Dummy meta remote-node=guest
primitive app ocf:systole:Dummy
location app-in-guest app inf: guest
location app-not-a app -inf: a
location app-not-b app -inf: b
location app-not-c app -inf: c
location vm-on-b vm 10: b
location vm-not-c vm -inf: c
`), Options{Depth: 1, KeepQuorum: true})
	for what, want := range map[string]Outcome{
		"loss of a":               {Stops: []string{"web"}, Unprotected: []string{"vm", "app"}},
		"failure of web on a":     {Stops: []string{"web"}},
		"failure of vm on b":      {Unprotected: []string{"vm"}},
		"failure of app on guest": {Stops: []string{"app"}},
	} {
		if o := r.of(t, what); !slices.Equal(o.Stops, want.Stops) || !slices.Equal(o.Unprotected, want.Unprotected) {
			t.Errorf("%s stops %v and leaves %v unprotected, want %v and %v", what, o.Stops, o.Unprotected, want.Stops, want.Unprotected)
		}
	}
	if !strings.Contains(r.String(), "Not analyzed: resource failures inside the containers of web") {
		t.Errorf("the report does not say what it leaves out:\n%s", r)
	}
}

// What is left to do is not what a failure does: the study begins at rest. Exceptions do not count.
func TestExceptions(t *testing.T) {
	s, err := New(cluster(t, []string{"a", "b", "c"}, three), now, Options{Depth: 1, KeepQuorum: true})
	if err != nil {
		t.Fatal(err)
	}
	var outcomes []Outcome
	p := s.Planner()
	for _, sc := range s.Scenarios() {
		o, err := p.Run(sc)
		if err != nil {
			t.Fatal(err)
		}
		outcomes = append(outcomes, o)
	}
	if r := s.Report(outcomes, []string{"lonely"}); r.Stopping != 0 {
		t.Errorf("with lonely excepted:\n%s", r)
	}
	if _, err := New(cluster(t, []string{"a"}, ""), now, Options{Depth: 3}); err == nil {
		t.Error("depth 3 is taken")
	}
}

// Of thousands of failures the table has some, those that stop something first, and says how many there are.
func TestTableIsReadable(t *testing.T) {
	r := Report{Stopping: 1}
	for range 5000 {
		r.Outcomes = append(r.Outcomes, Outcome{Scenario: Scenario{Failed: "r", On: "a"}, Quorum: true, Unprotected: []string{"r"}})
	}
	r.Outcomes = append(r.Outcomes, Outcome{Scenario: Scenario{Failed: "db", On: "a"}, Quorum: true, Stops: []string{"db"}})
	lines := strings.Split(r.String(), "\n")
	if len(lines) > 50 || !strings.HasPrefix(lines[3], "failure of db on a") {
		t.Errorf("%d lines, the first is %q", len(lines), lines[3])
	}
	if want := "4968 failures that leave something unprotected"; !strings.Contains(r.String(), want) {
		t.Errorf("the report does not say %q:\n%s", want, r)
	}
}

// Without fencing, a service that only its own stop ends is late elsewhere; the study says which, and by how much.
func TestWaits(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib><configuration><crm_config><cluster_property_set id="o"><nvpair id="f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config></configuration><status>
<node_state id="1" uname="a" give-up="24.03s" incarnation="7"><lrm><lrm_resources>
<lrm_resource id="db"><lrm_rsc_op id="db_last_0" operation="start" rc-code="0" op-status="0"/></lrm_resource>
<lrm_resource id="vip"><lrm_rsc_op id="vip_last_0" operation="start" rc-code="0" op-status="0" silenced-by-lease="7"/></lrm_resource>
</lrm_resources></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	r := Report{Waits: readWaits(root, time.Now())}
	if want := "Without fencing, some resources cannot start elsewhere until 24.03s after the loss of a. This affects db."; !strings.Contains(r.String(), want) {
		t.Errorf("the report does not say %q:\n%s", want, r)
	}
}

// The loss of the primary does not read like that of a replica.
func TestPromotedRoleMoves(t *testing.T) {
	_, r := study(t, cluster(t, []string{"a", "b", "c"}, `primitive db ocf:systole:Stateful
clone dbs db meta promotable=true
location first dbs role=Promoted 30: a
location second dbs role=Promoted 20: b`), Options{Depth: 1})
	for _, what := range []string{"loss of a", "failure of db on a"} {
		if p := r.of(t, what).Promotes; len(p) != 1 || p[0].Resource != "db" || !slices.Equal(p[0].From, []string{"a"}) || !slices.Equal(p[0].To, []string{"b"}) {
			t.Errorf("the %s promotes %v", what, p)
		}
	}
	if p := r.of(t, "loss of c").Promotes; p != nil || strings.Count(r.String(), "db on b\n") != 2 {
		t.Errorf("the loss of c promotes %v, and the report is\n%s", p, r)
	}
}
