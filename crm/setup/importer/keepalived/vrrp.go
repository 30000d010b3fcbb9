package keepalived

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file reads vrrp_instance blocks and their virtual addresses.

// instance is a vrrp_instance in one file, or the tracks and scripts that a sync group has for all its instances.
type instance struct {
	at        importer.Place
	name      string
	site      *site  // the file that it is in
	node      string // the node that the file is from; "" if unknown
	routerID  int
	priority  setting
	score     int // the priority as a number
	device    setting
	addresses []address
	ips       map[netip.Addr]bool // the set of the IPs in addresses
	routes    []route
	state     setting
	noPreempt setting // nopreempt; zero if it is off
	delay     setting // preempt_delay
	untracked setting // dont_track_primary
	tracks    []track
	calls     []call  // the notify scripts
	vmac      setting // use_vmac or use_ipvlan, with its first word
	syncOn    setting // lvs_sync_daemon_interface
}

// address is a line of virtual_ipaddress.
type address struct {
	at        importer.Place
	ip        netip.Addr
	bits      int
	device    string
	label     string
	broadcast string
	preferred string // preferred_lft; "": the agent's default
	untracked bool   // no_track
}

// The bounds and the default of VRRP priorities (RFC 5798).
const (
	minPriority     = 1
	maxPriority     = 255
	defaultPriority = 100
)

func (t *translator) instance(s *statement) {
	t.markRead(s)
	i := &instance{at: s.at, name: s.arg(0), site: t.site, node: t.site.node, score: defaultPriority, ips: map[netip.Addr]bool{}}
	if i.name == "" {
		t.unsupported(s, "the instance has no name")
		return
	}
	t.each(s.block, instanceKeywords(i))
	if i.noPreempt != (setting{}) && strings.EqualFold(i.state.text, "MASTER") {
		t.report.Changed(i.noPreempt.at, "keepalived ignores nopreempt with state MASTER, and so does the import: the node takes its addresses back when it returns. To prevent this failback, run: crm resource meta %s set resource-stickiness %d", importer.SanitizeID(i.name), stickyScore)
		i.noPreempt = setting{}
	}
	if i.delay != (setting{}) && strings.EqualFold(i.state.text, "MASTER") {
		t.report.Needless(i.delay.at, "keepalived ignores preempt_delay when the state is MASTER, and so does the import")
		i.delay = setting{}
	}
	t.site.instances = append(t.site.instances, i)
}

// These are the report's notes for VRRP settings that have no equivalent.
const (
	garpNote      = "the IPaddr2 agent sends the gratuitous ARP; to tune it, set the agent's parameters arp_count, arp_interval and announce_refresh"
	addressesNote = "Systole's nodes communicate using the addresses that were specified when they joined the cluster"
	noVRRP        = "the nodes of a cluster do not use VRRP among themselves"
	noEventNote   = "Systole has no such event, so this script is never run"
	acceptNote    = "under Systole, a node always accepts packets for its virtual addresses: to block those packets, use the firewall"
)

// These handlers serve both global_defs and instances.
var (
	strictMode      = unlessOff(noteChanged("strict mode implies no_accept, but " + acceptNote))
	priorityChanges = unlessOff(noteChanged("Systole does not run a script when a priority changes; crm_mon -A shows the results of the tracked scripts, files and interfaces"))
)

