package pair

import (
	"encoding/binary"
	"fmt"
	"os"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// The mirror is on a partition, because the lab's disks cannot grow. Sizes are in MiB.
const (
	partitionBefore = 400
	partitionAfter  = 480
	sectorsPerMiB   = 2048
)

// drbdNotices is the ping-timeout of the template.
const drbdNotices = 8 * time.Second

// Scripts that succeed while a fence-peer handler runs, and while none does.
const (
	handlerWaits = "pgrep -x drbd-fence-peer"
	noHandler    = "if pgrep -x drbd-fence-peer || pgrep -x drbd_async_h; then exit 1; fi"
)

// TestMirror breaks and repairs the mirror of a site without a fence device, as docs/service.md describes it.
func TestMirror(t *testing.T) {
	m := siteWithoutDevice(t)
	for _, part := range []struct {
		name string
		play func(m *machines, active, standby *lab.Node)
	}{
		{"blocked port", (*machines).blockMirrorPort},
		{"restart while the standby is off", (*machines).restartWithoutStandby},
		{"split brain", (*machines).splitAndRepair},
		{"grow", (*machines).growMirror},
		{"takeover before DRBD notices", (*machines).takeOverEarly},
	} {
		passed := m.Lab.Act(t, part.name, func(t *testing.T) {
			m := *m
			m.T = t
			m.mirrorInSync()
			if _, err := m.try(m.a, "mountpoint /srv/site"); err == nil {
				part.play(&m, m.a, m.b)
			} else {
				part.play(&m, m.b, m.a)
			}
		})
		if !passed {
			return
		}
	}
}

func (m *machines) blockMirrorPort(active, standby *lab.Node) {
	const server = "cat /run/mysqld/mysqld.pid"
	before := m.run(active, server)
	m.Lab.LAN.DropTCP(active, standby, 7788)
	began := time.Now()
	m.until(standby, "crm health | grep 'site (disk) is degraded on . and .'")
	took := time.Since(began)
	m.Logf("both machines reported the blocked port after %.1f s", took.Seconds())
	if took > drbdNotices+m.Lab.Long(15*time.Second) {
		m.Lab.Missed(began, "the blocked port was reported too late")
	}
	m.refused(active, "crm health", "(Connecting)", "firewall")
	m.run(active, "crm status | grep Connecting")
	active.Reconnect()
	m.mirrorInSync()
	if m.run(active, server) != before {
		m.Error("the database was restarted")
	}
}

// restartWithoutStandby takes DRBD down while its handler waits. If the handler answered afterwards, the kernel would panic.
func (m *machines) restartWithoutStandby(active, standby *lab.Node) {
	m.run(standby, "sync")
	standby.PowerCut()
	m.until(active, handlerWaits)
	m.run(active, "echo kept > /srv/site/alone; sync; systemctl restart systoled; "+noHandler)
	m.must(standby.Boot(m.Context()))
	m.mirrorInSync()
	if _, err := m.try(active, "grep kept /srv/site/alone"); err != nil {
		m.kept(standby, "grep kept /srv/site/alone")
	}
}

// splitAndRepair confirms by mistake that the active machine is off. If that machine's handler lived on, it would answer at
// the next switchover, and the kernel would panic.
func (m *machines) splitAndRepair(loser, winner *lab.Node) {
	steps := m.mirrorRecipe("Repair a split brain", 3)
	loser.PullCable()
	m.until(loser, handlerWaits)
	m.run(loser, `echo only-here > /srv/site/upload; mariadb wordpress -e "UPDATE wp_posts SET post_title = 'only-here'"`)
	m.until(winner, "stonith_admin --confirm "+loser.Name)
	m.until(winner, "mountpoint /srv/site")
	loser.Reconnect()
	m.until(loser, "grep ro:Secondary /proc/drbd; crm health | grep 'site (disk) is degraded on . and .'")
	m.until(winner, "crm health | grep 'Repair a split brain'")
	m.run(winner, "crm_resource --wait; crm health || true")
	m.run(loser, noHandler)

	m.refused(winner, steps[0], "")
	m.run(loser, steps[0])
	m.run(winner, steps[1])
	m.mirrorInSync()
	m.run(loser, steps[2])
	m.run(loser, "cd /var/backups/split; grep -c only-here wordpress.sql; tar -xOf files.tar ./upload | grep only-here; rm -r $PWD")

	m.run(winner, "crm -w node online "+loser.Name+" && crm -w node standby "+winner.Name)
	m.run(loser, "mountpoint /srv/site; test ! -e /srv/site/upload; crm health || true; crm node online "+winner.Name)
}

func (m *machines) growMirror(active, _ *lab.Node) {
	steps := m.mirrorRecipe("Grow the disk", 2)
	m.run(active, "cp /run/mysqld/mysqld.pid before.pid")
	for _, n := range m.Nodes {
		m.run(n, fmt.Sprint("resizepart /dev/ubdb 1 ", partitionAfter*sectorsPerMiB))
	}
	m.run(active, steps[0])
	m.until(active, fmt.Sprint("test $(lsblk -bno SIZE /dev/drbd0) -gt ", partitionBefore<<20))
	m.run(active, steps[1])
	m.run(active, fmt.Sprint("test $(df -m --output=size /srv/site | tail -1) -gt ", partitionBefore))
	m.mirrorInSync()
	m.run(active, "cmp /run/mysqld/mysqld.pid before.pid")
}

// takeOverEarly gives DRBD pings so rare that the promotion would time out if it waited for them.
func (m *machines) takeOverEarly(active, standby *lab.Node) {
	m.run(standby, "drbdadm disconnect site; sed -i 's/ping-int 1;/ping-int 120;/' /etc/drbd.d/systole-site.res; drbdadm connect site")
	m.mirrorInSync()
	m.run(active, "echo kept > /srv/site/last; sync")
	m.run(standby, "dmesg --clear")
	began := time.Now()
	active.PowerCut()
	m.until(standby, "stonith_admin --confirm "+active.Name)
	m.until(standby, "mountpoint /srv/site")
	m.kept(standby, "grep kept /srv/site/last")
	m.run(standby, "dmesg; dmesg | grep -q 'Connected -> Disconnecting'; grep cs:WFConnection /proc/drbd")
	m.Log(m.Steps(began))
}

// mirrorInSync waits until either machine could take over, and the cluster says so.
func (m *machines) mirrorInSync() {
	m.Helper()
	m.until(m.a, `sleep 1; grep ds:UpToDate/UpToDate /proc/drbd; crm_resource --wait; crm health
		if cibadmin --query --scope constraints | grep drbd-fence; then exit 1; fi`)
}

// mirrorRecipe returns the scripts below a heading of the manual's page.
func (m *machines) mirrorRecipe(heading string, count int) []string {
	page, err := os.ReadFile("../../../docs/service.md")
	m.must(err)
	steps, err := labcluster.Steps(string(page), heading)
	m.must(err)
	if len(steps) != count {
		m.Fatalf("%q has %d scripts, and the test runs %d", heading, len(steps), count)
	}
	return steps
}

// partitionedDisk makes a disk with an MBR and one partition, behind which there is free space.
func (m *machines) partitionedDisk(name string) string {
	disk, err := m.Lab.SharedDisk(name, 1+partitionAfter)
	m.must(err)
	mbr := [512]byte{450: 0x83, 510: 0x55, 511: 0xaa} // the partition's type, and the signature
	binary.LittleEndian.PutUint32(mbr[454:], sectorsPerMiB)
	binary.LittleEndian.PutUint32(mbr[458:], partitionBefore*sectorsPerMiB)
	f, err := os.OpenFile(disk, os.O_WRONLY, 0)
	m.must(err)
	defer f.Close()
	_, err = f.Write(mbr[:])
	m.must(err)
	return disk
}
