package display

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file renders a [View] as the XML of crm_mon. Scripts parse it, so its names must stay those of Pacemaker.

// Root is the outermost element of an XML view.
type Root struct {
	// Old wraps the view in crm_mon (crm_mon -X) instead of pacemaker-result.
	Old bool
	// Request is the command line, which pacemaker-result repeats.
	Request string
	// Version is the program version that the crm_mon element reports.
	Version string
}

// APIVersion is the version of the XML output format, that of Pacemaker 2.1.5.
const APIVersion = "2.25"

// XML writes the view as one document, ended by its status.
func (v *View) XML(w io.Writer, root Root) error {
	var e *cib.Element
	if root.Old {
		e = cib.New("crm_mon", "version", root.Version).Append(v.Elements()...)
	} else {
		e = Result(root.Request, Outcome{Code: 0, Message: "OK"}, v.Elements()...)
	}
	_, err := io.WriteString(w, e.String()+"\n")
	return err
}

// Outcome is a tool's exit status, as its XML reports it.
type Outcome struct {
	Code    int
	Message string
	Errors  []string
}

// Result is the root element of every tool's XML output.
func Result(request string, o Outcome, content ...*cib.Element) *cib.Element {
	st := cib.New("status", "code", strconv.Itoa(o.Code), "message", o.Message)
	if len(o.Errors) > 0 {
		errs := cib.New("errors")
		for _, text := range o.Errors {
			errs = errs.Append(cib.New("error").WithText(text))
		}
		st = st.Append(errs)
	}
	return cib.New("pacemaker-result", "api-version", APIVersion, "request", request).
		Append(content...).Append(st)
}

// Elements returns the XML of the selected sections, as crm_mon --output-as=xml has them.
func (v *View) Elements() []*cib.Element {
	var all []*cib.Element
	add := func(e *cib.Element) {
		if e != nil && len(e.Children()) > 0 {
			all = append(all, e)
		}
	}
	if v.Daemon != "" {
		all = append(all, cib.New("pacemakerd", "sys_from", "pacemakerd", "state", "running", "last_updated", v.isotime(v.Updated)))
	}
	add(v.summaryElement())
	if v.shows(ShowNodes) {
		all = append(all, v.nodesElement())
	}
	if v.shows(ShowResources) {
		if e := v.resourcesElement(); len(e.Children()) > 0 || len(v.Status.Roots) > 0 && !v.Options.GroupByNode {
			all = append(all, e)
		}
	}
	if v.shows(ShowAttributes) {
		add(v.attributesElement())
	}
	if v.shows(ShowOperations|ShowFailCounts) && len(v.reportingNodes()) > 0 {
		all = append(all, v.historyElement())
	}
	if v.shows(ShowFailures) {
		add(v.failuresElement())
	}
	if v.shows(ShowFencing) {
		if e := v.fencingElement(); e != nil {
			all = append(all, e)
		}
	}
	if v.shows(ShowTickets) {
		add(v.ticketsElement())
	}
	if v.shows(ShowBans) {
		add(v.bansElement())
	}
	return all
}

// element makes an element from name/value pairs and leaves out pairs without a value.
func element(tag string, pairs ...string) *cib.Element { return with(cib.New(tag), pairs...) }

func formatBool(b bool) string { return strconv.FormatBool(b) }

