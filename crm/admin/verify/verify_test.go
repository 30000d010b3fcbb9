package verify

import (
	"context"
	"strings"
	"testing"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/resources"
)

// agentStore knows a few agents.
type agentStore struct{}

func (agentStore) Metadata(_ context.Context, id resources.AgentID) (*resources.Metadata, error) {
	switch id.Type {
	case "Dummy", "nginx":
		return &resources.Metadata{
			Parameters: []resources.Parameter{{Name: "state", Type: resources.ParamString}, {Name: "delay", Type: resources.ParamInteger}, {Name: "dampen", Type: resources.ParamInteger, Default: "5s"}},
			Actions:    []resources.ActionSpec{{Name: "monitor", Timeout: "20s"}, {Name: "start", Timeout: "20s"}, {Name: "stop", Timeout: "20s"}},
		}, nil
	case "IPaddr2":
		return &resources.Metadata{Parameters: []resources.Parameter{{Name: "ip", Type: resources.ParamString, Required: true}, {Name: "nic", Type: resources.ParamString}}}, nil
	case "fence_pdu": // has a parameter under its present and its former name
		return &resources.Metadata{Parameters: []resources.Parameter{{Name: "ip", Required: true, Replaces: "ipaddr"}, {Name: "ipaddr", Required: true, Deprecated: true}, {Name: "user"}}}, nil
	}
	return nil, exit.Errorf(exit.NotInstalled, "agent %s is not installed", id)
}

func (agentStore) Elsewhere(_ context.Context, id resources.AgentID) bool {
	return id.Provider == "linbit"
}

