package verify

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/config/redact"
	"systole/resources"
)

// This file warns of features of Pacemaker and Corosync that Systole does not support. docs/safety.md has the same list.

const (
	noRemote = "Pacemaker Remote is not supported: install Systole on that machine and make it a node (crm cluster join)"
	noLocks  = "in a way that needs Corosync, so it is not supported. Use GFS2 on a plain device, or mount a local file system on one node at a time and export it with NFS"
)

// lockServices are the agents and units that cannot do without Corosync's lock manager.
var lockServices = []string{"o2cb", "clvm", "clvmd", "lvmlockd", "cmirrord"}

// notifyOptions matches the options with which Pacemaker's crm_mon sends mail or SNMP traps, or reports fencing.
var notifyOptions = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:^|\s)(-[STW]|--snmp-traps|--mail-to|--watch-fencing)`)
})

func (c *checker) unsupported(object, format string, args ...any) {
	c.addFinding(Finding{Severity: cib.Warning, Object: object, Foreign: true}, format, args...)
}

// Foreign runs only the checks for unsupported features, and adds [MigrationFindings].
func Foreign(root *cib.Element) []Finding {
	c := newChecker(root)
	c.foreign()
	return append(c.found, MigrationFindings(root)...)
}

func (c *checker) foreign() {
	for _, r := range c.view.Resources() {
		switch r.Kind {
		case model.Primitive:
			c.foreignPrimitive(r)
		case model.Bundle:
			c.unsupported(r.ID, "bundles are not supported: run the container as a primitive (ocf:heartbeat:podman or docker), in a group with its address")
		}
	}
	for n := range c.conf.Child("nodes").Each("node") {
		if name := n.Get("uname"); n.Get("type") == "remote" && c.rsc[name] == nil {
			c.unsupported(name, "this is a remote node, but %s", noRemote)
		}
	}
	for _, port := range []string{"remote-tls-port", "remote-clear-port"} {
		if c.root.Get(port) != "" {
			c.unsupported("", "%s: remote access to the CIB is not supported; run the tools on a cluster node, over ssh", port)
		}
	}
}

func (c *checker) foreignPrimitive(r effective.Resource) {
	agent, name := r.Agent(), strings.TrimSuffix(r.Type, ".service")
	if guest := effective.Guest(r.Resource)["remote-node"]; guest != "" {
		c.unsupported(r.ID, "remote-node makes %s a guest node, but %s", guest, noRemote)
	}
	switch {
	case r.Class == "ocf" && r.Provider == "pacemaker" && name == "remote":
		c.unsupported(r.ID, "this resource connects to a remote node, but %s", noRemote)
	case name == resources.FenceSBD:
		c.sharedDisks(r)
	case name == "external/sbd" || name == "sbd":
		c.unsupported(r.ID, "%s is not supported: replace it with stonith:fence_sbd, and name the disks in its parameter devices", agent)
	case name == "fence_watchdog":
		c.unsupported(r.ID, "sbd without a disk is not supported: %s", watchdogAdvice)
	case r.Class == "stonith" && !strings.HasPrefix(name, "fence_"):
		c.unsupported(r.ID, "the fence plugin %s does not run here: translate it with crm import cib, or choose a fence_ agent (crm ra list stonith)", r.Type)
	case name == "dlm" || name == "dlm_controld":
		c.unsupported(r.ID, "%s needs Corosync: for GFS2, replace it with ocf:systole:controld", agent)
	case slices.Contains(lockServices, name):
		c.unsupported(r.ID, "%s uses cluster-wide locking (DLM) %s", agent, noLocks)
	case r.Provider == "booth" || name == "booth" || strings.HasPrefix(name, "booth-") || strings.HasPrefix(name, "booth@"):
		c.unsupported(r.ID, "%s is part of booth, which is not supported: delete the resource, and grant tickets yourself with crm site ticket", agent)
	case r.Class == "upstart" || r.Class == "nagios":
		c.unsupported(r.ID, "the class %s is not supported: choose a systemd unit or an OCF agent (crm ra classes)", r.Class)
	case r.Class != "ocf" && (strings.HasPrefix(name, "corosync") || strings.HasPrefix(name, "pacemaker")) && name != "corosync-qnetd":
		c.unsupported(r.ID, "%s is part of Corosync or Pacemaker, neither of which runs alongside Systole: delete the resource", agent)
	}
	params := c.view.PossibleParams(r)
	for _, need := range []struct{ param, value string }{{"fstype", "ocfs2"}, {"vg_access_mode", "lvmlockd"}, {"vg_access_mode", "clvmd"}} {
		if slices.ContainsFunc(params[need.param], func(value string) bool { return strings.EqualFold(value, need.value) }) {
			c.unsupported(r.ID, "%s=%s uses cluster-wide locking (DLM) %s", need.param, need.value, noLocks)
		}
	}
	c.needsOfGFS2(r, params["fstype"])
	switch name {
	case "fence_scsi", "fence_mpath":
		if c.view.Meta(r)["provides"] != "unfencing" {
			c.unsupported(r.ID, "%s needs meta provides=unfencing: without it, nodes are not unfenced, so no node registers its reservation key with the disk", name)
		}
	case "ClusterMon":
		if option := notifyOptions().FindStringSubmatch(strings.Join(params["extra_options"], " ")); option != nil {
			c.unsupported(r.ID, "extra_options contains %s, but crm_mon does not send mail, send SNMP traps or report fencing: configure an alert (crm configure alert)", option[1])
		}
	}
}

// MigrationFindings returns the manual steps that a configuration from Pacemaker needs. [Check] omits them, because the
// same settings are correct in a configuration that was written for Systole.
func MigrationFindings(root *cib.Element) (found []Finding) {
	conf := root.Child("configuration")
	if conf == nil {
		return nil
	}
	for e := range cib.All(conf) {
		if e.Name() == "nvpair" && e.Get("value") == redact.Reference {
			found = append(found, Finding{Severity: cib.Warning, Object: e.ID(), Foreign: true,
				Msg: "the secret value of " + e.Get("name") + " is not part of this file: store it with crm resource secret set, if you have not already done so"})
		}
	}
	var sign string
	switch o := options.Read(conf, time.Now()); {
	case hasSharedDisks(conf):
		return found
	case o.ReliesOnWatchdog():
		sign = "stonith-watchdog-timeout"
	case o.Truth("have-watchdog"):
		sign = "have-watchdog=true"
	default:
		return found
	}
	return append(found, Finding{Severity: cib.Warning, Object: "property", Foreign: true,
		Msg: sign + " relies on a watchdog, but sbd without a disk is not supported: if you have not already done so, " + watchdogAdvice})
}
