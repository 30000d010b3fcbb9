package fullnat

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/agents/ipvs/table"
)

// site is one network namespace whose loopback device has the addresses of all machines. A rule for
// destination NAT stands in for IPVS, which this kernel may lack; the lab has the real one.
type site struct {
	*testing.T
	Firewall
	prefix string // of all addresses
	server *net.TCPListener
}

// The last parts of the addresses.
const (
	device, client, vip, otherVIP, server, local1, local2, local3 = 1, 2, 10, 11, 20, 31, 32, 33
)

func (s site) addr(n int) netip.Addr { return netip.MustParseAddr(fmt.Sprint(s.prefix, n)) }

func (s site) at(n int, port uint16) netip.AddrPort { return netip.AddrPortFrom(s.addr(n), port) }

func (s site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// everywhere runs a test with both backends and both families.
func everywhere(t *testing.T, test func(site)) {
	for _, backend := range []Backend{Nftables, Iptables} {
		t.Run(string(backend), func(t *testing.T) {
			if !nstest.Isolated(t) {
				return
			}
			t.Setenv("XTABLES_LOCKFILE", filepath.Join(t.TempDir(), "lock"))
			for family, prefix := range map[table.Family]string{table.IPv4: "192.0.2.", table.IPv6: "2001:db8::"} {
				s := site{T: t, Firewall: Firewall{"lvs:0", family, backend}, prefix: prefix}
				if err := tryNftables(s.Firewall); err != nil {
					t.Skipf("needs a kernel with NAT in nftables: %v", err)
				}
				if _, err := s.Read(); err != nil && backend == Iptables {
					t.Skipf("needs the package iptables: %v", err)
				}
				s.build()
				test(s)
			}
		})
	}
}

func (s *site) build() {
	lo, err := netlink.LinkByName("lo")
	s.must(err)
	s.must(netlink.LinkSetUp(lo))
	for _, n := range []int{device, client, vip, otherVIP, server, local1, local2, local3} {
		s.must(netlink.AddrAdd(lo, &netlink.Addr{IPNet: netlink.NewIPNet(s.addr(n).AsSlice()), Flags: unix.IFA_F_NODAD}))
	}
	s.server, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(s.at(server, 8080)))
	s.must(err)
	s.Cleanup(func() { s.server.Close() })
	var c nftables.Conn
	t := c.AddTable(&nftables.Table{Family: nftables.TableFamily(s.Family), Name: "ipvs"})
	chain := c.AddChain(&nftables.Chain{Table: t, Name: "out", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityNATDest})
	c.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: []expr.Any{
		&expr.Immediate{Register: 1, Data: s.addr(server).AsSlice()}, &expr.Immediate{Register: 2, Data: []byte{8080 >> 8, 8080 & 255}},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(s.Family), RegAddrMin: 1, RegProtoMin: 2},
	}})
	s.must(c.Flush())
}

// connect returns both ends of a new connection of the client.
func (s site) connect(to netip.AddrPort, mark int) (near, far net.Conn) {
	s.Helper()
	dialer := net.Dialer{Timeout: timeout, LocalAddr: net.TCPAddrFromAddrPort(s.at(client, 0)), Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { s.must(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, mark)) })
	}}
	near, err := dialer.Dial("tcp", to.String())
	s.must(err)
	far, err = s.server.Accept()
	s.must(err)
	s.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func peer(c net.Conn) netip.Addr { return c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() }

// sees requires the sources that the server sees of as many connections.
func (s site) sees(to netip.AddrPort, mark int, want ...int) {
	s.Helper()
	count := map[netip.Addr]int{}
	for _, n := range want {
		_, far := s.connect(to, mark)
		count[peer(far)]++
		count[s.addr(n)]--
	}
	if maps.DeleteFunc(count, func(_ netip.Addr, n int) bool { return n == 0 }); len(count) > 0 {
		s.Errorf("to %v with mark %d: sources too many and too few: %v", to, mark, count)
	}
}

func (s site) write(rules ...Rule) {
	s.Helper()
	s.must(s.Write(rules))
	got, err := s.Read()
	s.must(err)
	if want := Names(rules); !slices.Equal(got, want) {
		s.Fatalf("read %q, want %q", got, want)
	}
}

func (s site) rule(key table.Key, local ...int) Rule {
	r := Rule{Service: key, Server: s.at(server, 8080)}
	for _, n := range local {
		r.Local = append(r.Local, s.addr(n))
	}
	return r
}

func TestTranslation(t *testing.T) {
	everywhere(t, func(s site) {
		web := table.AddrKey(table.TCP, s.at(vip, 80))
		elsewhere := Rule{Service: table.AddrKey(table.TCP, s.at(vip, 82)), Server: s.at(server, 8081), Local: []netip.Addr{s.addr(local1)}}
		s.write(s.rule(web, local1, local2, local3), s.rule(table.MarkKey(7, s.Family), local2), elsewhere,
			s.rule(table.AddrKey(table.UDP, s.at(vip, 81)), local1), s.rule(table.AddrKey(table.SCTP, s.at(vip, 81)), local1))
		s.sees(web.Addr, 0, local1, local1, local2, local2, local3, local3)
		s.sees(s.at(vip, 81), 7, local2)
		// Another protocol, mark, server, address, and a health check.
		s.sees(s.at(vip, 81), 8, client)
		s.sees(s.at(vip, 82), 0, client)
		s.sees(s.at(otherVIP, 80), 0, client)
		s.sees(s.at(server, 8080), 0, client)

		near, far := s.connect(web.Addr, 0)
		s.write(s.rule(table.AddrKey(table.TCP, s.at(otherVIP, 0)), local3))
		s.sees(s.at(otherVIP, 443), 0, local3)
		s.sees(web.Addr, 0, client)
		fmt.Fprint(far, "x")
		near.SetDeadline(time.Now().Add(timeout))
		if _, err := near.Read(make([]byte, 1)); err != nil {
			s.Errorf("an established connection after the rules were replaced: %v", err)
		}

		s.write(s.rule(web))
		if _, far := s.connect(web.Addr, 0); peer(far) == s.addr(client) {
			s.Errorf("without a pool the server sees the client")
		}
	})
}

// Removal takes the rules of one resource, also twice, and leaves neither a table nor a chain.
func TestRemoval(t *testing.T) {
	everywhere(t, func(s site) {
		other := s
		other.Resource = "other"
		other.write(s.rule(table.AddrKey(table.TCP, s.at(otherVIP, 80)), local2))
		var many []Rule
		for port := range uint16(100) { // an answer for each would not fit into the socket
			many = append(many, s.rule(table.AddrKey(table.TCP, s.at(vip, 80+port)), local1, local2))
		}
		s.write(many...)
		s.write()
		s.write()
		s.sees(s.at(vip, 80), 0, client)
		s.sees(s.at(otherVIP, 80), 0, local2)
		other.write()
		tables, err := new(nftables.Conn).ListTables()
		s.must(err)
		for _, t := range tables {
			if strings.Contains(t.Name, "systole") {
				s.Errorf("the table %s is left", t.Name)
			}
		}
		if saved, _ := iptables(s.Firewall, "save", "", "--table", "nat"); strings.Contains(saved, "SYSTOLE") {
			s.Errorf("left in iptables:\n%s", saved)
		}
	})
}
