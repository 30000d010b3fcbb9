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

// This file recognizes and records that a fence device has really reset a machine or switched it off. A status query
// cannot prove that it is able to, so the failover forecast calls a device untested until there is such a record.

// Switched reports whether a result shows that a device has reset a machine or switched it off.
func (c Call) Switched(r resources.Result) bool {
	cutsOff := c.Action == c.Device.Action("reboot") || c.Action == c.Device.Action("off")
	wasOffAlready := strings.Contains(string(r.Stdout)+r.Output, "Already OFF") // what fence agents print for a machine that is off
	return cutsOff && ok(r) && !wasOffAlready
}

// SwitchedAttribute returns the node attribute that records that a device has switched a machine. Its value is a hash
// of the device's settings, so the record no longer counts after they change. The hash leaves out timings. It also
// leaves out secrets, because anyone who can read it could otherwise test guesses against it.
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

// hasSwitched reports whether any node has the record for the device with its current settings.
func (s Setup) hasSwitched(d Device) bool {
	name, value := d.SwitchedAttribute()
	return slices.ContainsFunc(s.attributes, func(node effective.Attributes) bool { return node[name] == value })
}
