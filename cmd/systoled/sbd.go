package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"systole/agents/fence/sbd"
	"systole/crm/api/problem"
	"systole/crm/node/watchdog"
)

// This file keeps sbd, the daemon for fencing through shared disks, running on this node if a fence_sbd resource needs it.

const (
	// sbdCheckInterval is the pause between two checks of the disks, and sbdRetryInterval the pause after a failed check.
	sbdCheckInterval = time.Minute
	sbdRetryInterval = 10 * time.Second
	// sbdTimeout is enough to start the unit and to wait for a long msgwait.
	sbdTimeout = 10 * time.Minute
)

// superviseSBD starts and checks sbd until ctx is done. Like the resources, sbd keeps running afterwards.
func (d *daemon) superviseSBD(ctx context.Context) {
	if d.conf.Witness || d.id.Witness {
		return
	}
	reconciler := sbd.Keeper{Machine: sbd.Machine{Run: sbd.Installed}, Self: sbd.Target{Node: d.id.Node, Boot: d.node.Boot()}, Provide: d.provideWatchdog}
	for ctx.Err() == nil {
		devices := d.node.SBDDisks()
		bounded, cancel := context.WithTimeout(ctx, sbdTimeout)
		err := reconciler.Tend(bounded, devices)
		cancel()
		if err == nil || ctx.Err() != nil {
			d.sbdFault.Store(nil)
			d.awaitOtherDisks(ctx, devices, sbdCheckInterval)
		} else {
			d.sbdFault.Store(&err)
			d.awaitOtherDisks(ctx, devices, sbdRetryInterval)
		}
	}
}

// awaitOtherDisks returns when the configured sbd disks differ from devices, or after atMost.
func (d *daemon) awaitOtherDisks(ctx context.Context, devices []string, atMost time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, atMost)
	defer cancel()
	s := d.node.Store().Snapshot()
	for slices.Equal(d.node.SBDDisks(), devices) {
		seen := s.CIB.Configuration()
		for s.CIB.Configuration() == seen { // skip changes that affect only the status
			select {
			case <-ctx.Done():
				return
			case <-s.Next:
				s = d.node.Store().Snapshot()
			}
		}
	}
}

// provideWatchdog makes sure that sbd's watchdog device exists. Most virtual machines have none, and get softdog.
func (d *daemon) provideWatchdog(ctx context.Context, device string) error {
	if watchdog.Same(d.conf.Watchdog, device) {
		return fmt.Errorf("sbd needs %s, which systoled holds; remove watchdog from systole.conf, and run systemctl reload systoled", device)
	}
	d.loadWatchdogDriver(device)
	if _, err := os.Stat(device); err == nil {
		return nil
	}
	if err := loadIfWatchdog(ctx, "softdog"); err != nil {
		return fmt.Errorf("%s does not exist, and softdog cannot be loaded: %w", device, err)
	}
	if _, err := os.Stat(device); err != nil {
		return fmt.Errorf("%s does not exist; load its driver, or correct SBD_WATCHDOG_DEV in /etc/default/sbd", device)
	}
	d.log.Warn("sbd uses softdog, which cannot reset a hung kernel, because the machine has no other watchdog", "device", device)
	return nil
}

func (d *daemon) sbdProblems() []problem.Problem {
	fault := d.sbdFault.Load()
	if fault == nil {
		return nil
	}
	node := d.id.Node
	return []problem.Problem{{Kind: problem.Machine, Subject: "sbd", SeenBy: node, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "sbd on node " + node + " is not running as configured", Cause: "Its check fails: " + (*fault).Error() + ".", Nodes: []string{node}}}
}
