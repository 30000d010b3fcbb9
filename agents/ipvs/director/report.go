package director

import (
	"net/netip"
	"slices"
	"time"
)

// Virtual is the state of a virtual service, as reported by its director.
//
// Its JSON form is stable.
type Virtual struct {
	// Service is the name of the service, such as "tcp 192.0.2.10:80".
	Service   string `json:"service"`
	Scheduler string `json:"scheduler"`
	// Quorum is true if the service has enough healthy real servers. It is unrelated to cluster quorum.
	Quorum bool `json:"quorum"`
	// Alive is the total weight of the healthy servers.
	Alive int `json:"alive"`
	// Needed is the total weight required for quorum.
	Needed int `json:"needed"`
	// Panic is true if health check results are being ignored because too many servers have failed.
	Panic bool `json:"panic,omitempty"`
	// Sorry is the sorry server, if it is in use.
	Sorry   string   `json:"sorry,omitempty"`
	Servers []Server `json:"servers"`
	// Settling is true for the first 10 seconds in which the service has no live server or no quorum.
	Settling bool `json:"settling,omitempty"`
	// FullNAT is the source address translation, if any server has forward=fullnat.
	FullNAT *FullNAT `json:"fullnat,omitempty"`
}

// FullNAT is the source address translation that is applied to a service's connections.
type FullNAT struct {
	// Backend is either nftables or iptables.
	Backend string `json:"backend"`
	// Local is the list of source addresses in use. If it is empty, the address of the outgoing interface is used.
	Local []netip.Addr `json:"local,omitempty"`
}

// Server is the state of a real server, as reported by its director.
type Server struct {
	// Server is the address and port of the server, such as "10.0.0.11:80".
	Server  string `json:"server"`
	Node    string `json:"node,omitempty"`
	Forward string `json:"forward"`
	State   string `json:"state"`
	// Reason is the latest message from the health check that determines the server's state.
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	// Configured is the server's configured weight.
	Configured int `json:"configured"`
	// Weight is the server's current weight in the kernel's IPVS table.
	Weight  int  `json:"weight"`
	InTable bool `json:"in_table"`
	// Drained is "cluster" or "operator", depending on who asked for the server to be drained.
	Drained  string `json:"drained,omitempty"`
	Active   uint32 `json:"active"`
	Inactive uint32 `json:"inactive"`
	// Excused is true if a failure is not reported now: the server has weight 0 or alerts=no, or is new or just undrained.
	Excused bool `json:"excused,omitempty"`
}

// States of a server.
const (
	StateUp      = "up"
	StateDown    = "down"
	StateUnknown = "unknown" // not checked yet
	StateLeaving = "leaving" // in the kernel, not in the configuration
)

func (s *Server) note(reason string, since time.Time) { s.Reason, s.Since = reason, since }

// HasLiveServer reports whether a real server passes its checks and gets new connections.
func (v Virtual) HasLiveServer() bool {
	return slices.ContainsFunc(v.Servers, func(s Server) bool { return s.State == StateUp && s.Weight > 0 })
}

// Failed returns the real servers that should serve, and fail their checks.
func (v Virtual) Failed() (failed []Server) {
	for _, s := range v.Servers {
		if s.State == StateDown && s.Drained == "" && !s.Excused {
			failed = append(failed, s)
		}
	}
	return failed
}
