package watchdog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Try tests whether [Open] would succeed, and leaves the device disarmed. It does not open a watchdog that might refuse to
// be disarmed (nowayout): it is enough then that the kernel knows it and nobody has it open.
func Try(path string, timeout time.Duration) error {
	if sysfsDir(path) != "" {
		if pid := holder(path); pid != "" {
			return fmt.Errorf("watchdog %s: %w: process %s has it open (systemd opens it if RuntimeWatchdogSec is set)", path, unix.EBUSY, pid)
		}
		if MayStayArmed(path) {
			return nil
		}
	}
	d, err := Open(path, timeout)
	if err != nil {
		return err
	}
	return d.Disarm()
}

// MayStayArmed reports whether the driver might ignore [Device.Disarm] (nowayout), and reset the machine.
func MayStayArmed(path string) bool {
	dir := sysfsDir(path)
	if dir == "" {
		return false
	}
	nowayout, _ := os.ReadFile(filepath.Join(dir, "nowayout")) // some kernels lack the file
	return string(nowayout) != "0\n"
}

// Same reports whether two paths name one watchdog, as /dev/watchdog and /dev/watchdog0 do.
func Same(a, b string) bool { return a == b || sysfsDir(a) != "" && sysfsDir(a) == sysfsDir(b) }

// sysfsDir returns the directory of a watchdog in sysfs, "" if the kernel knows no watchdog with that device number.
func sysfsDir(path string) string {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return ""
	}
	number := fmt.Sprintf("%d:%d", unix.Major(uint64(st.Rdev)), unix.Minor(uint64(st.Rdev)))
	dir, err := filepath.EvalSymlinks("/sys/dev/char/" + number)
	if err != nil {
		return ""
	}
	if number == "10:130" { // /dev/watchdog: the first watchdog, or one with a driver of the old kind
		if first, err := filepath.EvalSymlinks("/sys/class/watchdog/watchdog0"); err == nil {
			return first
		}
	} else if filepath.Base(filepath.Dir(dir)) != "watchdog" {
		return ""
	}
	return dir
}

// holder returns the id of a process that has the watchdog open, "" for none.
func holder(path string) string {
	files, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, file := range files {
		if target, _ := os.Readlink(file); strings.HasPrefix(target, "/dev/watchdog") && Same(target, path) {
			return strings.Split(file, "/")[2]
		}
	}
	return ""
}
