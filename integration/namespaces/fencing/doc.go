// Package fencing tests crm cluster fencing setup with real daemons and the distribution's fence agents. The devices are stand-ins
// that switch the lab's machines: OpenIPMI's simulator, small HTTPS servers, and sshd with a script in place of virsh.
//
// It also interrupts each kind of operation at each step, because a fencing setup is one of them.
package fencing
