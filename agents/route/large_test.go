package route

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestMonitorsDoNotReadALargeTable(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	nstest.IP(t, "address add 192.0.2.99/24 dev near0\nroute add 17.0.0.0/24 via 192.0.2.2")
	routeTo := func(to, gateway, table string) world {
		return world{t, Route{}, map[string]string{"destination": to, "gateway": gateway, "table": table}}
	}
	all := []world{
		routeTo("default", "192.0.2.9", "main"), routeTo("default", "2001:db8::9", "main"),
		routeTo("17.0.0.0/8", "192.0.2.9", "main"), routeTo("2001:db8:2::/48", "2001:db8::9", "main"),
		routeTo("203.0.113.0/24", "192.0.2.9", "7"),
		{t, Source{}, map[string]string{"ipaddress": "192.0.2.99"}},
	}
	for _, w := range all {
		w.must(resources.OK, resources.ActionStart)
	}
	monitors := func() {
		for _, w := range all {
			w.must(resources.OK, resources.ActionMonitor)
		}
	}
	small := nstest.Cost(monitors)
	wire.Enlarge(t)
	large := nstest.Cost(monitors)
	t.Logf("%v on a small host, %v on a large one", small, large)
	if large > 3*small+4*time.Millisecond {
		t.Error("the cost depends on the size of the host")
	}

	// No lookup leads to a route behind a lower metric, but a probe and a stop must find it.
	for to, gateway := range map[string]string{"16.0.9.0/24": "192.0.2.9", "2001:db8:1:9::/64": "2001:db8::9"} {
		w := routeTo(to, gateway, "main")
		nstest.IP(t, fmt.Sprint("route add ", to, " via ", gateway, " metric 5000 proto ", ownProtocol))
		w.must(resources.OK, resources.ActionMonitor)
		w.must(resources.OK, resources.ActionStop)
		w.must(resources.NotRunning, resources.ActionMonitor)
		w.params["gateway"] = strings.TrimSuffix(gateway, "9") + "2"
		recurring := resources.Op{Action: resources.ActionMonitor, Interval: time.Second, Params: w.params}
		if res := w.Execute(t.Context(), recurring); res.Code != resources.OK {
			t.Errorf("the machine's own route has gone: %s", res.Reason)
		}
	}
}
