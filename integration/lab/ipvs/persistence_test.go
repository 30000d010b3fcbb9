package ipvs

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// persistentService is a virtual service of the story about persistence.
type persistentService struct {
	name     string
	virtual  string // as in the configuration
	visit    string // the address to which the client connects
	template string // the protocol and the virtual address of its template, as ipvsadm lists them
	// The persistence timeouts in seconds, at the client's first visit and after a reload.
	first, reloaded int
}

// The timeouts differ, so that a template cannot get the right one from the wrong service.
var persistentServices = []persistentService{
	{"one port", "tcp 10.99.0.100:9100", "10.99.0.100:9100", "TCP 10.99.0.100:9100", 600, 600},
	{"every port", "tcp 10.99.0.100:0", "10.99.0.100:9101", "TCP 10.99.0.100:0", 700, 700},
	{"mark", "fwmark 7", "10.99.0.100:9102", "IP 0.0.0.7:0", 800, 800},
	{"IPv6", "tcp [fd98::100]:9100", "[fd98::100]:9100", "TCP [fd98::100]:9100", 900, 900},
	{"IPv6 mark", "fwmark 7 family=ipv6", "[fd98::100]:9102", "IP [0:7::]:0", 1000, 1000},
	{"raised", "tcp 10.99.0.100:9103", "10.99.0.100:9103", "TCP 10.99.0.100:9103", 300, 1100},
	{"lowered", "tcp 10.99.0.100:9104", "10.99.0.100:9104", "TCP 10.99.0.100:9104", 1200, 400},
	{"removed", "tcp 10.99.0.100:9105", "10.99.0.100:9105", "TCP 10.99.0.100:9105", 1300, 0},
}

// persistence: a client keeps its real server for the whole timeout after each visit, also on a director that has the
// client's template from another one.
func persistence(s bench) {
	// templateAge is how much of their time the templates have lost when they are handed over.
	const templateAge = 20 * time.Second
	s.prepareForPersistence()
	first := persistentClone(func(p persistentService) int { return p.first })
	reloaded := persistentClone(func(p persistentService) int { return p.reloaded })
	s.does(0, "dir1", "k1", "start", first...)
	defer s.does(0, "dir1", "k1", "stop", reloaded...)
	s.does(0, "dir1", "k1", "promote", first...)
	s.changeAddresses("dir1", "add")
	servers := map[string][]string{}
	for _, p := range persistentServices {
		s.visit(p, otherClient) // another client, so that a director without the template would choose another server
		servers[p.name] = s.visit(p, returningClient)
	}
	s.does(0, "dir1", "k1", "reload-agent", reloaded...)
	time.Sleep(templateAge)

	began := time.Now()
	s.does(0, "dir2", "k2", "start", reloaded...)
	defer s.does(0, "dir2", "k2", "stop", reloaded...)
	s.eventually("the standby has templates", func() bool { return len(s.templates("dir2")) > 0 })
	s.hasWholeTimeout("on a standby that has just started", began, persistentServices...)

	s.changeAddresses("dir1", "del")
	s.does(0, "dir1", "k1", "demote", reloaded...)
	s.does(0, "dir2", "k2", "promote", reloaded...)
	s.changeAddresses("dir2", "add")
	defer s.changeAddresses("dir2", "del")
	for _, p := range persistentServices {
		began := time.Now()
		if server := s.visit(p, returningClient); p.reloaded > 0 && !slices.Equal(server, servers[p.name]) {
			s.Errorf("%s: the client had %v before the move, and has %v after it", p.name, servers[p.name], server)
		}
		s.hasWholeTimeout("after a move and a visit", began, p)
	}
}

// persistentClone returns the parameters of a director with the given persistence timeouts.
func persistentClone(seconds func(persistentService) int) []string {
	services := "services="
	for _, p := range persistentServices {
		services += "virtual " + p.virtual + " scheduler=rr forward=dr"
		if seconds(p) > 0 {
			services += " persistent=" + strconv.Itoa(seconds(p))
		}
		if p.isIPv6() {
			services += "; check none; real fd98::4; real fd98::5\n"
		} else {
			services += "; check none; real 10.99.0.4; real 10.99.0.5\n"
		}
	}
	return []string{services, "sync_interface=eth0", "sync_id=8", "CRM_meta_promoted_max=1"}
}

func (p persistentService) isIPv6() bool { return strings.HasPrefix(p.visit, "[") }

func (s bench) prepareForPersistence() {
	s.realServers()
	s.sh("modprobe -a iptable_mangle ip6table_mangle xt_mark xt_tcpudp")
	for space, host := range map[string]string{"client": "1", "dir1": "2", "dir2": "3", "web1": "4", "web2": "5"} {
		s.in(space, "ip", "addr", "add", "fd98::"+host+"/64", "dev", "eth0", "nodad")
	}
	s.in("client", "sh", "-ec", "ip addr replace "+two+"/24 dev eth0; ip addr add fd98::51/64 dev eth0 nodad")
	for _, web := range []string{"web1", "web2"} {
		s.in(web, "ip", "addr", "add", "fd98::100/128", "dev", "lo")
		s.answering(web, "9100", "9105")
	}
	for _, director := range []string{"dir1", "dir2"} {
		for _, program := range []string{"iptables-legacy", "ip6tables-legacy"} {
			s.in(director, "sh", "-ec", program+" -t mangle -A PREROUTING -p tcp --dport 9102 -j MARK --set-mark 7")
		}
	}
}

// changeAddresses adds or deletes the virtual addresses of a director.
func (s bench) changeAddresses(director, verb string) {
	s.Helper()
	s.in(director, "sh", "-ec", fmt.Sprintf("ip addr %[1]s 10.99.0.100/32 dev eth0; ip addr %[1]s fd98::100/128 dev eth0 nodad", verb))
	s.in("client", "ip", "neigh", "flush", "all")
}

// visit connects to a service from an IPv4 or an IPv6 address, and returns the server that has answered.
func (s bench) visit(p persistentService, from map[bool]string) []string {
	s.Helper()
	return s.names("tcp", from[p.isIPv6()], p.visit, "1")
}

// The addresses of two clients, by whether the service is one of IPv6.
var (
	returningClient = map[bool]string{false: one, true: "fd98::1"}
	otherClient     = map[bool]string{false: two, true: "fd98::51"}
)

// templates returns when the templates of the returning client expire, by their protocol and virtual address.
func (s bench) templates(director string) map[string]time.Duration {
	s.Helper()
	all := map[string]time.Duration{}
	for _, line := range lines(s.in(director, "ipvsadm", "-Lnc")) {
		f := strings.Fields(line) // protocol, expiry, state, client, virtual address, server
		if len(f) < 6 {
			continue
		}
		client, err := netip.ParseAddrPort(f[3])
		if err != nil || client.Port() != 0 || client.Addr().String() != returningClient[client.Addr().Is6()] {
			continue
		}
		all[f[0]+" "+f[4]], err = time.ParseDuration(strings.Replace(f[1], ":", "m", 1) + "s")
		s.must(err)
	}
	return all
}

// hasWholeTimeout checks that dir2 has restarted the timer of each template, at some time since began, with the timeout
// that its service has now. A service without persistence must have no template.
func (s bench) hasWholeTimeout(when string, began time.Time, services ...persistentService) {
	s.Helper()
	const rounding = time.Second
	templates := s.templates("dir2")
	for _, p := range services {
		left, want := templates[p.template], time.Duration(p.reloaded)*time.Second
		if left > want || left < want-time.Since(began)-rounding {
			s.Errorf("%s, %s: the template expires in %v, want %v", p.name, when, left, want)
		}
	}
}
