package pair

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
)

// This file makes one disk of a mirror stale without DRBD knowing, and judges by the rows and files that a client was promised.

const (
	ledgerAddress = "10.77.0.21"
	ledgerMiB     = 400
	ledgerFile    = "/var/lib/postgresql/ledger"
	ledgerSecret  = "only-for-the-pair"
)

// ledger is PostgreSQL on a mirror without fencing, active on a.
type ledger struct {
	*services
	rows     int64
	checksum string // of the file that was last synced
}

func newLedger(t *testing.T) *ledger {
	l := &ledger{services: newServices(t)}
	for _, n := range l.Nodes {
		l.blankDisk(n, ledgerMiB)
	}
	const image = lab.Image("ledger")
	if image.Exists() {
		l.must(l.Lab.Restore(image))
	} else {
		l.form()
		l.run(l.a, oldDatabase)
		l.follow("PostgreSQL", 0, "storage=/dev/ubdb")
		l.mirrorInSync()
		for _, n := range []*lab.Node{l.client, l.b, l.a} {
			l.powerOff(n)
		}
		l.must(l.Lab.Save(image))
	}
	l.must(l.a.Boot(t.Context()))
	l.must(l.b.Boot(t.Context()))
	l.ready()
	l.moveTo(l.a)
	l.promise(l.a)
	return l
}

// ready waits until the cluster says that a failover would work.
func (l *ledger) ready() {
	l.Helper()
	l.mirrorInSync()
	l.until(l.b, "sleep 1; crm health --check")
}

func (l *ledger) moveTo(n *lab.Node) {
	l.Helper()
	l.run(n, "mountpoint /var/lib/postgresql || { crm -w resource move pg "+n.Name+"; crm -w resource clear pg; }")
}

// promise adds rows, and overwrites a file in place. It then flushes everything, so that no journal could repair a stale disk.
func (l *ledger) promise(active *lab.Node) {
	l.Helper()
	db := openSales(ledgerAddress)
	defer db.Close()
	for range 20 {
		l.rows++
		_, err := db.ExecContext(l.Context(), "insert into sales values ($1)", l.rows)
		l.must(err)
		l.sales.note(l.rows)
	}
	_, err := db.ExecContext(l.Context(), "checkpoint")
	l.must(err)
	l.run(active, "mountpoint /var/lib/postgresql; dd if=/dev/urandom of="+ledgerFile+" bs=1M count=4 conv=notrunc,fsync status=none; fsfreeze -f /srv/systole/pg; fsfreeze -u /srv/systole/pg")
	l.checksum = strings.Fields(l.run(active, "md5sum "+ledgerFile))[0]
}

// keepsPromises waits until a machine serves, and checks that it has everything.
func (l *ledger) keepsPromises(n *lab.Node) {
	l.Helper()
	l.until(n, "sleep 1; mountpoint /var/lib/postgresql; ip address | grep -F "+ledgerAddress+"/; crm_resource --wait")
	l.kept(n, "dd if="+ledgerFile+" iflag=direct bs=1M status=none | md5sum | grep "+l.checksum)
	l.must(l.sales.check(l.T, ledgerAddress))
}

func (l *ledger) snapshot(n *lab.Node, withSystem bool) (restore func() error) {
	l.run(n, "sync")
	restore, err := n.Snapshot(withSystem)
	l.must(err)
	l.ready()
	return restore
}

func TestStaleStandbySnapshot(t *testing.T) {
	l := newLedger(t)
	restore := l.snapshot(l.b, true)
	l.promise(l.a)
	l.b.PowerCut()
	l.must(restore())
	l.must(l.b.Boot(t.Context()))
	l.ready()
	l.moveTo(l.b)
	l.keepsPromises(l.b)
	l.run(l.b, "grep 'lacks writes that DRBD does not know of' /lab/b/systoled.log") // only the comparison could find this rollback

	// After a change of the configuration, the pair itself sees the rollback.
	restore = l.snapshot(l.a, true)
	l.run(l.b, "crm -w resource meta pg set priority 1")
	l.promise(l.b)
	l.a.PowerCut()
	l.must(restore())
	l.must(l.a.Boot(t.Context()))
	l.ready()
	l.run(l.a, "grep 'was restored from a snapshot' /lab/a/systoled.log; dmesg | grep -- '-> Outdated\\|-> Inconsistent'")
	l.moveTo(l.a)
	l.keepsPromises(l.a)
}

