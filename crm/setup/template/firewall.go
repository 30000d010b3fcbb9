package template

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/agents/support/check"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/resources/plaintext"
)

// This file prints advice on which ports to open. No template changes a firewall.

// ClientPort is a port with its protocol, as ufw and firewalld write it: 80/tcp.
type ClientPort string

// ClientPorts returns the ports to open for a server. The kind of its health check shows whether it uses UDP.
func ClientPorts(port uint16, c Check) []ClientPort {
	tcp, udp := ClientPort(fmt.Sprint(port, "/tcp")), ClientPort(fmt.Sprint(port, "/udp"))
	switch kind := c.Spec().Kind; {
	case kind == check.UDP:
		return []ClientPort{udp}
	case kind == check.DNS || port == DNSPort:
		return []ClientPort{tcp, udp}
	}
	return []ClientPort{tcp}
}

type Directors struct {
	Nodes    []string
	Services []inspect.VirtualService
	// Sync is true if a standby keeps a copy of the connection table.
	Sync bool
}

// FirewallAdvice lists the site's ports, with the commands for each machine that has an active firewall.
func (s Site) FirewallAdvice(c Cluster) string {
	var ports []string
	for _, port := range s.ClientPorts {
		ports = append(ports, string(port))
	}
	advice := "The firewall of each machine must admit clients on the server's ports"
	if ports != nil {
		advice = "The firewall of each machine must admit clients on " + plaintext.And(ports)
	}
	if s.Storage.IsMirrored() {
		advice += fmt.Sprintf(", and the other machine on %d/tcp for DRBD", s.Storage.MirrorPort())
	}
	if s.Directors.Sync {
		advice += ", and the other director on " + inspect.SyncPort
	}
	advice += ".\n"
	if s.Directors.Nodes != nil {
		advice += "A director's firewall needs further rules; see \"Firewalls\" in lvs.md. \"crm lvs doctor\" tests them.\n"
	}
	servesEveryPort := s.Template.Name != catalog.LVSTemplate
	if servesEveryPort && slices.Contains(ports, "80/tcp") && !slices.Contains(ports, "443/tcp") {
		advice += "For HTTPS, open 443/tcp in the same way.\n"
	}
	for _, node := range s.Members() {
		var peer netip.Addr
		if slices.Contains(s.Nodes.List(), node) {
			peer = valueFor(s.Pair, s.Storage.Mirror, s.PeerOf(node))
		}
		firewall := c.Machine(node).Firewall
		open, forward := ports, []string(nil)
		if slices.Contains(s.Directors.Nodes, node) {
			forward = firewall.DirectorCommands(s.Directors.Services...)
			if s.Directors.Sync {
				open = append(slices.Clone(ports), inspect.SyncPort)
			}
		}
		private := []netip.AddrPort{netip.AddrPortFrom(peer, s.Storage.MirrorPort())}
		for _, from := range s.SharedWith {
			for _, port := range s.SharedPorts[node] {
				if !HasAddress(c.Machine(node), from) {
					private = append(private, netip.AddrPortFrom(from, port))
				}
			}
		}
		if commands := firewall.OpenCommands(open, private...); commands != nil {
			lines := append([]string{strings.Join(commands, " && ")}, forward...)
			advice += fmt.Sprintf("On %s, %s is active. To open them, run there:\n    %s\n",
				node, firewall, strings.Join(lines, "\n    "))
		}
	}
	return advice
}
