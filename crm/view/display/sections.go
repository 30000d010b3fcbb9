package display

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/model"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
)

// Text writes the view as crm_mon does on a terminal.
func (v *View) Text(w io.Writer) error {
	var err error
	switch {
	case v.Heading != "":
		_, err = fmt.Fprintln(w, v.Heading)
	case v.Daemon != "":
		_, err = fmt.Fprintf(w, "Status of pacemakerd: '%s' (last updated %s)\n", v.Daemon, v.isotime(v.Updated))
	}
	if err != nil {
		return err
	}
	return writeSections(w, v.sections()...)
}

// HTML writes the view as one page.
func (v *View) HTML(w io.Writer, p Page) error { return writeHTML(w, p, v.sections()...) }

// sections returns the sections that the options select. Empty ones are left out, except where crm_mon prints their title.
func (v *View) sections() []Section {
	var all []Section
	add := func(s Section) {
		if len(s.Lines) > 0 {
			all = append(all, s)
		}
	}
	add(v.summary())
	if lines, ok := v.banner(); ok && v.shows(ShowMaintMode) {
		add(Section{Lines: lines, Plain: true})
	}
	if v.shows(ShowNodes) {
		if v.Options.GroupByNode {
			if slices.ContainsFunc(v.Status.Nodes, func(n status.Node) bool { return v.wantsNode(&n) }) {
				all = append(all, Section{Title: "Node List", Lines: v.nodesWithResources()})
			}
		} else {
			add(Section{Title: "Node List", Lines: v.nodeList()})
		}
	}
	if v.shows(ShowResources) && (v.Options.Inactive || !v.Options.GroupByNode) {
		add(v.resourceList())
	}
	if v.shows(ShowAttributes) {
		add(v.nodeAttributes())
	}
	if v.shows(ShowOperations|ShowFailCounts) && len(v.reportingNodes()) > 0 {
		all = append(all, v.operations())
	}
	if v.shows(ShowFailures) {
		s := Section{Title: "Failed Resource Actions"}
		for _, op := range v.failures() {
			s.Lines = append(s.Lines, Line{Text: v.failureText(op), Class: "rsc-failed"})
		}
		add(s)
	}
	for _, s := range v.fencingSections() {
		add(s)
	}
	if v.shows(ShowTickets) {
		add(v.tickets())
	}
	if v.shows(ShowBans) {
		add(v.banSection())
	}
	return all
}

// attribute is a node attribute for display. Expected is set only for a ping attribute; see [View.expected].
type attribute struct{ Name, Value, Expected string }

// hidden reports whether a node attribute is internal, or is shown elsewhere.
func hidden(name string) bool {
	return model.IsFailureAttr(name) || strings.HasPrefix(name, "#") ||
		slices.Contains([]string{"shutdown", "terminate", "standby"}, name)
}

func (v *View) attributes(n *status.Node) []attribute {
	var attrs []attribute
	for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
		if !hidden(name) {
			attrs = append(attrs, attribute{name, redact.Value(name, n.Attributes[name]), v.expected(name)})
		}
	}
	return attrs
}

// pingAgents are the agents that keep a connectivity attribute.
var pingAgents = []string{"ping", "pingd"}

// expected returns the value of a ping resource's attribute when all hosts answer, or "" for any other attribute.
func (v *View) expected(name string) string {
	ev := v.Status.Evaluator()
	for i := range v.Status.Resources {
		r := &v.Status.Resources[i]
		if r.Kind != model.Primitive || r.Config == nil || !slices.Contains(pingAgents, r.Config.Type) {
			continue
		}
		params := ev.Params(r.Index, status.NoNode)
		if cmp.Or(params["name"], "pingd") != name {
			continue
		}
		multiplier, err := strconv.Atoi(params["multiplier"])
		if err != nil {
			multiplier = 1
		}
		return strconv.Itoa(len(strings.Fields(params["host_list"])) * multiplier)
	}
	return ""
}

func (v *View) nodeAttributes() Section {
	s := Section{Title: "Node Attributes"}
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		if !n.Online || !v.wantsNode(n) {
			continue
		}
		line := Line{Text: "Node: " + v.nodeName(n) + ":"}
		for _, a := range v.attributes(n) {
			text := fmt.Sprintf("%-32s\t: %-10s", a.Name, a.Value)
			have, _ := strconv.Atoi(a.Value)
			want, _ := strconv.Atoi(a.Expected)
			if a.Expected != "" && have <= 0 {
				text += "\t: Connectivity is lost"
			} else if a.Expected != "" && have < want {
				text += "\t: Connectivity is degraded (Expected=" + a.Expected + ")"
			}
			line.Sub = append(line.Sub, Line{Text: text})
		}
		if len(line.Sub) > 0 {
			s.Lines = append(s.Lines, line)
		}
	}
	return s
}

