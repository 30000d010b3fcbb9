package storage

import (
	"strings"
	"testing"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

const (
	// slowResync makes the copy of the whole disk last for some 40 s.
	slowResync = "\nsed -i 's/protocol C;/& disk { c-plan-ahead 0; resync-rate 400K; }/' /etc/drbd.conf"
	ownMirror  = `primitive mirror ocf:systole:drbd params drbd_resource=r0 \
	op start timeout=240s op stop timeout=100s op promote timeout=90s op demote timeout=90s \
	op monitor interval=20s role=Promoted timeout=60s op monitor interval=21s role=Unpromoted timeout=60s
clone mirrors mirror meta promotable=true
location first mirrors role=Promoted 100: a
property stonith-enabled=false accept-unfenced-data=2026-01-01
`
)

// TestOnlineWaitsForTheMirror ends a standby during which the whole disk was written, and then empties the other node.
func TestOnlineWaitsForTheMirror(t *testing.T) {
	l := lab.New(t)
	needs(t, map[string]string{"/usr/sbin/drbdadm": "drbd-utils"})
	a, b := l.Node("a"), l.Node("b")
	nodes := []*lab.Node{a, b}
	for _, n := range nodes {
		disk, err := l.SharedDisk(n.Name+"-mirror", 16) // not shared: DRBD mirrors it
		if err != nil {
			t.Fatal(err)
		}
		n.Disks, n.Modules, n.Kernel = []string{disk}, []string{"drbd"}, []string{"drbd.usermode_helper=/bin/true"}
	}
	s := mirror{t, &labcluster.Cluster{Lab: l, Nodes: nodes, DetectWithin: detectWithin, Prepare: prepare + slowResync}}
	s.must(s.Form(t.Context()))
	s.seed(a, b)
	s.must(s.Configure(t.Context(), a, ownMirror))
	shows := func(n *lab.Node, state string) {
		t.Helper()
		s.eventually(state, func() bool { return strings.Contains(s.run(n, "cat /proc/drbd"), state) })
	}
	shows(a, "ro:Primary/Secondary ds:UpToDate/UpToDate")

	s.run(a, "crm -w node standby b && dd if=/dev/urandom of=/dev/drbd0 bs=1M count=15 oflag=direct")
	s.run(a, "crm node online b")
	shows(b, "cs:SyncTarget")
	if out := s.run(a, "crm -w node standby a 2>&1 || echo status $?"); !strings.Contains(out, "status 107") {
		t.Fatalf("the only complete disk may be stopped: %s", out)
	}
	progress := s.run(b, "crm -w node online 2>&1")
	if t.Log(progress); !strings.Contains(progress, "MiB to go") || !strings.Contains(progress, "b has caught up") {
		t.Error("the wait shows no progress")
	}
	s.run(b, "grep ds:UpToDate/UpToDate /proc/drbd && crm -w node standby a && grep ro:Primary /proc/drbd")
}
