package forecast_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/control/planner"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/view/health"
)

var now = time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC)

// running starts a site on node a, which alone has the transient attributes pingd and master-db.
func running(t testing.TB, nodes, text string, events ...simulate.Change) *status.Status {
	t.Helper()
	var states []*cib.Element
	for i, n := range strings.Fields(nodes) {
		id := fmt.Sprint(i + 1)
		if !strings.Contains(text, "node "+id+":") {
			text += "\nnode " + id + ": " + n
		}
		states = append(states, cib.New("node_state", "id", id, "uname", n, "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member"))
	}
	states[0] = states[0].Append(cib.New("transient_attributes", "id", "1").Append(cib.New("instance_attributes", "id", "status-1").Append(
		cib.New("nvpair", "id", "t1", "name", "pingd", "value", "1"), cib.New("nvpair", "id", "t2", "name", "master-db", "value", "9"))))
	d := clitext.NewDraft(nil)
	const base = "property stonith-enabled=false\nprimitive vip IPaddr2\nlocation home /.*/ 100: a\n"
	if err := d.Load(base+text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	rounds := planner.Settle(cib.Empty().Root().With("have-quorum", "1").WithChildren(d.Configuration(), cib.New("status").WithChildren(states...)), now, 5)
	root, _, err := simulate.Inject(rounds[len(rounds)-1].CIB, events, now)
	if err != nil {
		t.Fatal(err)
	}
	rounds = planner.Settle(root, now, 5)
	return status.Unpack(rounds[len(rounds)-1].CIB, now)
}

func of(s *status.Status) forecast.Forecast {
	return forecast.Make(forecast.Facts{Status: s, Devices: fencing.Ways})
}

const (
	addresses = "property two-node-takeover=addresses\n"
	fenced    = "property stonith-enabled=true\nprimitive pdu stonith:fence_x params pcmk_host_list="
	mirrored  = fenced + "a,b\nprimitive db mysql\nclone dbs db meta promotable=true\ncolocation c inf: vip dbs:Promoted\n"
)

func TestEachCauseIsOneProblemUnlessChosen(t *testing.T) {
	down := []simulate.Change{{Kind: simulate.NodeDown, Value: "b"}}
	result := func(spec string) []simulate.Change { return []simulate.Change{{Kind: simulate.Operation, Value: spec}} }
	for _, c := range []struct {
		nodes, text string
		events      []simulate.Change
		reason      forecast.Reason
		problem     problem.Kind
	}{
		{"a", "", nil, forecast.SingleNode, ""},
		{"a b", "", nil, forecast.Unconfirmed, ""},
		{"a b", addresses, nil, "", ""},
		{"a b c", "", nil, "", ""},
		{"a b", fenced + "a,b", nil, "", ""},
		{"a b c", "property stonith-enabled=true have-watchdog=true stonith-watchdog-timeout=10", nil, "", ""},
		{"a b", "property stonith-enabled=true have-watchdog=true stonith-watchdog-timeout=10", nil, forecast.NoDevice, problem.NoFailover},
		{"a b", "property no-quorum-policy=ignore", nil, forecast.NoTakeover, problem.NoFailover},
		{"a b c", "property no-quorum-policy=ignore\nprimitive two IPaddr2", nil, forecast.Policy, problem.NoFailover},
		{"a b c", "property no-quorum-policy=freeze", nil, forecast.Policy, problem.NoFailover},
		{"a b c", fenced + "a,b,c\nproperty no-quorum-policy=ignore", nil, "", ""},
		{"a b c", fenced + "b,c", nil, forecast.NoDevice, problem.NoFailover},
		{"a b", fenced + "a,b\nlocation l pdu -inf: b", nil, forecast.NoDevice, problem.NoFailover},
		{"a b", fenced + "a,b\nrsc_defaults migration-threshold=1", result("pdu_start_0@b=1"), forecast.DeviceFailed, problem.Failed},
		{"a b", addresses + "primitive app systemd:varnish\ngroup site app vip", nil, forecast.UnknownService, problem.NoFailover},
		{"a b", addresses + "primitive db mysql\ngroup site db vip", nil, forecast.Unconfirmed, ""},
		{"a b", addresses + "primitive app systemd:varnish\nclone apps app\ncolocation c inf: vip apps", nil, "", ""},
		{"a b", addresses + "location l vip -inf: b", nil, forecast.Confined, ""},
		{"a b", addresses + "location cli-ban-vip-on-b vip -inf: b", nil, forecast.Banned, problem.Moved},
		{"a b", addresses + "location cli-ban-vip-on-b vip rule -inf: #uname eq b and date lt 2028-01-01", nil, forecast.Banned, problem.NoFailover},
		{"a b", addresses + "location l vip rule -inf: not_defined pingd", nil, forecast.Attribute, problem.NoFailover},
		{"a b", addresses + "node 2: b attributes standby=on", nil, forecast.Standby, problem.NoFailover},
		{"a b", addresses + "rsc_defaults migration-threshold=1", result("vip_start_0@b=1"), forecast.Failed, problem.Failed},
		{"a b", addresses, down, forecast.Offline, problem.NodeOffline},
		{"a b c", "", down, forecast.NoQuorum, problem.NodeOffline},
		{"a b", mirrored, nil, forecast.NotPromotable, problem.NoFailover},
		{"a b", mirrored + "location drbd-fence-by-handler-r0 dbs rule $role=Promoted -inf: #uname ne a", nil, forecast.Outdated, problem.NoFailover},
		{"a b", mirrored + "location drbd-fence-by-handler-r0 dbs rule $role=Promoted -inf: #uname ne a", down, forecast.Offline, problem.NodeOffline},
	} {
		s := running(t, c.nodes, c.text, c.events...)
		f := of(s)
		groups := forecast.ByCause(f.Services)
		if len(groups) != 1 || groups[0].Cause.Reason != c.reason {
			t.Errorf("%s, %q: got %+v, want the reason %q", c.nodes, c.text, groups, c.reason)
		}
		var kinds problem.Kind
		for _, p := range health.Find(health.Facts{Status: s, Now: now, Forecast: f}) {
			kinds += p.Kind
		}
		if kinds != c.problem {
			t.Errorf("%s, %q: the problems are %q, want %q", c.nodes, c.text, kinds, c.problem)
		}
	}
}

func TestBriefBanNeedsNobody(t *testing.T) {
	failedStart := simulate.Change{Kind: simulate.Operation, Value: "vip_start_0@b=1"}
	for timeout, want := range map[string]problem.Handling{"30s": problem.Recovering, "31s": problem.NeedsPerson, "0": problem.NeedsPerson} {
		recorded := running(t, "a b", addresses+"rsc_defaults migration-threshold=1 failure-timeout="+timeout, failedStart)
		onlyCounted := status.Unpack(withoutHistory(recorded.Source), now)
		for kind, s := range map[problem.Kind]*status.Status{problem.Failed: recorded, problem.NoFailover: onlyCounted} {
			found := health.Find(health.Facts{Status: s, Now: now, Forecast: of(s)})
			if len(found) != 1 || found[0].Kind != kind || found[0].Handling != want {
				t.Errorf("failure-timeout=%s: got %v, want one problem of the kind %s that is %s", timeout, found, kind, want)
			}
		}
	}
}

func TestBriefBanThatKeepsComingBackNeedsAPerson(t *testing.T) {
	failedStart := simulate.Change{Kind: simulate.Operation, Value: "vip_start_0@b=1"}
	recorded := running(t, "a b", addresses+"rsc_defaults migration-threshold=1 failure-timeout=30s", failedStart)
	onlyCounted := status.Unpack(withoutHistory(recorded.Source), now)
	site := health.Site{Resource: "vip", Node: "b"}
	for _, test := range []struct {
		monitors, starts int
		want             problem.Handling
	}{
		{0, 2, problem.Recovering},
		{0, 3, problem.NeedsPerson},
		{1, 2, problem.NeedsPerson},
		{3, 0, problem.NeedsPerson},
	} {
		past := &health.Past{Failures: map[health.Site]int{site: test.monitors}, FailedActions: map[health.Site]int{site: test.starts}}
		for _, s := range []*status.Status{recorded, onlyCounted} {
			found := health.Find(health.Facts{Status: s, Now: now, Forecast: of(s), Past: past})
			if len(found) != 1 || found[0].Handling != test.want || !found[0].Intermittent {
				t.Errorf("%+v: got %v", test, found)
			}
		}
	}
}

// withoutHistory removes the operations of node b, and keeps its fail counts.
func withoutHistory(root *cib.Element) *cib.Element {
	states := root.Child("status")
	b := states.Children()[1]
	b = b.RemoveChild(slices.Index(b.Children(), b.Child("lrm")))
	return root.WithChildren(root.Child("configuration"), states.ReplaceChild(1, b))
}

func TestOpenProblemsPutServicesAtRisk(t *testing.T) {
	f := of(running(t, "a b c", fenced+"a,b,c\nlocation l vip 50: b\nprimitive disk drbd\nclone disks disk\norder o Mandatory: disks vip"))
	for _, s := range f.Services {
		s.Fencing[0].Devices[0].Untested = false
	}
	on := func(node string, kind problem.Kind, subject string) problem.Problem {
		return problem.Problem{Kind: kind, Subject: subject, SeenBy: node, Nodes: []string{node}}
	}
	for _, c := range []struct {
		open problem.Problem
		want string
	}{
		{on("b", problem.NotReady, "vip"), "at risk (vip fails its check on b)"},
		{on("b", problem.Failed, "vip"), "at risk (vip has failed on b)"},
		{on("b", problem.Down, "vip"), "at risk (vip has failed on b)"},
		{on("c", problem.Failed, "vip"), "ready, to b"},
		{problem.Problem{Kind: problem.Drill}, "at risk (the last drill failed)"},
		{on("c", problem.NotReady, "vip"), "ready, to b"},
		{on("c", problem.NotReady, "pdu"), "at risk (pdu fails its check on c)"},
		{on("a", problem.NotReady, "pdu"), "ready, to b"},
		{on("a", problem.Degraded, "disk"), "at risk (disk is degraded)"},
		{on("b", problem.Link, forecast.PacketSizeSubject), "at risk (b is not working properly)"},
		{on("b", problem.Link, ""), "ready, to b"},
		{on("a", problem.Degraded, "other"), "ready, to b"},
	} {
		if got := f.Given([]problem.Problem{c.open}).Summary(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.open.ID(), got, c.want)
		}
	}
}

