package nscluster

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"systole/integration/namespaces/netlab"
)

// This file gives each node a system of its own, for tests that run the distribution's servers at their usual paths. It needs root.

// systemDirs are the directories of which each node has a copy.
var systemDirs = []string{"/etc", "/usr", "/var"}

// CopySystem makes the copies in a node's directory. They are overlays that are mounted in the lab, so they outlast a power cut.
func CopySystem(nodeDir string) error {
	for _, dir := range systemDirs {
		at := filepath.Join(nodeDir, dir)
		for _, d := range []string{at, at + ".upper", at + ".work"} {
			if err := os.MkdirAll(d, 0o755); err != nil {
				return err
			}
		}
		if err := syscall.Mount("own", at, "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s.upper,workdir=%[2]s.work", dir, at)); err != nil {
			return fmt.Errorf("mount %s: %w", at, err)
		}
	}
	return nil
}

// MountSystem is the script with which a node mounts its copies when it boots.
func MountSystem(n *netlab.Node) string {
	script := "mount -t tmpfs tmp /tmp; mount -t tmpfs shm /dev/shm; mkdir -m 1777 /run/lock\n"
	for _, dir := range systemDirs {
		script += fmt.Sprintf("mount --bind %s%s %[2]s\n", n.Dir, dir)
	}
	return script
}
