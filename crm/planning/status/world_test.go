package status_test

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/planning/status"
)

var now = time.Unix(1_800_000_000, 0).UTC()

// readWorld makes a CIB of a text. Lines starting with @ give the state of nodes, all others are configuration in the language
// of crm configure:
//
//	@cib NAME=VALUE...                 attributes of the whole
//	@node NODE [NAME=VALUE...]         a node's entry: one that is up, except for what is given; "@node NODE none": no entry
//	@attr NODE NAME=VALUE...           what holds until it restarts
//	@on NODE RESOURCE OPERATION...     its history, oldest first; "RESOURCE,NAME=VALUE" sets an attribute of the entry
//	@ticket NAME [NAME=VALUE...]
//
// An operation is TASK[/SECONDS]=CODE[,NAME=VALUE...], the code "?" while it runs. Each happens a second after the one before;
// values may be -SECONDS, which is that long ago.
func readWorld(text string) (*cib.Element, error) {
	var conf strings.Builder
	w := &world{root: cib.New("cib", "crm_feature_set", "3.19.0", "have-quorum", "1", "validate-with", "pacemaker-3.9"), nodes: map[string]*node{}}
	for line := range strings.Lines(text) {
		if fact, ok := strings.CutPrefix(line, "@"); !ok {
			conf.WriteString(line)
		} else if err := w.fact(strings.Fields(fact)); err != nil {
			return nil, fmt.Errorf("%s: %w", strings.TrimSpace(line), err)
		}
	}
	d := clitext.NewDraft(nil)
	if err := d.Load(conf.String(), clitext.LoadUpdate); err != nil {
		return nil, err
	}
	return w.cib(d.Configuration()), nil
}

type world struct {
	root    *cib.Element
	nodes   map[string]*node
	order   []*node
	tickets []*cib.Element
	calls   int
}

type node struct {
	state, attrs, history *cib.Element // no state: nobody knows of it
}

func (w *world) fact(f []string) error {
	if len(f) < 2 {
		return fmt.Errorf("too short")
	}
	name, values := f[1], f[2:]
	switch f[0] {
	case "cib":
		w.root = with(w.root, f[1:]...)
	case "node":
		n := &node{attrs: cib.New("instance_attributes", "id", "t-"+name), history: cib.New("lrm_resources")}
		if len(values) == 0 || values[0] != "none" {
			n.state = with(cib.New("node_state", "id", name, "uname", name, "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member"), values...)
		}
		w.nodes[name], w.order = n, append(w.order, n)
	case "attr":
		for _, v := range values {
			k, v, _ := strings.Cut(v, "=")
			w.nodes[name].attrs = w.nodes[name].attrs.Append(with(cib.New("nvpair", "id", "t-"+name+"-"+k, "name", k), "value="+v))
		}
	case "on":
		n := w.nodes[name]
		id, more, _ := strings.Cut(values[0], ",")
		e := cib.New("lrm_resource", "id", id, "class", "ocf", "provider", "pacemaker", "type", "Dummy")
		if more != "" {
			e = with(e, strings.Split(more, ",")...)
		}
		for _, op := range values[1:] {
			e = e.Append(w.op(id, op))
		}
		n.history = n.history.Append(e)
	case "ticket":
		w.tickets = append(w.tickets, with(cib.New("ticket_state", "id", name), values...))
	default:
		return fmt.Errorf("unknown")
	}
	return nil
}

func (w *world) op(resource, text string) *cib.Element {
	w.calls++
	f := strings.Split(text, ",")
	what, code, _ := strings.Cut(f[0], "=")
	task, seconds, recurring := strings.Cut(what, "/")
	interval, expected, state := "0", "0", "0"
	if recurring {
		interval = seconds + "000"
	} else if task == "monitor" {
		expected = "7"
	}
	call := strconv.Itoa(w.calls)
	if code == "?" {
		call, code, state = "-1", "193", "-1"
	}
	e := cib.New("lrm_rsc_op", "id", resource+"_"+task+"_"+interval, "operation", task, "interval", interval, "call-id", call, "rc-code", code,
		"op-status", state, "last-rc-change", strconv.FormatInt(now.Unix()-1000+int64(w.calls), 10), "transition-key", "1:"+strconv.Itoa(w.calls)+":"+expected+":c")
	return with(e, f[1:]...)
}

// with sets attributes given as NAME=VALUE.
func with(e *cib.Element, pairs ...string) *cib.Element {
	for _, pair := range pairs {
		k, v, _ := strings.Cut(pair, "=")
		if ago, err := strconv.ParseInt(v, 10, 64); err == nil && ago < -1 {
			v = strconv.FormatInt(now.Unix()+ago, 10)
		}
		e = e.With(k, v)
	}
	return e
}

