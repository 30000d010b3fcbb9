package connsync

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"time"

	"systole/agents/ipvs/table"
)

// All services share their real servers, so only the template itself says which of them it belongs to.
func TestEntryHasTheTimeoutAndMethodOfItsOwnService(t *testing.T) {
	addr := netip.MustParseAddrPort
	tcp := func(virtual string) table.Key { return table.AddrKey(table.TCP, addr(virtual)) }
	service := func(key table.Key, seconds time.Duration, forward table.Forward) table.Entry {
		return table.Entry{Key: key, Persistent: seconds * time.Second, Servers: []table.ServerEntry{
			{Addr: addr("10.0.0.4:0"), Forward: forward}, {Addr: addr("[fd00::4]:0"), Forward: forward},
		}}
	}
	routes := routesOf([]table.Entry{
		service(table.MarkKey(7, table.IPv4), 700, table.Tunneling),
		service(table.MarkKey(7, table.IPv6), 760, table.Tunneling),
		service(tcp("192.0.2.1:25"), 0, table.Masquerade),
		service(tcp("192.0.2.1:0"), 500, table.Tunneling),
		service(tcp("192.0.2.1:443"), 3600, table.Masquerade),
		service(tcp("192.0.2.2:80"), 80, table.Masquerade),
		service(tcp("192.0.2.2:21"), 210, table.Tunneling),
		service(tcp("[2001:db8::1]:443"), 600, table.Masquerade),
	})
	const notSent = 0
	for _, row := range []struct {
		name, protocol, client, virtual, server string
		seconds                                 uint32
		forward                                 table.Forward
	}{
		{"one port", "TCP", "198.51.100.1:0", "192.0.2.1:443", "10.0.0.4:443", 3600, table.Masquerade},
		{"every port", "TCP", "198.51.100.1:0", "192.0.2.1:0", "10.0.0.4:0", 500, table.Tunneling},
		{"FTP", "TCP", "198.51.100.1:0", "192.0.2.2:0", "10.0.0.4:0", 210, table.Tunneling},
		{"mark", "IP", "198.51.100.1:0", "0.0.0.7:0", "10.0.0.4:0", 700, table.Tunneling},
		{"IPv6", "TCP", "[fd01::1]:0", "[2001:db8::1]:443", "[fd00::4]:443", 600, table.Masquerade},
		{"IPv6 mark", "IP", "[fd01::1]:0", "[0:7::]:0", "[fd00::4]:0", 760, table.Tunneling},
		{"no longer persistent", "TCP", "198.51.100.1:0", "192.0.2.1:25", "10.0.0.4:25", notSent, 0},
		{"connection to one port", "TCP", "198.51.100.1:5000", "192.0.2.1:443", "10.0.0.4:443", 41, table.Masquerade},
		{"connection to another port", "TCP", "198.51.100.1:5000", "192.0.2.1:444", "10.0.0.4:444", 41, table.Tunneling},
	} {
		entry := routes.encode(table.Connection{Protocol: row.protocol, State: "ESTABLISHED", Expires: 40 * time.Second,
			Client: addr(row.client), Virtual: addr(row.virtual), Server: addr(row.server)})
		var h entryHeader
		if _, err := binary.Decode(entry, binary.BigEndian, &h); entry != nil && err != nil {
			t.Fatal(err)
		}
		if forward := table.Forward(h.Flags &^ flagTemplate); h.Seconds != row.seconds || forward != row.forward {
			t.Errorf("%s: sent with %d s and %v, want %d s and %v", row.name, h.Seconds, forward, row.seconds, row.forward)
		}
	}
}
