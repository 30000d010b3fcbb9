package events

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

var at = time.Date(2026, 3, 9, 3, 0, 0, 0, time.UTC)

func start(t testing.TB) *cib.CIB {
	t.Helper()
	c, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0" validate-with="pacemaker-3.9"><configuration>
<crm_config><cluster_property_set id="options"><nvpair id="opt-1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
<resources><primitive id="db" class="ocf" provider="systole" type="mysql"><instance_attributes id="db-p"><nvpair id="db-user" name="user" value="val1"/><nvpair id="db-pw" name="test_passwd" value="val2"/></instance_attributes></primitive></resources>
<constraints/></configuration><status><node_state id="1" uname="a" crmd="online" in_ccm="true" join="member" expected="member"/></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func change(op cib.OpKind, section, xpath, data string) command.Entry {
	return command.Entry{Kind: command.KindCIB, Change: &command.Change{Ops: []command.Op{{Kind: op, Section: section, XPath: xpath, Data: data}}}}
}

// Each entry of this log is described by the sentences beside it.
func TestStory(t *testing.T) {
	result := func(r command.Result) command.Entry {
		r.Node, r.Call, r.Resource, r.Type, r.LastChange = "a", -1, "db", "mysql", at
		return command.Entry{Kind: command.KindResult, Results: []command.Result{r}}
	}
	c := start(t)
	for i, tt := range []struct {
		entry command.Entry
		want  string
	}{
		{change(cib.OpModify, "", "", `<cib dc-uuid="1"/>`), "dc: Node a is now the DC and coordinates the cluster"},
		{change(cib.OpModify, "crm_config", "", `<nvpair id="opt-1" value="true"/>`), `change: alice (crm on a) set stonith-enabled to "true"`},
		{change(cib.OpModify, "resources", "", `<nvpair id="db-pw" value="val3"/>`), "change: alice (crm on a) changed test_passwd of db"},
		{change(cib.OpModify, "resources", "", `<primitive id="db"><meta_attributes id="db-m"><nvpair id="db-role" name="target-role" value="Stopped"/></meta_attributes></primitive>`), `change: alice (crm on a) stopped db`},
		{change(cib.OpCreate, "constraints", "", `<rsc_location id="cli-prefer-db" rsc="db" node="b" score="INFINITY"/>`), "change: alice (crm on a) moved db to b"},
		{change(cib.OpModify, "constraints", "", `<rsc_location id="cli-prefer-db" node="a"/>`), "change: alice (crm on a) moved db to a"},
		{change(cib.OpDelete, "", "//rsc_location", ""), "change: alice (crm on a) cleared the move of db to a"},
		{change(cib.OpCreate, "configuration", "", `<alerts><alert id="people" path="mail"><select><select_attributes><attribute id="people-0" name="rack"/></select_attributes></select></alert></alerts>`),
			"change: alice (crm on a) created alert people"},
		{change(cib.OpModify, "alerts", "", `<attribute id="people-0" name="room"/>`), "change: alice (crm on a) changed select of people"},
		{change(cib.OpCreate, "configuration", "", `<acls><acl_role id="admin"/><acl_target id="bob"><role id="admin"/></acl_target></acls>`),
			"change: alice (crm on a) created acl_role admin, created acl_target bob"},
		{change(cib.OpDelete, "", "//role", ""), "change: alice (crm on a) removed role admin of bob"},
		{result(command.Result{Operation: "start", Status: -1, RC: 193}), ""},
		{result(command.Result{Operation: "start", Key: "1:1:0:00000000-0000-0000-0000-000000000000"}), "resource: db started on a"},
		{result(command.Result{Operation: "monitor", IntervalMS: 10000, RC: 7, Key: "2:1:0:00000000-0000-0000-0000-000000000000", Reason: "no answer\nfrom port 3306", Failure: command.Counted}),
			"resource! monitor of db failed on a: not running: no answer from port 3306"},
		{command.Entry{Kind: command.KindCleanup, Cleanup: &command.Cleanup{Resource: "db", FailedOnly: true}}, "change: alice (crm on a) cleaned up the failures of db"},
		{command.Entry{Kind: command.KindNode, Node: &command.Node{Name: "a", ID: "1", Set: map[string]string{"crmd": "offline", "in_ccm": "false", "unproven": "true"}}},
			"node! Node a is lost: it is not responding or not working properly. Its resources cannot start elsewhere until the node returns or an administrator confirms that the node is off"},
		{command.Entry{Kind: command.KindNode, Node: &command.Node{Name: "a", ID: "1", Set: map[string]string{"crmd": "online", "in_ccm": "true", "unproven": ""}}}, "node: Node a is in the cluster"},
		{command.Entry{Kind: command.KindNode, Node: &command.Node{Name: "a", ID: "1", Set: map[string]string{"crmd": "offline", "in_ccm": "false", "unproven": "true", "proof-by": "1800000000"}}},
			"node! Node a is lost: it is not responding or not working properly. The cluster will give the node time to stop its resources, and will then start those resources elsewhere"},
		{command.Entry{Kind: command.KindNode, Node: &command.Node{Name: "a", ID: "1", Clear: true, Set: map[string]string{"unproven": ""}}},
			"node: Node a is now considered stopped, because it has had enough time to stop all its resources. Those resources can now start elsewhere"},
		{command.Entry{Kind: command.KindAttrs, Attrs: &command.Attrs{Node: "b", Changes: []command.AttrChange{{Name: "pingd", Value: "0"}, {Name: "fail-count-db#start_0", Value: "1"}, {Name: "master-db", Value: "5"}}}, User: "root"},
			`attribute: Attribute pingd of node b is now "0", by root (crm on a)`},
		{command.Entry{Kind: command.KindAttrs, Attrs: &command.Attrs{Node: "b", Changes: []command.AttrChange{{Name: "db-password", Value: "val5"}}}},
			"attribute: Attribute db-password of node b was set, by alice (crm on a)"},
		{command.Entry{Kind: command.KindTold, Ignorable: true, Told: []command.Told{{Kind: "decision", Time: at, Text: "Decision: db starts on b. Cause: node a lost", Nodes: []string{"b"}, Resources: []string{"db"}}}},
			"decision: Decision: db starts on b. Cause: node a lost"},
	} {
		e := tt.entry
		e.Time, e.User, e.Client, e.Origin = at, cmp.Or(e.User, "alice"), "crm", "a"
		next, reply := command.Apply(c, e)
		if reply.Code != exit.OK {
			t.Fatalf("%d: %s", i, reply.Msg)
		}
		var got []string
		for n, h := range Of(Applied{Index: uint64(i), Entry: e, Before: c, After: next}) {
			if h.ID != fmt.Sprintf("%d.%d", i, n) || !h.Time.Equal(at) {
				t.Errorf("%d: event %+v", i, h)
			}
			got = append(got, fmt.Sprintf("%s%s %s", h.Kind, map[bool]string{true: "!", false: ":"}[h.Warning], h.Text))
		}
		if strings.Join(got, "\n") != tt.want {
			t.Errorf("%d: told %q, want %q", i, got, tt.want)
		}
		c = next
	}
}

// No value of a parameter is quoted, whatever happens to it.
func TestNoParameterIsQuoted(t *testing.T) {
	c := start(t)
	for _, e := range []command.Entry{
		change(cib.OpModify, "resources", "", `<nvpair id="db-pw" value="val3"/>`), change(cib.OpModify, "resources", "", `<nvpair id="db-user" value="val3"/>`),
		change(cib.OpDelete, "", "//primitive", ""), change(cib.OpDelete, "", "//primitive//nvpair", ""),
		change(cib.OpCreate, "resources", "", `<primitive id="n" class="ocf" provider="p" type="t"><instance_attributes id="i"><nvpair id="p" name="password" value="val4"/></instance_attributes><meta_attributes id="m"><nvpair id="q" name="password" value="val4"/></meta_attributes></primitive>`),
		change(cib.OpErase, "", "", ""),
	} {
		e.User = "alice"
		next, _ := command.Apply(c, e)
		events := Of(Applied{Index: 1, Entry: e, Before: c, After: next})
		if text := fmt.Sprintf("%+v", events); strings.Contains(text, "val") || len(events) == 0 {
			t.Errorf("%+v: told %s", e.Change.Ops, text)
		}
	}
}

// What cannot be read is an event, and no end of the node.
func TestPanicIsReportedOnce(t *testing.T) {
	got := Of(Applied{Index: 7, After: start(t)})
	if len(got) != 1 || got[0].ID != "7.0" || !strings.Contains(got[0].Text, "cannot be described") {
		t.Errorf("told %+v", got)
	}
}

func some(from, to int) (out []api.HistoryEvent) {
	for i := from; i < to; i++ {
		out = append(out, api.HistoryEvent{ID: fmt.Sprintf("%d.0", i), Time: at.Add(time.Duration(i) * time.Second), Text: "x", Nodes: []string{"a"}})
	}
	return out
}

func TestJournalIsBounded(t *testing.T) {
	j := NewJournal()
	j.add(some(0, maxEvents+10))
	all, _ := j.List(api.EventQuery{}, nil)
	if len(all) != maxEvents || all[0].ID != "10.0" {
		t.Errorf("%d events from %s on", len(all), all[0].ID)
	}
	long := some(maxEvents+10, maxEvents+20)
	for i := range long {
		long[i].Text = strings.Repeat("x", maxBytes/4)
	}
	j.add(long)
	if all, _ = j.List(api.EventQuery{}, nil); len(all) != 3 {
		t.Errorf("%d events of a quarter of all room each", len(all))
	}
}

func TestQueries(t *testing.T) {
	j := NewJournal()
	j.add(some(5, 9))
	j.add([]api.HistoryEvent{{ID: "6.1", Time: at.Add(6 * time.Second), Resources: []string{"vip"}}, {ID: "2.0", Time: at}, {ID: "7.0", Text: "again"}})
	for _, tt := range []struct {
		q    api.EventQuery
		want string
	}{
		{api.EventQuery{}, "2.0 5.0 6.0 6.1 7.0 8.0"},
		{api.EventQuery{After: "6.0"}, "6.1 7.0 8.0"},
		{api.EventQuery{Last: 2}, "7.0 8.0"},
		{api.EventQuery{Since: at.Add(6 * time.Second), Until: at.Add(7 * time.Second)}, "6.0 6.1 7.0"},
		{api.EventQuery{Node: "a", Last: 3}, "6.0 7.0 8.0"},
		{api.EventQuery{Resource: "web"}, "6.1"},
	} {
		events, _ := j.List(tt.q, []string{"web", "vip"})
		var got []string
		for _, e := range events {
			got = append(got, e.ID)
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%+v: %v, want %s", tt.q, got, tt.want)
		}
	}
}

// The journal is there again after a restart, also after a crash in the middle of a line.
func TestFile(t *testing.T) {
	f := File(filepath.Join(t.TempDir(), "raft", "events"))
	log := slog.New(slog.DiscardHandler)
	r := NewRecorder(f, log)
	r.Learn(some(3, 6))
	r.Learn(some(1, 2)) // written again, in order
	b, err := os.ReadFile(string(f))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(string(f), append(b, `{"id":"6.0","te`...), 0o600); err != nil {
		t.Fatal(err)
	}
	NewRecorder(f, log).Learn(some(7, 8))
	got, _ := NewRecorder(f, log).List(api.EventQuery{}, nil)
	if want := append(append(some(1, 2), some(3, 6)...), some(7, 8)...); !reflect.DeepEqual(got, want) {
		t.Errorf("after a restart %+v, want %+v", got, want)
	}
}

func FuzzFile(f *testing.F) {
	f.Add([]byte("{\"id\":\"1.0\"}\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		file := File(filepath.Join(t.TempDir(), "events"))
		if err := os.WriteFile(string(file), b, 0o600); err != nil {
			t.Fatal(err)
		}
		NewRecorder(file, slog.New(slog.DiscardHandler)).Learn(some(1, 3))
	})
}

// disk is a Keeper whose writes fail with its error.
type disk struct{ err error }

func (d *disk) Load() ([]api.HistoryEvent, error) { return nil, nil }
func (d *disk) Append([]api.HistoryEvent) error   { return d.err }
func (d *disk) Replace([]api.HistoryEvent) error  { return d.err }

func TestFullDiskIsLoggedOncePerEpisode(t *testing.T) {
	var log strings.Builder
	d := &disk{}
	r := NewRecorder(d, slog.New(slog.NewTextHandler(&log, nil)))
	full := errors.New("no space")
	for i, err := range []error{full, full, full, nil, full, full} {
		d.err = err
		r.Learn([]api.HistoryEvent{{ID: fmt.Sprint(i+1, ".0"), Time: time.Now()}})
	}
	if got := strings.Count(log.String(), "no space"); got != 2 {
		t.Errorf("%d lines, want 2:\n%s", got, &log)
	}
}

func TestLossOnABranchAsksForNoConfirmation(t *testing.T) {
	before := start(t)
	e := command.Entry{Kind: command.KindNode, Time: at,
		Node: &command.Node{Name: "a", ID: "1", Set: map[string]string{"crmd": "offline", "in_ccm": "false", "unproven": "true"}}}
	after, _ := command.Apply(before, e)
	got := Of(Applied{Index: 8, Base: 7, Entry: e, Before: before, After: after})
	if len(got) != 1 || got[0].Text != "Node a is lost" {
		t.Errorf("told %+v, want only that a is lost", got)
	}
}
