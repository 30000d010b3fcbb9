package gfs2

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// This file judges an unmounted disk. It excuses one thing: the kernel leaves wrong totals in the statfs file after a node's death.

var (
	progressLine = regexp.MustCompile(`(?m)^(Initializing fsck|Validating resource group index\.|Level 1 resource group check: .*|\(level 1 passed\)|` +
		`Reconciling bitmaps\.|Starting \w+|\w+ completed in \S+|fsck\.gfs2 complete)$`)
	onlyTotals = regexp.MustCompile(`^\s*The statfs file is wrong:` +
		`(\s+\w+ statfs values:(\s+(blocks|free|dinodes): +\S+ \(\w+\)){3}){2}\s+The statfs file was not fixed\.\s*$`)
)

// checkDisk repairs the totals where they are excused. A disk with any other damage stays as it is.
func checkDisk(image string, nodeDied bool) error {
	output, err := exec.Command("fsck.gfs2", "-n", image).CombinedOutput()
	if err == nil {
		return nil
	}
	if !nodeDied || !onlyTotals.Match(progressLine.ReplaceAll(output, nil)) {
		return fmt.Errorf("fsck.gfs2: %w\n%s", err, output)
	}
	_ = exec.Command("fsck.gfs2", "-y", image).Run() // the second check judges the repair
	return checkDisk(image, false)
}

func TestOnlyWrongTotalsAreExcused(t *testing.T) {
	newLab(t)
	// Offsets by linux/gfs2_ondisk.h: the last byte of an inode's block count, and that of the number of inodes in the statfs file.
	const blockCount, inodeTotal = 71, 255
	for _, c := range []struct {
		damaged         []int
		nodeDied, sound bool
	}{
		{nil, false, true}, {[]int{inodeTotal}, true, true}, {[]int{inodeTotal}, false, false},
		{[]int{blockCount}, true, false}, {[]int{blockCount, inodeTotal}, true, false},
	} {
		image := filepath.Join(t.TempDir(), "disk")
		made := exec.Command("sh", "-ec", `truncate -s 64M "$0"; mkfs.gfs2 -q -O -K -p lock_nolock -b 4096 -J 8 -r 32 "$0"`, image).Run()
		disk, err := os.ReadFile(image)
		if err := errors.Join(made, err); err != nil {
			t.Fatal(err)
		}
		name := bytes.Index(disk, []byte("statfs\x00")) // its directory entry has the inode's block 32 bytes before
		inode := disk[4096*binary.BigEndian.Uint64(disk[name-32:]):]
		for _, offset := range c.damaged {
			inode[offset]++
		}
		if err := os.WriteFile(image, disk, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkDisk(image, c.nodeDied); (err == nil) != c.sound {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
