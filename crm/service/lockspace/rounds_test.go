package lockspace

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
)

// This file runs the steps of several nodes against a model of their kernels, which notices what would harm a file system.

func TestRounds(t *testing.T) {
	seeds := uint64(150)
	sought := os.Getenv("SYSTOLE_MUTANT_SHOWS") // the harm that a mutant must cause; "" matches any
	if sought != "" {
		seeds = 4000
	}
	for seed := range seeds {
		if w := play(seed); w.harm != "" && strings.Contains(w.harm, sought) {
			t.Fatalf("seed %d: %s, after\n%s", seed, w.harm, strings.Join(w.story[max(0, len(w.story)-40):], "\n"))
		}
	}
}

var spaceNames = []string{"web", "mail"}

// entry is the CIB at one index of the log.
type entry struct {
	Record
	machines map[string]Machine
}

type world struct {
	*rand.Rand
	log      []entry
	underWay []Record
	hosts    []*host
	dirty    map[string]bool // "SPACE ID": its journal must be replayed
	mounts   int
	story    []string
	harm     string
}

// host is a machine, with its daemon and its kernel.
type host struct {
	name       string
	addr       netip.Addr
	boot       int
	on, daemon bool
	applied    int
	starting   bool
	self       int
	comms      map[int]netip.Addr
	spaces     map[string]*space
}

type space struct {
	Local
	mount   int
	round   int         // in which it was started; 0 while it is stopped
	given   map[int]int // the mounts of the members at its start
	members map[int]int // and those that its recovery has digested
	begun   int         // the round of its last recovery
	forgot  bool        // the others' journals, because a recovery has begun and not reached them all
	usable  bool        // a recovery has reached all members since the mount; before that it cannot write
}

func (s *space) writes() bool { return s.HasMembers && !s.Mounting && !s.Unmounting || s.Withdrawn }

// play has faults happen, then repairs everything, and wants all file systems mounted everywhere.
func play(seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), log: []entry{{machines: map[string]Machine{}}}, dirty: map[string]bool{}}
	for i := range 2 + w.IntN(3) {
		h := &host{name: string(rune('a' + i)), addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}
		w.hosts = append(w.hosts, h)
		w.repair(h)
	}
	calm := 5 + w.IntN(60)
	for i := 0; i < 1200 && w.harm == ""; i++ {
		if h := w.hosts[w.IntN(len(w.hosts))]; w.IntN(calm) == 0 {
			w.fault(h)
		} else {
			w.work(h)
		}
	}
	for i := 0; w.harm == "" && !w.whole(); i++ {
		h := w.hosts[w.IntN(len(w.hosts))]
		w.repair(h)
		w.mount(h, spaceNames[w.IntN(2)])
		w.work(h)
		w.check(i > 5000, "it does not heal: %v", w.last())
	}
	return w
}

func (w *world) last() entry { return w.log[len(w.log)-1] }

func (w *world) check(bad bool, format string, args ...any) {
	if bad && w.harm == "" {
		w.harm = fmt.Sprintf(format, args...)
	}
}

func (w *world) whole() bool {
	for _, h := range w.hosts {
		for _, name := range spaceNames {
			if s := h.spaces[name]; s == nil || !s.writes() || s.Withdrawn || s.round != w.last().Space(name).Round || !w.last().Space(name).Settled() {
				return false
			}
		}
	}
	return true
}

func (w *world) record(h *host, change func(*Machine)) {
	e := entry{w.last().Record, maps.Clone(w.last().machines)}
	m := e.machines[h.name]
	change(&m)
	e.machines[h.name] = m
	w.log = append(w.log, e)
}

func (w *world) cut(h *host) {
	for name, s := range h.spaces {
		w.dirty[fmt.Sprint(name, h.self)] = s.writes() && s.usable
	}
	h.on, h.daemon, h.self, h.comms, h.spaces = false, false, 0, nil, nil
}

func (w *world) fence(h *host) {
	w.cut(h)
	w.record(h, func(m *Machine) { *m = Machine{Off: true, Fenced: m.Fenced + 1} })
}