// TestCheck reads a configuration and lists what is wrong with it: each line of
// want must begin one finding, in any order, and nothing else may be found.
func TestCheck(t *testing.T) {
	const base = "node a\nnode b\nnode third\nproperty stonith-enabled=false\nprimitive d Dummy\nprimitive e Dummy\nprimitive f Dummy\n"
	for _, tt := range []struct {
		name, text string
		want       []string
	}{
		{"nothing wrong", "location l d 5: a\norder o d e\ncolocation c inf: d e", nil},
		{"unknown agent", "primitive x Dumy", []string{"error: x: agent ocf:heartbeat:Dumy is not installed", "warning: x: fencing is not in use"}},
		{"agent of another machine", "primitive x ocf:linbit:drbd", []string{"warning: x: agent ocf:linbit:drbd is not installed", "warning: x: fencing is not in use, so two nodes may write this resource's shared data"}},
		{"service of another machine", "primitive x systemd:foo", []string{"warning: x: agent systemd:foo is not installed", "warning: x: some timeouts are shorter", "warning: x: fencing is not in use"}},
		{"present name", "primitive x stonith:fence_pdu params ip=192.0.2.1", nil},
		{"former name", "primitive x stonith:fence_pdu params ipaddr=192.0.2.1", nil},
		{"under no name", "primitive x stonith:fence_pdu params user=a", []string{"error: x: parameter ip is required", "error: x: parameter ipaddr is required"}},
		{"parameter missing", "primitive x IPaddr2", []string{"error: x: parameter ip is required by ocf:heartbeat:IPaddr2"}},
		{"shell syntax", "primitive x ocf:systole:script params start=\"/bin/a; /bin/b\"", []string{"warning: x: parameter start: the command is not run by a shell", "error: x: agent ocf:systole:script is not installed"}},
		{"parameter from a template", "rsc_template T IPaddr2 params ip=192.0.2.1\nprimitive x @T", nil},
		{"parameter by reference", "primitive x IPaddr2 params $addr:ip=192.0.2.1\nprimitive y IPaddr2 params @addr:ip", nil},
		{"parameter from a group", "primitive x IPaddr2\ngroup g d x params ip=192.0.2.1", nil},
		{"wrong value in force", "primitive x Dummy params 2: delay=soon params 1: delay=5", []string{"warning: x: parameter delay:"}},
		{"wrong value that is overridden", "primitive x Dummy params 2: delay=5 params 1: delay=soon", nil},
		{"wrong value on one node", "primitive x Dummy params 2: rule #uname eq a delay=soon params 1: delay=5", []string{"warning: x: parameter delay:"}},
		{"mistakes of a template", "rsc_template T Dummy meta target-rol=Started op promote interval=0\nprimitive x @T", []string{
			`warning: x: meta attribute "target-rol" is unknown`, "warning: x: op promote: the agent has no such action"}},
		{"guest of a template", "rsc_template T Dummy meta remote-node=guest\nprimitive x @T\nlocation l d 5: guest", []string{"warning: x: remote-node makes guest a guest node"}},
		{"parameter misspelled", "primitive x Dummy params stat=1", []string{`error: x: ocf:heartbeat:Dummy has no parameter "stat"; did you mean state?`}},
		{"many unknown parameters", "primitive x Dummy params q1=1 q2=1 q3=1 q4=1 q5=1 q6=1 q7=1 q8=1 q9=1 q10=1 q11=1 q12=1", []string{
			`error: x: ocf:heartbeat:Dummy has no parameter "q`, "error: x: 2 more parameters are not recognised by ocf:heartbeat:Dummy"}},
		{"parameter of the wrong type", "primitive x Dummy params delay=soon", []string{"warning: x: parameter delay:"}},
		{"defaults nobody reads", "rsc_defaults nonsense=1 migration-treshold=3\nop_defaults timout=20s", []string{
			`warning: rsc_defaults: meta attribute "nonsense" is unknown; the cluster ignores it`,
			`warning: rsc_defaults: meta attribute "migration-treshold" is unknown; did you mean migration-threshold?`,
			`warning: op_defaults: operation attribute "timout" is unknown; did you mean timeout?`}},
		{"meta attribute misspelled", "primitive x Dummy meta target-rol=Started", []string{`warning: x: meta attribute "target-rol" is unknown; did you mean target-role?`}},
		{"operation the agent lacks", "primitive x Dummy op promote interval=0", []string{"warning: x: op promote: the agent has no such action"}},
		{"short timeout", "primitive x Dummy op monitor interval=10s timeout=5s", []string{"warning: x: some timeouts are shorter than the agent recommends (your values: monitor 5s)"}},
		{"interval that is not a time", "primitive x Dummy op monitor interval=often", []string{`error: x: op monitor: interval "often" is not a duration`}},
		{"equal intervals", "primitive x Dummy op monitor interval=10s op monitor interval=10s", []string{"warning: x: the operations"}},
		{"constraint to nothing", "location l nosuch 5: a", []string{`error: l: the location constraint names the resource "nosuch", which does not exist`}},
		{"colocation of two templates", "rsc_template T Dummy\nrsc_template U Dummy\ncolocation c inf: T U", []string{"warning: c: a colocation between two templates has no effect"}},
		{"constraint to a template", "rsc_template T Dummy\nprimitive x @T\norder o T d", nil},
		{"constraint to a tag", "tag t d e\nlocation l t 5: a", nil},
		{"constraint to no node", "location l d 5: aa", []string{`warning: l: there is no node "aa"`}},
		{"constraint on a member", "group g d e\nlocation l d 5: a", []string{"warning: l: the constraint refers to d, which is a member of the group g"}},
		{"circle of two", "order o1 d e\norder o2 e d", []string{"error: o1: the mandatory order constraints form a cycle through"}},
		{"circle through a group", "group g d e\norder o e d", []string{"error: o: the mandatory order constraints form a cycle through"}},
		{"circle of sets", "order o1 ( d e ) f\norder o2 f d", []string{"error: o1: the mandatory order constraints form a cycle through"}},
		{"circle with an optional order", "order o1 Optional: d e\norder o2 Mandatory: e d", []string{"warning: o1: the order constraints form a cycle through"}},
		{"together and apart", "colocation c1 -inf: d e\ncolocation c2 inf: e d", []string{"warning: c1: d must not run with e, but other colocations or a group keep them together"}},
		{"apart in a group", "group g d e\ncolocation c1 -inf: d e", []string{"warning: c1: d must not run with e", "warning: c1: the constraint refers to d, which is a member of the group g", "warning: c1: the constraint refers to e, which is a member of the group g"}},
		{"apart on a clone", "clone k f\ncolocation c1 inf: d k\ncolocation c2 inf: e k\ncolocation c3 -inf: d e", nil},
		{"promote after start makes no circle", "clone c d meta promotable=true\norder o1 c:start e:start\norder o2 e:start c:promote", nil},
		{"property misspelled", "property no-quorum-polcy=stop", []string{`error: property: "no-quorum-polcy" is not a cluster property; did you mean no-quorum-policy?`}},
		{"property of somebody else", "property mysql_replication: x_REPL_INFO=y", nil},
		{"property value", "property no-quorum-policy=shrug", []string{"error: property: no-quorum-policy:"}},
		{"default that is not of its type", "primitive x Dummy params dampen=30s", nil},
		{"no fencing", "property stonith-enabled=true", []string{"warning: property: stonith-enabled is true and there is no fence device"}},
		{"watchdog that no node has", "property stonith-enabled=true stonith-watchdog-timeout=-1", []string{"warning: property: no resource will be started: there is no fence device, and no node has the watchdog"}},
		{"start of a fence device", "primitive x stonith:fence_pdu params ip=192.0.2.1 op start timeout=60s", nil},
		{"fencing by watchdog", "property stonith-enabled=true have-watchdog=true stonith-watchdog-timeout=-1", nil},
		{"alert without its program", "alert a /no/such/program", []string{"error: a: /no/such/program does not exist on this node"}},
		{"alert by name", "alert a program", []string{`error: a: "program" is neither the absolute path of a program`}},
		{"alert that is right", "alert a /bin/sh meta timeout=5s to x", nil},
		{"mail to nobody", "alert a mail", []string{"error: a: mail needs a recipient: an address"}},
		{"mail to an address", "alert a mail attributes server=mx.example.org:587 to root@example.org", nil},
		{"alert's attribute misspelled", "alert a mail attributes sever=mx.example.org to root@example.org", []string{`error: a: mail has no attribute "sever"; did you mean server?`}},
		{"alert switched off", "alert a /no/such/program meta enabled=false", nil},
		{"alert's meta attributes", "alert a /bin/sh meta timeout=soon to x meta timestamp-fromat=%s", []string{"error: a: timeout=soon is not a duration", `warning: a: meta attribute "timestamp-fromat" is unknown; did you mean timestamp-format?`}},
		{"comment on the topology", "primitive x stonith:fence_pdu params ip=192.0.2.1\n# ft\nfencing_topology a: x", nil},
		{"fence device missing in a level", "fencing_topology a: nosuch", []string{`error: fencing_topology: there is no fence device "nosuch"`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := clitext.NewDraft(nil)
			if err := d.Load(base+tt.text+"\n", clitext.LoadUpdate); err != nil {
				t.Fatal(err)
			}
			root := cib.Empty().Root()
			found := Check(t.Context(), root.WithChildren(d.Configuration(), root.Child("status")), agentStore{})
			rest := map[string]bool{}
			for _, f := range found {
				rest[f.String()] = true
			}
			for _, want := range tt.want {
				seen := false
				for text := range rest {
					if strings.HasPrefix(text, want) {
						seen = true
						delete(rest, text)
					}
				}
				if !seen {
					t.Errorf("not found: %s", want)
				}
			}
			for text := range rest {
				t.Errorf("found for no reason: %s", text)
			}
		})
	}
}

// TestNesting: containers that cannot hold one another come in as XML only.
func TestNesting(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources>
		<clone id="outer"><clone id="inner"><primitive id="p" class="ocf" provider="heartbeat" type="Dummy"/></clone></clone>
		<group id="g"/></resources><constraints/></configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	var text []string
	for _, f := range Check(t.Context(), root, agentStore{}) {
		text = append(text, f.String())
	}
	all := strings.Join(text, "\n")
	for _, want := range []string{"error: outer: a clone cannot contain the clone inner", "error: g: the group has no resource"} {
		if !strings.Contains(all, want) {
			t.Errorf("not found: %s\nin:\n%s", want, all)
		}
	}
}
