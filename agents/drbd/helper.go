package drbd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"systole/agents/internal/ocferr"
)

// This file finds out whether the kernel can run DRBD's handlers. It starts them through a helper, usually drbdadm.

const (
	helperParameter = "/sys/module/drbd/parameters/usermode_helper"
	selinuxEnforces = "/sys/fs/selinux/enforce"
	// handlerRan exists once a handler has reached the cluster under SELinux. Its directory is DRBD's, so that a
	// confined handler may write there.
	handlerRan = "/var/lib/drbd/systole-handler-ran"
)

// RecordHandler creates the file handlerRan, which ends the warning of checkSELinux. A handler calls it after it has reached
// the cluster.
func (t Tools) RecordHandler() {
	if t.handlersUnproven() {
		_ = os.WriteFile(t.root+handlerRan, nil, 0o644) // the warning stays, and names the file
	}
}

// handlersUnproven reports whether SELinux is enforcing and no handler is known to have run yet.
func (t Tools) handlersUnproven() bool {
	enforces, _ := os.ReadFile(t.root + selinuxEnforces)
	_, err := os.Stat(t.root + handlerRan)
	return strings.HasPrefix(string(enforces), "1") && err != nil
}

// checkHelper returns an error if the kernel's helper cannot start any handler.
func (t Tools) checkHelper() error {
	text, err := os.ReadFile(t.root + helperParameter)
	if err != nil {
		return nil // DRBD is not loaded
	}
	helper := strings.TrimSuffix(string(text), "\n")
	_, err = exec.LookPath(helper)
	if err == nil && filepath.IsAbs(helper) && filepath.Base(helper) != "true" {
		return nil
	}
	return ocferr.NeedsAdminf(`the kernel cannot run DRBD's fence-peer handler, because its helper %q is not drbdadm; `+
		`run "printf %s >%s", and correct usermode_helper in /etc/modprobe.d`,
		helper, t.Adm, helperParameter)
}

// checkSELinux warns until a handler has run. The warning is only advisory, so it does not prevent a failover drill.
func (m mirror) checkSELinux() error {
	if !m.handlersUnproven() {
		return nil
	}
	reconnect := fmt.Sprintf("drbdadm disconnect %s && drbdadm connect %[1]s", m.name)
	return ocferr.Advisef(`SELinux is enforcing, and may keep the kernel from running DRBD's fence-peer handler; to try `+
		`a handler, run %q while this node is the standby. If you have tested a failover, run "touch %s"`,
		reconnect, handlerRan)
}