func (v *View) summaryElement() *cib.Element {
	e := cib.New("summary")
	if v.shows(ShowStack) {
		e = e.Append(cib.New("stack", "type", v.stack()))
	}
	if v.shows(ShowDC) {
		e = e.Append(v.dcElement())
	}
	if v.shows(ShowTimes) {
		root := v.Status.Source
		e = e.Append(cib.New("last_update", "time", v.asctime(v.Updated)),
			cib.New("last_change", "time", root.Get("cib-last-written"), "user", root.Get("update-user"),
				"client", root.Get("update-client"), "origin", root.Get("update-origin")))
	}
	if v.shows(ShowCounts) {
		e = e.Append(cib.New("nodes_configured", "number", strconv.Itoa(len(v.Status.Nodes))),
			cib.New("resources_configured", "number", strconv.Itoa(v.instances()),
				"disabled", strconv.Itoa(v.Status.Disabled), "blocked", strconv.Itoa(v.Status.Blocked)))
	}
	if v.shows(ShowOptions) {
		o := v.Status.Options
		e = e.Append(cib.New("cluster_options",
			"stonith-enabled", formatBool(o.Fencing),
			"symmetric-cluster", formatBool(o.Symmetric),
			"no-quorum-policy", quorumPolicyNames[o.NoQuorum],
			"maintenance-mode", formatBool(o.Maintenance),
			"stop-all-resources", formatBool(o.StopAll),
			"stonith-timeout-ms", strconv.FormatInt(fencingTimeout(o), 10),
			"priority-fencing-delay-ms", strconv.FormatInt(status.WholeSeconds(o.Span("priority-fencing-delay")).Milliseconds(), 10)))
	}
	return e
}

func fencingTimeout(o status.Options) int64 {
	if ms, ok := effective.Millis(o.Text("fencing-timeout")); ok {
		return ms
	}
	return transition.DefaultFencingTimeout.Milliseconds()
}

var quorumPolicyNames = map[status.NoQuorumPolicy]string{
	status.NoQuorumStop: "stop", status.NoQuorumFreeze: "freeze", status.NoQuorumIgnore: "ignore",
	status.NoQuorumDemote: "demote", status.NoQuorumFence: "suicide",
}

func (v *View) dcElement() *cib.Element {
	n := v.dcNode()
	if n == nil {
		return cib.New("current_dc", "present", "false")
	}
	return cib.New("current_dc", "present", "true", "version", v.dcVersion(), "name", n.Name, "id", n.ID,
		"with_quorum", formatBool(v.Status.Quorum), "mixed_version", formatBool(v.mixedVersion()))
}

func (v *View) nodesElement() *cib.Element {
	var nodes []*cib.Element
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		if !v.wantsNode(n) {
			continue
		}
		kind := "member"
		switch n.Kind {
		case status.Remote, status.Guest:
			kind = "remote"
		case status.Ping:
			kind = "ping"
		}
		container := ""
		if c := v.container(n); c != nil {
			container = c.ID
		}
		e := element("node", "name", n.Name, "id", n.ID,
			"online", formatBool(n.Online), "standby", formatBool(n.Standby), "standby_onfail", formatBool(n.StandbyOnFail),
			"maintenance", formatBool(n.Maintenance), "pending", formatBool(n.Pending), "unclean", formatBool(n.Unclean),
			"health", v.health(n), "feature_set", feature(n), "shutdown", formatBool(n.Shutdown),
			"expected_up", formatBool(n.Expected), "is_dc", formatBool(n.IsDC),
			"resources_running", strconv.Itoa(len(n.Active)), "type", kind, "id_as_resource", container)
		if v.Options.GroupByNode {
			var here []*cib.Element
			for _, r := range n.Active {
				if res := &v.Status.Resources[r]; v.wantsResource(res) {
					here = append(here, v.resourceElement(res))
				}
			}
			e = e.WithChildren(here...)
		}
		nodes = append(nodes, e)
	}
	return cib.New("nodes").WithChildren(nodes...)
}

func (v *View) resourcesElement() *cib.Element {
	var all []*cib.Element
	for _, id := range v.Status.Roots {
		r := &v.Status.Resources[id]
		switch {
		case !v.wantsResource(r), v.isGuestConnection(r), r.Orphan && !v.fullyActive(r): // never listed
		case v.Options.GroupByNode && (v.fullyActive(r) || !v.Options.Inactive): // listed under its node, if at all
		case !v.Options.Inactive && !v.partlyActive(r), v.onOtherNodes(r): // filtered out
		default:
			all = append(all, v.resourceElement(r))
		}
	}
	return cib.New("resources").WithChildren(all...)
}