// TestStaleDataDisk stops the standby cleanly, so that only its data disk goes back in time.
func TestStaleDataDisk(t *testing.T) {
	l := newLedger(t)
	restore := l.snapshot(l.b, false)
	l.promise(l.a)
	l.powerOff(l.b)
	l.must(restore())
	l.must(l.b.Boot(t.Context()))
	l.ready()
	l.moveTo(l.b)
	l.keepsPromises(l.b)

	// An ordinary reboot needs no comparison.
	l.shutDownWith(l.a, "reboot")
	l.must(l.a.Boot(t.Context()))
	l.ready()
	l.run(l.a, "if dmesg | grep -i verify.*sector; then exit 1; fi")
}

// TestStaleDataDiskOfThePrimary starts a disk that was saved while it was primary, before its peer is up.
func TestStaleDataDiskOfThePrimary(t *testing.T) {
	l := newLedger(t)
	restore := l.snapshot(l.a, false)
	l.promise(l.a)
	l.run(l.a, "crm -w --force resource stop pg; crm -w --force resource stop pg-disks")
	l.powerOff(l.a)
	l.must(restore())
	l.must(l.a.Boot(t.Context()))
	l.until(l.a, "crm cluster status | grep together; if crm_attribute -N b -n master-pg-disk -l reboot -G; then exit 1; fi")
	l.run(l.a, "crm -w --force resource start pg-disks; crm --force resource start pg")
	l.run(l.a, "dmesg | grep 'Attaching -> Outdated'") // it was left complete, since no better disk was known
	l.ready()
	l.moveTo(l.a)
	l.keepsPromises(l.a)
}

// TestStaleActiveSnapshot lets the restored machine return before anybody has taken over, and then once more after a takeover.
func TestStaleActiveSnapshot(t *testing.T) {
	l := newLedger(t)
	restore := l.snapshot(l.a, true)
	l.promise(l.a)
	l.a.PowerCut()
	l.must(restore())
	l.must(l.a.Boot(t.Context()))
	l.ready()
	l.moveTo(l.a)
	l.keepsPromises(l.a)

	// This time the restored machine is the only one that may run the service.
	l.run(l.a, "crm -w --force resource ban pg b")
	restore, err := l.a.Snapshot(true)
	l.must(err)
	l.promise(l.a)
	l.a.PowerCut()
	l.must(restore())
	l.must(l.a.Boot(t.Context()))
	l.keepsPromises(l.a)
	l.run(l.a, "crm -w resource clear pg")
	l.ready()
	l.moveTo(l.a) // the service has gone to the complete disk

	restore = l.snapshot(l.a, true)
	l.promise(l.a)
	l.a.PowerCut()
	l.until(l.b, "stonith_admin --confirm a")
	l.keepsPromises(l.b)
	l.must(restore())
	l.must(l.a.Boot(t.Context()))
	l.ready()
	l.moveTo(l.a)
	l.keepsPromises(l.a)
}

// limitComparison sets the rate at which the disks are compared, such as "1M".
func (l *ledger) limitComparison(rate string) {
	for _, n := range []*lab.Node{l.a, l.b} { // each side adopts its peer's rates
		l.run(n, "sed -i 's/c-min-rate .*/c-min-rate "+rate+"; c-max-rate "+rate+";/' /etc/drbd.d/systole-pg.res; drbdadm adjust pg; sync")
	}
}

// resetStandby crashes b, and returns while its disk is being compared, which takes minutes.
func (l *ledger) resetStandby() {
	l.limitComparison("1M")
	l.b.PowerCut()
	l.must(l.b.Boot(l.Context()))
	l.until(l.b, "grep cs:VerifyS /proc/drbd; crm health | grep 'being compared'; crm_attribute -N b -n master-pg-disk -l reboot -G")
}

// failOverToStandby breaks the database on a for good, while the machine and its disk keep working.
func (l *ledger) failOverToStandby() {
	l.Helper()
	l.run(l.b, "dmesg --clear")
	began := time.Now()
	l.run(l.a, "chmod a-x /usr/lib/postgresql/15/bin/postgres; systemctl kill --signal=KILL postgresql@15-main")
	l.until(l.b, "grep ro:Primary /proc/drbd || crm status | grep -i 'promot.*timed out'")
	l.run(l.b, "cat /proc/drbd; crm status; grep 'cs:VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate' /proc/drbd")
	l.keepsPromises(l.b)
	l.Logf("the failover during the comparison took %.0f s", time.Since(began).Seconds())
	l.kept(l.b, "if dmesg | grep -- '-> Inconsistent'; then exit 1; fi")
}

