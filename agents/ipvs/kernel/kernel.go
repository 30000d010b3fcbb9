// Package kernel reads and writes the kernel's IPVS table in the network
// namespace of the calling thread. Services and timeouts are written
// by moby/ipvs; what that lacks (reading everything, sync daemons, servers of another
// family than their service, typed tunnels, zeroing) is done here in generic netlink, with linux/ip_vs.h as the source.
// Connections are read from /proc/net/ip_vs_conn and ip_vs_conn_sync.
//
// A Handle is for one goroutine at a time.
package kernel

import "errors"

// ErrNoIPVS means that the kernel has no IPVS, and that loading its module did not help.
var ErrNoIPVS = errors.New("the kernel has no IPVS: load the ip_vs module (modprobe ip_vs), or boot a kernel that includes it")

// These errors mean that a service, server or sync daemon already exists, or does not exist.
var (
	ErrExists   = errors.New("the entry already exists")
	ErrNotFound = errors.New("there is no such entry")
)
