package drbd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/resources"
)

// This file warns of a running mirror that would not survive a failover. Each change of a warning is written to the
// CIB, so no warning contains a number that varies, or a transient connection state.

// manual is the page with the repairs.
const manual = "/usr/share/doc/systole/docs/service.md"

// reviewTimeout bounds the check of the settings, which must never make a monitor time out.
const reviewTimeout = 10 * time.Second

// warning returns the most serious warning, or nil. A probe reports only suspended I/O, since its result stays on record.
// stalled is why the disks cannot be compared, or nil.
func (m mirror) warning(ctx context.Context, s State, stalled error) error {
	if s.Promoted() && slices.Contains(s.Suspended, "user") {
		return ocferr.NeedsAdminf(`I/O on %s is suspended until you run "drbdadm resume-io %[1]s"`, m.name)
	}
	if m.op.IsProbe() {
		return nil
	}
	if fault := cmp.Or(m.leftBehindWarning(s), s.fault(m.name), m.trustWarning(stalled)); fault != nil {
		return fault
	}
	limit := min(reviewTimeout, retry.TimeLeft(ctx)/2)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	warning := m.review(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return warning
}

// leftBehindWarning says how to go on with a disk that may lack its peer's last writes, while that peer is out of reach.
func (m mirror) leftBehindWarning(s State) error {
	isBarred := !s.Current() || m.record.Trust == rolledBack
	if !isBarred || !s.intact() || s.Promoted() || s.Alone || s.seesUpToDatePeer() || m.record.ApartSince.IsZero() {
		return nil
	}
	return fmt.Errorf(`the mirror %s, whose local disk is %s, may lack what its peer has written since %s; bring the peer back, `+
		`or, if it is gone for good, run "crm cluster mirror accept-loss %[1]s"`, m.name, s.Disks(), m.record.ApartSince.Format("2006-01-02 15:04:05 MST"))
}

// fault returns why the data is not on all disks, or why this side could not be promoted; nil if all is well.
func (s State) fault(name string) error {
	var own, peers, links []string
	for _, v := range s.Volumes {
		if !v.Client {
			own = append(own, v.Disk)
		}
		for _, c := range v.Copies {
			peers = append(peers, c.Disk)
			links = append(links, c.Replication)
		}
	}
	anyLink := func(states ...string) bool {
		return slices.ContainsFunc(links, func(link string) bool { return slices.Contains(states, link) })
	}
	// Each of these is the first unhealthy state of its kind, or "" if there is none.
	badLocalDisk := firstExcept(own, upToDate)
	badPeerDisk := firstExcept(peers, upToDate)
	badLink := firstExcept(links, "Established", "VerifyS", "VerifyT")
	mirrored := s.each(func(v Volume) bool { return len(v.Copies) > 0 })
	mirror := "the mirror " + name
	if badLocalDisk != "" && anyLink(off) {
		mirror += ", whose local disk is " + badLocalDisk + ","
	}
	switch {
	case slices.ContainsFunc(own, detached):
		return ocferr.NeedsAdminf(`the mirror %s has lost its local disk (Diskless); repair the disk, then run "drbdadm attach %[1]s" on this node`, name)
	case s.Alone, !mirrored:
		return ocferr.NeedsAdminf(`%s is disconnected (StandAlone); run "drbdadm connect %s" on this node. `+
			`If it disconnects again, see "Repair a split brain" in %s`, mirror, name, manual)
	case anyLink(off):
		return fmt.Errorf("%s has no connection to its peer (Connecting); check that DRBD is up there and that no firewall blocks its TCP port", mirror)
	case slices.ContainsFunc(peers, detached):
		return ocferr.NeedsAdminf(`%s has no disk on its peer (Diskless); repair that disk, then run "drbdadm attach %s" there`, mirror, name)
	case anyLink("PausedSyncS", "PausedSyncT"):
		return fmt.Errorf(`%s is behind, and its resync is paused (PausedSync); "drbdadm resume-sync %s" on both nodes resumes it`, mirror, name)
	case anyLink("SyncTarget", "StartingSyncT", "WFBitMapT", "WFSyncUUID"):
		return fmt.Errorf(`%s is syncing, and the local disk is Inconsistent until that ends; "drbdadm status %s" shows the progress`, mirror, name)
	case anyLink("SyncSource", "StartingSyncS", "WFBitMapS"):
		return fmt.Errorf(`%s is syncing, and the peer's disk is Inconsistent until that ends; "drbdadm status %s" shows the progress`, mirror, name)
	case badLink != "":
		return fmt.Errorf("%s is not replicating writes (%s); check the network for congestion", mirror, badLink)
	case badLocalDisk != "":
		return fmt.Errorf("%s is not syncing, although the local disk is %s; see %s", mirror, badLocalDisk, manual)
	case badPeerDisk != "":
		return fmt.Errorf("%s is not syncing, although the peer's disk is %s; see %s", mirror, badPeerDisk, manual)
	case slices.Contains(s.Suspended, "user"):
		return ocferr.NeedsAdminf(`I/O on %s would hang after a promotion; run "drbdadm resume-io %[1]s" on this node`, name)
	}
	if err := s.promotionBlocker(); err != nil {
		return fmt.Errorf("%s cannot be promoted: %v", mirror, err)
	}
	return nil
}

// firstExcept returns the first word that is not one of the good ones, or "".
func firstExcept(words []string, good ...string) string {
	for _, w := range words {
		if !slices.Contains(good, w) {
			return w
		}
	}
	return ""
}

// review warns of settings that would fail the next start or promotion, or that lose acknowledged writes.
func (m mirror) review(ctx context.Context) error {
	file, err := m.startable(ctx)
	if err != nil {
		return ocferr.NeedsAdminf(`the next start or promotion of %s would fail: %v; correct that, then run "drbdadm adjust %[1]s"`, m.name, err)
	}
	live, err := m.settings(ctx, m.name)
	if err != nil {
		return fmt.Errorf("the settings of the mirror %s cannot be checked: %v", m.name, err)
	}
	both := slices.Concat(live, file)
	const unsafe = `the mirror %s can lose acknowledged writes with "%s %s"; set "%[2]s %[4]s" in its resource file, ` +
		`then run "drbdadm adjust %[1]s", on both nodes`
	if protocol := firstExcept(both.values("protocol"), "C"); protocol != "" {
		return ocferr.NeedsAdminf(unsafe, m.name, "protocol", protocol, "C")
	}
	if policy := firstExcept(both.values("on-congestion"), "block"); policy != "" {
		return ocferr.NeedsAdminf(unsafe, m.name, "on-congestion", policy, "block")
	}
	fencing := firstExcept(both.values("fencing"), "resource-and-stonith")
	hasQuorum := firstExcept(live.values("quorum"), "off") != "" // in DRBD 9 it takes the place of fencing
	if fencing != "" && !hasQuorum && m.clusterFences(ctx) {
		return ocferr.NeedsAdminf("the cluster has fencing, but "+unsafe, m.name, "fencing", fencing, "resource-and-stonith")
	}
	if file.values("fence-peer") == nil {
		return nil
	}
	return cmp.Or(m.checkHelper(), m.checkSELinux())
}

// startable checks what a start and a promotion need, and returns the settings of the resource file.
func (m mirror) startable(ctx context.Context) (settings, error) {
	if err := m.checkVersion(); err != nil {
		return nil, err
	}
	dump, err := m.admOutput(ctx, "dump", m.name)
	if ocferr.Is(err, resources.ErrInstalled) { // drbdsetup has just answered, so their package is being replaced
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	disks, err := m.admOutput(ctx, "sh-ll-dev", m.name)
	if err != nil {
		return nil, err
	}
	for disk := range strings.FieldsSeq(disks) {
		if _, err := os.Stat(disk); err != nil && filepath.IsAbs(disk) {
			return nil, fmt.Errorf("its resource file names the disk %s, which does not exist", disk)
		}
	}
	file := parseSettings(dump)
	for _, command := range file.values("fence-peer") {
		program, _, _ := strings.Cut(command, " ")
		if _, err := exec.LookPath(program); err != nil && filepath.IsAbs(program) {
			return nil, fmt.Errorf("its fence-peer handler %s is not an executable file", program)
		}
	}
	return file, nil
}

// clusterFences reports whether the cluster is known to have fencing.
func (m mirror) clusterFences(ctx context.Context) bool {
	if m.cfg.Fencing == nil {
		return false
	}
	fences, err := m.cfg.Fencing(ctx, m.op)
	return err == nil && fences
}
