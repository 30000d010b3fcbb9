package tools

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/control/fencing"
	"systole/crm/planning/scheduler"
	_ "systole/integration/structure/seeded"
	"systole/resources"
)

// meaning is what a configuration says about the service web, which has to leave node a, and the device pdu, which fences node c.
type meaning struct {
	state, outlet, stop string
	webRole, pduRole    string
	pduBanned           bool // from a
}

// One configuration in all its spellings gives the same orders, fence calls, stop timeout and answers of the tools.
func TestPropSpellings(t *testing.T) {
	s := newStory(t)
	rapid.Check(t, func(t *rapid.T) {
		of := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(t, label) }
		m := meaning{of("state", "one", "two"), of("outlet", "1", "2"), of("stop", "5s", "2min"),
			of("web", "Started", "Started", "Stopped"), of("pdu", "Started", "Started", "Stopped"), rapid.Bool().Draw(t, "banned")}
		plain := m.spell(func(_ string, ways ...string) string { return ways[0] })
		spelled := m.spell(of)
		if diff := cmp.Diff(effects(t, s, plain), effects(t, s, spelled)); diff != "" {
			t.Fatalf("%s\ndoes not act like\n%s\n%s", spelled, plain, diff)
		}
	})
}

// The effects that TestPropSpellings compares are the right ones.
func TestEffectsOfThePlainSpelling(t *testing.T) {
	got := effects(t, newStory(t), meaning{"one", "7", "2min", "Started", "Started", true}.spell(func(_ string, ways ...string) string { return ways[0] }))
	for _, want := range []string{
		"order web_stop_0 on a: ocf:test:Toy 120000 map[state:one]", "order web_start_0 on b: ocf:test:Toy 20000 map[state:one]",
		"fence off 7 by [b]", "stop timeout 2m0s", "-g state: one\n", "-m -g target-role: started\n", "-g state: changed\n",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
}

// spelling collects crm text. pick chooses one of several ways to say a thing; the first is the plainest.
type spelling struct {
	pick          func(label string, ways ...string) string
	before, after []string // statements
	defaults      bool     // rsc_defaults is taken
}

// clauses are the parts of the statements that can speak of one primitive.
type clauses struct{ id, own, template, group string }

func (m meaning) spell(pick func(label string, ways ...string) string) string {
	s := &spelling{pick: pick}
	letters := func(word string) string { return pick("case", word, strings.ToLower(word), strings.ToUpper(word)) }
	opposite := map[string]string{"Started": "Stopped", "Stopped": "Started"}
	web, pdu := &clauses{id: "web"}, &clauses{id: "pdu"}
	s.pair(web, "params", "state", m.state, "wrong")
	s.pair(web, "meta", "target-role", letters(m.webRole), opposite[m.webRole])
	s.pair(pdu, "params", "pcmk_host_map", letters("c")+":"+m.outlet, "c:wrong")
	s.pair(pdu, "meta", "target-role", letters(m.pduRole), opposite[m.pduRole])
	switch op := " op stop interval=0 timeout=" + m.stop; pick("stop", "own", "template", "defaults") {
	case "own":
		web.own += op
	case "template":
		web.template += op
	case "defaults":
		s.after = append(s.after, "op_defaults timeout="+m.stop)
		const others = " op start interval=0 timeout=20s op monitor interval=0 timeout=20s"
		web.own, pdu.own = web.own+others, pdu.own+others
	}
	location := func(id, score, node string) {
		s.after = append(s.after, fmt.Sprintf("location %s-%s %s ", id, node, id)+
			pick("location", score+": "+letters(node), "rule "+score+": #uname eq "+node))
	}
	location(s.primitive(web, "ocf:test:Toy"), "100", "b")
	top := s.primitive(pdu, "stonith:fence_x")
	location(top, "100", "c")
	if m.pduBanned {
		location(top, "-inf", "a")
	}
	return strings.Join(slices.Concat([]string{"node 1: a\nnode 2: b\nnode 3: c"}, s.before, s.after), "\n")
}

// pair says that a name has a value, and offers the wrong value to a careless reader.
func (s *spelling) pair(p *clauses, kind, name, value, wrong string) {
	right, other, id := name+"="+value, name+"="+wrong, p.id+"-shared-"+kind
	ways := []string{"own", "high first", "high last", "expired", "current", "template", "over template", "under template", "shared set", "shared pair", "group", "over group"}
	if kind == "meta" && !s.defaults {
		ways = append(ways, "defaults", "over defaults")
	}
	set := func(to *string, text string) { *to += " " + kind + " " + text }
	switch way := s.pick(p.id+" "+kind, ways...); way {
	case "own":
		set(&p.own, right)
	case "high first":
		set(&p.own, "2: "+right)
		set(&p.own, "1: "+other)
	case "high last":
		set(&p.own, "1: "+other)
		set(&p.own, "2: "+right)
	case "expired":
		set(&p.own, "2: rule date lt 2001-01-01 "+other)
		set(&p.own, "1: "+right)
	case "current":
		set(&p.own, "1: "+other)
		set(&p.own, "2: rule date gt 2001-01-01 "+right)
	case "template":
		set(&p.template, right)
	case "over template":
		set(&p.template, other)
		set(&p.own, right)
	case "under template":
		set(&p.template, "2: "+right)
		set(&p.own, "1: "+other)
	case "shared set":
		s.before = append(s.before, fmt.Sprintf("rsc_template %s-shelf ocf:test:Toy %s $id=%[1]s %[3]s", id, kind, right))
		set(&p.own, "$id-ref="+id)
	case "shared pair":
		s.before = append(s.before, fmt.Sprintf("rsc_template %s-shelf ocf:test:Toy %s $%[1]s:%[3]s", id, kind, right))
		set(&p.own, "@"+id)
	case "group":
		set(&p.group, right)
	case "over group":
		if kind == "params" { // a stopped group stops its members, whatever they say
			set(&p.group, other)
		}
		set(&p.own, right)
	case "defaults":
		s.defaults, s.after = true, append(s.after, "rsc_defaults "+right)
	case "over defaults":
		s.defaults, s.after = true, append(s.after, "rsc_defaults "+other)
		set(&p.own, right)
	}
}

// primitive writes the statements of a primitive, and returns the id that constraints use.
func (s *spelling) primitive(p *clauses, agent string) string {
	if p.template != "" {
		s.before = append(s.before, "rsc_template "+p.id+"-template "+agent+p.template)
		agent = "@" + p.id + "-template"
	}
	s.before = append(s.before, "primitive "+p.id+" "+agent+p.own)
	if p.group == "" {
		return p.id
	}
	s.before = append(s.before, "group "+p.id+"-group "+p.id+p.group)
	return p.id + "-group"
}

// effects are what the scheduler, fencing, the node and crm_resource make of a configuration.
func effects(t interface{ Fatal(...any) }, s *story, text string) (out []string) {
	draft := clitext.NewDraft(nil)
	if err := draft.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(text, err)
	}
	doc := `<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1">` +
		string(draft.Configuration().AppendCompact(nil)) + webOnA + `</cib>`
	root, err := cib.Parse([]byte(doc))
	if err == nil {
		err = os.WriteFile(s.path, []byte(doc), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for _, synapse := range scheduler.Schedule(root, now, scheduler.Options{}).Graph.Synapses {
		if a := synapse.Action; a.Resource != nil {
			params := map[string]string{}
			for _, p := range a.Attributes {
				params[p.Name] = strings.ToLower(p.Value)
			}
			maps.DeleteFunc(params, func(name, _ string) bool { return strings.HasPrefix(strings.ToLower(name), "crm_") })
			out = append(out, fmt.Sprintf("order %s on %s: %s %s %v", a.Key, a.Node, a.Resource.Agent(), a.Meta("timeout"), params))
		}
	}
	slices.Sort(out)

	v := effective.Read(root, now)
	_, err = fencing.Fence(s.t.Context(), fencing.Read(v, "c", []string{"a", "b"}), fencing.Request{Target: "c", Action: "off"},
		func(_ context.Context, c fencing.Call) (resources.Result, string) {
			out = append(out, fmt.Sprintf("fence %s %s by %v", c.Action, c.Port, c.Device.Nodes))
			if c.Action == "status" {
				return resources.Result{Code: 2}, "b" // off
			}
			return resources.Result{}, "b"
		})
	web, _ := v.Resource("web")
	out = append(out, fmt.Sprint("fenced ", err == nil), fmt.Sprint("stop timeout ", v.Op(web.Resource, "stop", 0, false).Timeout()))

	for _, args := range []string{"-g state", "-m -g target-role", "-Q -p state -v changed", "-g state", "-Q -m -p target-role -v Unpromoted", "-m -g target-role"} {
		_, answer, complaint := s.call(CrmResource, "-r web "+args)
		out = append(out, args+": "+strings.ToLower(answer)+complaint)
	}
	return out
}

const webOnA = `<status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="web" class="ocf" provider="test" type="Toy"><lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" interval="0" call-id="3"
rc-code="0" op-status="0" transition-key="3:1:0:0f" transition-magic="0:0;3:1:0:0f"/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="3" uname="c" in_ccm="true" crmd="online" join="member" expected="member"/></status>`
