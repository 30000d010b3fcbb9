package vrrp

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// This file is the VRRP state machine; it never touches the network or reads a clock. Unlike a plain VRRP router, it does not add
// addresses. It reports "ready", the cluster then starts the virtual IP on one node, and that node's router becomes master.

// state is the router's state. A daemon of a later release reads these words, so they must not change.
type state string

const (
	fault     state = "fault"     // it cannot send
	listening state = "listening" // it has just started, and waits for a master
	backup    state = "backup"    // another master takes precedence
	mismatch  state = "mismatch"  // another master has different settings
	ready     state = "ready"     // it may become master, but has no address yet
	master    state = "master"    // it has or claims an address, and advertises
	silent    state = "silent"    // it has an address, but the node's lease has expired, so the address is blocked
)

// holds reports whether the router has the master's role.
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
	yielded     bool       // it gave way to end a period with two masters, not because of a higher priority
	// first and last are the times of the other master's advertisements, during a period with two masters.
	first, last time.Time
}

func newRouter(c config) *router { return &router{c: c, status: status{State: fault}} }

// step advances the state machine, and returns what to do. adv is a relevant advertisement that has arrived, or nil.
func (r *router) step(now time.Time, f facts, adv *received) action {
	switch {
	case f.problem != "":
		r.status = status{fault, f.problem}
	case r.State == fault:
		r.status, r.due = status{listening, "listening for a master"}, now.Add(r.masterDown(r.c.interval))
	}
	answer := nothing
	if adv != nil && r.State != fault {
		answer = r.receive(now, f, *adv)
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
	case !f.silenced || f.claimed: // the normal case
		if due || answer != nothing {
			r.status, r.due = advertising, now.Add(r.c.interval)
			return max(advertise, answer) // reassert includes advertise
		}
	case due && r.State == silent: // blocked for a whole interval: remove the addresses before a backup takes over
		r.due = now.Add(r.c.interval)
		return remove
	case due:
		r.status, r.due = status{silent, "the virtual IPs are blocked because this node has no lease (permission to run resources) from the cluster"}, now.Add(r.c.interval)
	}
	return nothing
}

// receive updates the state for an incoming advertisement, and returns how to answer it if this router is master.
func (r *router) receive(now time.Time, f facts, adv received) action {
	giveWay := func(s state, format string, args ...any) action {
		r.yielded = r.yielded && r.otherMaster == adv.from
		r.status, r.otherMaster = status{s, fmt.Sprintf("%v is master ", adv.from) + fmt.Sprintf(format, args...)}, adv.from
		r.due = now.Add(r.masterDown(adv.interval))
		return nothing
	}
	differs, holds := r.c.differs(adv.advert), r.State.holds()
	samePriority := adv.priority == r.c.priority // normally another node of this cluster
	switch {
	case adv.priority == resigning && holds:
		return advertise
	case adv.priority == resigning:
		if adv.from == r.otherMaster || r.State == listening {
			r.due = now.Add(r.skew(adv.interval))
		}
		return nothing
	case differs != "":
		return giveWay(mismatch, "with %s, so it ignores this cluster's advertisements; use the same VRRP settings on that router and in the cluster", differs)
	case adv.priority > r.c.priority, !r.c.preempt && !samePriority && !holds:
		return giveWay(backup, "with priority %d; the cluster's priority is %d", adv.priority, r.c.priority)
	case r.yielded && adv.from == r.otherMaster:
		r.due = now.Add(r.masterDown(adv.interval))
		return nothing
	case r.State == listening: // the master does not take precedence, so stop waiting
		r.due = now
		return nothing
	case !holds:
		return nothing
	}

	// There are two masters, and the other one has a lower or the same priority. On a tie, the higher IP address wins. If the
	// other master keeps advertising, it evidently does not hear us, so give way to end the conflict.
	if now.Sub(r.last) > r.masterDown(adv.interval) {
		r.first = now
	}
	r.last = now
	switch {
	case samePriority && f.source.Less(adv.from):
		r.otherMaster, r.yielded = adv.from, true
		return giveWay(backup, "because it has the same priority as the cluster (%d) and a higher IP address; if that router is not a cluster node, change its priority", adv.priority)
	case now.Sub(r.first) >= r.masterDown(adv.interval):
		r.otherMaster, r.yielded = adv.from, true
		return giveWay(backup, "with priority %d and is not receiving this node's advertisements; allow IP protocol %d through its firewall", adv.priority, protocol)
	}
	return reassert
}

// masterDown returns how long a master that advertises at this interval may be silent before it counts as dead.
func (r *router) masterDown(interval time.Duration) time.Duration {
	return 3*interval + r.skew(interval)
}

// skew lets the backup with the highest priority go first.
func (r *router) skew(interval time.Duration) time.Duration {
	if r.c.version == 2 {
		interval = time.Second
	}
	return interval * time.Duration(256-int(r.c.priority)) / 256
}

// concerns reports whether an advertisement must be heeded. It must name one of our addresses, and come either from the local
// link or from a configured peer whose settings match ours.
func (c config) concerns(adv received) bool {
	fromMatchingPeer := slices.Contains(c.peers, adv.from) && c.differs(adv.advert) == ""
	return slices.ContainsFunc(adv.addresses, c.advertises) && (adv.ttl == onLink || fromMatchingPeer)
}

func (a advert) advertises(ip netip.Addr) bool { return slices.Contains(a.addresses, ip) }

// differs describes a setting in which other differs from a, so that its sender ignores a. It returns "" if they match.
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
