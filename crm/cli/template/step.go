package template

import (
	"reflect"

	"systole/crm/cli/template/datastep"
)

// Step is one change of a machine, as data. It writes a file, runs a script with sh -e, or carries out an action. A
// plan shows What, and package apply does the rest. Each step can be repeated.
type Step struct {
	What string // for people
	File File   // with an absolute path
	// Record is written before File, if it has a path.
	Record File
	// Script is a short list of commands. Whatever copies, moves or deletes data is an Action.
	Script string
	Action datastep.Action
	// Archive is the WordPress that must be unpacked for the action first.
	Archive string

	_ [0]func() // forbids ==, which would panic on an action that has a list
}

// Equal says whether two steps do the same.
func (s Step) Equal(other Step) bool { return reflect.DeepEqual(s, other) }

// Work surrounds one change of the cluster's configuration.
type Work struct {
	Before []Step
	// Undo lets the site run as it did, after a failure that has left the configuration unchanged.
	Undo  []Step
	After []Step
}

// SetAttribute is the script that gives a node an attribute.
func SetAttribute[Name ~string](node string, name Name, value string) string {
	return "crm node attribute " + node + " set " + string(name) + " " + value
}
