// Package fencing makes sure that a node is down: it tries the configured devices
// in the order of the topology, and says "fenced" only when a device said
// so, and does not contradict that when asked for the status after "off". Nothing
// here ever treats silence, a timeout or a missing device as success.
//
// [Read] is pure, and asks crm/effective. [Fence] runs one request and blocks; the
// caller owns its goroutine, the [History] and the [Limiter]. Devices are run by a [Runner],
// which crm/node implements here and on other nodes. On each node, a [Switchboard] ends a reboot as soon as the
// target is off, and switches it on in the background. A device with a [Misreport] on record proves nothing.
//
// Names and defaults are Pacemaker's (pacemaker-fenced(7), "pcmk_*").
package fencing
