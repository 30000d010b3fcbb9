package conf

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Preflight checks the directories and the watchdog device, and returns all errors with their remedies. It creates missing
// directories.
func Preflight(c Config) error {
	return errors.Join(
		directory("cluster-dir", c.ClusterDir, 0o700),
		directory("run-dir", c.RunDir, 0o755),
		device(c.Watchdog),
	)
}

// directory makes or checks a directory, and tries to write into it.
func directory(key, path string, mode os.FileMode) error {
	if err := os.MkdirAll(path, mode); err != nil {
		return fmt.Errorf("%s %s cannot be created: %w; create it manually, or set %s to another directory", key, path, err, key)
	}
	probe, err := os.CreateTemp(path, ".probe-*")
	switch {
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%s %s: no write permission: run systoled as root, or change the directory's owner", key, path)
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%s %s is on a read-only file system: remount it, or set %s to another directory", key, path, key)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return nil // the store has its own reserve
	case err != nil:
		return fmt.Errorf("%s %s: %w", key, path, err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// device checks that the watchdog device exists. It does not open the device, because that would arm it.
func device(path string) error {
	if path == "" {
		return nil
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("watchdog %s does not exist: load its driver (modprobe softdog for the software watchdog), or leave the watchdog setting empty", path)
	case err != nil:
		return fmt.Errorf("cannot check the watchdog device: %w", err)
	case info.Mode()&os.ModeCharDevice == 0:
		return fmt.Errorf("watchdog %s is not a device", path)
	}
	return nil
}
