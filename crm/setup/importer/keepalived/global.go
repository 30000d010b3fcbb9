package keepalived

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file has the keywords of the file's top level and of global_defs, and reads sync groups.

// collect reads the blocks that others refer to by name. It runs first, because a block may be used before its definition.
func (t *translator) collect(statements []*statement) {
	t.addresses = map[string][]*statement{}
	for _, s := range statements {
		switch s.keyword() {
		case "virtual_server_group":
			t.addresses[s.arg(0)] = s.block
		case "local_address_group":
			t.addresses[localGroup(s.arg(0))] = s.block
		case "vrrp_script":
			t.script(s)
		case "vrrp_track_process":
			t.process(s)
		case "track_file", "vrrp_track_file":
			t.trackFile(s)
		}
	}
}

// defaultUser returns the account that runs scripts without a user of their own: script_user, or else [ScriptAccount] if it
// exists. The import may not run on keepalived's machine, so enable_script_security counts as a sign that it exists.
func defaultUser(statements []*statement, hasScriptAccount bool) (user setting) {
	for _, s := range statements {
		for _, line := range s.block {
			switch {
			case s.keyword() != "global_defs":
			case line.keyword() == "script_user":
				user = setting{line.at, strings.Join(line.args(), " ")}
			case line.keyword() == "enable_script_security":
				hasScriptAccount = true
			}
		}
	}
	if user.text == "" && hasScriptAccount {
		return setting{text: ScriptAccount}
	}
	return user
}

// root has the keywords of the top level.
var root keywords

func init() { // the handlers refer to root through translator.each
	collected := func(*translator, *statement) {} // collect has already read these blocks
	root = keywords{
		"global_defs":        func(t *translator, s *statement) { t.within(s, global()) },
		"static_routes":      noteUnsupported("the cluster does not manage static routes: set them in the system's network configuration"),
		"static_rules":       noteUnsupported("the cluster does not manage static routing rules: set them in the system's network configuration"),
		"static_ipaddress":   noteUnsupported("the cluster does not manage static addresses: set them in the system's network configuration"),
		"vrrp_instance":      func(t *translator, s *statement) { t.instance(s) },
		"vrrp_sync_group":    func(t *translator, s *statement) { t.syncGroup(s) },
		"vrrp_script":        collected,
		"vrrp_track_process": collected,
		"track_file":         collected,
		"vrrp_track_file":    collected,
		"track_group":        noteNeedless("a track_group affects only static addresses, which the cluster does not manage"),
		"bfd_instance":       noteUnsupported("BFD is not supported; the detect-within setting in systole.conf determines how quickly a dead node is detected"),
		"garp_group":         noteNeedless("the IPaddr2 agent sends gratuitous ARP separately for each address"),
		"virtual_server":     func(t *translator, s *statement) { t.virtual(s) },
		"virtual_server_group": func(t *translator, s *statement) {
			t.report.Comment(s.at)
			t.inside(s, func(at importer.Place) { t.report.Needless(at, "") })
		},
		"SSL":           noteUnsupported("health checks cannot use client certificates: make the checked page available without a client certificate, or use a check script (MISC_CHECK)"),
		"net_namespace": noteUnsupported("Systole cannot switch to another network namespace: systoled always runs in the host's namespace"),
		"config_id":     noteNeedless("the node name in the NODE=FILE argument determines which conditional (@) lines apply"),
	}
	root["local_address_group"] = root["virtual_server_group"]
	root.alias(noteNeedless("does not apply to Systole"), "instance", "use_pid_dir", "namespace_with_ipsets", "linkbeat_use_polling", "child_wait_time")
	root.alias(noteNeedless("Systole always reads the link state directly from the kernel"), "linkbeat_interfaces")
	root["interface_up_down_delays"] = (*translator).linkDelays
}

// linkDelays reads the block interface_up_down_delays, whose lines are DEVICE DOWN_DELAY [UP_DELAY].
func (t *translator) linkDelays(s *statement) {
	t.markRead(s)
	for _, line := range s.block {
		if slices.ContainsFunc(line.args(), func(delay string) bool { return !isZero(delay) }) {
			t.unsupported(line, "these delays are not imported, so the cluster reacts to a link change immediately. To tolerate short outages, set rise and fall on the link's ocf:systole:track resource, and set link_check=false on the virtual IPs")
		} else {
			t.needless(line, noEffect)
		}
	}
}

