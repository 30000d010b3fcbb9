package alerts

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/config/isotime"
	"systole/crm/config/options"
)

// DefaultTimeout and DefaultFormat apply to an alert without timeout or timestamp-format (Pacemaker Explained, "Alert Meta-Attributes").
const (
	DefaultTimeout = 30 * time.Second
	DefaultFormat  = "%H:%M:%S.%06N"
)

// Target is one receiver of events: an alert with one of its recipients.
type Target struct {
	Alert     string // the ID of the alert
	ID        string // the ID of the recipient, or of the alert if it has none
	Path      string // a program, or the name of a built-in type
	Recipient string // the recipient's value, such as a mail address or a URL
	// Params are the instance attributes. Those of the recipient override those of the alert.
	Params  map[string]string
	Timeout time.Duration
	Format  string // of the timestamp, as for date(1)

	timeout string   // the timeout as it is configured, for Check
	kinds   []Kind   // the kinds of event that the alert selects
	names   []string // the node attributes that the alert selects; empty means all
}

// IsBuiltin reports whether the target is a built-in type, such as mail, instead of a program.
func (t Target) IsBuiltin() bool { return builtins[t.Path].deliver != nil }

// batches reports whether queued events are combined into one delivery, as they are for mail.
func (t Target) batches() bool { return t.Path == "mail" }

// Targets reads the alerts of a configuration, in its order; those switched off are left out.
func Targets(configuration *cib.Element, now time.Time) []Target {
	var all []Target
	v := effective.OnlySets(configuration, now)
	for a := range configuration.Child("alerts").Each("alert") {
		t := Target{Alert: a.ID(), ID: a.ID(), Path: a.Get("path")}
		t.kinds, t.names = selectedKinds(a.Child("select"))
		recipients := slices.Collect(a.Each("recipient"))
		if len(recipients) == 0 {
			recipients = []*cib.Element{nil} // an alert without recipients is still one target
		}
		for _, to := range recipients {
			meta, enabled := settings(v, "meta_attributes", to, a)
			if !enabled {
				continue
			}
			t.Params, _ = settings(v, "instance_attributes", to, a)
			t.Format = cmp.Or(meta["timestamp-format"], DefaultFormat)
			t.Timeout, t.timeout = DefaultTimeout, meta["timeout"]
			if d, err := isotime.ParseInterval(t.timeout); err == nil && d > 0 {
				t.Timeout = d
			}
			if to != nil {
				t.ID, t.Recipient = to.ID(), to.Get("value")
			}
			all = append(all, t)
		}
	}
	return all
}

// selectedKinds reads an alert's select element. Without one, all kinds except Attribute are selected.
func selectedKinds(choice *cib.Element) (kinds []Kind, names []string) {
	if choice == nil || len(choice.Children()) == 0 {
		return []Kind{Node, Fencing, Resource, Server, Link, Pair, Problem}, nil
	}
	for tag, kind := range map[string]Kind{"select_nodes": Node, "select_fencing": Fencing, "select_resources": Resource, "select_attributes": Attribute} {
		if e := choice.Child(tag); e != nil {
			kinds = append(kinds, kind)
			for a := range e.Each("attribute") {
				names = append(names, a.Get("name"))
			}
		}
	}
	if slices.Contains(names, clitext.Problems) { // the schema has no selector for problems, so a reserved attribute name selects them
		kinds = append(kinds, Problem)
	}
	if slices.Contains(kinds, Resource) { // the schema has no selector for real servers
		kinds = append(kinds, Server)
	}
	if slices.Contains(kinds, Node) { // nor for links
		kinds = append(kinds, Link, Pair)
	}
	return kinds, names
}

// Wants reports whether the target is to receive the event.
func (t Target) Wants(e Event) bool {
	attributeSelected := e.Kind != Attribute || len(t.names) == 0 || slices.Contains(t.names, e.Attribute)
	onlyForPrograms := e.Routine()
	return slices.Contains(t.kinds, e.Kind) && attributeSelected && !(onlyForPrograms && t.IsBuiltin())
}

// wantsProblem reports whether the target is to receive a problem. A program never gets the problem of its own failure.
func (t Target) wantsProblem(p problem.Problem) bool {
	ownFailure := p.Kind == problem.Undelivered && p.Subject == t.ID && !t.IsBuiltin() // that would fail again, in a loop
	return !ownFailure && slices.ContainsFunc(topics(p.Kind), func(k Kind) bool { return slices.Contains(t.kinds, k) })
}

