package standby

import (
	"testing"

	"systole/agents/ipvs/connsync"
	"systole/crm/readiness"
)

// No sync daemon runs beside the test, so a check that is due finds out nothing.
func TestSyncIsCheckedOnlyWhereACopyIsExpected(t *testing.T) {
	if daemons, _ := connsync.Daemons(); len(daemons) > 0 {
		t.Skip("this machine is a director")
	}
	for name, row := range map[string]struct {
		device             string
		forwarded, directs bool
		isDue              bool
	}{
		"due":                   {"eth0", true, true, true},
		"sync is off":           {"", true, true, false},
		"another address":       {"eth0", false, true, false},
		"no director there yet": {"eth0", true, false, false},
	} {
		h := localAddress{Checker: New(Config{Gate: &Gate{}, Node: "a"}), ports: []readiness.Port{{Number: 80, Forwarded: row.forwarded}}}
		h.Directors = []map[string]string{{"sync_interface": row.device}}
		if _, err := h.checkSync(t.Context(), readiness.Standby{Node: "b", Directs: row.directs}); (err != nil) != row.isDue {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
