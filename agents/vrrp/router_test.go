package vrrp

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

var (
	lower, self, higher = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")

	idle     = facts{source: self}
	claimed  = facts{source: self, claimed: true}
	serving  = facts{source: self, present: true}
	silenced = facts{source: self, present: true, silenced: true}
)

// settingsWith are those of a router with priority 128, whose skew is half a second. more are NAME=VALUE.
func settingsWith(more ...string) map[string]string {
	params := map[string]string{"addresses": "192.0.2.10 192.0.2.11", "nic": "near0", "router_id": "51", "priority": "128"}
	for _, pair := range more {
		name, value, _ := strings.Cut(pair, "=")
		params[name] = value
	}
	return params
}

func configured(t *testing.T, more ...string) config {
	t.Helper()
	c, err := read(settingsWith(more...))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// story steps a router through time, in milliseconds.
type story struct {
	*testing.T
	r *router
}

func newStory(t *testing.T, more ...string) story { return story{t, newRouter(configured(t, more...))} }

// from is an advertisement with the router's own settings.
func (s story) from(ip netip.Addr, priority uint8) *received {
	h := received{s.r.c.advert, ip, onLink}
	h.priority = priority
	return &h
}

func (s story) at(millis int, f facts, h *received, want state, wantAction action) {
	s.Helper()
	if got := s.r.step(time.Unix(1000, 0).Add(time.Duration(millis)*time.Millisecond), f, h); got != wantAction || s.r.State != want {
		s.Fatalf("at %d ms: %v with action %d, want %s with action %d", millis, s.r.status, got, want, wantAction)
	}
}

func TestListensBeforeItClaims(t *testing.T) {
	s := newStory(t)
	s.at(0, idle, nil, listening, nothing)
	s.at(3499, claimed, nil, listening, nothing)
	s.at(3500, idle, nil, ready, nothing)
	s.at(9000, idle, nil, ready, nothing)
	s.at(9001, claimed, nil, master, advertise)
	s.at(9050, serving, nil, master, nothing)
	s.at(10001, serving, nil, master, advertise)
	s.at(10100, serving, s.from(higher, resigning), master, advertise)
	s.at(10200, idle, nil, ready, resign)
	s.at(20000, idle, nil, ready, nothing)
}

func TestStaysBackForAHigherPriority(t *testing.T) {
	s := newStory(t)
	s.at(0, idle, s.from(lower, 129), backup, nothing)
	s.at(100, idle, s.from(higher, resigning), backup, nothing) // not the master
	s.at(3499, claimed, nil, backup, nothing)
	s.at(3499, serving, nil, backup, remove)
	s.at(3500, idle, nil, ready, nothing)
	s.at(4000, idle, s.from(lower, 255), backup, nothing)
	s.at(4100, idle, s.from(lower, resigning), backup, nothing)
	s.at(4600, idle, nil, ready, nothing)

	slow := s.from(lower, 200)
	slow.interval = 10 * time.Second
	s.at(5000, idle, slow, backup, nothing)
	s.at(39999, idle, nil, backup, nothing)
	s.at(40000, idle, nil, ready, nothing)
}

func TestGivesWayAtOnce(t *testing.T) {
	s := newStory(t)
	s.at(0, serving, nil, master, advertise) // found at the start
	s.at(10, serving, s.from(lower, 129), backup, remove)
	s.at(11, idle, nil, backup, nothing)
}

func TestPreemption(t *testing.T) {
	s := newStory(t)
	s.at(0, idle, s.from(higher, 127), ready, nothing)
	s = newStory(t, "preempt=false")
	s.at(0, idle, s.from(higher, 128), ready, nothing) // another node
	s.at(1, idle, s.from(higher, 127), backup, nothing)
	s.at(3501, claimed, nil, master, advertise)
	s.at(3600, serving, s.from(higher, 127), master, reassert)
}

func TestAMasterThatDoesNotHear(t *testing.T) {
	s := newStory(t)
	s.at(0, serving, s.from(higher, 100), master, advertise)
	s.at(1000, serving, s.from(higher, 100), master, reassert) // and gives way
	for millis := 10_000; millis < 14_000; millis += 1000 {
		s.at(millis, serving, s.from(higher, 100), master, reassert)
	}
	s.at(14_000, serving, s.from(higher, 100), backup, remove)
	s.at(17_000, idle, s.from(higher, 100), backup, nothing)
	s.at(20_000, idle, nil, backup, nothing)
	s.at(20_500, idle, nil, ready, nothing)
	s.at(21_000, idle, s.from(higher, 100), ready, nothing)
}

func TestTwoMastersOfOnePriority(t *testing.T) {
	s := newStory(t)
	s.at(0, serving, nil, master, advertise)
	s.at(1, serving, s.from(lower, 128), master, reassert)
	s.at(2, serving, s.from(higher, 128), backup, remove)
	s.at(3000, idle, s.from(higher, 128), backup, nothing)
	s.at(6000, idle, nil, backup, nothing)
}

// A backup takes over three intervals after the last advertisement. By then the addresses must be gone for good.
func TestTheEndOfTheLease(t *testing.T) {
	s := newStory(t)
	s.at(0, serving, nil, master, advertise)
	s.at(500, silenced, s.from(lower, resigning), master, nothing)
	s.at(1000, silenced, nil, silent, nothing)
	s.at(2000, serving, nil, master, advertise) // the lease is back in time
	s.at(3000, silenced, nil, silent, nothing)
	s.at(4000, silenced, nil, silent, remove)
	s.at(4001, idle, nil, ready, resign)
}

func TestWithoutALink(t *testing.T) {
	s := newStory(t)
	s.at(0, serving, nil, master, advertise)
	s.at(1, facts{problem: "no link", present: true}, nil, fault, remove)
	s.at(9000, facts{problem: "no link", claimed: true}, nil, fault, nothing)
	s.at(9001, claimed, nil, listening, nothing)
}

func TestOtherSettings(t *testing.T) {
	for _, c := range []struct{ ours, theirs, want string }{
		{"version=3", "version=2", "version 2"},
		{"version=3", "router_id=52", "router id 52"},
		{"version=3", "pseudo_header=false", "pseudo_header=false"},
		{"version=3", "addresses=192.0.2.10", "the addresses [192.0.2.10]"},
		{"version=3", "interval=2s", ""},
		{"version=2", "interval=2s", "an interval of 2s"},
		{"version=2", "password=x", "another password"},
		{"version=2 password=12345678", "password=12345679", "another password"},
		{"version=2 password=12345678", "password=123456789", ""},
	} {
		s := newStory(t, strings.Fields(c.ours)...)
		h := received{configured(t, append(strings.Fields(c.ours), c.theirs, "priority=1")...).advert, lower, onLink}
		s.at(0, serving, nil, master, advertise)
		if c.want == "" {
			s.at(1, serving, &h, master, reassert)
			continue
		}
		s.at(1, serving, &h, mismatch, remove)
		if !strings.Contains(s.r.Why, c.want) || strings.Contains(s.r.Why, "1234") {
			t.Errorf("%s and %s: %q, want %q", c.ours, c.theirs, s.r.Why, c.want)
		}
	}
}

func TestWhoseAdvertisementCounts(t *testing.T) {
	c := configured(t, "peers="+higher.String())
	for _, row := range []struct {
		what string
		h    received
		want bool
	}{
		{"on the link", received{c.advert, lower, onLink}, true},
		{"from elsewhere", received{c.advert, lower, 254}, false},
		{"from a peer elsewhere", received{c.advert, higher, 60}, true},
		{"from there with other settings", received{configured(t, "router_id=1").advert, higher, 60}, false},
		{"another site with the same id", received{configured(t, "addresses=192.0.2.99").advert, lower, onLink}, false},
	} {
		if c.concerns(row.h) != row.want {
			t.Errorf("%s: counts is %v", row.what, !row.want)
		}
	}
}

func TestWrongParameters(t *testing.T) {
	for wrong, want := range map[string]string{
		"addresses= ": "between 1 and 255 addresses", "addresses=192.0.2.10/24": "not an IP address", "addresses=192.0.2.10 ::2": "mixed",
		"router_id=256": "from 1 to 255", "priority=255": "from 1 to 254", "priority=0": "from 1 to 254", "version=4": "neither 2 nor 3",
		"interval=15ms": "multiple of 10ms", "interval=41s": "at most 40.95s", "version=2,interval=0.5": "multiple of 1s", "interval=0": "multiple",
		"version=2,addresses=::2": "needs version 3", "password=hunter2": "does not support passwords", "peers=::1": "same family", "source=::1": "same family",
		"addresses=::2,pseudo_header=false": "always includes the pseudo-header", "nic=a/b": "not a valid interface name",
	} {
		params := settingsWith(strings.Split(wrong, ",")...)
		if err := Check(params); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", wrong, err, want)
		}
	}
}