// repair brings a machine back, with controld.
func (w *world) repair(h *host) {
	if w.last().machines[h.name].FenceRequested {
		w.fence(h)
	}
	if !h.on {
		h.on, h.boot, h.comms, h.spaces = true, h.boot+1, map[int]netip.Addr{}, map[string]*space{}
	}
	if !h.daemon || !w.last().machines[h.name].Online {
		w.record(h, func(m *Machine) { m.Online, m.Off = true, false })
		h.daemon, h.applied = true, len(w.log)-1
	}
	h.starting = h.self == 0
}

func (w *world) mount(h *host, name string) {
	if h.self != 0 && h.spaces[name] == nil {
		w.mounts++
		h.spaces[name] = &space{Local: Local{Name: name, Mounting: true}, mount: w.mounts}
	}
}

func (w *world) endDaemon(h *host) {
	h.daemon = false
	for _, s := range h.spaces {
		s.Memory = Memory{}
	}
}

func (w *world) fault(h *host) {
	s := h.spaces[spaceNames[w.IntN(2)]]
	kind := []string{"cut", "fence", "lost", "crash", "restart", "restart", "leave", "late fencing", "withdraw", "overdue", "stop",
		"unmount", "unmount", "unmount", "unmount", "repair", "repair", "repair", "repair", "repair", "repair"}[w.IntN(21)]
	w.story = append(w.story, h.name+" "+kind)
	switch m := w.last().machines[h.name]; {
	case kind == "cut":
		w.cut(h)
	case kind == "fence":
		w.fence(h)
	case kind == "lost":
		w.record(h, func(m *Machine) { m.Online = false })
	case kind == "crash":
		w.endDaemon(h)
	case kind == "restart":
		w.endDaemon(h)
		w.repair(h)
	case kind == "leave" && h.daemon && w.last().NodeOf(h.name, fmt.Sprint(h.boot)).Fenced == m.Fenced: // with its mounts
		w.endDaemon(h)
		w.record(h, func(m *Machine) { m.Online, m.Off = false, true })
	case kind == "late fencing" && m.Online: // of an earlier boot
		w.record(h, func(m *Machine) { m.Fenced++ })
	case kind == "stop" && len(h.spaces) == 0:
		delete(h.comms, h.self)
		h.self, h.starting = 0, false
	case kind == "repair":
		w.repair(h)
	case s == nil:
	case kind == "overdue":
		s.MountOverdue = true
	case kind == "unmount" && s.writes():
		s.Unmounting = true
	case kind == "withdraw" && s.writes():
		s.Withdrawn, s.Unmounting, w.dirty[fmt.Sprint(s.Name, h.self)] = true, true, true
	}
}

// work lets one thing happen that is no fault.
func (w *world) work(h *host) {
	name := spaceNames[w.IntN(2)]
	switch n := w.IntN(20); {
	case n < 4 && len(w.underWay) > 0: // in any order, more than once, or never
		i := max(w.IntN(len(w.underWay)), w.IntN(len(w.underWay)))
		if r := w.underWay[i]; r.Version == w.last().Version+1 {
			read, err := Parse(r.String())
			w.check(err != nil, "%v", err)
			w.log = append(w.log, entry{read, w.last().machines})
		}
		w.underWay = slices.DeleteFunc(w.underWay, func(r Record) bool { return r.Version < w.last().Version+w.IntN(2) })
	case n == 4:
		w.mount(h, name)
	case n < 7 && h.spaces[name] != nil:
		w.recover(h, h.spaces[name])
	case h.daemon:
		h.applied += w.IntN(len(w.log) - h.applied)
		w.step(h)
	}
}

