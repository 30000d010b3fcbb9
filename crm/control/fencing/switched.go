package fencing

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/effective"
	"systole/crm/config/redact"
	"systole/resources"
)

// This file has the record that a device has switched a machine off, which no question to the device can prove.

// Switched reports whether a result shows that a device has reset a machine or switched it off.
func (c Call) Switched(r resources.Result) bool {
	cutsOff := c.Action == c.Device.Action("reboot") || c.Action == c.Device.Action("off")
	wasOffAlready := strings.Contains(string(r.Stdout)+r.Output, "Already OFF") // what fence agents print for a machine that is off
	return cutsOff && ok(r) && !wasOffAlready
}

// SwitchedAttribute returns the node attribute that records that a device has switched a machine. Its value is a hash of the
// device's settings. That leaves out timings, and secrets, guesses of which could otherwise be tested.
func (d Device) SwitchedAttribute() (name, value string) {
	h := fnv.New64a()
	fmt.Fprintln(h, d.Agent)
	for _, param := range slices.Sorted(maps.Keys(d.Params)) {
		isTiming := strings.Contains(param, "timeout") || strings.Contains(param, "delay") || strings.HasSuffix(param, "_wait")
		if !isTiming && !redact.Named(param) {
			fmt.Fprintln(h, param, redact.Value(param, d.Params[param]))
		}
	}
	return "#switched-by-" + d.ID, fmt.Sprintf("%x", h.Sum64())
}

func (s Setup) hasSwitched(d Device) bool {
	name, value := d.SwitchedAttribute()
	return slices.ContainsFunc(s.attributes, func(node effective.Attributes) bool { return node[name] == value })
}
