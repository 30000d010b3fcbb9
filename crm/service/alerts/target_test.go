package alerts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/agents/ipvs/director"
)

const everything = `<alerts>
<alert id="a" path="/bin/a">
 <select><select_nodes/><select_attributes><attribute id="w" name="weather"/></select_attributes></select>
 <meta_attributes id="am"><nvpair id="am1" name="timeout" value="7s"/></meta_attributes>
 <instance_attributes id="ai"><nvpair id="ai1" name="colour" value="blue"/><nvpair id="ai2" name="size" value="big"/></instance_attributes>
 <recipient id="a1" value="one"/>
 <recipient id="a2" value="two"><instance_attributes id="a2i"><nvpair id="a2i1" name="colour" value="red"/></instance_attributes>
  <meta_attributes id="a2m"><nvpair id="a2m1" name="timestamp-format" value="%s"/></meta_attributes></recipient>
 <recipient id="a3" value="three"><meta_attributes id="a3m"><nvpair id="a3m1" name="enabled" value="false"/></meta_attributes></recipient>
</alert>
<alert id="off" path="/bin/b"><meta_attributes id="om"><nvpair id="om1" name="enabled" value="false"/></meta_attributes><recipient id="o1" value="x"/></alert>
<alert id="plain" path="/bin/c"/>
<alert id="chosen" path="/bin/c"><select><select_resources/></select></alert>
<alert id="old" path="/bin/d"><instance_attributes id="r"><rule id="rr"><date_expression id="rd" operation="lt" end="2001-01-01"/></rule><nvpair id="r1" name="x" value="1"/></instance_attributes></alert>
</alerts>`

func TestTargets(t *testing.T) {
	var got []string
	for _, to := range Targets(state0(t, everything, "").Configuration(), now) {
		var wants []Kind
		for _, e := range []Event{{Kind: Node}, {Kind: Fencing}, {Kind: Resource}, {Kind: Attribute, Attribute: "weather"}, {Kind: Attribute, Attribute: "other"}, {Kind: Server}} {
			if to.Wants(e) {
				wants = append(wants, e.Kind)
			}
		}
		got = append(got, fmt.Sprintf("%s %s %s %q %v %v %s %v", to.Alert, to.ID, to.Path, to.Recipient, to.Params, to.Timeout, to.Format, wants))
	}
	want := []string{
		`a a1 /bin/a "one" map[colour:blue size:big] 7s %H:%M:%S.%06N [node attribute]`,
		`a a2 /bin/a "two" map[colour:red size:big] 7s %s [node attribute]`,
		`plain plain /bin/c "" map[] 30s %H:%M:%S.%06N [node fencing resource server]`,
		`chosen chosen /bin/c "" map[] 30s %H:%M:%S.%06N [resource server]`,
		`old old /bin/d "" map[] 30s %H:%M:%S.%06N [node fencing resource server]`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEnvironment(t *testing.T) {
	to := Target{Recipient: "me", Params: map[string]string{"colour": "red", "a=b": "x"}, Format: "%H:%M"}
	for _, c := range []struct {
		event Event
		want  string // besides what all have
	}{
		{Event{Kind: Node, Node: "b", NodeID: "2", Desc: "lost"}, "desc=lost kind=node nodeid=2"},
		{Event{Kind: Fencing, Node: "b", Desc: "done", Task: "off"}, "desc=done kind=fencing rc=0 task=st_notify_fence"},
		{Event{Kind: Resource, Node: "b", Desc: "ok", Resource: "r", Task: "monitor", RC: 7, TargetRC: 0, Interval: 10 * time.Second, Took: time.Second},
			"desc=ok exec_time=1000 interval=10000 kind=resource rc=7 rsc=r status=0 target_rc=0 task=monitor"},
		{Event{Kind: Attribute, Node: "b", NodeID: "2", Attribute: "x", Value: "y z"}, "attribute_name=x attribute_value=y z kind=attribute nodeid=2"},
		{serverEvent("b", "lvs", director.Change{Service: "tcp 192.0.2.10:80", Server: "10.0.0.11:80", Reason: "connection\nrefused"}),
			"desc=Real server 10.0.0.11:80 of tcp 192.0.2.10:80 has failed: connection refused kind=server rc=1 rsc=lvs server=10.0.0.11:80 service=tcp 192.0.2.10:80"},
	} {
		c.event.Time = now
		var alert, notify, own []string
		for _, v := range (Call{Target: to, Event: c.event, Number: 9}).Environment() {
			if rest, ok := strings.CutPrefix(v, "CRM_alert_"); ok {
				alert = append(alert, rest)
			} else if rest, ok := strings.CutPrefix(v, "CRM_notify_"); ok {
				notify = append(notify, rest)
			} else {
				own = append(own, v)
			}
		}
		if !slices.Equal(alert, notify) {
			t.Errorf("CRM_alert_ %q, CRM_notify_ %q", alert, notify)
		}
		if want := []string{"PATH=/sbin:/bin:/usr/sbin:/usr/bin", "colour=red"}; !slices.Equal(own, want) {
			t.Errorf("besides the event %q, want %q", own, want)
		}
		common := []string{"node=b", "node_sequence=9", "recipient=me", "timestamp=04:05", "timestamp_epoch=1773029106", "timestamp_usec=123456", "version=2.1.5"}
		got := slices.DeleteFunc(slices.Sorted(slices.Values(alert)), func(v string) bool { return slices.Contains(common, v) })
		if len(got)+len(common) != len(alert) || strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q and %q", c.event.Kind, alert, c.want, common)
		}
	}
}

func TestStrftime(t *testing.T) {
	for format, want := range map[string]string{
		DefaultFormat: "04:05:06.123456", "%Y-%m-%dT%H:%M:%S%z": "2026-03-09T04:05:06+0000", "%s.%3N": "1773029106.123", "%N": "123456789",
		"%a %b %e %j %u %V": "Mon Mar  9 068 1 11", "100%% %Q %": "100% %Q %", "Mon 15": "Mon 15", "%12": "%12", "": "",
	} {
		if got := strftime(format, now); got != want {
			t.Errorf("%q: %q, want %q", format, got, want)
		}
	}
}

func FuzzStrftime(f *testing.F) {
	f.Add("%H:%M:%S.%06N")
	f.Add("%%%9999999999999999999999N%")
	f.Fuzz(func(t *testing.T, format string) {
		if got := strftime(format, now); !strings.Contains(format, "%") && got != format {
			t.Errorf("%q became %q", format, got)
		}
	})
}
