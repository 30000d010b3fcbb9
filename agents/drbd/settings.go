package drbd

import (
	"net/netip"
	"regexp"
	"strings"
)

// This file reads what `drbdsetup show` and `drbdadm dump` print. Both include the shared secret, so neither belongs in a message.

// setting is a statement `name value;`, with the name of the section that was opened last before it.
type setting struct{ section, name, value string }

type settings []setting

// statement matches a name, its value, and the sign that ends a setting or opens a section.
var statement = regexp.MustCompile(`([\w-]+)\s*([^;{}]*)([;{])`)

func parseSettings(text string) (all settings) {
	section := ""
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		for _, found := range statement.FindAllStringSubmatch(line, -1) {
			if found[3] == "{" {
				section = found[1]
			} else {
				all = append(all, setting{section, found[1], strings.Trim(found[2], `"`)})
			}
		}
	}
	return all
}

// values has one value for each volume or connection that has the setting.
func (all settings) values(name string) (values []string) {
	for _, s := range all {
		if s.name == name {
			values = append(values, s.value)
		}
	}
	return values
}

// peers returns the addresses of the other sides. _remote_host is a section in DRBD 8 and a statement in DRBD 9.
func (all settings) peers() (peers []netip.AddrPort) {
	for _, s := range all {
		if s.section != "_remote_host" && s.name != "_remote_host" {
			continue
		}
		_, address, _ := strings.Cut(s.value, " ") // after the address family
		if peer, err := netip.ParseAddrPort(address); err == nil {
			peers = append(peers, peer)
		}
	}
	return peers
}