func (v *View) resourceElement(r *status.Resource) *cib.Element {
	switch r.Kind {
	case model.Group:
		e := cib.New("group", "id", r.ID, "number_resources", strconv.Itoa(len(r.Children)),
			"managed", formatBool(r.Managed), "disabled", formatBool(v.disabled(r)))
		return e.Append(v.childElements(r)...)
	case model.Clone:
		e := element("clone", "id", r.ID, "multi_state", formatBool(r.Promotable), "unique", formatBool(r.Unique),
			"managed", formatBool(r.Managed), "disabled", formatBool(v.disabled(r)), "failed", formatBool(r.Failed),
			"failure_ignored", formatBool(r.FailureIgnored), "target_role", r.Meta["target-role"])
		return e.Append(v.childElements(r)...)
	case model.Bundle:
		return v.bundleElement(r)
	}
	e := element("resource", "id", v.name(r), "resource_agent", agent(r), "role", v.roleWord(r),
		"target_role", r.Meta["target-role"], "active", formatBool(v.fullyActive(r)), "orphaned", formatBool(r.Orphan),
		"blocked", formatBool(r.Blocked), "managed", formatBool(r.Managed), "failed", formatBool(r.Failed),
		"failure_ignored", formatBool(r.FailureIgnored), "nodes_running_on", strconv.Itoa(len(r.Active)))
	if v.pending(r) == string(resources.ActionMonitor) {
		e = e.With("pending", "Monitoring")
	}
	if r.Locked != status.NoNode {
		e = e.With("locked_to", v.Status.Nodes[r.Locked].Name)
	}
	for _, id := range r.Active {
		n := &v.Status.Nodes[id]
		e = e.Append(cib.New("node", "name", n.Name, "id", n.ID, "cached", formatBool(n.Online)))
	}
	return e
}

func (v *View) childElements(r *status.Resource) []*cib.Element {
	var all []*cib.Element
	for _, id := range r.Children {
		if c := &v.Status.Resources[id]; v.wantsResource(c) && !v.onOtherNodes(c) {
			all = append(all, v.resourceElement(c))
		}
	}
	return all
}

func (v *View) bundleElement(r *status.Resource) *cib.Element {
	engine := ""
	if r.Config != nil && r.Config.Bundle != nil {
		engine = r.Config.Bundle.Engine
	}
	e := cib.New("bundle", "id", r.ID, "type", engine, "image", r.Bundle.Image, "unique", formatBool(r.Unique),
		"managed", formatBool(r.Managed), "failed", formatBool(r.Failed))
	for _, rep := range v.replicas(r) {
		re := cib.New("replica", "id", strconv.Itoa(rep.Offset))
		for _, id := range v.wantedParts(r, rep) {
			re = re.Append(v.resourceElement(&v.Status.Resources[id]))
		}
		e = e.Append(re)
	}
	return e
}

func (v *View) attributesElement() *cib.Element {
	all := cib.New("node_attributes")
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		if !n.Online || !v.wantsNode(n) {
			continue
		}
		e := cib.New("node", "name", n.Name)
		for _, a := range v.attributes(n) {
			at := cib.New("attribute", "name", a.Name, "value", a.Value)
			if a.Expected != "" {
				at = at.With("expected", a.Expected)
			}
			e = e.Append(at)
		}
		if len(e.Children()) > 0 {
			all = all.Append(e)
		}
	}
	return all
}

func (v *View) historyElement() *cib.Element {
	all := cib.New("node_history")
	ev := v.Status.Evaluator()
	for _, n := range v.reportingNodes() {
		var entries []*cib.Element
		for _, h := range v.history(n, ev) {
			if v.shows(ShowOperations) || h.Fails > 0 {
				entries = append(entries, v.historyOf(h))
			}
		}
		if len(entries) > 0 {
			all = all.Append(cib.New("node", "name", n.Name).WithChildren(entries...))
		}
	}
	return all
}

