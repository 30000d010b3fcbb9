package alerttest

import (
	"net"
	"testing"

	"github.com/gosnmp/gosnmp"
)

// Notification is a received SNMPv2c trap or inform.
type Notification struct {
	Kind      gosnmp.PDUType // SNMPv2Trap or InformRequest
	Community string
	Values    map[string]string // the values that are text or an OID, by OID
}

// Notifications listens for SNMP at addr until the test ends, and acknowledges informs.
func Notifications(t *testing.T, addr string) <-chan Notification {
	t.Helper()
	all := make(chan Notification, maxWaiting)
	l := gosnmp.NewTrapListener()
	l.Params = &gosnmp.GoSNMP{Version: gosnmp.Version2c}
	l.OnNewTrap = func(p *gosnmp.SnmpPacket, _ *net.UDPAddr) {
		n := Notification{p.PDUType, p.Community, map[string]string{}}
		for _, v := range p.Variables {
			switch value := v.Value.(type) {
			case string:
				n.Values[v.Name] = value
			case []byte:
				n.Values[v.Name] = string(value)
			}
		}
		all <- n
	}
	failed := make(chan error, 1)
	go func() { failed <- l.Listen(addr) }()
	select {
	case <-l.Listening():
	case err := <-failed:
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return all
}
