package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/support/process"
)

// This file loads a watchdog driver that the boot has skipped. Ubuntu blacklists these drivers. systemd-modules-load obeys
// the blacklist, but modprobe does not, so a watchdog that worked when it was set up would be gone after the next boot.

// driverTimeout bounds the search for the drivers and their loading.
const driverTimeout = time.Minute

// loadWatchdogDriver loads the watchdog drivers in /etc/modules-load.d if device is missing. It never adds softdog by itself.
func (d *daemon) loadWatchdogDriver(device string) {
	if _, err := os.Stat(device); device == "" || err == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), driverTimeout)
	defer cancel()
	lists, _ := filepath.Glob("/etc/modules-load.d/*.conf") // the pattern is valid
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the boot has reported a file that cannot be read
		for _, module := range listedModules(string(text)) {
			if err := loadIfWatchdog(ctx, module); err != nil {
				d.log.Warn("cannot load the watchdog's driver", "err", err)
			}
		}
	}
}

// listedModules reads a file of modules-load.d(5).
func listedModules(text string) (modules []string) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) > 0 && !strings.ContainsAny(words[0], "#;") {
			modules = append(modules, words[0])
		}
	}
	return modules
}

// loadIfWatchdog loads a module if its path shows that it is a watchdog driver, as in drivers/watchdog/softdog.ko or
// ipmi/ipmi_watchdog.ko.
func loadIfWatchdog(ctx context.Context, module string) error {
	found, err := process.Run(ctx, process.Command{Path: "/sbin/modinfo", Args: []string{"--filename", "--", module}})
	if err != nil || !strings.Contains(string(found.Stdout), "watchdog") {
		return err
	}
	loaded, err := process.Run(ctx, process.Command{Path: "/sbin/modprobe", Args: []string{"--", module}})
	if err == nil && loaded.Code != 0 {
		return fmt.Errorf("%s: %s", module, loaded.Complaint())
	}
	return err
}
