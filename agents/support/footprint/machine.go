package footprint

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/support/netquery"
	"systole/agents/support/process"
)

// This file inspects programs, kernel modules and routes. It changes nothing.

// Program returns the path of an installed program; "" if there is none.
func Program(name string) string {
	for _, dir := range []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin", "/snap/bin"} {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	return ""
}

// UsedModules returns the kernel modules that match a pattern and are in use.
func UsedModules(pattern string) (names []string) {
	counts, _ := filepath.Glob("/sys/module/" + pattern + "/refcnt") // a malformed pattern matches nothing
	for _, file := range counts {
		if count, err := os.ReadFile(file); err == nil && string(count) != "0\n" {
			names = append(names, filepath.Base(filepath.Dir(file)))
		}
	}
	return names
}

// LacksModule reports whether a kernel module is not loaded, and certainly cannot be. It loads nothing.
func LacksModule(ctx context.Context, name string) bool {
	if _, err := os.Stat("/sys/module/" + name); err == nil {
		return false
	}
	exit, err := process.Run(ctx, process.Command{Path: Program("modprobe"), Args: []string{"--dry-run", "--verbose", "--", name}})
	if err != nil || exit.Killed {
		return false
	}
	return exit.Code != 0 || slices.ContainsFunc(strings.Split(string(exit.Stdout), "\n"), loadsNothing)
}

// loadsNothing reports whether a command from modprobe's dry run loads no module, like "install /bin/false".
func loadsNothing(command string) bool {
	words := strings.Fields(command)
	if len(words) < 2 {
		return false
	}
	if words[0] == "insmod" {
		_, err := os.Stat(words[1])
		return os.IsNotExist(err)
	}
	return words[0] == "install" && slices.Contains([]string{"false", "true"}, filepath.Base(words[1]))
}

// findTimeout bounds the search of a huge directory. What has been found by then counts.
const findTimeout = 2 * time.Second

// find runs find(1). The daemon must not open a file system that the cluster mounts, because it may hang or be unmounted.
func find(ctx context.Context, dir string, expression ...string) string {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	exit, _ := process.Run(ctx, process.Command{Path: Program("find"), Args: append([]string{"-H", dir, "-xdev"}, expression...)})
	return string(exit.Stdout)
}

// HasDefaultRoute reports whether any table has a default route for an address's family. If that is unknown, it is true.
func HasDefaultRoute(address netip.Addr) bool {
	return netquery.MayHaveDefault(netquery.FamilyOf(address))
}

// Renews reports whether certbot is installed, and has a certificate to renew in a configuration directory.
func Renews(ctx context.Context, dir string) bool {
	return Program("certbot") != "" && find(ctx, dir+"/renewal", "-maxdepth", "1", "-name", "*.conf", "-print", "-quit") != ""
}