// recover is the kernel's work after a start.
func (w *world) recover(h *host, s *space) {
	if s.round == 0 {
		return
	}
	for id := range s.members {
		_, stays := s.given[id]
		w.check(!stays && w.dirty[fmt.Sprint(s.Name, id)] && h.comms[id].IsValid(), "%s drops %d from %s with no sign of failure", h.name, id, s.Name)
		w.check(!stays && w.dirty[fmt.Sprint(s.Name, id)] && s.forgot, "%s has forgotten the journal of %d in %s", h.name, id, s.Name)
		w.check(stays && s.given[id] != 0 && s.members[id] != 0 && s.given[id] != s.members[id], "%s has missed that %d left %s", h.name, id, s.Name)
	}
	s.members, s.forgot, s.begun = s.given, s.forgot || s.begun != s.round, s.round
	var begun []*space
	for _, o := range w.hosts {
		if other := o.spaces[s.Name]; other != nil && other.round == s.round && other.begun == s.round {
			begun = append(begun, other)
		}
	}
	if len(begun) == len(s.members) {
		s.Recovered = true
		for _, other := range begun {
			other.forgot, other.usable = false, true
		}
	}
}

func (w *world) step(h *host) {
	e := w.log[h.applied]
	f := Facts{Name: h.name, Boot: fmt.Sprint(h.boot), Addr: h.addr, Machines: e.machines, ControldStarting: h.starting, KernelID: h.self,
		Comms: slices.Sorted(maps.Keys(h.comms)), ProposeFailed: w.IntN(2) == 0}
	for _, name := range spaceNames {
		if s := h.spaces[name]; s != nil {
			f.Local = append(f.Local, s.Local)
		}
	}
	step := Next(e.Record, f)
	s := h.spaces[step.Space]
	if step.Verb != None {
		w.story = append(w.story, h.name+" "+string(step.Verb)+" "+step.Space)
	}
	switch step.Verb {
	case Write:
		w.underWay = append(w.underWay, step.Record)
	case Fence:
		w.check(!strings.Contains(step.Why, "withdrawn") && !strings.Contains(step.Why, "journal"), "%s lives, and %s", h.name, step.Why)
		w.record(h, func(m *Machine) { m.FenceRequested = true })
	case Configure:
		w.check(len(h.spaces) > 0, "%s is configured while it has lockspaces", h.name)
		h.self, h.comms, h.starting = step.Node.ID, map[int]netip.Addr{step.Node.ID: step.Node.Addr}, false
	case AddComm:
		w.check(slices.Contains(slices.Collect(maps.Values(h.comms)), step.Node.Addr), "%s has an address twice", h.name)
		h.comms[step.Node.ID] = step.Node.Addr
	case RemoveComm:
		for _, s := range h.spaces {
			w.check(s.round != 0, "%s removes a comm while %s runs", h.name, s.Name)
		}
		delete(h.comms, step.Node.ID)
	case Prepare:
		s.HasID, s.HasMembers = true, false
	case Stop:
		s.round, s.Recovered = 0, false
	case Start:
		w.start(h, s, e.Space(s.Name).Round, step.Members)
	case Admit:
		w.check(!s.HasMembers, "%s mounts %s without members", h.name, s.Name)
		s.Mounting = false
	case Refuse, Release:
		w.check(step.Verb == Refuse && !s.Mounting || step.Verb == Release && !s.Unmounting, "%s answers what does not wait", h.name)
		delete(h.spaces, s.Name)
	}
	if s != nil {
		s.Memory = step.After(s.Memory)
	}
}

func (w *world) start(h *host, s *space, round int, members []int) {
	w.check(s.round != 0, "%s starts %s twice", h.name, s.Name)
	s.round, s.HasMembers, s.given = round, true, map[int]int{}
	for _, id := range members {
		s.given[id] = 0
		w.check(!h.comms[id].IsValid(), "%s has no address of %d", h.name, id)
	}
	for _, o := range w.hosts {
		other := o.spaces[s.Name]
		if other == nil {
			continue
		}
		listed := slices.Contains(members, o.self)
		w.check(!listed && other.writes() && !other.Withdrawn, "%s starts %s without %s, which lives", h.name, s.Name, o.name)
		w.check(other.round != 0 && other.round != round, "%s starts %s while %s still runs another round", h.name, s.Name, o.name)
		if listed && other.HasID {
			s.given[o.self] = other.mount
		}
	}
}
