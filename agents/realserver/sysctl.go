package realserver

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const procSys = "/proc/sys"

func sysctl(key string) (string, error) {
	text, err := os.ReadFile(filepath.Join(procSys, key))
	return strings.TrimSpace(string(text)), err
}

func readSysctls(keys []string) (map[string]string, error) {
	current := map[string]string{}
	for _, key := range keys {
		value, err := sysctl(key)
		if err != nil {
			return nil, fmt.Errorf("cannot read kernel setting: %w", err)
		}
		current[key] = value
	}
	return current, nil
}

// writeSysctls changes settings, all of them even if one fails.
func writeSysctls(values map[string]string) error {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if err := os.WriteFile(filepath.Join(procSys, key), []byte(values[key]+"\n"), 0); err != nil {
			errs = append(errs, fmt.Errorf("cannot set %s to %s: %w", key, values[key], err))
		}
	}
	return errors.Join(errs...)
}

func keysOf(needs []sysctlRule) []string {
	var keys []string
	for _, n := range needs {
		keys = append(keys, n.key)
	}
	return keys
}

// unmet describes the settings that have a wrong value, or returns "".
func unmet(needs []sysctlRule) (string, error) {
	current, err := readSysctls(keysOf(needs))
	if err != nil {
		return "", err
	}
	var wrong []string
	for _, n := range needs {
		if !slices.Contains(n.accepted, current[n.key]) {
			wrong = append(wrong, fmt.Sprintf("%s is %s, not %s", strings.ReplaceAll(n.key, "/", "."), current[n.key], n.accepted[0]))
		}
	}
	return strings.Join(wrong, "; "), nil
}

// findAnsweringDevice describes a device whose own arp_ignore overrides conf/all and lets it answer, or returns "".
func findAnsweringDevice() (string, error) {
	devices, err := os.ReadDir(filepath.Join(procSys, "net/ipv4/conf"))
	if err != nil {
		return "", err
	}
	for _, d := range devices {
		if d.Name() == "all" || d.Name() == "default" {
			continue
		}
		value, err := sysctl("net/ipv4/conf/" + d.Name() + "/arp_ignore")
		if err != nil {
			continue // the device is gone
		}
		if value != "0" && !slices.Contains(arpIgnoreValues, value) {
			return fmt.Sprintf("interface %s has arp_ignore=%s, so it answers ARP requests for the virtual IPs on lo, and clients may bypass the director: set net.ipv4.conf.%s.arp_ignore to 0 or 1", d.Name(), value, d.Name()), nil
		}
	}
	return "", nil
}
