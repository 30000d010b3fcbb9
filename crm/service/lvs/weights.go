// Package lvs derives from the CIB what LVS directors and crm lvs need: each node's weight or drain state, and the
// nodes that run directors and real servers. It only reads. Package doctor below it diagnoses faults.
package lvs

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/ipvs/table"
	"systole/agents/realserver"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
	"systole/resources"
)

// The node attributes that crm lvs drain and crm lvs weight set. Drain takes precedence over weight.
const (
	AttrDrain  = "lvs-drain"  // true: no new connections
	AttrWeight = "lvs-weight" // a number, instead of the configured one
)

// MaxWeight is the largest weight of a real server.
const MaxWeight = table.MaxWeight

// ValidWeight reports whether text is a number from 0 to [MaxWeight].
func ValidWeight(text string) bool {
	n, err := strconv.Atoi(text)
	return err == nil && n >= 0 && n <= MaxWeight
}

// Weight is the drain state and weight override of a node.
type Weight struct {
	Node  string `json:"node"`
	Drain bool   `json:"drain"`
	// Set is true if the configured weight is overridden.
	Set bool `json:"set"`
	// Number is the weight to use instead of the configured weight.
	Number int `json:"number,omitempty"`
	// Why is the reason why the node is drained, or why its weight override is applied or ignored.
	Why string `json:"why,omitempty"`
}

// String formats the weight for crm lvs feed: "drain", a number, or "-" for the configured weight.
func (w Weight) String() string {
	switch {
	case w.Drain:
		return "drain"
	case w.Set:
		return strconv.Itoa(w.Number)
	}
	return "-"
}

// Weights returns the weights of all nodes, sorted by name. A node is drained (gets no new connections) if [AttrDrain] is set,
// or if it is in standby, maintenance or shutdown. It is also drained while a realserver resource is stopping on it, and if
// none runs on it, because that resource provides the virtual IP. An active entrance resource provides the virtual IP too.
func Weights(root *cib.Element, now time.Time) []Weight {
	s := status.Unpack(root, now)
	var ws []Weight
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Kind != status.Guest {
			ws = append(ws, weightOf(s, n))
		}
	}
	slices.SortFunc(ws, func(a, b Weight) int { return strings.Compare(a.Node, b.Node) })
	return ws
}

func weightOf(s *status.Status, n *status.Node) Weight {
	reason := drainReason(s, n)
	w := Weight{Node: n.Name, Why: reason, Drain: reason != ""}
	if w.Drain {
		return w
	}
	if text := n.Attributes[AttrWeight]; text != "" {
		number, err := strconv.Atoi(text)
		if err != nil || number < 0 || number > table.MaxWeight {
			w.Why = fmt.Sprintf("%s=%s is not a number from 0 to %d and is ignored", AttrWeight, text, table.MaxWeight)
			return w
		}
		w.Set, w.Number, w.Why = true, number, AttrWeight+" is set"
	}
	return w
}

// drainReason returns why a node gets no new connections, or "" if it is not drained.
func drainReason(s *status.Status, n *status.Node) string {
	switch {
	case isTrue(n.Attributes[AttrDrain]):
		return AttrDrain + " is set"
	case n.Standby:
		return "standby"
	case n.Maintenance:
		return "maintenance"
	case n.Shutdown:
		return "shutting down"
	}
	stopped, hasVirtualIP := "", false // stopped is a realserver that was probed here, and is not active
	for i := range s.Resources {
		r := &s.Resources[i]
		if isOfType(r, "entrance") && slices.Contains(r.Active, n.Index) {
			hasVirtualIP = true
		}
		if !isRealServer(r) || r.Orphan {
			continue
		}
		if slices.Contains(r.Active, n.Index) {
			hasVirtualIP = true
			if isTrue(n.Attributes[realserver.DrainAttribute+r.BaseID]) {
				return r.BaseID + " is stopping"
			}
		} else if HasHistory(n, r) {
			stopped = r.BaseID
		}
	}
	if stopped != "" && !hasVirtualIP {
		return stopped + " is not running"
	}
	return ""
}

func isTrue(text string) bool {
	b, err := resources.ParseBool(text)
	return err == nil && b
}

// HasHistory reports whether a node has an operation history for a resource, which means that it was probed there.
func HasHistory(n *status.Node, r *status.Resource) bool {
	if n.State == nil {
		return false
	}
	for rsc := range n.State.Path("lrm", "lrm_resources").Each("lrm_resource") {
		id, _, _ := strings.Cut(rsc.ID(), ":")
		if id == r.BaseID {
			return true
		}
	}
	return false
}

// WriteTable writes one update of crm lvs feed: a line NODE WEIGHT for each node, and then an empty line.
func WriteTable(w io.Writer, ws []Weight) error {
	out := bufio.NewWriter(w)
	for _, x := range ws {
		fmt.Fprintf(out, "%s %s\n", x.Node, x)
	}
	fmt.Fprintln(out)
	return out.Flush()
}
