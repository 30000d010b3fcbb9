package display

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
)

// This file renders the section "Cluster Summary" of crm_mon, and the warnings below it.

// instances counts all primitives, including clone instances, the implicit ones of bundles, and orphans that are still active.
func (v *View) instances() int {
	n := 0
	for i := range v.Status.Resources {
		if r := &v.Status.Resources[i]; r.Kind == model.Primitive && (!r.Orphan || r.Role > status.RoleStopped) {
			n++
		}
	}
	return n
}

func (v *View) summary() Section {
	s := Section{Title: "Cluster Summary"}
	add := func(show Show, text string) {
		if v.shows(show) {
			s.Lines = append(s.Lines, Line{Text: text})
		}
	}
	add(ShowStack, "Stack: "+v.stack())
	add(ShowDC, "Current DC: "+v.dc())
	if v.Failover != "" {
		add(ShowDC, "Failover: "+v.Failover)
	}
	if v.Pair != "" {
		add(ShowDC, "Pair: "+v.Pair)
	}
	if v.Operation != "" {
		add(ShowDC, "Running: "+Folded(v.Operation))
	}
	if v.Farm != "" {
		add(ShowCounts, v.Farm)
	}
	if v.Services != "" {
		add(ShowCounts, "Services: "+v.Services)
	}
	for _, lag := range v.Lags {
		add(ShowCounts, "Replica: "+lag.Resource+" on "+lag.Node+", "+lag.String())
	}
	add(ShowTimes, "Last updated: "+v.asctime(v.Updated))
	add(ShowTimes, "Last change:  "+v.lastChange())
	if v.Drill != "" {
		add(ShowTimes, "Last drill:   "+Folded(v.Drill))
	}
	add(ShowCounts, count(len(v.Status.Nodes), "node")+" configured")
	add(ShowCounts, count(v.instances(), "resource instance")+" configured"+v.stoppedCounts())
	if v.shows(ShowOptions) {
		for _, text := range v.clusterOptions() {
			s.Lines = append(s.Lines, Line{Text: text})
		}
	}
	return s
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return strconv.Itoa(n) + " " + what + "s"
}

func (v *View) stoppedCounts() string {
	var parts []string
	if n := v.Status.Disabled; n > 0 {
		parts = append(parts, strconv.Itoa(n)+" DISABLED")
	}
	if n := v.Status.Blocked; n > 0 {
		parts = append(parts, strconv.Itoa(n)+" BLOCKED from further action due to failure")
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

func (v *View) stack() string {
	return cmp.Or(v.Status.Options.All["cluster-infrastructure"], "unknown")
}

func (v *View) dcNode() *status.Node {
	if v.Status.DC == status.NoNode {
		return nil
	}
	return &v.Status.Nodes[v.Status.DC]
}

func (v *View) dcVersion() string {
	return cmp.Or(v.Status.Options.All["dc-version"], v.Version)
}

func (v *View) dc() string {
	n := v.dcNode()
	if n == nil {
		return "NONE"
	}
	version := cmp.Or(v.dcVersion(), "unknown")
	quorum := "WITHOUT quorum"
	if v.Status.Quorum {
		quorum = "with quorum"
	}
	mixed := ""
	if v.mixedVersion() {
		mixed = "MIXED-VERSION "
	}
	return v.nodeName(n) + " (version " + version + ") - " + mixed + "partition " + quorum
}

// mixedVersion reports whether the online members announced different feature sets.
func (v *View) mixedVersion() bool {
	first := ""
	for i := range v.Status.Nodes {
		f := feature(&v.Status.Nodes[i])
		switch {
		case f == "":
		case first == "":
			first = f
		case f != first:
			return true
		}
	}
	return false
}

// lastChange returns the time of the last CIB change, with the user, program and node that made it.
func (v *View) lastChange() string {
	text := v.Status.Source.Get("cib-last-written")
	for _, part := range []struct{ word, attr string }{{"by", "update-user"}, {"via", "update-client"}, {"on", "update-origin"}} {
		if value := v.Status.Source.Get(part.attr); value != "" {
			text += " " + part.word + " " + value
		}
	}
	return text
}

func (v *View) clusterOptions() []string {
	o := v.Status.Options
	fencing, placement := "Nodes that fail are not fenced", "Resources run only where a constraint allows them to"
	if o.Fencing {
		fencing = "Nodes that fail are fenced"
	}
	if o.Symmetric {
		placement = "Resources may run on every node"
	}
	texts := []string{fencing, placement, "Without quorum: " + quorumPolicyWords[o.NoQuorum]}
	if o.Maintenance {
		texts = append(texts, "Maintenance: nothing is started, stopped or recovered")
	}
	if o.StopAll {
		texts = append(texts, "All resources are kept stopped")
	}
	return texts
}

var quorumPolicyWords = map[status.NoQuorumPolicy]string{
	status.NoQuorumStop:   "everything stops",
	status.NoQuorumFreeze: "running resources keep running, but nothing is started",
	status.NoQuorumIgnore: "everything continues as if there were quorum",
	status.NoQuorumDemote: "promoted resources are demoted, and all others stop",
	status.NoQuorumFence:  "the nodes are fenced",
}

// disabled is the exact line that monitoring scripts search for.
const disabled = "*** Resource management is DISABLED ***"

// banner returns the warning on maintenance mode, stop-all-resources or unprotected data, if there is one.
func (v *View) banner() (lines []Line, ok bool) {
	switch {
	case v.Status.Options.Maintenance:
		return []Line{
			{Text: "              " + disabled},
			{Text: "  Maintenance mode: nothing is started, stopped or recovered"},
		}, true
	case v.Status.Options.StopAll:
		return []Line{
			{Text: "    " + disabled},
			{Text: "  stop-all-resources is set: nothing is started"},
		}, true
	case v.Danger != "":
		return []Line{{Text: "              *** Data is not protected ***"}, {Text: "  " + v.Danger}}, true
	}
	return nil, false
}

// Danger returns a warning about the services whose data no fencing protects, with the remedy, or "" if there are none.
func Danger(conf *cib.Element, now time.Time) string {
	u := risk.FindUnfenced(conf, now)
	if len(u.Data) > 0 {
		u.Data = ServiceNames(conf, u.Data, now)
	}
	return u.Sentence()
}

// ServiceNames returns the names of the services that the resources ids belong to.
func ServiceNames(conf *cib.Element, ids []string, now time.Time) []string {
	return catalog.NewIndex(status.Unpack(cib.New("cib").Append(conf), now)).NamesOf(ids)
}
