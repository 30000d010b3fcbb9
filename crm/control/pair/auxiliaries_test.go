package pair

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/control/planner"
)

const further = "node c attributes needs-fencing=false\nproperty voting-nodes=data\n"

func TestAuxiliaries(t *testing.T) {
	const watchdog = "property stonith-enabled=true stonith-watchdog-timeout=-1\n"
	for text, want := range map[string]string{
		further: "c",
		further + "node d attributes needs-fencing=no":                 "c d",
		further + "property voting-nodes=all":                          "",
		further + "node w attributes witness=true needs-fencing=false": "c",
		further + watchdog: "",
		further + watchdog + "node w attributes witness=true":                                    "c",
		further + "node a attributes needs-fencing=false\nnode b attributes needs-fencing=false": "",
	} {
		c := onPaper(t, "a", "")
		for line := range strings.Lines(text) {
			c = reconfigured(t, c.Root(), line)
		}
		if got := strings.Join(Auxiliaries(c.Root(), paperTime), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestAuxiliaryInMaintenanceDoesNotPinThePair(t *testing.T) {
	c := onPaper(t, "a", "node c attributes needs-fencing=false maintenance=true\nproperty voting-nodes=data two-node-takeover=addresses")
	if s := Configure(c.Root(), paperTime); s.Takeover != Addresses || s.FailoverMayBeBlocked {
		t.Errorf("got %+v", s)
	}
}

// farmOnPaper has app on b, and lb on the auxiliary c. lb would rather be on a.
func farmOnPaper(t *testing.T, text string) *cib.CIB {
	c := onPaper(t, "b", "")
	state := cib.New("node_state", "id", "c", "uname", "c", "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member")
	c = reconfigured(t, withSection(c.Root(), c.Status().Append(state)), further+`primitive lb IPaddr2
location only-data /^(app|vip)$/ -inf: c
location lb-home lb 100: c
`+text)
	rounds := planner.Settle(c.Root(), paperTime, 10)
	return reconfigured(t, rounds[len(rounds)-1].CIB, "location lb-home lb 100: a")
}

func TestBranchLeavesAuxiliariesAlone(t *testing.T) {
	const web = "primitive web nginx\nclone webs web\nlocation webs-place webs rule -inf: not_defined needs-fencing\n"
	for _, text := range []string{"", "order after Mandatory: app lb", web + "order after Mandatory: app webs", web + "order after Mandatory: app:start webs:start symmetrical=false"} {
		c := farmOnPaper(t, text)
		s := scopeOn(c, "a")
		s.Takes = Everything
		if got := played(t, s, c); got != "+app +vip" {
			t.Errorf("%q: the branch does %q", text, got)
		}
	}
}