// global returns the keywords of global_defs.
func global() keywords {
	k := keywords{
		"lvs_sync_daemon":    func(t *translator, s *statement) { t.syncDaemon(s) },
		"lvs_timeouts":       func(t *translator, s *statement) { t.timeouts(s) },
		"lvs_flush":          noteNeedless("Systole never flushes the IPVS table: it manages only the services in its own configuration, and leaves all others alone"),
		"lvs_flush_on_stop":  noteNeedless("Systole's director always removes its own services when it stops"),
		"router_id":          noteNeedless("Systole identifies each machine by its node name, including in email"),
		"script_user":        understood(func(*translator, *statement) {}),
		"startup_script":     noteUnsupported("Systole does not run startup scripts: configure systemd to run this one before systoled starts"),
		"shutdown_script":    noteUnsupported("Systole does not run shutdown scripts: configure systemd to run this one after systoled stops"),
		"net_namespace":      noteUnsupported("Systole cannot switch to another network namespace: systoled always runs in the host's namespace"),
		"net_namespace_ipvs": noteUnsupported("Systole cannot switch to another network namespace: it always configures IPVS in the host's namespace"),
	}
	k.alias(noteChanged("each address in a group becomes a separate service without a firewall mark, so persistence applies to each address rather than to the whole group"), "nftables_ipvs")
	k.alias(noteUnsupported("Systole does not write events to a FIFO: use notify, notify_up, quorum_up and similar scripts instead"), "lvs_notify_fifo", "lvs_notify_fifo_script", "vrrp_notify_fifo", "vrrp_notify_fifo_script", "notify_fifo", "notify_fifo_script")
	k["enable_script_security"] = noteChanged("Systole does not check who can change a script: make sure that only root can change those that run as root, and their directories")
	k.alias(noteNeedless(garpNote), "vrrp_garp_master_delay", "vrrp_garp_master_repeat", "vrrp_garp_lower_prio_delay", "vrrp_garp_lower_prio_repeat", "vrrp_garp_master_refresh", "vrrp_garp_master_refresh_repeat", "vrrp_garp_interval", "vrrp_gna_interval", "vrrp_garp_extra_if", "vrrp_min_garp")
	k.alias(noteNeedless(noVRRP), "vrrp_version", "vrrp_mcast_group4", "vrrp_mcast_group6", "default_interface", "vrrp_check_unicast_src", "vrrp_skip_check_adv_addr", "vrrp_lower_prio_no_advert", "vrrp_higher_prio_send_advert", "vrrp_iptables", "vrrp_nftables", "vrrp_ipsets", "vrrp_down_timer_adverts", "vrrp_rx_bufs_policy", "vrrp_rx_bufs_multiplier", "vrrp_owner_ignore_adverts", "nftables", "nftables_counters", "nftables_ifindex", "nftables_priority",
		"disable_local_igmp", "log_unknown_vrids", "vmac_prefix", "vmac_addr_prefix", "nftables_ipvs_priority", "nftables_ipvs_start_fwmark")
	k["vrrp_strict"] = strictMode
	k["vrrp_notify_priority_changes"] = priorityChanges
	k["vrrp_startup_delay"] = unlessZero(noteChanged("the delay is not imported: a node may take addresses as soon as it has joined and its tracked links are up. To wait longer, delay the start of systoled in its systemd unit"))
	k["dynamic_interfaces"] = noteNeedless("Systole always allows interfaces to be added and removed; a node cannot become active while a required interface is missing")
	k.alias(noteNeedless("keepalived's process settings do not apply to systoled, which has its own systemd unit"), "vrrp_priority", "checker_priority", "bfd_priority", "vrrp_no_swap", "checker_no_swap", "vrrp_rt_priority", "checker_rt_priority", "vrrp_rlimit_rttime", "checker_rlimit_rttime", "vrrp_rlimit_rtime", "checker_rlimit_rtime", "bfd_rlimit_rtime", "vrrp_cpu_affinity", "checker_cpu_affinity", "max_auto_priority", "min_auto_priority_delay",
		"process_names", "process_name", "vrrp_process_name", "checker_process_name", "bfd_process_name", "bfd_no_swap", "bfd_rlimit_rttime", "bfd_rt_priority", "bfd_cpu_affinity")
	k.alias(noteNeedless("Systole provides Prometheus metrics instead of keepalived's SNMP and D-Bus interfaces"), "enable_snmp_vrrp", "enable_snmp_checker", "enable_snmp_rfc", "enable_snmp_rfcv2", "enable_snmp_rfcv3", "enable_snmp_keepalived", "enable_traps", "snmp_socket", "snmp_server", "enable_dbus", "dbus_service_name", "dbus_no_interface_name")
	k.alias(noteNeedless("crm lvs status shows each server's last failure and the reason for it"), "checker_log_all_failures")
	k.alias(noteNeedless("does not apply to Systole"), "lvs_id", "rs_init_notifies", "use_pid_dir", "instance", "umask", "reload_time_file", "reload_repeat", "reload_check_config", "reload_file", "config_save_dir", "tmp_config_directory", "data_use_instance", "json_version", "max_open_files", "random_seed", "include_check", "fifo_write_vrrp_states_on_reload", "startup_script_timeout", "shutdown_script_timeout", "plugin_dir",
		"lvs_netlink_cmd_rcv_bufs", "lvs_netlink_cmd_rcv_bufs_force", "lvs_netlink_monitor_rcv_bufs", "lvs_netlink_monitor_rcv_bufs_force",
		"vrrp_netlink_cmd_rcv_bufs", "vrrp_netlink_cmd_rcv_bufs_force", "vrrp_netlink_monitor_rcv_bufs", "vrrp_netlink_monitor_rcv_bufs_force",
		"process_monitor_rcv_bufs", "process_monitor_rcv_bufs_force")
	return k.with(mails())
}

