package ipvs

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/table"
)

// This file works out which sysctls a director needs, and reads and writes them.

// setting is one kernel setting: its path below the root, and its value.
type setting struct{ path, value string }

// wantedSettings returns the sysctls that a configuration needs. Its own sysctl lines come last, and so win. interfaces
// are those that may forward packets. before4 and before6 come from sysctls.beforeForwarding. known reports whether the
// kernel has a setting.
func wantedSettings(c config.Config, sync bool, interfaces []string, before4, before6 []setting, known func(path string) bool) []setting {
	var masq4, masq6, fullNAT, persistent bool
	for _, v := range c.Virtuals {
		persistent = persistent || v.Persistent > 0
		masq := v.Translates() || slices.ContainsFunc(v.Reals, func(r config.Real) bool { return r.Forward == table.Masquerade })
		masq4 = masq4 || masq && v.Family == table.IPv4
		masq6 = masq6 || masq && v.Family == table.IPv6
		fullNAT = fullNAT || v.Translates()
	}
	// A client may reuse a port while the kernel still has its old connection. Without these settings, the new one goes
	// to the old server, or nowhere if that has gone (Documentation/networking/ipvs-sysctl.rst).
	all := []setting{
		{"net/ipv4/vs/conn_reuse_mode", "3"},
		{"net/ipv4/vs/expire_nodest_conn", "1"},
	}
	if !known("net/ipv4/vs/conn_reuse_mode") { // before Linux 4.1, and in user namespaces
		all = nil
	}
	if masq4 {
		all = append(append(all, before4...), setting{forwarding4, "1"})
		// On a shared network, a redirect would make the real server bypass the director.
		for _, i := range interfaces {
			all = append(all, setting{"net/ipv4/conf/" + i + "/send_redirects", "0"})
		}
	}
	if masq6 {
		all = append(append(all, before6...), setting{forwarding6, "1"})
	}
	if fullNAT {
		all = append(all, setting{"net/ipv4/vs/conntrack", "1"}) // otherwise the SNAT rules do not see what IPVS forwards
	}
	// A segment that connection tracking finds outside of its window is not translated back. It
	// would reach this machine's own TCP, which resets the connection.
	if liberal := "net/netfilter/nf_conntrack_tcp_be_liberal"; fullNAT && known(liberal) {
		all = append(all, setting{liberal, "1"})
	}
	if persistent {
		all = append(all, setting{"net/ipv4/vs/expire_quiescent_template", "1"}) // otherwise a drained server keeps its clients
	}
	if sync {
		all = append(all,
			setting{"net/ipv4/vs/backup_only", "1"},
			setting{"net/ipv4/vs/sync_threshold", "2 50"}, // the packet that ends a TCP handshake
		)
	}
	for _, s := range c.Sysctls {
		n := setting{strings.ReplaceAll(s.Name, ".", "/"), s.Value}
		all = slices.DeleteFunc(all, func(o setting) bool { return o.path == n.path })
		all = append(all, n)
	}
	return all
}

// sysctls reads and writes settings below a directory, which is /proc/sys except in tests.
type sysctls struct{ root string }

// interfaces returns the entries of net/ipv4/conf but the loopback's.
func (s sysctls) interfaces() []string {
	entries, _ := os.ReadDir(filepath.Join(s.root, "net/ipv4/conf"))
	var names []string
	for _, e := range entries {
		if e.Name() != "lo" {
			names = append(names, e.Name())
		}
	}
	return names
}

const (
	forwarding4 = "net/ipv4/ip_forward"
	forwarding6 = "net/ipv6/conf/all/forwarding"
	redirects4  = "net/ipv4/conf/all/accept_redirects"
)

// beforeForwarding returns the sysctls to set before this process turns IP forwarding on, to deal with its side effects. Changing
// IPv4 forwarding overwrites accept_redirects, so that is listed to have its value saved. With IPv6 forwarding, an interface
// loses its advertised default route unless accept_ra is 2. former has the original values of the sysctls that were already
// changed.
func (s sysctls) beforeForwarding(former map[string]string) (v4, v6 []setting) {
	original := func(path string) string {
		value, changed := former[path]
		if !changed {
			value, _ = s.read(path) // "" if the kernel has no IPv6, or the interface has just gone
		}
		return value
	}
	if original(forwarding4) == "0" {
		v4 = append(v4, setting{redirects4, "0"})
	}
	if original(forwarding6) != "0" {
		return v4, nil
	}
	entries, _ := os.ReadDir(filepath.Join(s.root, "net/ipv6/conf"))
	for _, e := range entries {
		if path := "net/ipv6/conf/" + e.Name() + "/accept_ra"; e.Name() != "all" && original(path) == "1" { // all has no effect
			v6 = append(v6, setting{path, "2"})
		}
	}
	return v4, v6
}

// restoreOrder returns the paths in reverse order, so that ip_forward precedes the settings that it resets.
func restoreOrder(former map[string]string) []string {
	paths := slices.Sorted(maps.Keys(former))
	slices.Reverse(paths)
	return paths
}

// has reports whether the kernel has a setting.
func (s sysctls) has(path string) bool {
	_, err := os.Stat(filepath.Join(s.root, path))
	return err == nil
}

func (s sysctls) read(path string) (string, error) {
	data, err := os.ReadFile(filepath.Join(s.root, path))
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("this kernel has no setting %s", dotted(path))
	}
	return strings.Join(strings.Fields(string(data)), " "), err
}

func (s sysctls) write(path, value string) error {
	if err := os.WriteFile(filepath.Join(s.root, path), []byte(value+"\n"), 0o644); err != nil {
		return fmt.Errorf("cannot set %s=%s: %w", dotted(path), value, err)
	}
	return nil
}

// dotted converts a path below /proc/sys to sysctl's notation.
func dotted(path string) string {
	return strings.NewReplacer("/", ".", ".", "/").Replace(path)
}
