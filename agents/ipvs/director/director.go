// Package director decides what the kernel's IPVS table should be. From the configuration, the check results, the
// requested weights and the current table, it computes the wanted services, a status report, and the hooks to run.
//
// It is pure: it reads no clock and does no I/O. [Director] keeps only the history that a decision depends on.
package director

import (
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/table"
	"systole/agents/support/check"
)

// ServerID names a real server of a virtual service.
type ServerID struct {
	Virtual table.Key
	Addr    netip.AddrPort
}

// Weight overrides a server's weight. The zero value keeps the configured one.
type Weight struct {
	Drain bool `json:"drain,omitempty"` // no new connections
	Set   bool `json:"set,omitempty"`   // N instead of the configured weight
	N     int  `json:"n,omitempty"`
}

// Inputs are what a decision is made from.
type Inputs struct {
	Now    time.Time
	Config config.Config
	// Checks are the results, by check.Check.Key. A missing one is unknown.
	Checks map[string]check.Status
	// Nodes are the weights that the cluster requests, by node.
	Nodes map[string]Weight
	// Own are the weights that an operator has set on this director.
	Own map[ServerID]Weight
	// Kernel is the table as it is.
	Kernel []table.Entry
	// Active is true for the director that forwards. Only that one runs hooks.
	Active bool
}

// Checks returns the health checks of a real server, each with the server's address as its target.
func Checks(r config.Real) []check.Check {
	cs := make([]check.Check, len(r.Checks))
	for i, s := range r.Checks {
		cs[i] = check.Check{Target: r.Addr, Spec: s}
	}
	return cs
}

type Decision struct {
	Wanted []table.Virtual
	Report []Virtual
	Hooks  []Hook
	// Changes are for the cluster's alerts.
	Changes []Change
	// Ready is false while some service has no usable server and is still waiting for its first check results.
	Ready bool
}

// Hook is a program to run because something changed.
type Hook struct {
	Argv    []string
	Virtual table.Key
	Server  netip.AddrPort // invalid for a quorum
	Up      bool
}

// Director holds the history that successive decisions need. It belongs to one goroutine, and its zero value is ready.
type Director struct {
	quorum        map[table.Key]bool      // whether each service had quorum at the last decision
	up            map[ServerID]bool       // whether each server was up
	alerted       map[ServerID]alertState // what the last alert reported
	leaving       map[ServerID]time.Time  // since when a server has been draining
	panics        map[table.Key]panicMode
	settlingSince map[ServerID]time.Time // when each settling time began; an ID without Addr stands for the whole service
	active        bool
}

// panicMode is whether a service ignores its checks, and when it last stopped doing so.
type panicMode struct {
	on    bool
	ended time.Time
}

func (d *Director) Decide(in Inputs) Decision {
	kernel := make(map[table.Key]table.Entry, len(in.Kernel))
	for _, e := range in.Kernel {
		kernel[e.Key] = e
	}
	dec := Decision{Ready: true}
	switch {
	case in.Active && !d.active:
		d.quorum, d.up, d.alerted = nil, nil, nil // after a promotion, all hooks run again, and alerts report what is down
	case !in.Active:
		dec.Hooks = d.End(in.Config)
	}
	next := Director{
		quorum: map[table.Key]bool{}, up: map[ServerID]bool{}, alerted: map[ServerID]alertState{},
		leaving: map[ServerID]time.Time{}, panics: map[table.Key]panicMode{}, active: in.Active,
		settlingSince: map[ServerID]time.Time{},
	}
	for _, v := range in.Config.Virtuals {
		s := service{cfg: v, in: in, kernel: kernel[v.Key], before: d, next: &next, dec: &dec}
		s.decide()
	}
	*d = next
	return dec
}

