// Package config is the text that says what a director serves: virtual
// services, their real servers and how those are checked. It is read from a
// file or from the CIB, one statement per line:
//
//	# the shop
//	virtual tcp 192.0.2.10:80 scheduler=wrr forward=dr persistent=50
//	  check http path=/health status=200
//	  real 10.0.0.11:80 weight=2 node=web-1
//	  real 10.0.0.12:80 node=web-2
//	  sorry 127.0.0.1:8080
//
// Blanks separate words, a newline or `;` ends a line, `#` begins a comment,
// indentation means nothing. A value may be quoted by ' (literally) or " (in
// which \" and \\ stand for " and \); quotes also protect ; and #.
//
// The package is pure. Every problem is reported at once, with its line and a remedy.
package config

import (
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/table"
	"systole/agents/support/check"
)

// Config is a whole configuration.
type Config struct {
	Timeouts table.Timeouts
	Sysctls  []Sysctl
	Virtuals []Virtual
}

// Sysctl is a kernel setting that holds while the director runs: "net.ipv4.vs.sloppy_tcp=1".
type Sysctl struct{ Name, Value string }

// Virtual is a virtual service. Its options have the defaults given here.
type Virtual struct {
	table.Service
	Line  int // its line in the configuration, from 1
	Reals []Real
	// Sorry is the server that answers when the quorum is lost, or nil.
	Sorry *table.Server
	// Local is the pool of source addresses for its servers with forward=fullnat.
	Local []netip.Addr

	// The service is up when the weights of its live servers come to Quorum+Hysteresis
	// or more, and down when they are below Quorum-Hysteresis or 0. Default 1 and 0.
	Quorum, Hysteresis int
	// QuorumUp and QuorumDown are programs run at the change, as argv.
	QuorumUp, QuorumDown []string
	// Omega makes a planned stop or demotion run QuorumDown and NotifyDown for all that is up.
	Omega bool
	// Panic is a percentage: when fewer servers are alive, the checks are ignored and all servers get traffic. 0 never
	// ignores them. PanicLast, the default without a sorry server, ignores them when all fail.
	Panic int
	// Quiet suppresses cluster alerts about the quorum.
	Quiet bool
	// DrainTimeout bounds how long a slow server, or one taken from the configuration, keeps its connections. Default 60s.
	DrainTimeout time.Duration
}

// Servers returns the real servers, and the sorry server.
func (v Virtual) Servers() (all []table.Server) {
	for _, r := range v.Reals {
		all = append(all, r.Server)
	}
	if v.Sorry != nil {
		all = append(all, *v.Sorry)
	}
	return all
}

// Translates reports whether a server has forward=fullnat.
func (v Virtual) Translates() bool {
	return slices.ContainsFunc(v.Servers(), func(s table.Server) bool { return s.Forward == table.FullNAT })
}

// PanicLast is the value of Virtual.Panic that ignores the health checks only when all servers fail them.
const PanicLast = -1

// Real is a real server of a virtual service.
type Real struct {
	table.Server
	Line int
	Node string // the cluster node it runs on, "" if it is none
	// Checks must all pass. None at all means always up.
	Checks []check.Spec
	// Inhibit leaves a dead server in the table with weight 0 instead of taking it out.
	Inhibit bool
	// Evict removes a failed server and its connections from the table, even if it is merely slow. It excludes Inhibit.
	Evict bool
	// NotifyUp and NotifyDown are programs run at the change, as argv.
	NotifyUp, NotifyDown []string
	// Quiet suppresses cluster alerts about this server.
	Quiet bool
}

// Defaults are values from the resource's parameters that apply where the text sets none.
type Defaults struct {
	Check check.Defaults
	// Sorry is the fallback server of every service that has none, or the zero value. Port 0 means the service's port.
	Sorry netip.AddrPort
}
