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
		ports, want        readiness.Verdict
	}{
		"due":                    {"eth0", true, true, readiness.Passed, readiness.Unanswered},
		"sync is off":            {"", true, true, readiness.Passed, readiness.Passed},
		"another address":        {"eth0", false, true, readiness.Passed, readiness.Passed},
		"no director there yet":  {"eth0", true, false, readiness.Passed, readiness.Passed},
		"a closed port is worse": {"eth0", true, true, readiness.Faulty, readiness.Faulty},
	} {
		h := localAddress{Checker: New(Config{Node: "a"}), ports: []readiness.Port{{Number: 80, Forwarded: row.forwarded}}}
		h.Directors = []map[string]string{{"sync_interface": row.device}}
		got := h.checkSync(t.Context(), readiness.Standby{Node: "b", Directs: row.directs}, readiness.Finding{Verdict: row.ports})
		if got.Verdict != row.want {
			t.Errorf("%s: got %s, want %s", name, got.Verdict, row.want)
		}
	}
}
