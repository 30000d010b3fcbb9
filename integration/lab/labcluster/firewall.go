package labcluster

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// EnableUFW is a script that switches ufw on, also for the next boot.
const EnableUFW = "ufw --force enable; sync"

// The addresses in the manual's lines for a director's firewall. Both have the port 80.
const manualVirtual, manualReal = "10.77.0.100", "10.78.0.21"

// DirectorFirewall returns the lines of "Firewalls" in docs/lvs.md for the program ufw or firewall-cmd, as a script.
// It repeats them for each virtual service and for each real server behind NAT, as the manual says.
func DirectorFirewall(program string, virtual, masqueraded []netip.AddrPort) (string, error) {
	page, err := os.ReadFile("../../../docs/lvs.md")
	if err != nil {
		return "", err
	}
	blocks, err := Steps(string(page), "Firewalls")
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(blocks, func(block string) bool { return strings.HasPrefix(block, program) })
	if i < 0 {
		return "", fmt.Errorf("docs/lvs.md has no lines for %s", program)
	}
	script := "set -e\n"
	for line := range strings.Lines(blocks[i]) {
		switch {
		case strings.Contains(line, manualVirtual):
			script += repeat(line, manualVirtual, virtual)
		case strings.Contains(line, manualReal):
			script += repeat(line, manualReal, masqueraded)
		case masqueraded != nil || !strings.Contains(line, "policy lvs"):
			script += line
		}
	}
	return script, nil
}

// repeat returns a line once for each target, which replaces the manual's address and port.
func repeat(line, address string, targets []netip.AddrPort) (lines string) {
	for _, t := range targets {
		port := fmt.Sprint(t.Port())
		words := []string{address, t.Addr().String(), "port 80", "port " + port, "port=80", "port=" + port}
		if t.Addr().Is6() {
			words = append(words, "ufw-before", "ufw6-before", "before.rules", "before6.rules", "ipv4", "ipv6")
		}
		lines += strings.NewReplacer(words...).Replace(line)
	}
	return lines
}