// End returns the hooks for a planned stop or demotion of the active director: in each service with the option omega, the "down"
// hooks of the servers and of the quorum that are currently up.
func (d *Director) End(c config.Config) (hooks []Hook) {
	if !d.active {
		return nil
	}
	d.active = false
	for _, v := range c.Virtuals {
		if !v.Omega {
			continue
		}
		for _, r := range v.Reals {
			if len(r.NotifyDown) > 0 && d.up[ServerID{v.Key, r.Addr}] {
				hooks = append(hooks, Hook{Argv: r.NotifyDown, Virtual: v.Key, Server: r.Addr})
			}
		}
		if len(v.QuorumDown) > 0 && d.quorum[v.Key] {
			hooks = append(hooks, Hook{Argv: v.QuorumDown, Virtual: v.Key})
		}
	}
	return hooks
}

type service struct {
	cfg    config.Virtual
	in     Inputs
	kernel table.Entry
	before *Director // the history from the previous decision
	next   *Director // the history that this decision leaves
	dec    *Decision

	servers []server
	report  Virtual
}

type server struct {
	config.Real
	report *Server
	up     bool
	known  bool // all its checks have a result
	weight int  // its weight while it is up
	full   int  // its weight if the checks are ignored
	drain  bool
	failed bool // a check has found it down, whatever the others will say
}

// decide evaluates the servers, applies panic mode and the quorum, and adds the service to the decision. A service has quorum if
// its healthy servers have enough weight. Without quorum, clients go to the "sorry" (fallback) server, if there is one.
func (s *service) decide() {
	s.report = Virtual{Service: s.cfg.Key.String(), Scheduler: string(s.cfg.Scheduler), Servers: make([]Server, len(s.cfg.Reals))}
	for i, r := range s.cfg.Reals {
		s.servers = append(s.servers, s.evaluate(r, &s.report.Servers[i]))
	}
	s.applyPanic()
	s.notePanic()
	quorum := s.decideQuorum()
	wanted := table.Virtual{Service: s.cfg.Service}
	sorry := !quorum && s.cfg.Sorry != nil
	for _, v := range s.servers {
		wanted.Servers = append(wanted.Servers, s.tableEntry(v, sorry)...)
	}
	if sorry {
		wanted.Servers = append(wanted.Servers, *s.cfg.Sorry)
		s.report.Sorry = s.cfg.Sorry.Addr.String()
	}
	wanted.Servers = append(wanted.Servers, s.leavingServers(wanted.Servers)...)
	for i, v := range wanted.Servers {
		wanted.Servers[i].Forward = v.Forward.InKernel()
	}
	healthy := quorum && s.report.HasLiveServer()
	// A service that is new, or was healthy a moment ago, gets a short "settling" time to recover, and is reported as settling.
	s.report.Settling = s.trackSettling(ServerID{Virtual: s.cfg.Key}, healthy) && !healthy
	s.dec.Wanted = append(s.dec.Wanted, wanted)
	s.dec.Report = append(s.dec.Report, s.report)
	serves := slices.ContainsFunc(wanted.Servers, func(v table.Server) bool { return v.Weight > 0 })
	if !serves && s.pending() {
		s.dec.Ready = false
	}
}

