package vrrp

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// This file is the VRRP state machine, as DESIGN.md describes it. It never touches the network or reads a clock.

// state is the router's state. A daemon of a later release reads these words, so they must not change.
type state string

const (
	fault     state = "fault"     // it cannot send
	listening state = "listening" // it has just started, and waits for a master
	backup    state = "backup"    // another master takes precedence
	mismatch  state = "mismatch"  // another master has different settings
	ready     state = "ready"     // it may become master, but has no address yet
	master    state = "master"    // it has or claims an address, and advertises
	silent    state = "silent"    // it has an address that the guard has silenced
)

func (s state) holds() bool { return s == master || s == silent }

// attribute returns the value of the node attribute, which location rules test.
func (s state) attribute() string {
	if s.holds() {
		return string(ready)
	}
	return string(s)
}

// status is a state and its reason, for people.
type status struct {
	State state
	Why   string
}

// facts are what is true on this machine now.
type facts struct {
	problem  string     // why nothing can be sent; "" if it can
	source   netip.Addr // of our advertisements
	present  bool       // one of the addresses is on a device
	silenced bool       // the guard has silenced all present addresses
	claimed  bool       // a start has claimed one of the addresses
}

// received is an advertisement as it arrived.
type received struct {
	advert
	from netip.Addr
	ttl  int
}

// action is what the speaker does after a step.
type action int

const (
	nothing   action = iota
	advertise        // send an advertisement
	reassert         // advertise, and announce the addresses, because neighbours have learned another master's MAC
	resign           // send priority 0
	remove           // take the addresses from their devices
)

// router is the state machine of one speaker.
type router struct {
	c config
	status
	due time.Time // the end of waiting, or the next advertisement

	otherMaster netip.Addr // the master to which it gives way
	yielded     bool       // it gives way only because that master did not
	// first and last are the times of the other master's advertisements, during a period with two masters.
	first, last time.Time
}

func newRouter(c config) *router { return &router{c: c, status: status{State: fault}} }

// step advances the state machine, and returns what to do. h is a relevant advertisement that has arrived, or nil.
func (r *router) step(now time.Time, f facts, h *received) action {
	switch {
	case f.problem != "":
		r.status = status{fault, f.problem}
	case r.State == fault:
		r.status, r.due = status{listening, "listening for a master"}, now.Add(r.down(r.c.interval))
	}
	answer := nothing
	if h != nil && r.State != fault {
		answer = r.receive(now, f, *h)
	}
	waits := r.State == listening || r.State == backup || r.State == mismatch
	if waits && !now.Before(r.due) {
		r.status, r.otherMaster, r.yielded = unopposed, netip.Addr{}, false
	}
	takesOver := r.State == ready && (f.present || f.claimed)
	resumes := r.State == listening && f.present // the address was here before this speaker
	if takesOver || resumes {
		r.status, r.due = advertising, now
	}
	switch {
	case r.State.holds():
		return r.hold(now, f, answer)
	case f.present:
		return remove
	}
	return nothing
}

var (
	unopposed   = status{ready, "no other master takes precedence"}
	advertising = status{master, "this node is master"}
)

// hold is the part of a step for a router that is master.
func (r *router) hold(now time.Time, f facts, answer action) action {
	due := !now.Before(r.due)
	switch {
	case !f.present && !f.claimed:
		r.status = unopposed
		return resign
	case !f.silenced || f.claimed:
		if due || answer != nothing {
			r.status, r.due = advertising, now.Add(r.c.interval)
			return max(advertise, answer)
		}
	case due && r.State == silent:
		r.due = now.Add(r.c.interval)
		return remove
	case due:
		r.status, r.due = status{silent, "the virtual IPs are blocked because this node has no lease (permission to run resources) from the cluster"}, now.Add(r.c.interval)
	}
	return nothing
}

// receive changes the state by an advertisement, and returns what a master answers to it.
func (r *router) receive(now time.Time, f facts, h received) action {
	giveWay := func(s state, format string, args ...any) action {
		r.yielded = r.yielded && r.otherMaster == h.from
		r.status, r.otherMaster = status{s, fmt.Sprintf("%v is master ", h.from) + fmt.Sprintf(format, args...)}, h.from
		r.due = now.Add(r.down(h.interval))
		return nothing
	}
	differs, own, holds := r.c.differs(h.advert), h.priority == r.c.priority, r.State.holds()
	switch {
	case h.priority == resigning && holds:
		return advertise
	case h.priority == resigning:
		if h.from == r.otherMaster || r.State == listening {
			r.due = now.Add(r.skew(h.interval))
		}
		return nothing
	case differs != "":
		return giveWay(mismatch, "with %s, so it ignores this cluster's advertisements; use the same VRRP settings on that router and in the cluster", differs)
	case h.priority > r.c.priority, !r.c.preempt && !own && !holds:
		return giveWay(backup, "with priority %d; the cluster's priority is %d", h.priority, r.c.priority)
	case r.yielded && h.from == r.otherMaster:
		r.due = now.Add(r.down(h.interval))
		return nothing
	case r.State == listening:
		r.due = now
		return nothing
	case !holds:
		return nothing
	}

	// There are two masters, and the other one should give way, or has our priority.
	if now.Sub(r.last) > r.down(h.interval) {
		r.first = now
	}
	r.last = now
	switch {
	case own && f.source.Less(h.from):
		r.otherMaster, r.yielded = h.from, true
		return giveWay(backup, "because it has the same priority as the cluster (%d) and a higher IP address; if that router is not a cluster node, change its priority", h.priority)
	case now.Sub(r.first) >= r.down(h.interval):
		r.otherMaster, r.yielded = h.from, true
		return giveWay(backup, "with priority %d and is not receiving this node's advertisements; allow IP protocol %d through its firewall", h.priority, protocol)
	}
	return reassert
}

// down returns the master-down interval for a master that advertises this often.
func (r *router) down(interval time.Duration) time.Duration { return 3*interval + r.skew(interval) }

// skew lets the backup with the highest priority go first.
func (r *router) skew(interval time.Duration) time.Duration {
	if r.c.version == 2 {
		interval = time.Second
	}
	return interval * time.Duration(256-int(r.c.priority)) / 256
}

// concerns reports whether an advertisement counts: it names one of the addresses, and is from the link or from a peer that knows the settings.
func (c config) concerns(h received) bool {
	return slices.ContainsFunc(h.addresses, c.advertises) && (h.ttl == onLink || slices.Contains(c.peers, h.from) && c.differs(h.advert) == "")
}

func (a advert) advertises(ip netip.Addr) bool { return slices.Contains(a.addresses, ip) }

// differs names a setting for which the sender of other drops this advertisement; "" if there is none.
func (a advert) differs(other advert) string {
	foreign := func(ip netip.Addr) bool { return !a.advertises(ip) }
	switch {
	case other.version != a.version:
		return fmt.Sprintf("version %d", other.version)
	case other.routerID != a.routerID:
		return fmt.Sprintf("router id %d", other.routerID)
	case other.auth != a.auth || other.password != a.password:
		return "another password or authentication type"
	case other.pseudo != a.pseudo:
		return fmt.Sprintf("a checksum that matches pseudo_header=%t", other.pseudo)
	case a.version == 2 && other.interval != a.interval:
		return fmt.Sprintf("an interval of %v", other.interval)
	case len(other.addresses) != len(a.addresses) || slices.ContainsFunc(other.addresses, foreign):
		return fmt.Sprintf("the addresses %v", other.addresses)
	}
	return ""
}
