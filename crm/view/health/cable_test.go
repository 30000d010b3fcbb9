package health

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/api/problem"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

func TestSharedCable(t *testing.T) {
	const site = "primitive wan IPaddr2 params ip=198.51.100.10\nprimitive lan IPaddr2 params ip=192.0.2.10\nproperty "
	const addresses = "stonith-enabled=false two-node-takeover=addresses"
	const command = "crm cluster link add a=198.51.100.1 b=198.51.100.2"
	exposed := pair.Exposure{Cable: "eth0", Lost: "192.0.2.10", Kept: "198.51.100.10"}
	exposed.Own, exposed.Peers = "198.51.100.2", "198.51.100.1"
	deaf := exposed
	deaf.BeaconMissing = true
	for name, c := range map[string]struct {
		config   string
		exposure pair.Exposure
		cause    string
	}{
		"beacons save it":  {addresses, exposed, ""},
		"fencing saves it": {"stonith-enabled=true", exposed, ""},
		"a second link":    {"stonith-enabled=false", pair.Exposure{}, ""},
		"no takeover":      {"stonith-enabled=false", exposed, "allows nothing without proof"},
		"tied to data":     {addresses + "\nprimitive app ocf:own:app\ngroup g app wan", exposed, "only with proof"},
		"no beacons":       {addresses, deaf, "drops frames"},
	} {
		report := pair.Report{Node: "b", Peer: "a", State: pair.Together, Exposure: c.exposure}
		s := status.Unpack(configured(t, threeNodes(t), site+c.config), now)
		found := Find(Facts{Status: s, Now: now, Node: "b", Pair: &report})
		i := slices.IndexFunc(found, func(p problem.Problem) bool { return p.Subject == "cluster link" })
		switch {
		case (i >= 0) != (c.cause != ""):
			t.Errorf("%s: %s", name, listed(found))
		case i < 0:
		case !strings.Contains(found[i].Cause, c.cause), found[i].Command != command:
			t.Errorf("%s: %s", name, found[i])
		}
	}
}