func TestForecastEndsWhenARuleApplies(t *testing.T) {
	f := of(running(t, "a b c", "location l vip rule -inf: #uname ne a and date spec hours=10-11"))
	if want := now.Add(time.Hour); !f.Until.Equal(want) {
		t.Errorf("it holds until %v, want %v", f.Until, want)
	}
}

func many(n int) (text string) {
	for i := range n {
		text += fmt.Sprintf("primitive r%d Dummy\n", i)
	}
	return text
}

func TestLargeClusterIsPromisedNothing(t *testing.T) {
	for policy, want := range map[string]forecast.Verdict{"stop": forecast.Unknown, "ignore": forecast.Blocked} {
		f := of(running(t, "a b c", many(200)+"property no-quorum-policy="+policy))
		if len(f.With(want)) != 201 {
			t.Errorf("%s: got %q, want all %s", policy, f.Summary(), want)
		}
	}
}

func BenchmarkMake(b *testing.B) {
	for _, n := range []int{5, 199, 2000} {
		s := running(b, "a b", addresses+many(n))
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				of(s)
			}
		})
	}
}

// The wait must not read as the length of the outage.
func TestSummarySaysWhenTheFailoverBegins(t *testing.T) {
	site := forecast.Service{Name: "site", Verdict: forecast.Ready, To: "b", WaitMS: 6350}
	mail := forecast.Service{Name: "mail", Verdict: forecast.Ready, To: "a", WaitMS: 350}
	for want, services := range map[string][]forecast.Service{
		"ready, to b (begins within 7 s)": {site},
		"ready (begins within 7 s)":       {site, mail},
	} {
		if got := (forecast.Forecast{Services: services}).Summary(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A cluster that is too large to simulate has no known target.
func TestOutlookWithoutTarget(t *testing.T) {
	s := forecast.Service{Name: "site", Node: "a", Verdict: forecast.Manual}
	if got := s.Outlook(); !strings.HasPrefix(got, `manual after "stonith_admin --confirm a"`) {
		t.Error(got)
	}
}

func TestActiveNodeInMaintenanceIsAProblem(t *testing.T) {
	for text, nodes := range map[string]string{addresses: "a b", fenced + "a,b": "a b", "": "a b c"} {
		s := reconfigured(t, running(t, nodes, text), "node 1: a attributes maintenance=true")
		found := health.Find(health.Facts{Status: s, Now: now, Forecast: of(s)})
		if len(found) != 1 || found[0].Command != "crm node ready a" {
			t.Errorf("%s, %q: got %v with the forecast %+v", nodes, text, found, of(s))
		}
	}
}

// reconfigured is a cluster whose configuration has just been changed.
func reconfigured(t *testing.T, s *status.Status, text string) *status.Status {
	t.Helper()
	d := clitext.NewDraft(s.Source.Child("configuration"))
	if err := d.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return status.Unpack(s.Source.WithChildren(d.Configuration(), s.Source.Child("status")), now)
}

func TestUnmanagedResourceThatPreventsAFailoverIsAProblem(t *testing.T) {
	const (
		app      = "primitive app nginx\n"
		group    = app + "group site app vip\n"
		clone    = app + "clone apps app\ncolocation c inf: vip apps\n"
		ordered  = app + "order o Mandatory: app vip\n"
		heldVIP  = "primitive vip IPaddr2 meta maintenance=true"
		looseApp = "primitive app nginx meta is-managed=false"
		heldApps = "clone apps app meta maintenance=true"
	)
	layouts := map[string]string{
		addresses: "a b", fenced + "a,b\n": "a b", "": "a b c", "property two-node-takeover=everything\n": "a b",
	}
	for _, c := range []struct{ text, change, command string }{
		{"", heldVIP, "crm resource maintenance vip off"},
		{clone, heldVIP, "crm resource maintenance vip off"},
		{group, heldVIP, "crm resource maintenance vip off"},
		{group, looseApp, "crm resource manage app"},
		{group, "group site app vip meta is-managed=false", "crm resource manage site"},
		{group, "group site app vip meta maintenance=true", "crm resource maintenance site off"},
		{app + "colocation c inf: vip app", looseApp, "crm resource manage app"},
		{ordered, looseApp, "crm resource manage app"},
		{ordered, "rsc_defaults is-managed=false", "crm configure rsc_defaults rsc-options: is-managed=true"},
		{group, "rsc_defaults mine: maintenance=true", "crm configure rsc_defaults mine: maintenance=false"},
		{group, "rsc_defaults rule date lt 2028-01-01 maintenance=true", "crm resource maintenance site off"},
		{group, "property maintenance-mode=true", "crm configure property maintenance-mode=false"},
		{group, "node 1: a attributes maintenance=true", "crm node ready a"},
		{clone, heldApps, ""},
		{app + "location only app rule -inf: #uname ne a", looseApp, ""},
		{"primitive app nginx meta target-role=Stopped", looseApp + " target-role=Stopped", ""},
	} {
		for layout, nodes := range layouts {
			s := reconfigured(t, running(t, nodes, layout+c.text), c.change)
			var commands []string
			for _, p := range health.Find(health.Facts{Status: s, Now: now, Forecast: of(s)}) {
				commands = append(commands, p.Command)
			}
			if got := strings.Join(commands, "; "); got != c.command {
				t.Errorf("%q, %q: health advises %q, want %q; %+v", layout+c.text, c.change, got, c.command, of(s))
			}
		}
	}
}

func TestUnmanagedResourceIsNamedWhereverItIs(t *testing.T) {
	const data = "property two-node-takeover=everything\nprimitive db mysql\ncolocation c inf: vip db\n"
	for _, c := range []struct{ nodes, text, change, want string }{
		{"a b", mirrored, "clone dbs db meta promotable=true maintenance=true", "dbs is in maintenance"},
		{"a b", data, "primitive job nginx meta is-managed=false\norder o Mandatory: db job", "job is unmanaged"},
		{"a b c d", "primitive app nginx\nclone apps app meta clone-max=2\ncolocation c inf: vip apps",
			"location l vip -inf: b\nclone apps app meta clone-max=2 is-managed=false", "apps is unmanaged"},
		{"a b c", many(200) + "group site r0 vip", "primitive vip IPaddr2 meta is-managed=false", "vip is unmanaged"},
	} {
		s := reconfigured(t, running(t, c.nodes, c.text), c.change)
		blocked := forecast.ByCause(of(s).With(forecast.Blocked))
		if len(blocked) != 1 || blocked[0].Cause.String() != c.want || !slices.Contains(blocked[0].Stuck, "vip") {
			t.Errorf("%q: got %+v, want vip to stay because %s", c.change, of(s), c.want)
		}
	}
}

func TestDefaultOfOldClustersIsOverridden(t *testing.T) {
	root := running(t, "a b c", "").Source
	configuration := root.Child("configuration")
	properties := configuration.Child("crm_config")
	old := cib.New("cluster_property_set", "id", "old").
		Append(cib.New("nvpair", "id", "o", "name", "is-managed-default", "value", "false"))
	at := slices.Index(configuration.Children(), properties)
	configuration = configuration.ReplaceChild(at, properties.Append(old))
	s := status.Unpack(root.WithChildren(configuration, root.Child("status")), now)
	advice, found := strings.CutPrefix(of(s).Services[0].Cause.Command(), "crm configure ")
	if !found || len(of(reconfigured(t, s, advice)).With(forecast.Ready)) != 1 {
		t.Errorf("the advice %q does not help: %+v", advice, of(s))
	}
}

func TestSupplementNeedNotFailOver(t *testing.T) {
	for meta, want := range map[string]int{"": 2, " meta supplementary=true": 1} {
		if got := of(running(t, "a b", addresses+"primitive extra nginx"+meta)).Services; len(got) != want {
			t.Errorf("with %q, the services are %v", meta, got)
		}
	}
}

func TestSummaryCountsWholeServices(t *testing.T) {
	degraded := forecast.Cause{Reason: forecast.Degraded, Subject: "mail-disk"}
	f := forecast.Forecast{Services: []forecast.Service{
		{Name: "mail", Verdict: forecast.Ready},
		{Name: "mail-disks", PartOf: "mail", Resources: []string{"mail-disk"}, Verdict: forecast.AtRisk, Cause: degraded},
		{Name: "dns", Verdict: forecast.Ready},
	}}
	if got, want := f.Summary(), "at risk for mail (mail is degraded); ready for dns"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