// TestStaleFailoverAndThenDeath needs the disk that was being compared to be complete on its own.
func TestStaleFailoverAndThenDeath(t *testing.T) {
	l := newLedger(t)
	l.resetStandby()
	l.promise(l.a)
	l.failOverToStandby()
	l.promise(l.b)
	l.a.PowerCut()
	l.until(l.b, "stonith_admin --confirm a")
	l.run(l.b, "crm -w resource restart pg") // so that the rows come from the disk
	l.keepsPromises(l.b)
}

// TestStaleDiskIsActive fails over to a disk that lacks some writes, before the comparison has reached them.
func TestStaleDiskIsActive(t *testing.T) {
	const (
		region   = " bs=1M count=8 status=none" // near the end of the disk, where the file system has no data
		checksum = "dd if=/dev/ubdb skip=370 iflag=direct" + region + " | md5sum"
	)
	l := newLedger(t)
	l.run(l.a, "dd if=/dev/urandom of=/dev/ubdb seek=370 oflag=direct"+region)
	onlyOnA := strings.Fields(l.run(l.a, checksum))[0]
	l.resetStandby()
	l.failOverToStandby()
	l.limitComparison("100M")
	l.until(l.b, "sleep 1; crm health | grep 'If the disks differ'")
	l.kept(l.a, "sleep 25; "+checksum+" | grep "+onlyOnA) // after two more monitors

	l.run(l.a, "chmod a+x /usr/lib/postgresql/15/bin/postgres; crm -w resource cleanup")
	l.run(l.a, strings.ReplaceAll(l.mirrorRecipe("If the disks differ", 1)[0], "site", "pg"))
	l.kept(l.a, "dd if=/var/backups/differ/disk.img skip=370"+region+" | md5sum | grep "+onlyOnA+"; rm -r /var/backups/differ")
	l.ready()
	l.moveTo(l.a)
	l.keepsPromises(l.a)
}

// TestStaleComparisonKeepsFailover slows the comparison after an ordinary crash, and fails over in the middle of it.
func TestStaleComparisonKeepsFailover(t *testing.T) {
	l := newLedger(t)
	l.resetStandby()
	l.refused(l.a, "crm resource move pg b", "may be stale")
	l.refused(l.a, "crm node standby a", "may be stale")
	l.run(l.a, "crm configure location wish pg inf: b; sleep 5; crm_resource --wait; mountpoint /var/lib/postgresql")
	l.promise(l.a)
	l.a.PowerCut()
	l.until(l.b, "stonith_admin --confirm a")
	l.keepsPromises(l.b)
}

func TestStalePulledCable(t *testing.T) {
	l := newLedger(t)
	l.b.PullCable()
	l.until(l.a, "grep cs:WFConnection /proc/drbd")
	l.promise(l.a)
	l.until(l.b, "grep cs:WFConnection /proc/drbd; sleep 3")
	l.a.PowerCut()
	l.b.Reconnect()
	said := l.run(l.b, "sleep 5; stonith_admin --confirm a 2>&1")
	l.kept(l.b, "sleep 20; if mountpoint /var/lib/postgresql; then md5sum "+ledgerFile+" | grep "+l.checksum+"; fi")
	if !strings.Contains(said, "apart from its peer since") || !strings.Contains(said, "accept-loss pg") {
		t.Errorf("the confirmation does not say what is missing: %s", said)
	}
	l.refused(l.b, "crm health", "accept-loss pg")
	l.refused(l.b, "crm cluster mirror accept-loss pg", "may be lost", "--yes")

	l.run(l.b, strings.Replace(l.recipe("If neither disk is promoted")[0], "accept-loss site", "accept-loss pg --yes", 1))
	l.until(l.b, "sleep 1; systemctl is-active postgresql@15-main; crm_resource --wait")
	l.must(l.a.Boot(t.Context()))
	l.until(l.b, "sleep 1; crm health | grep 'Repair a split brain'; mountpoint /var/lib/postgresql")
	l.kept(l.a, "mount -t ext4 -o ro,noload,loop /dev/ubdb /mnt; md5sum $(find /mnt -name ledger) | grep "+l.checksum) // the writes can still be rescued
}