// evaluate combines a server's checks and weight overrides, fills in its report, and adds its hook and alert.
func (s *service) evaluate(r config.Real, report *Server) server {
	v := server{Real: r, report: report, up: true, known: true}
	base := r.Weight
	cluster := s.in.Nodes[r.Node]
	if r.Node == "" {
		cluster = Weight{}
	}
	operator := s.in.Own[ServerID{s.cfg.Key, r.Addr}]
	for _, w := range []Weight{cluster, operator} {
		if w.Set {
			base = w.N
		}
		v.drain = v.drain || w.Drain
	}
	v.weight, v.full = base, base
	*report = Server{Server: r.Addr.String(), Node: r.Node, Forward: r.Forward.String(), Configured: r.Weight}
	for _, c := range Checks(r) {
		st := s.in.Checks[c.Key()]
		verdict := st.Verdict
		if verdict == check.Unknown {
			v.known = false
			verdict = c.Spec.Initial
			report.note("not checked yet", time.Time{})
		}
		if verdict != check.Up {
			v.up = false
		}
		v.failed = v.failed || st.Verdict == check.Down
		if st.Verdict == check.Down || report.Reason == "" && st.Reason != "" {
			report.note(st.Reason, st.Since)
		}
		v.weight = st.Effective(v.weight, s.in.Now)
	}
	report.Drained = drainedBy(cluster, operator)
	// A server that was just added or drained may still be starting, so it is excused for being down during the settling time.
	isNew := s.trackSettling(ServerID{s.cfg.Key, r.Addr}, v.drain)
	report.Excused = !v.up && (isNew || r.Quiet || base == 0)
	report.State = StateDown
	switch {
	case v.up:
		report.State = StateUp
	case !v.known:
		report.State = StateUnknown
	}
	for _, e := range s.kernel.Servers {
		if e.Addr == r.Addr {
			report.Active, report.Inactive = e.Active, e.Inactive
		}
	}
	s.addServerHook(v)
	s.alertServer(v)
	return v
}

func drainedBy(cluster, operator Weight) string {
	switch {
	case operator.Drain:
		return "operator"
	case cluster.Drain:
		return "cluster"
	}
	return ""
}

// addServerHook adds a server's notify-up or notify-down hook when its state first becomes known, or changes.
func (s *service) addServerHook(v server) {
	id := ServerID{s.cfg.Key, v.Addr}
	was, known := s.before.up[id]
	if !v.known && !v.up {
		if known {
			s.next.up[id] = was
		}
		return
	}
	s.next.up[id] = v.up
	argv := v.NotifyDown
	if v.up {
		argv = v.NotifyUp
	}
	if s.in.Active && len(argv) > 0 && (!known || was != v.up) {
		s.dec.Hooks = append(s.dec.Hooks, Hook{argv, s.cfg.Key, v.Addr, v.up})
	}
}

// applyPanic treats all servers as up when too few pass their checks. It waits until each has been checked.
func (s *service) applyPanic() {
	total, alive := 0, 0
	for _, v := range s.servers {
		if v.drain {
			continue
		}
		if !v.known && !v.up {
			return
		}
		total++
		if v.up {
			alive++
		}
	}
	few := alive*100 < s.cfg.Panic*total
	none := alive == 0 && total > 0
	switch {
	case none && s.cfg.Sorry != nil, s.cfg.Panic == 0: // the sorry server takes over, or panic=off
		return
	case s.cfg.Panic == config.PanicLast && !none, s.cfg.Panic > 0 && !few && !none: // enough servers are healthy
		return
	}
	s.report.Panic = true
	for i := range s.servers {
		if v := &s.servers[i]; !v.up {
			v.up, v.weight = true, v.full
		}
	}
}

func (s *service) notePanic() {
	mode := s.before.panics[s.cfg.Key]
	if mode.on && !s.report.Panic {
		mode.ended = s.in.Now
	}
	mode.on = s.report.Panic
	s.next.panics[s.cfg.Key] = mode
}

// decideQuorum reports whether the service has quorum, and adds the hook and alert for a change. As in keepalived, quorum is
// gained when the healthy servers' total weight reaches quorum+hysteresis, and lost below quorum-hysteresis or at 0.
func (s *service) decideQuorum() bool {
	total := 0
	for _, v := range s.servers {
		if v.up && !v.drain {
			total += v.weight
		}
	}
	up, known := s.before.quorum[s.cfg.Key]
	switch {
	case !known:
		up = total >= s.cfg.Quorum
	case up:
		up = total > 0 && total >= s.cfg.Quorum-s.cfg.Hysteresis
	default:
		up = total >= s.cfg.Quorum+s.cfg.Hysteresis
	}
	s.report.Quorum, s.report.Alive, s.report.Needed = up, total, s.cfg.Quorum
	pending := !known && !up && s.pending()
	s.alertQuorum(up, !pending, total)
	if pending {
		return true // no sorry server before the first results
	}
	was := s.before.quorum[s.cfg.Key]
	s.next.quorum[s.cfg.Key] = up
	argv := s.cfg.QuorumDown
	if up {
		argv = s.cfg.QuorumUp
	}
	if s.in.Active && len(argv) > 0 && (!known || was != up) {
		s.dec.Hooks = append(s.dec.Hooks, Hook{Argv: argv, Virtual: s.cfg.Key, Up: up})
	}
	return up
}

