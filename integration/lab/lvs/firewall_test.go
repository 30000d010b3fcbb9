package lvs

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// firewall is a program for which the manual has lines.
type firewall struct {
	name, program string
	// start switches it on, with only the cluster's port and port 80 open.
	start string
}

const (
	// resetUFW removes the rules of this computer, whose /etc the nodes see.
	resetUFW = "cp /usr/share/ufw/iptables/*.rules /etc/ufw; echo ENABLED=no >/etc/ufw/ufw.conf; echo LOGLEVEL=low >>/etc/ufw/ufw.conf\n"
	startUFW = "/lib/ufw/ufw-init start"
	keepUFW  = "echo " + startUFW + " >/etc/lab-boot; " + labcluster.EnableUFW
)

var firewalls = []firewall{
	{"ufw", "ufw", resetUFW + "ufw allow 7737; ufw allow 80/tcp; " + keepUFW},
	{"firewalld", "firewall-cmd", `rm -rf /etc/firewalld/direct.xml /etc/firewalld/zones/* /etc/firewalld/policies/*
		firewall-offline-cmd --add-port=7737/tcp --add-port=7737/udp --add-port=80/tcp
		mkdir /run/dbus; dbus-daemon --system; firewalld
		until firewall-cmd --state; do sleep 1; done`},
}

func addrPorts(list string) (all []netip.AddrPort) {
	for _, word := range strings.Fields(list) {
		all = append(all, netip.MustParseAddrPort(word))
	}
	return all
}

// onAll runs a script on several machines at once.
func (s site) onAll(nodes []*lab.Node, script string) {
	s.Helper()
	s.must(s.Each(nodes, func(n *lab.Node) error {
		_, err := s.run(n, "/bin/sh", "-ec", script)
		return err
	}))
}

// directorLines returns the manual's lines. virtual and masqueraded are lists of addresses with ports.
func (s site) directorLines(program, virtual, masqueraded string) string {
	s.Helper()
	lines, err := labcluster.DirectorFirewall(program, addrPorts(virtual), addrPorts(masqueraded))
	s.must(err)
	return lines
}

// protect boots the machines and enables ufw on them. It opens the stories' ports, and adds the manual's lines on the
// directors. masqueraded lists the real servers that are reached by NAT.
func (s site) protect(masqueraded string) {
	const ports = "ufw allow 80:83/tcp; ufw allow 5300/udp\n"
	virtual := "10.77.0.100:80 10.77.0.100:81 10.77.0.100:82 10.77.0.100:83 [fd77::100]:80"
	s.must(s.Lab.Boot(s.Context()))
	s.onAll(s.directors, resetUFW+ports+s.directorLines("ufw", virtual, masqueraded)+keepUFW)
	s.onAll(s.webs, resetUFW+ports+"ufw allow 7737\n"+keepUFW)
}

// TestFirewalls runs the lines of "Firewalls" in docs/lvs.md on the directors, for direct routing and then for NAT.
// Before each, it shows the harm that they prevent.
func TestFirewalls(t *testing.T) {
	for _, f := range firewalls {
		t.Run(f.name, func(t *testing.T) {
			s := newSite(t, 3*time.Second) // a firewall drops everything for a moment while it is reloaded
			if _, err := exec.LookPath(f.program); err != nil {
				t.Skipf("install the package %s", f.name)
			}
			s.must(s.Lab.Boot(s.Context()))
			s.onAll(s.directors, f.start)
			s.form()
			if !s.Lab.Act(t, "direct routing", func(t *testing.T) { f.direct(s.with(t)) }) ||
				!s.Lab.Act(t, "NAT", func(t *testing.T) { f.masqueraded(s.with(t)) }) {
				s.logState()
			}
			s.quiet()
		})
	}
}

func (f firewall) direct(s site) {
	s.load("lvs-dr/site.crm")
	s.ready()
	s.answers("web-")
	if len(s.unclosed()) == 0 {
		s.Error("connections end although the firewall lacks the manual's lines")
	}
	s.diagnosed("fin-dropped")
	s.diagnosed("sync-blocked")
	s.eventually("health misses the standby's copy", func() bool {
		out, _ := s.run(s.webs[0], "crm", "health", "--check")
		return strings.Contains(out, "connection table")
	})
	if s.directorIsServed() {
		s.Error("the director gets replies although the firewall lacks the manual's lines")
	}
	s.onAll(s.directors, s.directorLines(f.program, vip+":80", ""))
	s.eventually("the director gets replies", s.directorIsServed)
	s.unharmed()
	s.clear()
}

// directorIsServed has the active director request the site, with the source address and the kernel's setting of a farm.
func (s site) directorIsServed() bool {
	script := "ip address | grep -F " + vip + "/; sysctl net.ipv4.conf.all.accept_local=1; curl -fsS -m 5 " + url(vip, "80", "/")
	return slices.ContainsFunc(s.directors, func(n *lab.Node) bool {
		_, err := s.run(n, "/bin/sh", "-ec", script+" --interface "+n.Addr.String())
		return err == nil
	})
}

func (f firewall) masqueraded(s site) {
	s.load("lvs-nat/site.crm")
	s.ready()
	s.bothUsed()
	if r := ask(s.Context(), url(vip, "80", "/"), s.Lab.Long(2*time.Second)); r.err == nil {
		s.Errorf("%s answers although the firewall lacks the manual's lines", r.from)
	}
	s.diagnosed("nat-replies")
	s.onAll(s.directors, s.directorLines(f.program, vip+":80", "10.78.0.13:80 10.78.0.14:80"))
	s.unharmed()
}

// unharmed requires that visitors are spread, that their connections end, and that one survives a move.
func (s site) unharmed() {
	s.Helper()
	s.ready()
	earlier := s.unclosed()
	s.shared(url(vip, "80", "/"), 10, 10)
	s.eventually("the client's FINs are acknowledged", func() bool {
		return !slices.ContainsFunc(s.unclosed(), func(c string) bool { return !slices.Contains(earlier, c) })
	})
	s.healthy()
	s.eventually("health finds no problem", func() bool {
		_, err := s.run(s.webs[0], "crm", "health", "--check")
		return err == nil
	})

	kept := s.keepConnection(vip)
	defer kept.CloseIdleConnections()
	s.moved(vip)
	if _, err := get(s.Context(), kept, url(vip, "80", "/")); err != nil {
		s.Errorf("a connection has not survived the move: %v", err)
	}
}

// keepConnection returns a client that has a connection to the site, and opens no other.
func (s site) keepConnection(host string) *http.Client {
	s.Helper()
	var dialed atomic.Bool
	client := &http.Client{Timeout: s.Lab.Long(calm), Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dialed.Swap(true) {
				return nil, errors.New("it was closed or reset")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}}
	for range 3 { // IPVS announces a connection to the standby with its third packet
		_, err := get(s.Context(), client, url(host, "80", "/"))
		s.must(err)
	}
	return client
}

// unclosed returns the client's addresses and ports of the connections whose FIN the site has not acknowledged.
func (s site) unclosed() (sockets []string) {
	s.Helper()
	out, err := exec.Command("ss", "-Htn", "state", "fin-wait-1", "state", "closing", "state", "last-ack", "dst", vip).Output()
	s.must(err)
	for line := range strings.Lines(string(out)) {
		sockets = append(sockets, strings.Fields(line)[3])
	}
	return sockets
}