// syncDaemon reads lvs_sync_daemon IF [[inst] INSTANCE] [[id] N] [maxlen N] [port N] [ttl N] [group ADDR].
func (t *translator) syncDaemon(s *statement) {
	t.markRead(s)
	d := syncDaemon{Sync: importer.Sync{At: s.at, Interface: s.arg(0)}}
	words := s.args()[min(1, len(s.args())):]
	for len(words) > 0 {
		name, value := words[0], ""
		words = words[1:]
		switch name {
		case "inst", "id", "maxlen", "port", "ttl", "group":
			if len(words) == 0 {
				t.unsupported(s, "%s has no value", name)
				return
			}
			value, words = words[0], words[1:]
		}
		n, err := strconv.Atoi(value)
		switch {
		case name == "inst":
			d.instance = value
		case name == "id" && err == nil && n <= 255:
			d.ID, d.numbered = n, true
		case name == "maxlen" && err == nil:
			d.MaxLen = n
		case name == "port" && value == "8848", name == "ttl" && value == "1": // the kernel's defaults
		case name == "port", name == "ttl":
			t.report.Changed(s.at, "the sync daemon's %s cannot be set; the kernel's defaults are used (port 8848, ttl 1)", name)
		case name == "group":
			if d.Group, err = netip.ParseAddr(value); err != nil {
				t.report.Unsupported(s.at, "%q is not an address: the kernel's default multicast group is used", value)
			}
		case value != "":
			t.report.Unsupported(s.at, "%q is not a known sync daemon option", name+" "+value)
		case isNumber(name) && !d.numbered:
			d.ID, _ = strconv.Atoi(name)
			d.numbered = true
		case d.instance == "":
			d.instance = name
		default:
			t.report.Unsupported(s.at, "%q is not a known sync daemon option", name)
		}
	}
	t.site.sync = append(t.site.sync, d)
}

func isNumber(s string) bool { _, err := strconv.Atoi(s); return err == nil }

// timeouts reads lvs_timeouts: "tcp N", "tcpfin N" and "udp N", in any order.
func (t *translator) timeouts(s *statement) {
	t.markRead(s)
	out := importer.Statement{{At: s.at, Text: "timeouts"}}
	words := s.args()
	for ; len(words) >= 2; words = words[2:] {
		if !isNumber(words[1]) || words[0] != "tcp" && words[0] != "tcpfin" && words[0] != "udp" {
			break
		}
		out = append(out, importer.Word{At: s.at, Text: words[0] + "=" + words[1]})
	}
	if len(words) > 0 {
		t.unsupported(s, "%q is not a timeout: use tcp, tcpfin or udp, followed by a number of seconds", strings.Join(words, " "))
	}
	if len(out) > 1 {
		t.site.timeouts = out
	}
}

// syncGroup reads a vrrp_sync_group, whose instances fail over together.
func (t *translator) syncGroup(s *statement) {
	t.markRead(s)
	g := &syncGroup{at: s.at, name: s.arg(0)}
	members := func(t *translator, s *statement) {
		t.report.Comment(s.at)
		for _, line := range s.block {
			for _, w := range line.words {
				t.markRead(line)
				g.members = append(g.members, setting{line.at, w.text})
			}
		}
	}
	k := keywords{"group": members}
	k.with(tracking(&g.shared))
	k.alias(understood(func(*translator, *statement) { g.weights = true }), "sync_group_tracking_weight", "global_tracking")
	k.alias(understood(func(t *translator, s *statement) { t.call(s, &g.shared) }), "notify", "notify_master", "notify_backup", "notify_fault", "notify_stop")
	k["notify_deleted"] = noteNeedless(noEventNote)
	k["notify_priority_changes"] = priorityChanges
	k["smtp_alert"] = mailSwitch
	for _, line := range s.block { // old versions listed the names without a group block
		if k[line.keyword()] == nil && line.block == nil && len(line.words) == 1 {
			k[line.keyword()] = func(t *translator, s *statement) {
				t.markRead(s)
				g.members = append(g.members, setting{s.at, s.keyword()})
			}
		}
	}
	t.each(s.block, k)
	t.site.syncGroups = append(t.site.syncGroups, g)
}
