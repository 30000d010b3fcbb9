// Package operation lets planned work, such as a move, a drill or a template, take turns, outlast its command, and undo its steps.
//
// A command calls [Begin], and then [Run]. Each daemon has a [Registry], which keeps the [Record] of what runs
// on its node. See DESIGN.md.
package operation

import (
	"encoding/json"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/drill"
)

// attribute is the transient node attribute that has a node's record. A name with "#" is left out of displays and of the history.
const attribute = "#operation"

// Record describes an operation that runs.
type Record struct {
	ID string `json:"id"`
	// Title is the command, such as "crm node standby".
	Title string    `json:"title"`
	Step  string    `json:"step,omitempty"`
	Began time.Time `json:"began"`
	Node  string    `json:"node"`
}

// String describes the operation for people: "crm node standby on a".
func (r Record) String() string { return r.Title + " on " + r.Node }

// Running returns the records of the nodes that are online. There is usually at most one.
func Running(root *cib.Element) (all []Record) {
	last := drill.Last(root)
	for node := range command.RecordsIn(root) {
		r, has := recordOf(node)
		switch {
		case !node.Online:
		case has:
			all = append(all, r)
		case last.State == drill.InProgress && last.Node == node.Name: // release 1.5.0 has only the drill's own record
			all = append(all, Record{Title: "crm cluster drill", Began: last.Began, Node: node.Name})
		}
	}
	return all
}

func recordOf(node command.NodeRecord) (r Record, has bool) {
	err := json.Unmarshal([]byte(node.Attribute(attribute)), &r)
	r.Node = node.Name
	return r, err == nil
}

// Describe says for the status which operation runs, and at which step; "" if none does.
func Describe(root *cib.Element) string {
	all := Running(root)
	if all == nil {
		return ""
	}
	text := all[0].String() + ", since " + all[0].Began.UTC().Format("15:04:05 MST")
	if all[0].Step != "" {
		text += " (" + all[0].Step + ")"
	}
	return text
}