// TestStalePausedStandby pauses the standby while its peer goes on, and dies.
func TestStalePausedStandby(t *testing.T) {
	l := newLedger(t)
	l.must(l.b.Freeze())
	l.until(l.a, "grep cs:WFConnection /proc/drbd")
	l.promise(l.a)
	l.a.PowerCut()
	l.must(l.b.Thaw())
	l.until(l.b, "stonith_admin --confirm a")
	l.kept(l.b, "sleep 20; if mountpoint /var/lib/postgresql; then md5sum "+ledgerFile+" | grep "+l.checksum+"; fi")
	l.must(l.a.Boot(t.Context()))
	l.until(l.b, "crm cluster status | grep together")
	l.run(l.b, "systemctl reload systoled") // it would rightly go on warning that its timers have fired late
	l.mirrorInSync()
	l.ready()
	l.moveTo(l.b)
	l.keepsPromises(l.b)
}

// TestStaleStranger puts a machine from outside the cluster in the place of the standby, with all that is not secret.
func TestStaleStranger(t *testing.T) {
	l := newLedger(t)
	l.run(l.a, "yes "+ledgerSecret+" | head -1000 >"+ledgerFile+".text; sync")
	public := l.run(l.b, "grep -v shared-secret /etc/drbd.d/systole-pg.res")
	l.powerOff(l.b)
	l.must(l.client.Boot(t.Context()))
	for _, guess := range []string{"/cram-hmac/d", `s/cram-hmac.*/& shared-secret "guess";/`} {
		l.run(l.client, "cat >/etc/drbd.d/stranger.res <<'END'\n"+public+"\nEND\n"+
			"sed -i 's/on b /on c /; "+guess+"' /etc/drbd.d/stranger.res; modprobe drbd; ip address replace "+l.b.Addr.String()+"/24 dev eth0\n"+
			"drbdadm create-md --force pg; drbdadm up pg; sleep 20; cat /proc/drbd")
		l.until(l.client, "drbdadm down pg") // DRBD refuses between two attempts to connect
		l.kept(l.client, "if grep -c "+ledgerSecret+" /dev/ubdb; then exit 1; fi")
	}
	l.run(l.a, "stat -c %a /etc/drbd.d/systole-pg.res | grep -x 600; dmesg | grep -i 'auth'")
	l.powerOff(l.client)
	l.must(l.b.Boot(t.Context()))
	l.ready() // the stranger must not have left the mirror disconnected
}

// TestStaleMonthlyComparison damages the standby's disk, and measures what a comparison costs.
func TestStaleMonthlyComparison(t *testing.T) {
	l := newLedger(t)
	block := strings.TrimSpace(l.run(l.a, "filefrag -v "+ledgerFile+" | awk '$1 == \"0:\" {print $4+0}'"))
	l.run(l.b, "dd if=/dev/urandom of=/dev/ubdb bs=$(dumpe2fs -h /dev/ubdb 2>/dev/null | awk '/^Block size/ {print $3}') seek="+block+" count=1 oflag=direct conv=notrunc")
	l.run(l.b, `sed -Ei 's/"(due|equal)":"[0-9]+/"\1":"2001/g' /var/lib/drbd/systole-pg.json`)
	l.until(l.b, "dmesg | grep 'Online verify done'")
	l.run(l.b, "crm health") // it bars nothing
	l.until(l.b, "crm health | grep \"last found equal at $(date -u +%Y)\"")
	l.moveTo(l.b)
	l.keepsPromises(l.b)

	const writes = 300
	timeWrites := func() time.Duration {
		began := time.Now()
		l.run(l.b, fmt.Sprintf("dd if=/dev/zero of=%s.load bs=8k count=%d oflag=dsync conv=notrunc status=none", ledgerFile, writes))
		return time.Since(began) / writes
	}
	timeWrites()
	alone := timeWrites()
	l.run(l.a, "dmesg --clear; drbdadm -- --start=0 verify pg")
	beside := timeWrites()
	l.run(l.a, "grep cs:VerifyS /proc/drbd") // or some of the writes had the disk to themselves
	l.until(l.a, "dmesg | grep 'Online verify done'")
	l.run(l.a, "dmesg --clear; drbdadm -- --start=0 verify pg")
	l.until(l.a, "dmesg | grep 'Online verify done'")
	seconds, err := strconv.Atoi(strings.TrimSpace(l.run(l.a, `dmesg | sed -n 's/.*verify done (total \([0-9]*\) sec.*/\1/p'`)))
	l.must(err)
	t.Logf("a synced write takes %v, and %v during a comparison (%.2f times as long); an idle mirror is compared in %.0f s for each GB",
		alone, beside, float64(beside)/float64(alone), float64(seconds)*1e9/(ledgerMiB<<20))
}
