package actions_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/planning/scheduler/actions"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

var now = time.Unix(1_800_000_000, 0).UTC()

// cluster reads a configuration in the language of crm configure. Its first line describes the nodes and of what is known there:
// "n1: a b+ c! d? e~ | n2: lost a" is a started, b promoted, c found stopped, d failing and e started by another agent on n1, and a lost
// n2 that ran a; a node that "joins" has not finished. Everything else was probed
// and is stopped there, but what a node lists after "new" has not been probed.
func cluster(t interface{ Fatalf(string, ...any) }, text string) *cib.Element {
	facts, configuration, _ := strings.Cut(strings.TrimSpace(text), "\n")
	d := clitext.NewDraft(nil)
	if !strings.Contains(configuration, "stonith") {
		configuration = "property stonith-enabled=false\n" + configuration
	}
	if err := d.Load(configuration, clitext.LoadUpdate); err != nil {
		t.Fatalf("configuration: %v", err)
	}
	conf := d.Configuration()
	var primitives []*cib.Element
	var find func(e *cib.Element)
	find = func(e *cib.Element) {
		for _, c := range e.Children() {
			if c.Name() == "primitive" {
				primitives = append(primitives, c)
			}
			find(c)
		}
	}
	find(conf.Child("resources"))

	nodes, states := cib.New("nodes"), cib.New("status")
	call := 0
	for part := range strings.SplitSeq(facts, "|") {
		name, known, _ := strings.Cut(strings.TrimSpace(part), ":")
		words := strings.Fields(known)
		nodes = nodes.Append(cib.New("node", "id", name, "uname", name))
		state := cib.New("node_state", "id", name, "uname", name, "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member")
		if slices.Contains(words, "lost") {
			state = state.With("in_ccm", "false").With("crmd", "offline").With("join", "down")
		}
		if slices.Contains(words, "joins") {
			state = state.With("join", "pending")
		}
		if slices.Contains(words, "leaves") {
			state = state.Append(cib.New("transient_attributes", "id", name).Append(cib.New("instance_attributes", "id", name+"-t").Append(
				cib.New("nvpair", "id", name+"-s", "name", "shutdown", "value", "1"))))
		}
		history := cib.New("lrm_resources")
		unseen := words
		if i := slices.Index(words, "new"); i >= 0 {
			words, unseen = words[:i], words[i:]
		} else {
			unseen = nil
		}
		for _, p := range primitives {
			rsc := p.ID()
			if slices.Contains(unseen, rsc) {
				continue
			}
			e := cib.New("lrm_resource", "id", rsc, "class", p.Get("class"), "type", p.Get("type"))
			if provider := p.Get("provider"); provider != "" {
				e = e.With("provider", provider)
			}
			op := func(task, interval, want, rc string) {
				call++
				var params map[string]string
				if interval != "0" {
					params = map[string]string{"CRM_meta_timeout": "20000"}
				}
				key := "1:1:" + want + ":11111111-2222-3333-4444-555555555555"
				e = e.Append(cib.New("lrm_rsc_op", "id", rsc+"_"+task+"_"+interval, "operation", task, "interval", interval,
					"call-id", fmt.Sprint(call), "rc-code", rc, "op-status", "0", "last-rc-change", fmt.Sprint(now.Unix()-1000+int64(call)),
					"op-digest", status.DigestOf(params), "transition-key", key, "transition-magic", "0:"+rc+";"+key))
			}
			switch {
			case slices.Contains(words, rsc):
				op("start", "0", "0", "0")
			case slices.Contains(words, rsc+"~"):
				e = e.With("type", "old")
				op("start", "0", "0", "0")
			case slices.Contains(words, rsc+"+"):
				op("start", "0", "0", "0")
				op("promote", "0", "0", "0")
			case slices.Contains(words, rsc+"-"): // demoted, which has replaced the start in the history
				op("demote", "0", "0", "0")
			case slices.Contains(words, rsc+"!"):
				op("start", "0", "0", "0")
				op("monitor", "10000", "0", "7")
			case slices.Contains(words, rsc+"?"):
				op("start", "0", "0", "0")
				op("monitor", "10000", "0", "1")
			default:
				op("monitor", "0", "7", "7")
			}
			history = history.Append(e)
		}
		states = states.Append(state.Append(cib.New("lrm", "id", name).Append(history)))
	}
	all := cib.New("configuration")
	for _, section := range []string{"crm_config", "nodes", "resources", "constraints", "op_defaults", "rsc_defaults"} {
		if section == "nodes" {
			all = all.Append(nodes)
		} else if e := conf.Child(section); e != nil {
			all = all.Append(e)
		}
	}
	return cib.New("cib", "admin_epoch", "0", "epoch", "1", "num_updates", "1", "crm_feature_set", "3.19.0",
		"have-quorum", "1", "dc-uuid", "n1", "validate-with", "pacemaker-3.9").Append(all, states)
}

func decide(root *cib.Element, at time.Time) (*status.Status, *actions.Result) {
	s := status.Unpack(root, at)
	return s, actions.Make(actions.Input{Status: s, Placement: placement.Place(s, placement.Options{}), Sanitized: true})
}

// summaryLines returns the lines of the summary.
func summaryLines(r *actions.Result) (out []string) {
	for _, c := range r.Plan.Changes {
		line := c.Verb + " " + c.Subject
		if c.Detail != "" {
			line += " (" + c.Detail + ")"
		}
		if c.Reason != "" {
			line += " due to " + c.Reason
		}
		if c.Blocked {
			line += " blocked"
		}
		out = append(out, line)
	}
	return out
}

func name(s *status.Status, a *actions.Action) string {
	if a.Node == status.NoNode {
		return a.Key
	}
	return a.Key + "@" + s.Nodes[a.Node].Name
}

// chain reports whether the actions named all happen, each after the one before it.
func chain(s *status.Status, r *actions.Result, names ...string) error {
	var after func(a *actions.Action, first string, seen []bool) bool
	after = func(a *actions.Action, first string, seen []bool) bool {
		return slices.ContainsFunc(a.Before, func(id transition.ActionID) bool {
			b := &r.Plan.Actions[id-1]
			if !b.InGraph || seen[id-1] {
				return false
			}
			seen[id-1] = true
			return name(s, b) == first || after(b, first, seen)
		})
	}
	for i, n := range names {
		x := slices.IndexFunc(r.Plan.Actions, func(a actions.Action) bool { return a.InGraph && name(s, &a) == n })
		if x < 0 {
			return fmt.Errorf("%s does not happen", n)
		}
		if i > 0 && !after(&r.Plan.Actions[x], names[i-1], make([]bool, len(r.Plan.Actions))) {
			return fmt.Errorf("%s does not wait for %s", n, names[i-1])
		}
	}
	return nil
}