func (v *View) tickets() Section {
	s := Section{Title: "Tickets"}
	for _, t := range v.Status.Tickets {
		text := t.ID + ": revoked"
		if t.Granted {
			text = t.ID + ": granted"
		}
		if t.Standby {
			text += " [standby]"
		}
		if last, ok := v.lastGranted(t); ok {
			text += ` last-granted="` + last + `"`
		}
		s.Lines = append(s.Lines, Line{Text: text})
	}
	return s
}

func (v *View) lastGranted(t status.Ticket) (string, bool) {
	seconds, err := strconv.ParseInt(t.LastGranted, 10, 64)
	if err != nil || seconds <= 0 {
		return "", false
	}
	return v.asctime(time.Unix(seconds, 0)), true
}

// OneLine returns the output of crm_mon -s, for monitoring programs. ok is true if there is a DC and all nodes are online.
func (v *View) OneLine() (text string, ok bool) {
	var warnings []string
	if v.dcNode() == nil {
		warnings = append(warnings, "No DC")
	}
	online, standby, maintenance := 0, 0, 0
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		switch {
		case n.Standby && n.Online:
			standby++
		case n.Maintenance && n.Online:
			maintenance++
		case n.Online:
			online++
		default:
			warnings = append(warnings, "offline node: "+n.Name)
		}
	}
	if len(warnings) > 0 {
		return "CLUSTER WARN: " + strings.Join(warnings, " "), false
	}
	text = "CLUSTER OK: " + count(online, "node") + " online, "
	if standby > 0 {
		text += count(standby, "standby node") + ", "
	}
	if maintenance > 0 {
		text += count(maintenance, "maintenance node") + ", "
	}
	return text + count(v.instances(), "resource instance") + " configured", true
}

// fencingSections returns the selected sections on failed, pending and past fencing.
func (v *View) fencingSections() []Section {
	if v.shows(ShowFencingSucceeded) && v.shows(ShowFencingFailed) && v.shows(ShowFencingPending) {
		return []Section{v.fencing("Fencing History", FencePending, FenceFailed, FenceDone, FenceCancelled)}
	}
	var all []Section
	if v.shows(ShowFencingFailed) {
		all = append(all, v.fencing("Failed Fencing Actions", FenceFailed))
	}
	if v.shows(ShowFencingSucceeded) {
		all = append(all, v.fencing("Fencing History", FenceDone, FenceCancelled))
	}
	if v.shows(ShowFencingPending) {
		all = append(all, v.fencing("Pending Fencing Actions", FencePending))
	}
	return all
}

// fencing lists the events in these states. Finished events with the same target, action and state appear once, unless
// FencingFull.
func (v *View) fencing(title string, states ...FenceState) Section {
	s := Section{Title: title}
	type eventKey struct {
		target, action string
		state          FenceState
	}
	seen := map[eventKey]int{}
	for _, e := range v.Fencing {
		if !slices.Contains(states, e.State) {
			continue
		}
		k := eventKey{e.Target, e.Action, e.State}
		seen[k]++
		if seen[k] > 1 && !v.Options.FencingFull && e.State != FencePending {
			continue
		}
		s.Lines = append(s.Lines, Line{Text: v.fenceText(e)})
	}
	return s
}

func (v *View) fenceText(e FenceEvent) string {
	text := e.Action + " of " + e.Target
	if e.State == FencePending {
		return text + " pending: client=" + e.Client + ", origin=" + e.Origin
	}
	if e.Delegate != "" {
		text += " by " + e.Delegate
	}
	text += " for " + e.Client + "@" + e.Origin
	if !v.Options.FencingFull {
		text += " last"
	}
	switch e.State {
	case FenceDone:
		text += " successful"
	case FenceCancelled:
		text += " cancelled"
	default:
		text += " failed"
	}
	text += " at " + v.isotime(e.Completed)
	if e.State != FenceDone && e.Reason != "" {
		text += " (" + e.Reason + ")"
	}
	return text
}