// topics returns the kinds of event by which an alert can select a kind of problem.
func topics(k problem.Kind) []Kind {
	choices := []Kind{Problem}
	about := k.Traits().Topics
	if about.Has(problem.OfNodes) {
		choices = append(choices, Node)
	}
	if about.Has(problem.OfFencing) {
		choices = append(choices, Fencing)
	}
	if about.Has(problem.OfResources) {
		choices = append(choices, Resource)
	}
	return choices
}

// settings merges the attribute sets of the elements; earlier ones take precedence. ok is false if one has enabled=false.
func settings(v *effective.View, tag string, of ...*cib.Element) (out map[string]string, ok bool) {
	out, ok = map[string]string{}, true
	for _, e := range of {
		own := v.Values(e, tag)
		if on, valid := cib.ParseBool(own["enabled"]); valid && !on {
			ok = false
		}
		for name, value := range own {
			if _, has := out[name]; !has {
				out[name] = value
			}
		}
	}
	return out, ok
}

// fencingTask is the CRM_alert_task of every fencing, as under Pacemaker 2.1.5. The actual action is in CRM_alert_desc.
const fencingTask = "st_notify_fence"

// field is one named value of an event, which an agent gets as CRM_alert_NAME.
type field struct{ name, value string }

// fields returns the event under the names that Pacemaker Administration ("Alert Agents") gives.
func (c Call) fields() []field {
	e, number := c.Event, strconv.Itoa
	all := []field{
		{"version", options.Version}, {"kind", string(e.Kind)}, {"node_sequence", strconv.FormatUint(c.Number, 10)},
		{"timestamp", strftime(c.Format, e.Time)}, {"timestamp_epoch", strconv.FormatInt(e.Time.Unix(), 10)},
		{"timestamp_usec", number(e.Time.Nanosecond() / 1000)}, {"node", e.Node},
	}
	switch e.Kind {
	case Node:
		all = append(all, field{"nodeid", e.NodeID}, field{"desc", e.Desc})
	case Fencing:
		all = append(all, field{"desc", e.Desc}, field{"task", fencingTask}, field{"rc", number(e.RC)})
	case Resource:
		all = append(all, field{"desc", e.Desc}, field{"rsc", e.Resource}, field{"task", e.Task}, field{"interval", number(int(e.Interval.Milliseconds()))},
			field{"rc", number(e.RC)}, field{"target_rc", number(e.TargetRC)}, field{"status", number(int(e.Status))}, field{"exec_time", number(int(e.Took.Milliseconds()))})
	case Link, Pair:
		all = append(all, field{"desc", e.Desc}, field{"rc", number(e.RC)})
	case Problem:
		p := e.Problem
		all = append(all, field{"desc", e.Desc}, field{"rc", number(e.RC)}, field{"problem", p.ID()}, field{"severity", string(p.Severity)},
			field{"handling", string(p.Handling)}, field{"summary", p.Summary}, field{"command", p.Command})
	case Server:
		all = append(all, field{"desc", e.Desc}, field{"rsc", e.Resource}, field{"service", e.Service}, field{"server", e.Server}, field{"rc", number(e.RC)})
	case Attribute:
		all = append(all, field{"nodeid", e.NodeID}, field{"attribute_name", e.Attribute}, field{"attribute_value", e.Value})
	}
	return all
}

// Environment returns what an alert agent gets: its own parameters, and the event as CRM_alert_* and, for
// scripts written for ClusterMon, as CRM_notify_*.
func (c Call) Environment() []string {
	env := []string{"PATH=/sbin:/bin:/usr/sbin:/usr/bin"}
	for _, name := range slices.Sorted(maps.Keys(c.Params)) {
		if name != "" && !strings.ContainsAny(name, "=\x00") {
			env = append(env, name+"="+c.Params[name])
		}
	}
	for _, f := range append(c.fields(), field{"recipient", c.Recipient}) {
		env = append(env, "CRM_alert_"+f.name+"="+f.value, "CRM_notify_"+f.name+"="+f.value)
	}
	return env
}

// Check validates the target's configuration. It sends nothing.
func (t Target) Check() error {
	if d, err := isotime.ParseInterval(t.timeout); t.timeout != "" && (err != nil || d <= 0) {
		return fmt.Errorf("timeout=%s is not a duration; use a value such as 30s", t.timeout)
	}
	if w, ok := builtins[t.Path]; ok {
		return w.validate(t)
	}
	if !filepath.IsAbs(t.Path) {
		return fmt.Errorf("%q is neither the absolute path of a program nor a built-in alert type (%s)", t.Path, strings.Join(slices.Sorted(maps.Keys(builtins)), ", "))
	}
	return nil
}
