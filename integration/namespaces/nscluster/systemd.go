package nscluster

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// This file boots a system with systemd in a node, with systemd-nspawn. It needs root.

//go:embed boot.sh
var bootScript string

// BootSystemd returns the command with which a node boots the system in root, in a control group below [MountCgroups].
func BootSystemd(name, root, cgroup string) []string {
	return []string{"sh", "-c", bootScript, "boot.sh", name, root, cgroup}
}

// MountCgroups makes a control group of version 2 for the machines, whichever version this computer uses.
func MountCgroups(at string) (dir string, err error) {
	if out, err := exec.Command("unshare", "--cgroup", "mount", "--mkdir", "-t", "cgroup2", "cgroup2", at).CombinedOutput(); err != nil {
		return "", fmt.Errorf("mount the control groups: %w: %s", err, out)
	}
	return os.MkdirTemp(at, "systole-test-")
}

// RemoveCgroups removes a control group and those below it. They must have no processes.
func RemoveCgroups(top string) error {
	var dirs []string
	err := filepath.WalkDir(top, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			dirs = append(dirs, name)
		}
		return err
	})
	for _, dir := range slices.Backward(dirs) {
		err = errors.Join(err, os.Remove(dir))
	}
	return err
}
