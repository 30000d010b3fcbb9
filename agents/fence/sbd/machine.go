package sbd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// This file starts the systemd unit that runs sbd, and reads back its settings.

// Machine is where sbd runs.
type Machine struct {
	Run Tool
	// Root precedes the paths of its files; "" except in tests.
	Root string
}

// The unit and its files; see conf/systemd/systole-sbd.service.
const (
	unit        = "systole-sbd.service"
	requestFile = "/run/systole-sbd/request"
	runningFile = "/run/systole-sbd/running"
	pidFile     = "/run/systole-sbd/pid"
)

// firstWatchdog is sbd's default device, and also the prefix of every watchdog device's path.
const firstWatchdog = "/dev/watchdog"

// watch is what sbd is started with.
type watch struct {
	node     string
	paths    []string
	watchdog string
	timeout  time.Duration
}

func (m Machine) start(ctx context.Context, w watch) error {
	request := fmt.Sprintf("NODE=%q\nSBD_DEVICE=%q\nSBD_WATCHDOG_DEV=%q\nSBD_WATCHDOG_TIMEOUT=%d\n", w.node, strings.Join(w.paths, ";"), w.watchdog, w.timeout/time.Second)
	if err := os.MkdirAll(filepath.Dir(m.Root+requestFile), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(m.Root+requestFile, []byte(request), 0o644); err != nil {
		return err
	}
	if _, err := m.Run(ctx, "/bin/systemctl", "start", unit); err != nil {
		return fmt.Errorf("sbd did not start (%w); see journalctl -u %s", err, unit)
	}
	return nil
}

// running returns the request with which the unit has started.
func (m Machine) running() (_ watch, started bool) {
	v := parseVariables(m.text(runningFile))
	return watch{v["NODE"], strings.Split(v["SBD_DEVICE"], ";"), v["SBD_WATCHDOG_DEV"], seconds(v["SBD_WATCHDOG_TIMEOUT"])}, len(v) > 0
}

// holdsWatchdog reports whether the unit's main process has a watchdog open.
func (m Machine) holdsWatchdog() bool {
	files, _ := filepath.Glob(m.Root + "/proc/" + strings.TrimSpace(m.text(pidFile)) + "/fd/*")
	for _, file := range files {
		if target, _ := os.Readlink(file); strings.HasPrefix(target, firstWatchdog) {
			return true
		}
	}
	return false
}

// watchdog returns the device that sbd's own configuration file names.
func (m Machine) watchdog() (string, error) {
	for _, file := range []string{"/etc/default/sbd", "/etc/sysconfig/sbd"} {
		device := cmp.Or(parseVariables(m.text(file))["SBD_WATCHDOG_DEV"], firstWatchdog)
		if !strings.HasPrefix(device, firstWatchdog) {
			return "", fmt.Errorf("%s has SBD_WATCHDOG_DEV=%s; name a watchdog, such as %s", file, device, firstWatchdog)
		}
		if device != firstWatchdog {
			return device, nil
		}
	}
	return firstWatchdog, nil
}

// text returns the content of a file; "" if it cannot be read.
func (m Machine) text(file string) string {
	content, _ := os.ReadFile(m.Root + file)
	return string(content)
}

// parseVariables reads lines of the form NAME=value.
func parseVariables(text string) map[string]string {
	variables := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			variables[name] = strings.Trim(value, `"'`)
		}
	}
	return variables
}
