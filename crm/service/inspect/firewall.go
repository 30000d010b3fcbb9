package inspect

import (
	"context"
	"os"
)

// Firewall is the program that manages a machine's rules. It is "" unless one of the following is active.
type Firewall string

// The firewalls for which a template prints commands.
const (
	UFW       Firewall = "ufw"
	Firewalld Firewall = "firewalld"
)

func activeFirewall(ctx context.Context) Firewall {
	if _, err := os.Stat("/usr/sbin/ufw"); err == nil && setting("ENABLED", "/etc/ufw/ufw.conf") == "yes" {
		return UFW
	}
	if state, _ := output(ctx, "/usr/bin/firewall-cmd", "--state"); state == "running" { // most machines lack the program
		return Firewalld
	}
	return ""
}
