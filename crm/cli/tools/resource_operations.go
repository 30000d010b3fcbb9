package tools

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources"
)

// operations implements crm_resource --list-operations and, with all, --list-all-operations.
func (a *resourceCall) operations(p *program, all bool) error {
	c, s, err := p.state()
	if err != nil {
		return err
	}
	for n := range command.Records(c) {
		if a.node != "" && n.Name != a.node {
			continue
		}
		for h := range n.Element().Path("lrm", "lrm_resources").Each("lrm_resource") {
			r := change.FindResource(s, h.ID())
			if a.resource != "" && h.ID() != a.resource && (r == nil || !partOf(s, r, a.resource)) {
				continue
			}
			ops := status.SortedOps(h)
			if !all {
				ops = currentOps(ops)
			}
			for _, op := range ops {
				p.operation(r, h, op, n.Name)
			}
		}
	}
	return nil
}

// currentOps returns the operations from the last start on, or those after the last successful stop.
func currentOps(ops []*cib.Element) []*cib.Element {
	for i, op := range slices.Backward(ops) {
		switch resources.Action(op.Get("operation")) {
		case resources.ActionStart, resources.ActionMigrateFrom:
			return ops[i:]
		case resources.ActionStop:
			if op.Get("rc-code") == "0" {
				return ops[i+1:]
			}
		}
	}
	return ops
}

// operation prints one operation from the history h of a resource on a node. r is nil if the resource is unknown.
func (p *program) operation(r *status.Resource, h, op *cib.Element, node string) {
	agent := resources.AgentID{Class: resources.Class(h.Get("class")), Provider: h.Get("provider"), Type: h.Get("type")}
	state := "Stopped"
	if r != nil {
		state = r.Role.String()
		if len(r.Children) == 0 && !r.IsActive() {
			state = "Stopped"
		}
		if r.Orphan {
			state = "ORPHANED " + state
		}
	}
	key := cmp.Or(op.Get("operation_key"), op.ID())
	line := fmt.Sprintf("%s\t(%s):\t %s: %s (node=%s, call=%s, rc=%s", h.ID(), agent, state, key, node, op.Get("call-id"), op.Get("rc-code"))
	if t, ok := parseEpoch(op.Get("last-rc-change")); ok {
		line += fmt.Sprintf(", last-rc-change='%s'", t.Format(time.ANSIC))
		if ms := op.Get("exec-time"); ms != "" {
			line += ", exec=" + ms + "ms"
		}
	}
	line += "): " + statusText(op.Get("op-status"))
	if p.XML != nil {
		e := cib.New("operation", "op", key, "node", node, "call", op.Get("call-id"), "rc", op.Get("rc-code"), "status", statusText(op.Get("op-status")), "rsc", h.ID(), "agent", fmt.Sprintf("%s:%s:%s", agent.Class, agent.Provider, agent.Type))
		if t, ok := parseEpoch(op.Get("last-rc-change")); ok {
			e = e.With("last-rc-change", t.Format(time.ANSIC)).With("exec-time", op.Get("exec-time"))
		}
		p.XML.Within("operations", e)
		return
	}
	p.Println(line)
}

// statusText returns Pacemaker's text for an op-status.
func statusText(code string) string {
	return map[string]string{
		"-1": "pending", "0": "complete", "1": "Cancelled", "2": "Timed Out", "3": "NOT SUPPORTED", "4": "Error",
		"5": "Hard error", "6": "Fatal error", "7": "Not installed", "8": "Internal communication failure", "9": "Invalid", "10": "No fence device", "11": "CIB secrets unavailable",
	}[code]
}

// parseEpoch parses a timestamp in seconds since 1970. It returns false if the text is not a positive number.
func parseEpoch(text string) (time.Time, bool) {
	var n int64
	if _, err := fmt.Sscanf(text, "%d", &n); err != nil || n <= 0 {
		return time.Time{}, false
	}
	return time.Unix(n, 0), true
}