func (v *View) historyOf(h resourceHistory) *cib.Element {
	e := cib.New("resource_history", "id", h.ID, "orphan", formatBool(h.Resource == nil), "migration-threshold", strconv.Itoa(int(h.Threshold)))
	if h.Fails > 0 {
		e = e.With("fail-count", strconv.Itoa(int(h.Fails)))
		if !h.LastFail.IsZero() {
			e = e.With("last-failure", v.asctime(h.LastFail))
		}
	}
	if !v.shows(ShowOperations) {
		return e
	}
	for _, op := range h.Ops {
		o := cib.New("operation_history", "call", strconv.Itoa(op.Call), "task", op.Task,
			"rc", strconv.Itoa(int(op.Code)), "rc_text", v.codeText(op.Code))
		if op.Interval > 0 {
			o = o.With("interval", fmt.Sprintf("%dms", op.Interval))
		}
		if !op.Changed.IsZero() {
			o = o.With("last-rc-change", v.asctime(op.Changed))
		}
		if op.Exec != "" {
			o = o.With("exec-time", op.Exec+"ms")
		}
		if op.Queue != "" {
			o = o.With("queue-time", op.Queue+"ms")
		}
		e = e.Append(o)
	}
	return e
}

// escapedTwice escapes an exit reason a second time, as Pacemaker 2.1.5 does, because programs have come to undo that.
var escapedTwice = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&apos;")

func (v *View) failuresElement() *cib.Element {
	all := cib.New("failures")
	for _, op := range v.failures() {
		reason, given := op.element.Lookup("exit-reason")
		if !given {
			reason = "none"
		}
		key := "op_key"
		if op.keyless {
			key = "id"
		}
		e := cib.New("failure", key, op.Key, "node", op.Node, "exitstatus", v.codeText(op.Code),
			"exitreason", escapedTwice.Replace(reason), "exitcode", strconv.Itoa(int(op.Code)),
			"call", strconv.Itoa(op.Call), "status", statusText(op.Status))
		if !op.Changed.IsZero() {
			e = e.With("last-rc-change", v.isotime(op.Changed)).With("queued", op.Queue).With("exec", op.Exec).
				With("interval", strconv.FormatInt(op.Interval, 10)).With("task", op.element.Get("operation"))
		}
		all = all.Append(e)
	}
	return all
}

func (v *View) fencingElement() *cib.Element {
	all := cib.New("fence_history")
	if v.FencingUnknown {
		return all.With("status", "102") // the exit status for "not connected"
	}
	want := []Show{FencePending: ShowFencingPending, FenceDone: ShowFencingSucceeded, FenceFailed: ShowFencingFailed, FenceCancelled: ShowFencingSucceeded}
	for _, f := range v.Fencing {
		if !v.shows(want[f.State]) {
			continue
		}
		e := element("fence_event", "action", f.Action, "target", f.Target, "client", f.Client, "origin", f.Origin,
			"status", fenceStates[f.State], "exit-reason", f.Reason, "delegate", f.Delegate)
		if f.State != FencePending {
			e = e.With("completed", v.isotime(f.Completed))
		}
		all = all.Append(e)
	}
	if len(all.Children()) == 0 {
		return nil
	}
	return all
}

func (v *View) ticketsElement() *cib.Element {
	all := cib.New("tickets")
	for _, t := range v.Status.Tickets {
		state := "revoked"
		if t.Granted {
			state = "granted"
		}
		e := cib.New("ticket", "id", t.ID, "status", state, "standby", formatBool(t.Standby))
		if last, ok := v.lastGranted(t); ok {
			e = e.With("last-granted", last)
		}
		all = all.Append(e)
	}
	return all
}

func (v *View) bansElement() *cib.Element {
	all := cib.New("bans")
	for _, b := range v.bans() {
		weight := int(b.Score)
		all = all.Append(cib.New("ban", "id", b.ID, "resource", b.Resource, "node", b.Node.Name,
			"weight", strconv.Itoa(max(weight, -transition.Infinity)),
			"promoted-only", formatBool(b.PromotedOnly), "master_only", formatBool(b.PromotedOnly)))
	}
	return all
}