func (w *world) cib(conf *cib.Element) *cib.Element {
	nodes, states := conf.Child("nodes"), cib.New("status")
	if nodes == nil {
		nodes = cib.New("nodes")
	}
	described := map[string]bool{}
	for e := range nodes.Each("node") {
		described[e.Get("uname")] = true
	}
	for _, n := range w.order {
		name := strings.TrimPrefix(n.attrs.ID(), "t-")
		if !described[name] && (n.state == nil || n.state.Get("remote_node") == "") {
			nodes = nodes.Append(cib.New("node", "id", name, "uname", name))
		}
		if n.state != nil {
			states = states.Append(n.state.Append(cib.New("transient_attributes", "id", name).Append(n.attrs), cib.New("lrm", "id", name).Append(n.history)))
		}
	}
	if w.tickets != nil {
		states = states.Append(cib.New("tickets").Append(w.tickets...))
	}
	whole := cib.New("configuration")
	for _, e := range conf.Children() {
		if e.Name() != "nodes" {
			whole = whole.Append(e)
		}
	}
	return w.root.Append(whole.Append(nodes), states)
}

// show writes the relevant parts of a state: each node, each primitive, and what the history calls for.
func show(s *status.Status) string {
	var b strings.Builder
	name := func(n status.NodeID) string {
		if n == status.NoNode {
			return "everywhere"
		}
		return s.Nodes[n].Name
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		words := []string{"offline"}
		if n.Online {
			words[0] = "online"
		}
		words = append(words, set(map[string]bool{"unclean": n.Unclean, "pending": n.Pending, "standby": n.Standby, "maintenance": n.Maintenance,
			"leaving": n.Shutdown, "unseen": n.Unseen, "unproven": n.Unproven, "reset": n.RemoteReset, "unprobed": n.DiscoveryOff},
			"unclean", "pending", "standby", "maintenance", "leaving", "unseen", "unproven", "reset", "unprobed")...)
		if n.UncleanReason != "" {
			words = append(words, "("+n.UncleanReason+")")
		}
		fmt.Fprintf(&b, "node %s: %s\n", n.Name, strings.Join(words, " "))
	}
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Children != nil || r.Clone != nil || r.Bundle != nil {
			continue
		}
		words := []string{r.Role.String()}
		for _, n := range r.Active {
			words = append(words, name(n))
		}
		words = append(words, set(map[string]bool{"unmanaged": !r.Managed, "blocked": r.Blocked, "failed": r.Failed, "ignored": r.FailureIgnored, "removed": r.Orphan},
			"unmanaged", "blocked", "failed", "ignored", "removed")...)
		if r.NextRole != status.RoleUnknown {
			words = append(words, "next "+r.NextRole.String())
		}
		if r.PendingTask != "" {
			words = append(words, r.PendingTask+" under way on "+name(r.PendingNode))
		}
		if r.PartialTarget != status.NoNode {
			words = append(words, "moving "+name(r.PartialSource)+" to "+name(r.PartialTarget))
		}
		for _, n := range r.Dangling {
			words = append(words, "left behind on "+name(n))
		}
		if r.Locked != status.NoNode {
			words = append(words, "kept for "+name(r.Locked))
		}
		fmt.Fprintf(&b, "%s: %s\n", r.ID, strings.Join(words, " "))
	}
	kinds := []string{"stop", "demote", "repeat", "clear", "forget", "fence", "ban", "ban"}
	for _, w := range s.Wants {
		if w.Kind == status.WantFence {
			continue // the node's line says so
		}
		fmt.Fprintf(&b, "%s %s %s", kinds[w.Kind], s.Resources[w.Res].ID, name(w.Node))
		if w.Reason != "" {
			fmt.Fprintf(&b, ": %s", w.Reason)
		}
		b.WriteByte('\n')
	}
	for _, f := range s.Failures {
		fmt.Fprintf(&b, "people see: %s of %s failed on %s\n", f.Op.Get("operation"), s.Resources[f.Res].ID, name(f.Node))
	}
	for _, p := range s.Problems {
		fmt.Fprintf(&b, "problem: %s\n", p)
	}
	return b.String()
}

// set are the names of what is true, in the order given.
func set(is map[string]bool, order ...string) (out []string) {
	for _, name := range order {
		if is[name] {
			out = append(out, name)
		}
	}
	return out
}
