//go:build kernel

package gfs2

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"systole/integration/lab/labcluster"
)

// This file tests the kernel, on one machine with neither Systole nor a lock manager:
// make lab RUN=gfs2 TESTFLAGS='-tags kernel -run TestKernelLeaksInodes'

const (
	loneDiskMiB = 128
	loneMount   = "modprobe gfs2 && mkdir -p " + mountPoint + " && mount -t gfs2 -o noatime /dev/ubdb " + mountPoint
	// creators make empty files, so that a writer's fsync can commit the journal in the middle of a creation.
	creators = "cd " + mountPoint + `; mkdir $(seq 8); names=$(seq 2000)
		for d in $(seq 8); do for f in $names; do : > $d/$f; done & done; wait`
)

// TestKernelLeaksInodes shows the reason for site.doom. It cuts the power until a block has leaked.
func TestKernelLeaksInodes(t *testing.T) {
	const cuts = 60
	s := site{t, &labcluster.Cluster{Lab: newLab(t)}}
	n := s.Lab.Node("a")
	s.Nodes = append(s.Nodes, n)
	disk, err := s.Lab.SharedDisk("gfs2", loneDiskMiB)
	s.must(err)
	s.Lab.KeepOnFailure(disk)
	n.Disks = []string{disk}
	s.must(n.Boot(t.Context()))
	s.installPrograms()
	for cut := 1; cut <= cuts; cut++ {
		cutDuringCreation(s)
		err := checkDisk(disk, true)
		if err != nil && strings.Contains(err.Error(), "bitmap says 3 (inode) but FSCK saw 0 (free)") {
			t.Logf("power cut %d has leaked a block: %v", cut, err)
			return
		}
		s.must(err)
	}
	t.Errorf("%d power cuts have leaked no block: try TestThreeNodes without site.doom", cuts)
}

// cutDuringCreation cuts the power on a new, busy file system. Then it replays the journal, reads all records back and unmounts.
func cutDuringCreation(s site) {
	const writers = 6
	n := s.Nodes[0]
	before := len(s.printed("stored", n))
	// No inode of an earlier round may be left in a leaked block.
	s.must(os.Truncate(n.Disks[0], 0))
	s.must(os.Truncate(n.Disks[0], loneDiskMiB<<20))
	s.run(n, "mkfs.gfs2 -q -O -K -p lock_nolock -J 8 -r 32 /dev/ubdb && "+loneMount+" && touch "+doomedMark)
	for i := range writers {
		// In a common directory the writers would meet another fault: the kernel logs and revokes its inode in one commit.
		s.run(n, fmt.Sprintf("mkdir -p %s/files/%d && sync", mountPoint, i))
		s.spawn(n, "write.log", "write", fmt.Sprintf("%d/%s", i, n.Name))
	}
	_, err := n.Spawn(s.Context(), "", "sh", "-c", creators)
	s.must(err)
	s.run(n, "until [ -e "+mountPoint+"/8/1 ]; do :; done; : > "+hurryMark)
	time.Sleep(2 * pause)
	n.PowerCut()
	s.must(n.Boot(s.Context()))
	s.run(n, loneMount)
	_, err = n.Feed(s.Context(), strings.Join(s.printed("stored", n)[before:], "\n"), insideName, "read")
	s.must(err)
	s.run(n, "umount "+mountPoint)
}
