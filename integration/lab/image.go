package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// images is a directory in memory that lasts for all tests of a suite.
const images = "/run/lab-images"

// Image names a copy of the disks of all nodes. It lasts until the suite ends, so it never has older programs than the test.
type Image string

func (i Image) dir() string { return filepath.Join(images, string(i)) }

// Exists says whether an earlier test has saved the image.
func (i Image) Exists() bool {
	_, err := os.Stat(i.dir())
	return err == nil
}

// Save copies the disks of all nodes, which must be off.
func (l *Lab) Save(i Image) error {
	unfinished := i.dir() + ".new"
	if err := os.MkdirAll(unfinished, 0o700); err != nil {
		return err
	}
	if err := l.copyDisks(l.scratch, unfinished); err != nil {
		return err
	}
	return os.Rename(unfinished, i.dir())
}

// Restore overwrites the disks of all nodes, which must be off, and defined as they were for [Lab.Save].
func (l *Lab) Restore(i Image) error { return l.copyDisks(i.dir(), l.scratch) }

func (l *Lab) copyDisks(from, to string) error {
	for _, n := range l.nodes {
		if n.Running() {
			return fmt.Errorf("copy the disks of %s: it is still on", n.Name)
		}
		for _, disk := range append([]string{n.disk}, n.Disks...) {
			if output, err := exec.Command("cp", "--sparse=always", filepath.Join(from, filepath.Base(disk)), to).CombinedOutput(); err != nil {
				return fmt.Errorf("copy the disks of %s: %w: %s", n.Name, err, output)
			}
		}
	}
	return nil
}

// Snapshot copies the disks of a running node at one moment, as a hypervisor does. Without withSystem, it leaves out the node's
// own disk. The function that it returns puts the copies back, while the node is off.
func (n *Node) Snapshot(withSystem bool) (restore func() error, _ error) {
	disks := slices.Clone(n.Disks)
	if withSystem {
		disks = append(disks, n.disk)
	}
	copyAll := func(from, to string) error {
		for _, disk := range disks {
			if output, err := exec.Command("cp", "--sparse=always", disk+from, disk+to).CombinedOutput(); err != nil {
				return fmt.Errorf("copy the disks of %s: %w: %s", n.Name, err, output)
			}
		}
		return nil
	}
	if err := n.Freeze(); err != nil {
		return nil, err
	}
	const suffix = ".snapshot"
	return func() error { return copyAll(suffix, "") }, errors.Join(copyAll("", suffix), n.Thaw())
}
