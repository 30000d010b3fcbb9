package inspect

import (
	"context"
	"fmt"
	"net/netip"
	"os"
)

// Firewall is the program that manages a machine's rules. It is "" unless one of the following is active.
type Firewall string

// The firewalls for which commands are printed.
const (
	UFW       Firewall = "ufw"
	Firewalld Firewall = "firewalld"
)

// ActiveFirewall returns that of this machine.
func ActiveFirewall(ctx context.Context) Firewall {
	if _, err := os.Stat("/usr/sbin/ufw"); err == nil && setting("ENABLED", "/etc/ufw/ufw.conf") == "yes" {
		return UFW
	}
	if state, _ := output(ctx, "/usr/bin/firewall-cmd", "--state"); state == "running" { // most machines lack the program
		return Firewalld
	}
	return ""
}

// OpenCommands admit anybody on some ports. DRBD has no password, so its port admits only the address in mirror, if any.
func (f Firewall) OpenCommands(ports []string, mirror netip.AddrPort) (commands []string) {
	switch f {
	case UFW:
		for _, port := range ports {
			commands = append(commands, "ufw allow "+port)
		}
		if mirror.IsValid() {
			commands = append(commands, fmt.Sprintf("ufw allow proto tcp from %s to any port %d", mirror.Addr(), mirror.Port()))
		}
	case Firewalld:
		var options string
		for _, port := range ports {
			options += " --add-port=" + port
		}
		if mirror.IsValid() {
			family := "ipv4"
			if mirror.Addr().Is6() {
				family = "ipv6"
			}
			options += fmt.Sprintf(" --add-rich-rule='rule family=%s source address=%s port port=%d protocol=tcp accept'",
				family, mirror.Addr(), mirror.Port())
		}
		if options != "" {
			commands = []string{"firewall-cmd --permanent" + options, "firewall-cmd --reload"}
		}
	}
	return commands
}