// instanceKeywords returns the keywords of a vrrp_instance block. Their handlers fill in i.
func instanceKeywords(i *instance) keywords {
	k := keywords{
		"state":     store(&i.state),
		"interface": store(&i.device),
		"priority": understood(func(t *translator, s *statement) {
			n, err := strconv.Atoi(s.arg(0))
			if err != nil || n < minPriority || n > maxPriority {
				t.unsupported(s, "the priority must be a number from %d to %d", minPriority, maxPriority)
				return
			}
			i.priority, i.score = s.setting(), n
		}),
		"nopreempt": flag(&i.noPreempt),
		"preempt": understood(func(t *translator, s *statement) {
			i.noPreempt = setting{s.at, "yes"}
			if t.on(s) {
				i.noPreempt = setting{}
			}
		}),
		"virtual_ipaddress":          func(t *translator, s *statement) { t.addressBlock(s, i) },
		"virtual_ipaddress_excluded": func(t *translator, s *statement) { t.addressBlock(s, i) },
		"virtual_routes":             func(t *translator, s *statement) { t.parseRoutes(s, i) },
		"virtual_rules":              noteUnsupported("policy routing rules are not supported: write an agent for them, or set them permanently on all directors"),
		"virtual_router_id": func(t *translator, s *statement) {
			t.needless(s, noVRRP)
			i.routerID, _ = strconv.Atoi(s.arg(0))
		},
		"preempt_delay": understood(func(t *translator, s *statement) {
			switch d, err := strconv.ParseFloat(s.arg(0), 64); {
			case err != nil || !(d >= 0 && d <= maxDelay):
				t.unsupported(s, "the delay must be a number of seconds from 0 to %d", maxDelay)
			case d == 0:
				t.report.Needless(s.at, "a delay of 0 is already the default")
				i.delay = setting{}
			default:
				i.delay = s.setting()
			}
		}),
		"dont_track_primary": understood(func(_ *translator, s *statement) { i.untracked = setting{s.at, "yes"} }),
		"advert_int":         noteChanged("this interval is not imported: detect-within in systole.conf sets how quickly a dead node is detected (350ms by default)"),
		"unicast_peer":       noteNeedless("nodes learn each other's addresses when they join the cluster"),
		"authentication": func(t *translator, s *statement) {
			t.needless(s, "nodes authenticate each other with TLS certificates")
			for _, line := range s.block {
				if line.keyword() == "auth_pass" {
					for _, at := range append([]importer.Place{line.at}, t.defined...) {
						t.report.Hide(at, line.arg(0))
					}
				}
			}
		},
	}
	k.alias(func(t *translator, s *statement) {
		t.needless(s, "Systole does not use a virtual MAC address: it adds the virtual IP directly to the interface, and announces a failover with ARP and neighbour advertisements")
		i.vmac = setting{s.at, s.arg(0)}
	}, "use_vmac", "use_ipvlan")
	k.alias(store(&i.syncOn), "lvs_sync_daemon_interface", "lvs_sync_daemon_inteface")
	k.alias(understood(func(t *translator, s *statement) { t.call(s, i) }), "notify", "notify_master", "notify_backup", "notify_fault", "notify_stop")
	k["notify_deleted"] = noteNeedless(noEventNote)
	k["notify_master_rx_lower_pri"] = noteChanged("this script is never run; instead, the remaining master runs " +
		"notify_master and notify again after a split")
	k["notify_priority_changes"] = priorityChanges
	k.alias(noteNeedless(addressesNote), "unicast_src_ip", "mcast_src_ip", "mcast_dst_ip", "unicast_ttl", "unicast_fault_no_peer", "check_unicast_src", "vrf")
	k.alias(noteNeedless(garpNote), "garp_master_delay", "garp_master_repeat", "garp_lower_prio_delay", "garp_lower_prio_repeat", "garp_master_refresh", "garp_master_refresh_repeat", "garp_interval", "gna_interval", "garp_extra_if")
	k.alias(noteNeedless(noVRRP), "version", "native_ipv6", "old_unicast_checksum", "skip_check_adv_addr", "higher_prio_send_advert", "lower_prio_no_advert", "down_timer_adverts", "kernel_rx_buf_size", "vmac_xmit_base", "use_vmac_addr", "owner_ignore_adverts")
	k.alias(noteNeedless("does not apply to Systole"), "linkbeat_use_polling", "debug", "track_src_ip", "thread_timer_expired", "snmp_name")
	k["accept"] = noteNeedless("with Systole, the active node always accepts packets for its virtual addresses")
	k["no_accept"] = noteUnsupported(acceptNote)
	k["strict_mode"] = strictMode
	k.alias(noteNeedless("Systole sets this itself before it removes an address"), "promote_secondaries")
	k["smtp_alert"] = mailSwitch
	return k.with(tracking(i))
}

func (t *translator) addressBlock(s *statement, i *instance) {
	t.report.Comment(s.at)
	for _, line := range s.block {
		t.markRead(line)
		a, err := t.address(line)
		if err != "" {
			t.unsupported(line, "%s", err)
			continue
		}
		i.addresses, i.ips[a.ip] = append(i.addresses, a), true
	}
}

// noSource is the preferred_lft that keeps an IPv6 address from being chosen as a source address. It is keepalived's
// default for a /128 (keepalived.conf(5)).
const noSource = "0"

// address reads ADDR[/LEN] [brd X] [dev IF] [scope S] [label L] [preferred_lft N].
func (t *translator) address(s *statement) (a address, problem string) {
	words := append([]string{s.keyword()}, s.args()...)
	spec, bits, hasBits := strings.Cut(words[0], "/")
	ip, err := netip.ParseAddr(spec)
	if err != nil || ip.Zone() != "" {
		return a, strconv.Quote(words[0]) + " is not an address"
	}
	a = address{at: s.at, ip: ip.Unmap(), bits: ip.Unmap().BitLen()}
	if hasBits {
		if a.bits, err = importer.PrefixLength(bits, a.ip); err != nil {
			return a, err.Error()
		}
	}
	if a.ip.Is6() && a.bits == a.ip.BitLen() {
		a.preferred = noSource
	}
	for i := 1; i < len(words); i++ {
		value := ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		switch words[i] {
		case "dev":
			a.device = value
		case "brd", "broadcast":
			a.broadcast = value
		case "label":
			_, a.label, _ = strings.Cut(value, ":")
			a.label = cmp.Or(a.label, value)
		case "scope":
			if value != "global" {
				t.report.Changed(s.at, "the scope option is left out: the scope is derived from the type of the address")
			}
		case "preferred_lft":
			switch _, err := strconv.ParseUint(value, 10, 32); {
			case err != nil && value != "forever":
				t.report.Unsupported(s.at, "%q is not a valid preferred lifetime, so it is left out: use a number of seconds, or forever", value)
			case a.ip.Is4():
				t.report.Changed(s.at, "preferred_lft is left out: it applies only to IPv6 addresses")
			default:
				a.preferred = strings.TrimSuffix(value, "forever")
			}
		case "peer":
			return a, "point-to-point addresses (the peer option) are not supported: the agent handles only addresses in a subnet"
		case "track_group":
			t.report.Changed(s.at, "the address option %q is left out: the IPaddr2 agent does not let you set it", words[i])
		case "no_track":
			a.untracked = true
			continue
		case "home", "mngtmpaddr", "noprefixroute", "-nodad", "autojoin", "use_vmac":
			t.report.Changed(s.at, "the address option %q is left out: the IPaddr2 agent does not let you set it", words[i])
			continue
		default:
			t.report.Unsupported(s.at, "the address option %q is unknown and is left out", words[i])
			continue
		}
		i++ // skip the option's value; options without one continue above
	}
	return a, ""
}
