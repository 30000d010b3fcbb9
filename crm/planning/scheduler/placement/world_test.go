package placement_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/planning/status"
)

// world reads a cluster: a configuration in the language of crm configure, and lines that start with @ and describe the state:
//
//	@node NAME [standby|offline|lost|unproven]   a node, online without a word
//	@attr NODE NAME VALUE                        a transient attribute
//	@runs NODE RESOURCE [promoted|failed]        the resource is active there
//	@idle NODE RESOURCE                          it was probed, and is not
//	@ticket NAME
func world(t testing.TB, text string) *status.Status {
	t.Helper()
	return status.Unpack(document(t, text), time.Unix(1_800_000_000, 0))
}

func document(t testing.TB, text string) *cib.Element {
	t.Helper()
	var conf strings.Builder
	nodes, order := map[string]*node{}, []string{}
	tickets := cib.New("tickets")
	for line := range strings.Lines(text) {
		f := append(strings.Fields(line), "", "", "", "")
		if !strings.HasPrefix(f[0], "@") {
			conf.WriteString(line)
			continue
		}
		if nodes[f[1]] == nil && f[0] != "@ticket" {
			nodes[f[1]] = &node{history: cib.New("lrm_resources"), attributes: cib.New("instance_attributes", "id", "a-"+f[1])}
			order = append(order, f[1])
		}
		switch n := nodes[f[1]]; f[0] {
		case "@node":
			n.state = f[2]
			if f[2] == "standby" {
				n.attribute("standby", "on")
			}
		case "@attr":
			n.attribute(f[2], f[3])
		case "@runs":
			n.ran(f[2], "start", "0", "0")
			switch f[3] {
			case "promoted":
				n.ran(f[2], "promote", "0", "0")
			case "failed":
				n.ran(f[2], "monitor", "10000", "1")
				n.attribute("fail-count-"+f[2]+"#monitor_10000", "1")
			}
		case "@idle":
			n.ran(f[2], "monitor", "0", "7")
		case "@ticket":
			tickets = tickets.Append(cib.New("ticket_state", "id", f[1], "granted", "true"))
		default:
			t.Fatalf("unknown fact %q", line)
		}
	}
	d := clitext.NewDraft(nil)
	if err := d.Load(conf.String(), clitext.LoadUpdate); err != nil {
		t.Fatalf("configuration: %v", err)
	}
	configured, states := cib.New("nodes"), cib.New("status", "id", "")
	for _, name := range order {
		described := cib.New("node", "id", name, "uname", name)
		for e := range d.Configuration().Child("nodes").Each("node") {
			if e.Get("uname") == name {
				described = e.With("id", name)
			}
		}
		configured = configured.Append(described)
		states = states.Append(nodes[name].entry(name))
	}
	whole := cib.New("configuration")
	for _, section := range []string{"crm_config", "resources", "constraints", "rsc_defaults", "tags"} {
		if e := d.Configuration().Child(section); e != nil {
			whole = whole.Append(e)
		}
	}
	return cib.New("cib", "have-quorum", "1", "validate-with", "pacemaker-3.9", "crm_feature_set", "3.19.0",
		"epoch", "1", "num_updates", "1", "admin_epoch", "0").Append(whole.Append(configured), states.Append(tickets))
}

type node struct {
	state               string
	history, attributes *cib.Element
	calls               int
}

func (n *node) attribute(name, value string) {
	n.attributes = n.attributes.Append(cib.New("nvpair", "id", n.attributes.ID()+"-"+name, "name", name, "value", value))
}

func (n *node) ran(resource, task, interval, rc string) {
	n.calls++
	wanted := "0"
	if rc == "7" {
		wanted = "7"
	}
	op := cib.New("lrm_rsc_op", "id", fmt.Sprintf("%s_%s_%s", resource, task, interval), "operation", task, "interval", interval,
		"call-id", fmt.Sprint(n.calls), "rc-code", rc, "op-status", "0", "transition-key", "1:1:"+wanted+":11111111-2222-3333-4444-555555555555",
		"transition-magic", "0:"+rc+";1:1:"+wanted+":11111111-2222-3333-4444-555555555555")
	i := n.history.IndexFunc(func(e *cib.Element) bool { return e.ID() == resource })
	if i < 0 {
		n.history = n.history.Append(cib.New("lrm_resource", "id", resource, "class", "ocf", "provider", "pacemaker", "type", "Stateful").Append(op))
		return
	}
	n.history = n.history.ReplaceChild(i, n.history.Children()[i].Append(op))
}

func (n *node) entry(name string) *cib.Element {
	words := []string{"in_ccm", "true", "crmd", "online", "join", "member", "expected", "member"}
	switch n.state {
	case "offline":
		words = []string{"in_ccm", "false", "crmd", "offline", "join", "down", "expected", "down"}
	case "lost":
		words = []string{"in_ccm", "false", "crmd", "offline", "join", "down", "expected", "member"}
	case "unproven":
		words = []string{"in_ccm", "false", "crmd", "offline", "join", "down", "expected", "member", "unproven", "true"}
	}
	return cib.New("node_state", append([]string{"id", name, "uname", name}, words...)...).Append(
		cib.New("transient_attributes", "id", name).Append(n.attributes), cib.New("lrm", "id", name).Append(n.history))
}
