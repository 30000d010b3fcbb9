package storage

import (
	"path/filepath"
	"strings"
	"testing"

	"systole/integration/lab"
)

const twoVolumes = `cat > /etc/drbd.conf <<'END'
global { usage-count no; }
resource r0 {
	volume 0 { device /dev/drbd0; disk /dev/ubdb; meta-disk internal; }
	volume 1 { device /dev/drbd1; disk /dev/ubdc; meta-disk internal; }
	net { connect-int 2; }
	on a { address 10.77.0.11:7788; }
	on b { address 10.77.0.12:7788; }
}
END
drbdadm create-md --force r0`

// TestVolumes runs our agent on a resource with two volumes. In DRBD 8.4 each of them has a role of its own.
func TestVolumes(t *testing.T) {
	l := lab.New(t)
	needs(t, map[string]string{"/usr/sbin/drbdadm": "drbd-utils"})
	s, a, b := bench{T: t, Lab: l}, l.Node("a"), l.Node("b")
	mirror := resource{"drbd", []string{"drbd_resource=r0", "wfc_timeout=0"}}
	data := resource{"Filesystem", []string{"device=/dev/drbd1", "directory=/data", "fstype=ext4"}}
	for _, n := range []*lab.Node{a, b} {
		for _, name := range []string{"-first", "-second"} {
			disk, err := l.SharedDisk(n.Name+name, 16) // not shared: DRBD mirrors it
			s.must(err)
			n.Disks = append(n.Disks, disk)
		}
		n.Modules, n.Kernel = []string{"drbd"}, []string{"drbd.usermode_helper=/bin/true"}
	}
	_, err := l.Put(filepath.Join(l.Bin(), "crm"))
	s.must(err)
	s.must(l.Boot(t.Context()))
	says := func(n *lab.Node, what string) string {
		return strings.Join(strings.Fields(s.run(n, "drbdadm "+what+" r0 | cut -d/ -f1")), " ")
	}
	roles := func(n *lab.Node, want string) {
		t.Helper()
		if got := says(n, "role"); got != want {
			t.Fatalf("%s: the volumes are %s, want %s", n.Name, got, want)
		}
	}
	for _, n := range []*lab.Node{a, b} {
		s.run(n, twoVolumes)
		s.does(n, mirror, "start", 0)
	}
	s.eventually("the mirror is connected", func() bool { return says(a, "cstate") == "Connected Connected" })

	// One good volume is not enough.
	s.run(a, "drbdadm new-current-uuid --clear-bitmap r0/0")
	s.does(a, mirror, "promote", 1)
	roles(a, "Secondary Secondary")
	s.run(a, "drbdadm new-current-uuid --clear-bitmap r0/1")
	s.does(a, mirror, "promote", 0)
	roles(a, "Primary Primary")
	s.does(a, mirror, "monitor", 8)
	s.run(a, "drbdadm suspend-io r0")
	s.does(a, mirror, "monitor", 191)
	s.run(a, "drbdadm resume-io r0")

	// A demotion fails while the second volume is in use, and what is left is neither promoted nor demoted.
	s.run(a, "mkfs.ext4 -q /dev/drbd1")
	s.does(a, data, "start", 0)
	s.run(a, "echo written > /data/word")
	s.does(a, mirror, "demote", 1, "OCF_RESKEY_CRM_meta_timeout=5000")
	if out := s.does(a, mirror, "monitor", 9); !strings.Contains(out, "/dev/drbd0 is Secondary") {
		t.Errorf("monitor: %s", out)
	}
	s.does(a, mirror, "promote", 0)
	roles(a, "Primary Primary")

	s.does(a, data, "stop", 0)
	s.does(a, mirror, "demote", 0)
	roles(a, "Secondary Secondary")
	s.does(b, mirror, "promote", 0)
	s.does(b, data, "start", 0)
	if got := s.run(b, "cat /data/word"); got != "written" {
		t.Errorf("the second volume has %q on the other side", got)
	}
	s.does(b, data, "stop", 0)
	s.does(b, mirror, "stop", 0)
	s.does(b, mirror, "monitor", 7)
}
