package lvs

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"time"

	"systole/integration/lab"
	"systole/integration/namespaces/netlab"
)

// url returns the URL of a page of the site.
func url(host, port, path string) string { return "http://" + net.JoinHostPort(host, port) + path }

// shared sends one request after the other and checks that each server got exactly its share. It tries again a few
// times: on a busy machine a health check may fail, and its server is not used for a while.
func (s site) shared(url string, web1, web2 int) {
	s.Helper()
	want := map[string]int{"web-1": web1, "web-2": web2}
	maps.DeleteFunc(want, func(_ string, n int) bool { return n == 0 })
	var all []request
	for range 5 {
		s.eventually("the servers are in the table", func() bool {
			return (web1 == 0 || s.weight("web-1") > 0) && (web2 == 0 || s.weight("web-2") > 0)
		})
		if all = s.oneByOne(url, web1+web2); maps.Equal(shares(all), want) {
			return
		}
		for _, n := range s.directors {
			s.Logf("%s: shares %v; %s", n.Name, shares(all), s.sh(n, "ipvsadm -Ln"))
		}
		time.Sleep(time.Second) // the directors' status is up to half a second old
	}
	s.Errorf("%s: answers by server: %v, want %v; failed: %v", url, shares(all), want, failed(all))
}

// balanced: first both servers must get the same number of requests, then as many as the nodes' weights say.
func (s site) balanced(example, host string) {
	s.Helper()
	page := url(host, "80", "/")
	s.bothUsed()
	s.shared(page, 10, 10)
	on := s.webs[0]
	s.sh(on, "crm lvs weight web-1 3")
	s.eventually("the weight is in the table", func() bool { return s.weight("web-1") == 3 })
	s.shared(page, 15, 5)
	s.sh(on, "crm lvs weight web-1 -")
	s.eventually("the weight is the configured one", func() bool { return s.weight("web-1") == 1 })
	s.table.add(example, "equal shares 10:10, weighted 3:1 15:5, exact")
}

// weight returns a node's weight in the active director's table, or -1 if it is not there.
func (s site) weight(node string) int {
	for _, n := range s.directors {
		st, err := s.status(n)
		if err != nil || st.Role != "active" {
			continue
		}
		for _, v := range st.Services {
			for _, r := range v.Servers {
				if r.Node == node && r.InTable {
					return r.Weight
				}
			}
		}
	}
	return -1
}

// moved moves the site to the other director, where it must work too, and leaves it there.
func (s site) moved(host string) {
	s.Helper()
	s.ready()
	var kept *http.Client
	s.behindTheStandby(func() { kept = s.keepConnection(host) })
	s.withoutFailures("the other director by hand", func() []request { return s.move(host) })
	if _, err := get(s.Context(), kept, url(host, "80", "/")); err != nil {
		s.Errorf("a quiet connection has not survived: %v", err)
	}
}

func (s site) move(host string) (bad []request) {
	s.Helper()
	s.ready()
	old := s.promoted()
	load := generate(url(host, "80", "/"), s.Lab.Long(steady), s.Lab.Long(calm))
	since := time.Now()
	s.sh(s.webs[0], "crm -w node standby "+old.Name)
	s.eventually("the other director serves", func() bool { return load.goodSince(since.Add(time.Second)) > 50 })
	s.sh(s.webs[0], "crm -w node online "+old.Name)
	all := load.end()
	if now := s.promoted(); now == old {
		s.Errorf("%s is still the active director", old.Name)
	}
	s.table.add("  the other director by hand: failed / requests, outage, slowest", "%d / %d, %v, %v",
		len(failed(all)), len(all), outage(all, since).Round(10*time.Millisecond), slowest(all))
	return failed(all)
}

// withNAT tests NAT. The web servers' gateway address must move together with the site's address.
func withNAT(s site) {
	s.balanced(exampleOf(s), vip)
	s.moved(vip)
}

// withTunnels tests tunnels, whose packets no open port admits.
func withTunnels(s site) {
	for _, n := range s.directors {
		s.onAll(s.webs, "ufw allow from "+n.Addr.String())
	}
	s.balanced(exampleOf(s), vip)
	s.moved(vip)
}

// overIPv6 tests direct routing over IPv6. Only the director may answer for the address.
func overIPv6(s site) {
	s.balanced(exampleOf(s), vip6)
	s.neighbour()
	s.moved(vip6)
	s.neighbour()
}

// neighbour checks which machine the client uses for the IPv6 address.
func (s site) neighbour() {
	s.Helper()
	out, err := exec.Command("ip", "-6", "neigh", "show", vip6, "dev", netlab.Bridge).CombinedOutput()
	s.must(err)
	for _, n := range s.directors {
		if strings.Contains(string(out), s.Lab.LAN.MAC(n).String()) {
			return
		}
	}
	s.Errorf("the client sends packets for %s to a machine that is not a director: %s", vip6, out)
}

