package shell_test

import (
	"context"
	"maps"
	"os"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/service/apiserver"
)

// applying is a cluster that carries out patches by the rules of a running one.
type applying struct{ running }

func (a *applying) Propose(_ context.Context, p api.Proposal) (api.ProposeReply, error) {
	c, err := cib.ParseCIB([]byte(a.doc))
	if err != nil {
		return api.ProposeReply{}, err
	}
	patch := &command.Change{Ops: []command.Op{{Kind: cib.OpPatch, Data: p.Operations[0].XML}}}
	e, _, err := command.Live(c, command.Entry{Kind: command.KindCIB, Change: patch}, []string{"a"})
	if err != nil {
		return api.ProposeReply{}, err
	}
	c, reply := command.Apply(c, e)
	a.doc = c.String()
	a.commits++
	return api.ProposeReply{}, reply.Err()
}

func TestChangeOver(t *testing.T) {
	const (
		version     = `<nvpair id="v" name="dc-version" value="2.1.5-a3f44794f94"/><nvpair id="i" name="cluster-infrastructure" value="corosync"/>`
		maintenance = `<nvpair id="m" name="maintenance-mode" value="true"/>`
		resource    = `<primitive id="p" class="ocf" provider="systole" type="Dummy"/>`
	)
	document := func(id, options, resources string, attributes ...string) string {
		pairs := ""
		for _, a := range attributes {
			name, value, _ := strings.Cut(a, "=")
			pairs += `<nvpair id="status-` + id + name + `" name="` + name + `" value="` + value + `"/>`
		}
		return `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o">` +
			`<nvpair id="s" name="stonith-enabled" value="false"/>` + options + `</cluster_property_set></crm_config>` +
			`<nodes><node id="` + id + `" uname="a"/></nodes><resources>` + resources + `</resources><constraints/></configuration>` +
			`<status><node_state id="` + id + `" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><transient_attributes id="` + id + `">` +
			`<instance_attributes id="status-` + id + `">` + pairs + `</instance_attributes></transient_attributes></node_state></status></cib>`
	}
	untouched := map[string]string{"load": "new"}
	for _, c := range []struct {
		name, options, present string
		want                   map[string]string
	}{
		{"live", version + maintenance, "", map[string]string{"load": "new", "pingd": "1000", "master-p": "10"}},
		{"not in maintenance", version, "", untouched},
		{"a backup of our own", maintenance, "", untouched},
		{"a cluster in use", version + maintenance, resource, untouched},
	} {
		cluster := &applying{running{doc: document("1", "", c.present, "load=new")}}
		old := document("7", c.options, resource, "load=old", "pingd=1000", "master-p=10", "shutdown=1800000000", "terminate=true")
		if code, errs := crmAgainst(t, apiserver.Handler{Backend: cluster, Access: apiserver.Access{UID: os.Getuid()}}, "configure load replace -\n"+old); code != 0 || cluster.commits != 1 {
			t.Fatalf("%s: status %d, %d commits\n%s", c.name, code, cluster.commits, errs)
		}
		after, err := cib.ParseCIB([]byte(cluster.doc))
		if err != nil {
			t.Fatal(err)
		}
		if got := maps.Collect(command.RecordOf(after, "a").Attributes()); !maps.Equal(got, c.want) {
			t.Errorf("%s: attributes %v, want %v", c.name, got, c.want)
		}
		if strings.Contains(cluster.doc, "dc-version") || strings.Contains(cluster.doc, "corosync") {
			t.Errorf("%s: the old cluster manager is still named in\n%s", c.name, cluster.doc)
		}
	}
}
