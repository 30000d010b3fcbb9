// Package fencing switches failed nodes off with fence devices (STONITH), such as BMCs, PDUs and hypervisors. It tries
// the devices in the order of the fencing topology. A node counts as fenced only if a device reports success, and does
// not report "on" after an "off". Silence, a timeout or a missing device never counts as success.
//
// [Read] is pure, and asks crm/config/effective. [Fence] runs one request and blocks; the
// caller owns its goroutine, the [History] and the [Limiter]. Devices are run by a [Runner],
// which crm/node implements here and on other nodes. On each node, a [Switchboard] ends a reboot as soon as the
// target is off, and switches it on in the background. A device with a [Misreport] on record proves nothing.
//
// Names and defaults are Pacemaker's (pacemaker-fenced(7), "pcmk_*").
package fencing
