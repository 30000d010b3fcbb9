package readiness

import (
	"fmt"
	"strings"
	"testing"
)

// mirrored returns a site that is promoted on a. The agent's attributes stand among the permanent ones.
func mirrored(t *testing.T, onA, onB, change string) *Cluster {
	return running(t, fmt.Sprintf(`primitive disk ocf:systole:drbd params drbd_resource=r0
clone disks disk meta promotable=true clone-max=2
primitive vip ocf:systole:IPaddr2
group site vip
colocation with inf: site disks:Promoted
location never disks -inf: c
node 1: a attributes master-disk=%s
node 2: b attributes rack=1 %s
`, onA, onB), change)
}

func TestMovesOntoAnUnverifiedDisk(t *testing.T) {
	const unverified = "master-disk=10000 drbd-r0-unverified=true"
	before := mirrored(t, "1000000", unverified, "")
	if !before.Mirrors()[0].AwaitsComparison() || mirrored(t, "10000", "master-disk=1000", "").Mirrors()[0].AwaitsComparison() {
		t.Error("a drill would not know when to wait")
	}
	for change, moves := range map[string]bool{
		"location wish site inf: b":       false,
		"location ban site -inf: a":       true, // as after a failure
		"node 1: a attributes standby=on": true,
	} {
		m, _ := PredictMove(before.s.Source, mirrored(t, "1000000", unverified, change).s.Source, before.s.Now)
		if moved := len(m.Starts["b"]) == 2; moved != moves || (len(before.MirrorBlockers(m, nil)) == 1) != moves {
			t.Errorf("%s: %v, %v", change, m, before.MirrorBlockers(m, nil))
		}
	}
	for _, to := range []Destination{{"site", "b"}, {"vip", "b"}, {"disks", "b"}} {
		if got := before.MirrorBlockers(Move{}, []Destination{to}); len(got) != 1 || got[0].Weight != Fatal {
			t.Errorf("%v: %v", to, got)
		}
		if got := mirrored(t, "10000", "master-disk=1000", "").MirrorBlockers(Move{}, []Destination{to}); got != nil {
			t.Errorf("%v onto a trusted disk: %v", to, got)
		}
	}
}

func TestStandbyWhileTheMirrorCatchesUp(t *testing.T) {
	for onB, isRefused := range map[string]bool{"master-disk=10000": false, "master-disk=10": true, "": true} {
		before := mirrored(t, "10000", onB, "")
		after := mirrored(t, "10000", onB, "node 1: a attributes master-disk=10000 standby=on")
		m, blockers := PredictMove(before.s.Source, after.s.Source, before.s.Now)
		blockers = append(blockers, before.MirrorBlockers(m, nil)...)
		if (len(blockers) == 1 && blockers[0].Weight == Fatal) != isRefused || !isRefused && blockers != nil {
			t.Errorf("with %q: %v", onB, blockers)
		}
	}
}

func TestTakeoverNotes(t *testing.T) {
	const (
		apart = ` drbd-r0-apart="2030-01-02T03:04:05Z"`
		hold  = `location drbd-fence-by-handler-r0-disks disks rule $role=Master -inf: #uname ne a`
	)
	for _, c := range []struct{ onB, change, gone, want string }{
		{"master-disk=1000", "", "a", "still connected a moment ago"},
		{"master-disk=1000" + apart, "", "a", "goes on, and the mirror r0 on b has been apart from its peer since 2030-01-02 03:04:05 UTC"},
		{apart, "", "a", "accept-loss r0"},
		{"master-disk=1000" + apart, hold, "a", "accept-loss r0"},
		{"", "", "a", "no complete copy on b"},
		{"master-disk=10", "", "a", "no complete copy on b"},
		{"master-disk=1000", "", "b", "Nothing is lost"},
	} {
		if got := mirrored(t, "10000", c.onB, c.change).TakeoverNotes(c.gone); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
	if got := mirrored(t, "10", "", "").TakeoverNotes("b"); len(got) != 1 || !strings.Contains(got[0], "cannot go on") {
		t.Errorf("the active disk was still being copied: %q", got)
	}
	if got := mirrored(t, "10000", "", "").TakeoverNotes("c"); got != nil {
		t.Errorf("a node without a disk: %q", got)
	}
}
