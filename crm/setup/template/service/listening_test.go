package service

import (
	"net/netip"
	"strings"
	"testing"

	"systole/crm/service/inspect"
)

func TestWhereAServiceListens(t *testing.T) {
	var v Values
	v.Address = netip.MustParseAddr("192.0.2.21")
	for _, c := range []struct {
		listens        string
		follows, warns bool
		port           uint16
	}{
		{"127.0.0.1:53 192.0.2.11:53 127.0.0.1:953", true, false, 53},
		{"127.0.0.1:53", true, true, 53},
		{"192.0.2.11:53 127.0.0.1:953", true, true, 53},
		{"127.0.0.1:6379 192.0.2.11:6379", false, true, 6379},
		{"127.0.0.1:8005 [::]:8080", false, false, 8080},
	} {
		unit := inspect.Service{FollowsAddresses: c.follows}
		for at := range strings.FieldsSeq(c.listens) {
			unit.Listens = append(unit.Listens, netip.MustParseAddrPort(at))
		}
		warnings := v.listenWarnings([]inspect.Service{unit}, netip.MustParseAddr("192.0.2.11"))
		if port := clientPort(unit.Listens); port != c.port || (warnings != nil) != c.warns {
			t.Errorf("%+v: port %d, warnings %q", c, port, warnings)
		}
	}
}
