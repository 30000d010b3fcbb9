package inspect

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
)

// Firewall is a machine's active firewall manager, or "". Its methods return commands to print, and never run them.
type Firewall string

// The firewalls for which commands are printed.
const (
	UFW       Firewall = "ufw"
	Firewalld Firewall = "firewalld"
)

// ActiveFirewall detects the firewall manager of this machine.
func ActiveFirewall(ctx context.Context) Firewall {
	if _, err := os.Stat("/usr/sbin/ufw"); err == nil && setting("ENABLED", "/etc/ufw/ufw.conf") == "yes" {
		return UFW
	}
	if state, _ := output(ctx, "/usr/bin/firewall-cmd", "--state"); state == "running" { // most machines lack the program
		return Firewalld
	}
	return ""
}

// OpenCommands returns the commands that open ports to anyone. Each of private is a TCP port to open only for its
// address, as for DRBD and NFS. A zero one is ignored.
func (f Firewall) OpenCommands(ports []string, private ...netip.AddrPort) (commands []string) {
	private = slices.DeleteFunc(slices.Clone(private), func(at netip.AddrPort) bool { return !at.IsValid() })
	switch f {
	case UFW:
		for _, port := range ports {
			commands = append(commands, "ufw allow "+port)
		}
		for _, from := range private {
			commands = append(commands, fmt.Sprintf("ufw allow proto tcp from %s to any port %d", from.Addr(), from.Port()))
		}
	case Firewalld:
		var options string
		for _, port := range ports {
			options += " --add-port=" + port
		}
		for _, from := range private {
			options += fmt.Sprintf(" --add-rich-rule='rule family=%s source address=%s port port=%d protocol=tcp accept'",
				family(from), from.Addr(), from.Port())
		}
		if options != "" {
			commands = []string{"firewall-cmd --permanent" + options, "firewall-cmd --reload"}
		}
	}
	return commands
}

// SyncPort is where a standby director receives its copy of the connection table.
const SyncPort = "8848/udp"

// VirtualService is an IPVS service, as far as a director's firewall must know it.
type VirtualService struct {
	Protocol string
	Address  netip.AddrPort
	// Masqueraded are the real servers whose replies pass through the director.
	Masqueraded []netip.AddrPort
	// DirectorIsClient is true if programs on the director connect to the service, as WordPress does to its own site.
	DirectorIsClient bool
}

// DirectorCommands returns the rules that a director needs besides open ports. Connection tracking keeps no entry for a
// connection that IPVS forwards, so it treats the client's FIN as invalid, and also the replies that reach the director.
func (f Firewall) DirectorCommands(services ...VirtualService) (commands []string) {
	for _, s := range services {
		switch f {
		case UFW:
			commands = append(commands, s.ufwCommands()...)
		case Firewalld:
			commands = append(commands, s.firewalldCommands()...)
		}
	}
	switch {
	case commands == nil:
		return nil
	case f == UFW:
		return append(commands, "ufw reload")
	}
	return append(commands, "firewall-cmd --reload")
}

func (s VirtualService) ufwCommands() (commands []string) {
	accept := func(match string) {
		const insert = "sed -i '/^# End required lines/a -A ufw%s-before-input %s -j ACCEPT' /etc/ufw/before%[1]s.rules"
		suffix := map[string]string{"ipv6": "6"}[family(s.Address)]
		commands = append(commands, fmt.Sprintf(insert, suffix, fmt.Sprintf(match, s.Address.Addr(), s.Address.Port())))
	}
	if s.Protocol == "tcp" {
		accept("-d %s -p tcp --dport %d -m conntrack --ctstate INVALID")
	}
	if s.DirectorIsClient {
		accept("-s %s -p tcp --sport %d ! --syn")
	}
	for _, r := range s.Masqueraded {
		commands = append(commands, fmt.Sprintf("ufw route allow proto %s from %s port %d", s.Protocol, r.Addr(), r.Port()))
	}
	return commands
}

// firewalldCommands turns connection tracking off for the service, because firewalld drops invalid packets before any user rule.
func (s VirtualService) firewalldCommands() (commands []string) {
	const permanent = "firewall-cmd --permanent "
	untrack := func(match string, args ...any) {
		commands = append(commands, fmt.Sprintf(permanent+"--direct --add-rule %s raw PREROUTING 0 -p %s %s -j CT --notrack",
			family(s.Address), s.Protocol, fmt.Sprintf(match, args...)))
	}
	acceptFrom := func(where string, source netip.AddrPort) {
		commands = append(commands, fmt.Sprintf(
			permanent+"%s--add-rich-rule='rule family=%s source address=%s source-port port=%d protocol=%s accept'",
			where, family(source), source.Addr(), source.Port(), s.Protocol))
	}
	if s.Protocol == "tcp" {
		untrack("-d %s --dport %d", s.Address.Addr(), s.Address.Port())
	}
	if s.DirectorIsClient {
		untrack("-s %s --sport %d", s.Address.Addr(), s.Address.Port())
		acceptFrom("", s.Address)
	}
	if s.Masqueraded != nil {
		commands = append(commands, permanent+"--new-policy lvs",
			permanent+"--policy lvs --add-ingress-zone ANY", permanent+"--policy lvs --add-egress-zone ANY")
	}
	for _, r := range s.Masqueraded {
		untrack("-s %s --sport %d -m addrtype ! --dst-type LOCAL", r.Addr(), r.Port())
		acceptFrom("--policy lvs ", r)
	}
	return commands
}

func family(a netip.AddrPort) string {
	if a.Addr().Is6() {
		return "ipv6"
	}
	return "ipv4"
}