// pending reports whether a server may still turn out to be up.
func (s *service) pending() bool {
	return slices.ContainsFunc(s.servers, func(v server) bool { return !v.known && !v.failed })
}

// tableEntry returns the server's entry in the IPVS table, or nothing if it must be removed.
func (s *service) tableEntry(v server, sorry bool) []table.Server {
	t := v.Server
	switch {
	case !v.up && !v.Inhibit && !s.keepsConnections(v):
		return nil
	case !v.up, v.drain, sorry:
		t.Weight = 0
	default:
		t.Weight = v.weight
	}
	v.report.Weight, v.report.InTable = t.Weight, true
	return []table.Server{t}
}

// keepsConnections reports whether a server that is not up keeps its connections. It does until it is known to be dead.
func (s *service) keepsConnections(v server) bool {
	inKernel := slices.ContainsFunc(s.kernel.Servers, func(e table.ServerEntry) bool { return e.Addr == v.Addr })
	if v.Evict || !inKernel || s.dead(v) {
		return false
	}
	_, withinTimeout := s.draining(v.Addr)
	return withinTimeout
}

// dead reports whether a server's newest check has failed for another reason than slowness. A failure during panic mode does
// not count: the server got clients nevertheless, and may have returned together with the one that ended the panic.
func (s *service) dead(v server) bool {
	panicEnded := s.next.panics[s.cfg.Key].ended
	return slices.ContainsFunc(Checks(v.Real), func(c check.Check) bool {
		st := s.in.Checks[c.Key()]
		failing := st.Verdict == check.Down && st.Streak == 0
		duringPanic := st.Checked.Before(panicEnded)
		return failing && !st.Slow && !duringPanic
	})
}

// draining records that a server gets no new connections. It returns since when, and whether drain-timeout is still running.
func (s *service) draining(addr netip.AddrPort) (since time.Time, withinTimeout bool) {
	id := ServerID{s.cfg.Key, addr}
	since, known := s.before.leaving[id]
	if !known {
		since = s.in.Now
	}
	s.next.leaving[id] = since
	return since, s.in.Now.Sub(since) < s.cfg.DrainTimeout
}

// leavingServers returns the servers that are in the kernel but no longer configured, and an unneeded sorry server.
// They keep weight 0 until their connections end or drain-timeout expires.
func (s *service) leavingServers(wanted []table.Server) []table.Server {
	var stay []table.Server
	for _, e := range s.kernel.Servers {
		isWanted := slices.ContainsFunc(wanted, func(t table.Server) bool { return t.Addr == e.Addr })
		if isWanted || slices.ContainsFunc(s.cfg.Reals, func(r config.Real) bool { return r.Addr == e.Addr }) {
			continue
		}
		since, withinTimeout := s.draining(e.Addr)
		if e.Active+e.Inactive+e.Persistent == 0 || !withinTimeout {
			continue
		}
		e.Server.Weight = 0
		stay = append(stay, e.Server)
		s.report.Servers = append(s.report.Servers, Server{
			Server: e.Addr.String(), Forward: e.Forward.String(), State: StateLeaving, InTable: true,
			Reason: s.whyLeaving(e.Addr), Since: since, Active: e.Active, Inactive: e.Inactive,
		})
	}
	return stay
}

func (s *service) whyLeaving(addr netip.AddrPort) string {
	if s.cfg.Sorry != nil && s.cfg.Sorry.Addr == addr {
		return "the sorry server is not needed now; draining its connections"
	}
	return "the server is no longer in the configuration; draining its connections"
}
