package foreign

import (
	"slices"
	"strings"
	"testing"
)

// sgPersist stands in for sg_persist and a shared disk, because namespaces have no SCSI devices. Each registration is a
// file with the node's name that contains its key.
const sgPersist = `#!/bin/sh
cd ` + disks + `/scsi
while getopts VnioIRAkrT:K:S:d: option; do
	case $option in
	K) own=$OPTARG ;;
	S) other=$OPTARG ;;
	[IRAkr]) action=$option ;;
	esac
done
case $action in
I) echo "$other" >"key.$(hostname)" ;;
R) echo "$own" >holder ;;
A) grep -qx "$own" "key.$(hostname)" && rm "$(grep -lx "$other" key.*)" && echo "$own" >holder ;;
k) echo '  PR generation=0x1, registered reservation keys follow:'; cat key.* 2>/dev/null | sed 's/^/    0x/' ;;
r) if [ -e holder ]; then echo "  PR generation=0x1, Reservation follows:"; echo "    Key=0x$(cat holder)"; fi ;;
esac`

func TestFenceSCSI(t *testing.T) {
	s := begin(t, "/usr/sbin/fence_scsi", "/usr/sbin/pcs")
	a, b := s.Nodes[0], s.Nodes[1]
	s.listNodes()
	s.write(a, disks+"/sg_persist", sgPersist)
	s.sh(a, "cd "+disks+"; chmod +x sg_persist; mkdir scsi; mknod disk b 0 0")
	s.configure(`
primitive disk stonith:fence_scsi params pcmk_host_list="a b c" devices=` + disks + `/disk \
	sg_persist_path=` + disks + `/sg_persist sg_turs_path=/bin/true meta provides=unfencing op monitor interval=10s
primitive site ocf:heartbeat:Dummy
location site-on-b site 100: b
op_defaults timeout=180s`)
	const registered, where, members = "ls " + disks + "/scsi", "crm_resource --locate --resource site", "pcs status nodes corosync"
	s.await(a, registered, "^holder\nkey.a\nkey.b\nkey.c\n$")
	s.await(a, where, "running on: b")
	s.await(a, members, "Online: a b c\n Offline:\n")
	keys := s.sh(a, "cat "+disks+"/scsi/key.*")
	if len(slices.Compact(slices.Sorted(strings.FieldsSeq(keys)))) != 3 {
		t.Fatalf("the nodes have the keys\n%swant three different ones", keys)
	}
	s.flawless()

	// A new resource is probed on every node, which is no reason to unfence the nodes again and to restart the site.
	const started = `cibadmin --query --xpath "//lrm_rsc_op[@operation_key='site_start_0']"`
	before := s.sh(a, started)
	s.configure("primitive other ocf:heartbeat:Dummy")
	s.await(a, "crm_resource --locate --resource other", "running on")
	s.settle()
	if after := s.sh(a, started); after != before {
		t.Errorf("the site was restarted: its start was\n%sand is\n%s", before, after)
	}

	b.PowerCut()
	s.await(a, where, "running on: [ac]")
	if out := s.sh(a, registered); out != "holder\nkey.a\nkey.c\n" {
		t.Fatalf("SAFETY: after the fencing of b the disk has\n%s", out)
	}
	s.await(a, members, "Online: a c\n Offline: b\n")

	s.restore(b)
	s.await(a, where, "running on: b")
	if again := s.sh(a, "cat "+disks+"/scsi/key.*"); again != keys {
		t.Errorf("after the return of b the keys are\n%swant\n%s", again, keys)
	}
	s.flawless()
}
