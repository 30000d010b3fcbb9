package fencing

import (
	"cmp"
	"maps"
)

// Purpose is the reason for a [Call], which the node that runs the device needs to know.
type Purpose string

// The purposes.
const (
	Automatic    Purpose = ""              // a fencing that the cluster has begun
	Requested    Purpose = "requested"     // a fencing, or a question of the setup, that a user has asked for
	Restoring    Purpose = "restoring"     // the "on" that ends a reboot; nobody waits for it
	Watching     Purpose = "watching"      // a status that may shorten the wait for a silent node
	RoutineCheck Purpose = "routine-check" // a periodic standby check
	AskedCheck   Purpose = "asked-check"   // a standby check that a user has asked for
)

// paramPurpose carries the purpose as a device parameter, which is where release 1.5.0 reads it.
const paramPurpose = "pcmk_purpose"

// For returns the call with a purpose.
func (c Call) For(p Purpose) Call {
	if p != c.Purpose() {
		c.Device, c.PlainPurpose = c.Device.with(paramPurpose, string(p)), Automatic
	}
	return c
}

// Purpose returns what [Call.For] has set.
func (c Call) Purpose() Purpose {
	return cmp.Or(Purpose(c.Device.Params[paramPurpose]), c.PlainPurpose)
}

// with returns a copy of the device in which one parameter is set.
func (d Device) with(name, value string) Device {
	params := map[string]string{}
	maps.Copy(params, d.Params)
	params[name] = value
	d.Params = params
	return d
}

// as returns the call with another action, using the device's name and timeout for that action.
func (c Call) as(action string) Call {
	c.Action = c.Device.Action(action)
	c.Timeout = c.Device.Timeout(action, c.Timeout)
	return c
}
