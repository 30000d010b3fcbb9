package command

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
)

func recorded(t *testing.T, u NodeUpdate) *cib.CIB {
	c, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>` +
		`<nodes><node id="1" uname="a"/></nodes><resources/><constraints/></configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range u.Entries(Entry{}) {
		var reply Reply
		if c, reply = Apply(c, e); reply.Err() != nil {
			t.Fatal(reply.Err())
		}
	}
	return c
}

// Other releases read the same log, so the names and the values of the attributes are fixed.
func TestTheStoredFormOfARecord(t *testing.T) {
	u := NodeUpdate{Node: "a", NodeID: "1", Incarnation: 65537,
		Standing: Standing{Expected: true, Unproven: true, Behind: true, ProofBy: time.Unix(200, 0).UTC()},
		Promise:  lease.Record{Policy: lease.PolicyStop, GiveUp: 24030 * time.Millisecond, Restart: time.Minute, Lease: 300 * time.Millisecond},
		Fenced:   Fencing{At: time.Unix(100, 0).UTC(), Cause: "it is unclean", By: "reboot systoled b"}}
	c := recorded(t, u)
	for name, want := range map[string]string{
		"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "member", "unproven": "true", "left-behind": "true", "proof-by": "200",
		"incarnation": "65537", "no-quorum-policy": "stop", "give-up": "24.03s", "restart-grant": "1m0s", "node-lease": "300ms",
		"fenced": "100 it is unclean", "fenced-by": "reboot systoled b",
	} {
		if got := c.Status().Child("node_state").Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	r := RecordOf(c, "a")
	if r.Standing != u.Standing || r.Promise != u.Promise || r.Fenced != u.Fenced || r.Incarnation != u.Incarnation || r.Gone() {
		t.Errorf("wrote %+v, read %+v", u, r)
	}
	if r := RecordOf(c, "b"); r.Seen || !r.Gone() || r.History("r").Last().Stopped() {
		t.Errorf("a node without a record reads as %+v", r)
	}
}

// FuzzRecord: a record shows the update that wrote it, or the DC would write it for ever; and any text can be read.
func FuzzRecord(f *testing.F) {
	f.Add(true, uint64(65536), uint32(24030), "it is unclean")
	f.Add(false, uint64(0), uint32(0), "-1s \x00\n")
	f.Fuzz(func(t *testing.T, online bool, incarnation uint64, ms uint32, text string) {
		u := NodeUpdate{Node: "a", Standing: Standing{Online: online, Expected: true}, Incarnation: incarnation,
			Promise: lease.Record{Policy: lease.PolicyStop, GiveUp: time.Duration(ms) * time.Millisecond}, Fenced: Fencing{At: time.Unix(int64(ms), 5), Cause: text}}
		if r := RecordOf(recorded(t, u), "a"); !r.Shows(u) {
			t.Errorf("wrote %+v, read %+v", u, r)
		}
		if r := ReadRecord(cib.New("node_state", attrGiveUp, text, attrFenced, text)); r.Promise.GiveUp < 0 {
			t.Errorf("%q reads as %v", text, r.Promise.GiveUp)
		}
	})
}