// exampleOf returns the name of the example that is loaded.
func exampleOf(s site) string {
	_, name, _ := strings.Cut(s.Name(), "/")
	return name
}

// siteServices is the configuration of conf/examples/lvs-dr, with room for further options.
const siteServices = `virtual tcp 10.77.0.100:80 scheduler=wrr forward=dr %s; check http path=/ interval=1s timeout=1s; real 10.77.0.13:80 node=web-1; real 10.77.0.14:80 node=web-2`

// kinds tests persistence, UDP, and a service defined by a firewall mark.
func kinds(s site) {
	for _, n := range s.webs {
		_, err := n.Spawn(s.Context(), "udp.log", "/bin/sh", "-c", program("udp 5300 "+n.Name))
		s.must(err)
	}
	for _, n := range s.directors {
		s.sh(n, `nft 'table ip marks { chain incoming { type filter hook prerouting priority mangle
			ip daddr 10.77.0.100 tcp dport { 82, 83 } meta mark set 7; }; }'`)
	}
	s.services(fmt.Sprintf(siteServices, "") + `;
		virtual tcp 10.77.0.100:81 scheduler=rr forward=dr persistent=120; check tcp interval=1s; real 10.77.0.13:81; real 10.77.0.14:81;
		virtual udp 10.77.0.100:5300 scheduler=rr forward=dr; check none; real 10.77.0.13:5300; real 10.77.0.14:5300;
		virtual fwmark 7 scheduler=rr forward=dr; check none; real 10.77.0.13; real 10.77.0.14`)
	s.ready()
	if got := shares(s.oneByOne(url(vip, "81", "/"), 10)); len(got) != 1 || got["web-1"]+got["web-2"] != 10 {
		s.Errorf("a persistent client was served by %v", got)
	}
	udp := map[string]int{}
	for range 20 {
		udp[s.datagram("5300")]++
	}
	if udp["web-1"] != 10 || udp["web-2"] != 10 {
		s.Errorf("UDP answers by server: %v", udp)
	}
	var marked []request
	for range 5 { // both ports belong to one service, so the servers take turns
		marked = append(marked, s.oneByOne(url(vip, "82", "/"), 1)...)
		marked = append(marked, s.oneByOne(url(vip, "83", "/"), 1)...)
	}
	for i, r := range marked {
		if r.err != nil || r.from != marked[i%2].from {
			s.Errorf("request %d by mark: from %q, %v", i, r.from, r.err)
		}
	}
	if marked[0].from == marked[1].from {
		s.Errorf("ports 82 and 83 are not balanced as one service: answers by server: %v", shares(marked))
	}
	s.behindTheStandby(func() {
		s.oneByOne(url(vip, "81", "/"), 1)
		s.datagram("5300")
		marked, err := net.Dial("tcp", net.JoinHostPort(vip, "82"))
		s.must(err)
		s.Cleanup(func() { marked.Close() })
	})
	if full() {
		s.crowd("5300", 20000)
		s.moved(vip)
	}
	s.services(fmt.Sprintf(siteServices, ""))
	s.eventually("the services have gone", func() bool { return strings.Count(s.sh(s.active(), "ipvsadm -Sn"), "-A ") == 1 })
	for _, n := range s.directors {
		s.sh(n, "nft delete table ip marks")
	}
	s.table.add("lvs-dr: persistence, UDP, firewall mark", "10 of 10 by one server, 10:10, two ports in turns")
}

// datagram sends a request by UDP and returns the name of the server that answered.
func (s site) datagram(port string) string {
	conn, err := net.Dial("udp4", net.JoinHostPort(vip, port))
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(s.Lab.Long(5 * time.Second)))
	if _, err := conn.Write([]byte("who?")); err != nil {
		return err.Error()
	}
	b := make([]byte, 64)
	n, err := conn.Read(b)
	if err != nil {
		return err.Error()
	}
	return string(b[:n])
}

// sameListings checks that crm lvs list and our ipvsadm print the same. The suite lvstools checks that Debian's
// ipvsadm does too.
func sameListings(s site, n *lab.Node) {
	if ours, theirs := s.sh(n, "crm lvs list -n"), s.sh(n, "/lab/bin/ipvsadm -L -n"); withoutNumbers(ours) != withoutNumbers(theirs) {
		s.Errorf("crm lvs list -n:\n%s\nipvsadm -L -n:\n%s", ours, theirs)
	}
}

// withoutNumbers removes the numbers of connections, which change all the time.
func withoutNumbers(list string) string {
	var b strings.Builder
	for _, line := range strings.Split(list, "\n") {
		f := strings.Fields(line)
		fmt.Fprintln(&b, strings.Join(f[:min(len(f), 4)], " "))
	}
	return b.String()
}
