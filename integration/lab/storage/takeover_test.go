package storage

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
)

// slowPings is a mirror that needs a minute to notice a dead peer. Its handler hangs while /run/hang exists. The cluster is a
// file, which says that fencing is enabled and that the resource runs on b only.
const slowPings = `cat > /etc/drbd.conf <<'END'
global { usage-count no; }
resource r0 {
	protocol C;
	device /dev/drbd0; disk /dev/ubdb; meta-disk internal;
	disk { fencing resource-and-stonith; }
	handlers { fence-peer "/run/handler"; after-resync-target "/run/unfence"; }
	net { connect-int 2; ping-int 60; timeout 15; verify-alg crc32c; }
	on a { address 10.77.0.11:7788; }
	on b { address 10.77.0.12:7788; }
}
END
cat > /run/cib.xml <<'END'
<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.0">
<configuration><crm_config/><nodes><node id="2" uname="b"/></nodes><resources/><constraints/></configuration>
<status><node_state id="2" uname="b"><lrm id="2"><lrm_resources><lrm_resource id="r" class="ocf" provider="systole" type="drbd">
<lrm_rsc_op id="r_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"/>
</lrm_resource></lrm_resources></lrm></node_state></status></cib>
END
printf '#!/bin/sh\n[ -e /run/hang ] && sleep 600\nexit 7\n' > /run/handler
printf '#!/bin/sh\nCIB_file=/run/cib.xml /lab/bin/crm tool drbd-unfence-peer\nexit 0\n' > /run/unfence
chmod +x /run/handler /run/unfence
for tool in cibadmin crm_mon; do
	rm -f /usr/sbin/$tool
	printf '#!/bin/sh\nCIB_file=/run/cib.xml exec /lab/bin/crm tool %s "$@"\n' $tool > /usr/sbin/$tool
	chmod +x /usr/sbin/$tool
done
drbdadm create-md --force r0`

// TestTakeover runs our agent on a real mirror: its warnings, a handler that hangs, and the promotion after a power cut.
func TestTakeover(t *testing.T) {
	l := lab.New(t)
	needs(t, map[string]string{"/usr/sbin/drbdadm": "drbd-utils"})
	s := bench{T: t, Lab: l}
	a, b := l.Node("a"), l.Node("b")
	mirror := resource{"drbd", []string{"drbd_resource=r0", "wfc_timeout=0", "CRM_meta_on_node=b", "fail_promote_early_if_peer_primary=true"}}
	const recurring = "OCF_RESKEY_CRM_meta_interval=10000"
	for _, n := range []*lab.Node{a, b} {
		disk, err := l.SharedDisk(n.Name, 16) // not shared: DRBD mirrors it
		s.must(err)
		n.Disks = []string{disk}
		n.Modules = []string{"drbd"}
	}
	_, err := l.Put(filepath.Join(l.Bin(), "crm"))
	s.must(err)
	s.must(l.Boot(t.Context()))
	shows := func(n *lab.Node, state string) {
		t.Helper()
		s.eventually(state, func() bool { return strings.Contains(s.run(n, "cat /proc/drbd"), state) })
	}
	warns := func(n *lab.Node, code int, words string) {
		t.Helper()
		if out := s.does(n, mirror, "monitor", code, recurring); !strings.Contains(out, words) {
			t.Errorf("the monitor on %s does not say %q: %s", n.Name, words, out)
		}
	}
	for _, n := range []*lab.Node{a, b} {
		s.run(n, slowPings)
		s.does(n, mirror, "start", 0)
	}
	shows(a, "cs:Connected")
	s.run(a, "drbdadm new-current-uuid --clear-bitmap r0")
	s.does(a, mirror, "promote", 0)

	for edit, words := range map[string]string{
		"s/protocol C/protocol A/": `"protocol A"`,
		"s/-and-stonith/-only/":    `"fencing resource-only"`,
		"s/meta-disk/meta-dusk/":   "drbd.conf:4",
		"s/ubdb/ubdz/":             "/dev/ubdz",
		"s/run.handler/gone/":      "/gone",
	} {
		s.run(b, "sed -i.good '"+edit+"' /etc/drbd.conf")
		warns(b, 190, words)
		s.run(b, "mv /etc/drbd.conf.good /etc/drbd.conf")
	}
	s.run(b, "drbdadm detach r0")
	warns(a, 191, "no disk on its peer")
	warns(b, 190, "lost its local disk")
	s.run(b, "drbdadm attach r0")
	shows(a, "ds:UpToDate/UpToDate")
	warns(b, 190, "is being compared with its peer")
	s.eventually("the disk that was detached is trusted again", func() bool {
		_, err := s.act(b, mirror, "monitor", recurring)
		return err == nil
	})

	const helper = " >/sys/module/drbd/parameters/usermode_helper"
	s.run(b, "printf /etc/drbd.conf"+helper)
	warns(b, 190, "printf /usr/sbin/drbdadm"+helper)
	s.run(b, "printf /usr/sbin/drbdadm"+helper)

	// This kernel has no SELinux, so a file stands in for it.
	const reconnect = "drbdadm disconnect r0 && drbdadm connect r0"
	s.run(b, "mount -t tmpfs fs /sys/fs; mkdir /sys/fs/selinux; echo 1 >/sys/fs/selinux/enforce")
	warns(b, 190, reconnect)
	s.run(b, reconnect)
	s.eventually("the kernel has run a handler", func() bool { return strings.Contains(s.run(b, "ls /var/lib/drbd"), "systole") })
	shows(b, "ds:UpToDate/UpToDate")
	s.does(b, mirror, "monitor", 0, recurring)

	// A handler that notices nothing is gone before DRBD goes down, and its end does not count as an answer.
	s.run(a, "touch /run/hang")
	s.run(b, "drbdadm disconnect --force r0")
	s.eventually("the handler hangs", func() bool { return s.run(a, "pgrep -x sleep || true") != "" })
	s.does(a, mirror, "demote", 0)
	s.run(a, "rm /run/hang; grep ds:UpToDate/DUnknown /proc/drbd && ! pgrep -r R,S,D 'sleep|drbd_asy'")
	s.does(a, mirror, "stop", 0)
	s.does(a, mirror, "start", 0)
	s.run(b, "drbdadm connect r0")
	shows(a, "ds:UpToDate/UpToDate")
	s.does(a, mirror, "promote", 0)

	// The cluster's proof is wrong as long as a answers.
	s.does(b, mirror, "promote", 1)
	s.run(b, "grep 'cs:Connected ro:Secondary/Primary' /proc/drbd")
	a.PowerCut()
	began := time.Now()
	s.does(b, mirror, "promote", 0)
	t.Logf("promoted %.1f s after the power cut", time.Since(began).Seconds())
	shows(b, "cs:WFConnection ro:Primary")
}
