package transition

import (
	"bufio"
	"io"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// WriteXML writes the graph as the XML transition graph that Pacemaker's tools exchange
// (crm_simulate -G).
func WriteXML(w io.Writer, g *Graph) error {
	x := xmlWriter{Writer: bufio.NewWriter(w)}
	x.WriteString("<transition_graph")
	x.attr("cluster-delay", g.ClusterDelay)
	x.attr("fencing-timeout", g.FencingTimeout)
	x.attr("failed-stop-offset", g.FailedStopOffset)
	x.attr("failed-start-offset", g.FailedStartOffset)
	x.attr("batch-limit", strconv.Itoa(g.BatchLimit))
	x.attr("transition_id", strconv.Itoa(g.TransitionID))
	x.optional("migration-limit", g.MigrationLimitText)
	if g.RecheckBy != 0 {
		x.attr("recheck-by", strconv.FormatInt(g.RecheckBy, 10))
	}
	if g.Empty() {
		x.WriteString("/>\n")
		return x.Flush()
	}
	x.WriteString(">\n")
	actions := make(map[ActionID]*Action, len(g.Synapses))
	for i := range g.Synapses {
		actions[g.Synapses[i].Action.ID] = g.Synapses[i].Action
	}
	for i := range g.Synapses {
		x.synapse(i, &g.Synapses[i], actions)
	}
	x.WriteString("</transition_graph>\n")
	return x.Flush()
}

// xmlWriter keeps the first error inside its bufio.Writer, which Flush reports.
type xmlWriter struct{ *bufio.Writer }

func (x xmlWriter) synapse(number int, s *Synapse, actions map[ActionID]*Action) {
	x.WriteString("  <synapse")
	x.attr("id", strconv.Itoa(number))
	if s.Priority != 0 {
		x.attr("priority", strconv.Itoa(s.Priority))
	}
	x.WriteString(">\n    <action_set>\n")
	x.action(s.Action)
	x.WriteString("    </action_set>\n")
	if len(s.Inputs) == 0 {
		x.WriteString("    <inputs/>\n  </synapse>\n")
		return
	}
	x.WriteString("    <inputs>\n")
	for _, id := range s.Inputs {
		if a := actions[id]; a != nil {
			x.WriteString("      <trigger>\n        <" + a.Kind.String())
			x.identity(a)
			x.WriteString("/>\n      </trigger>\n")
		}
	}
	x.WriteString("    </inputs>\n  </synapse>\n")
}

func (x xmlWriter) action(a *Action) {
	tag := a.Kind.String()
	x.WriteString("      <" + tag)
	x.identity(a)
	x.optional("shutdown-lock", a.ShutdownLock)
	x.WriteString(">\n")
	if r := a.Resource; r != nil {
		x.WriteString("        <primitive")
		x.attr("id", r.ID)
		x.optional("long-id", r.LongID)
		x.attr("class", r.Class)
		x.optional("provider", r.Provider)
		x.attr("type", r.Type)
		x.WriteString("/>\n")
	}
	x.attributes(a.Attributes)
	if len(a.Downed) > 0 {
		x.WriteString("        <downed>\n")
		for _, id := range a.Downed {
			x.WriteString("          <node")
			x.attr("id", id)
			x.WriteString("/>\n")
		}
		x.WriteString("        </downed>\n")
	}
	x.WriteString("      </" + tag + ">\n")
}

// identity writes what an action and a reference to it have in common.
func (x xmlWriter) identity(a *Action) {
	x.attr("id", strconv.Itoa(int(a.ID)))
	x.attr("operation", a.Task)
	x.attr("operation_key", a.Key)
	x.optional("internal_operation_key", a.InternalKey)
	x.optional("on_node", a.Node)
	x.optional("on_node_uuid", a.NodeID)
	x.optional("router_node", a.Router)
}

// attributes writes an action's attributes. One whose name is not a valid XML name becomes a param child element.
func (x xmlWriter) attributes(attrs []cib.Attr) {
	x.WriteString("        <attributes")
	var params []cib.Attr
	for _, at := range attrs {
		if validName(at.Name) {
			x.attr(at.Name, at.Value)
		} else {
			params = append(params, at)
		}
	}
	if len(params) == 0 {
		x.WriteString("/>\n")
		return
	}
	x.WriteString(">\n")
	for _, at := range params {
		x.WriteString("          <param")
		x.attr("name", at.Name)
		x.attr("value", at.Value)
		x.WriteString("/>\n")
	}
	x.WriteString("        </attributes>\n")
}

// validName accepts the XML 1.0 names made of ASCII, and any other letters.
func validName(s string) bool {
	for i, c := range s {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c == '_', c >= 0x80:
		case i > 0 && (c >= '0' && c <= '9' || c == '-' || c == '.'):
		default:
			return false
		}
	}
	return s != ""
}

func (x xmlWriter) optional(name, value string) {
	if value != "" {
		x.attr(name, value)
	}
}

var escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;",
	"\n", "&#10;", "\r", "&#13;", "\t", "&#9;")

func (x xmlWriter) attr(name, value string) {
	x.WriteByte(' ')
	x.WriteString(name)
	x.WriteString(`="`)
	escaper.WriteString(x.Writer, value)
	x.WriteByte('"')
}

// SortAttributes puts attributes into the order that [Action.Attribute] needs.
func SortAttributes(attrs []cib.Attr) {
	slices.SortStableFunc(attrs, func(a, b cib.Attr) int { return strings.Compare(a.Name, b.Name) })
}
