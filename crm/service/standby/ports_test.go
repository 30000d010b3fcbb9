package standby

import (
	"fmt"
	"net/netip"
	"testing"

	"systole/agents/footprint"
	"systole/crm/view/readiness"
	"systole/resources"
)

func TestPortsOfAnAddress(t *testing.T) {
	tenants := []readiness.Tenant{{Resource: "nfs", Agent: resources.AgentID{Class: resources.ClassSystemd, Type: "nfs-server"}}}
	for want, f := range map[string]readiness.Front{
		"[{80 web server} {2049 other}]":    {Behind: []string{"nfs"}},
		"[{80 web server} {3306 database}]": {},
		"[{25 } {3306 database}]":           {Ports: []uint16{3306, 25}},
		"[]":                                {Ports: []uint16{}},
	} {
		var sockets []socket
		for number, program := range map[uint16]string{22: "", 2222: "sshd", 80: "docker-proxy", 2049: "", 3306: "mariadbd", 40001: "rpc.statd"} {
			sockets = append(sockets, socketOf(footprint.Listener{Addr: netip.AddrPortFrom(netip.IPv4Unspecified(), number), Program: program}, f, tenants, nil))
		}
		if got := fmt.Sprint(frontSockets{Front: f, tcp: sockets}.tcpPorts()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOwnerOutranksBoundAddress(t *testing.T) {
	l := footprint.Listener{Addr: netip.MustParseAddrPort("192.0.2.21:2049"), Program: "nfsd"}
	f := readiness.Front{Address: l.Addr.Addr(), Behind: []string{"app"}}
	agent := resources.AgentID{Class: resources.ClassSystemd, Type: "nfs-server"}
	for resource, want := range map[string]owner{"app": behindAddress, "other": somethingElse, "untied": boundToAddress} {
		tenants := []readiness.Tenant{{Resource: resource, Agent: agent}}
		if got := socketOf(l, f, tenants, []readiness.Front{f, {Behind: []string{"other"}}}); got.owner != want {
			t.Errorf("a socket of %s has owner %d, want %d", resource, got.owner, want)
		}
	}
}

func TestNeighbourOutsideTheCluster(t *testing.T) {
	dns, exporter := socket{port{Number: 53}, boundToAddress}, socket{port{Number: 9100}, unmanaged}
	mail, dhcp := socket{port{Number: 25}, behindAddress}, socket{port{Number: 67}, behindAddress}
	for want, f := range map[string]frontSockets{
		"[{25 }] []":   {tcp: []socket{dns, exporter, mail}, udp: []socket{dns}},
		"[] [67]":      {tcp: []socket{dns, exporter}, udp: []socket{dns, dhcp}},
		"[{53 }] [53]": {tcp: []socket{dns, exporter}, udp: []socket{dns}},
	} {
		if got := fmt.Sprint(f.tcpPorts(), f.udpPorts()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestForwardedPortIsAsked(t *testing.T) {
	at := frontSockets{checked: []uint16{8080}}
	if got := at.tcpPorts(); len(got) != 1 || got[0].Number != 8080 {
		t.Errorf("got %v, want the checked port", got)
	}
	if at.Ports = []uint16{}; at.tcpPorts() != nil {
		t.Errorf("with client-ports=none, got %v", at.tcpPorts())
	}
}
