package table

import (
	"maps"
	"slices"
)

// Verb is what an operation does.
type Verb uint8

// The verbs (IPVS_CMD_*).
const (
	AddService Verb = iota + 1
	SetService
	DeleteService
	AddServer
	SetServer
	DeleteServer
)

// Op is one change of the kernel's table. Server is unused for services.
type Op struct {
	Verb    Verb
	Service Service
	Server  Server
}

// Diff returns the operations that turn the kernel's table into the desired one. To disturb traffic least, it adds and
// changes servers before it deletes others, and deletes services last. It deletes a service only if that is owned; the
// rest belong to somebody else. Entries that are right get no operation, so their counters stay. The order of the
// desired services is kept.
func Diff(desired []Virtual, owned []Key, kernel []Entry) []Op {
	have := make(map[Key]Entry, len(kernel))
	for _, e := range kernel {
		have[e.Key] = e
	}
	var ops []Op
	wanted := make(map[Key]bool, len(desired))
	for _, v := range desired {
		wanted[v.Key] = true
		e, there := have[v.Key]
		switch {
		case !there:
			ops = append(ops, Op{Verb: AddService, Service: v.Service})
		case e.normal() != v.normal():
			ops = append(ops, Op{Verb: SetService, Service: v.Service})
		}
		ops = append(ops, diffServers(v, e.Servers)...)
	}
	for _, k := range slices.SortedFunc(slices.Values(owned), Key.Compare) {
		if e, there := have[k]; there && !wanted[k] {
			wanted[k] = true // so that a duplicate in owned is not deleted twice
			ops = append(ops, Op{Verb: DeleteService, Service: e.Service})
		}
	}
	return ops
}

func diffServers(v Virtual, kernel []ServerEntry) []Op {
	unmatched := make(map[string]Server, len(kernel))
	for _, s := range kernel {
		unmatched[s.Addr.String()] = s.Server
	}
	var ops []Op
	for _, want := range v.Servers {
		id := want.Addr.String()
		have, there := unmatched[id]
		delete(unmatched, id)
		if !there {
			ops = append(ops, Op{AddServer, v.Service, want})
		} else if !have.matches(want) {
			ops = append(ops, Op{SetServer, v.Service, want})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(unmatched)) {
		ops = append(ops, Op{DeleteServer, v.Service, unmatched[id]})
	}
	return ops
}

// normal returns the service in a canonical form, for comparison.
func (s Service) normal() Service {
	s.Flags &= OnePacket | SchedMask
	if s.Mask == 0 || s.Persistent == 0 {
		s.Mask = FullMask(s.Family)
	}
	return s
}

// matches reports whether the kernel's server equals the wanted one. The kernel's method LocalNode matches any.
func (s Server) matches(want Server) bool {
	if s.Forward == LocalNode {
		s.Forward = want.Forward
	}
	if want.Forward != Tunneling {
		s.Tunnel, want.Tunnel = Tunnel{}, Tunnel{}
	}
	return s == want
}

// FullMask returns the persistence mask that matches a single client address.
func FullMask(f Family) uint32 {
	if f == IPv6 {
		return 128
	}
	return 0xffffffff
}
