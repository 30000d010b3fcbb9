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
			sockets = append(sockets, socketOf(footprint.Listener{Addr: netip.AddrPortFrom(netip.IPv4Unspecified(), number), Program: program}, f, tenants))
		}
		if got := fmt.Sprint(portsOf(f, sockets)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
