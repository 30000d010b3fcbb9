package ipvsadm

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"
)

// resolver converts between names and numbers with DNS and /etc/services. It caches reverse lookups for one run.
type resolver struct {
	ctx   context.Context
	names map[netip.Addr]string
	ports map[string]string // "80/tcp": "http"
}

// resolveTimeout limits one DNS lookup.
const resolveTimeout = 3 * time.Second

func (r *resolver) host(name string) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(r.ctx, resolveTimeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, a := range addrs {
		if a.Unmap().Is4() {
			return a.Unmap(), nil
		}
	}
	return addrs[0], nil // never empty without an error
}

func (r *resolver) port(protocol, name string) (uint16, error) {
	n, err := net.DefaultResolver.LookupPort(r.ctx, strings.Replace(protocol, "sctp", "tcp", 1), name)
	if err != nil {
		return 0, fmt.Errorf("%q is neither a port number nor a service listed in /etc/services", name)
	}
	return uint16(n), nil
}

// name formats an address and port with host and service names, for listings without -n.
func (r *resolver) name(protocol string, end netip.AddrPort) string {
	host := r.hostName(end.Addr())
	port := strconv.Itoa(int(end.Port()))
	if r.ports == nil {
		r.ports = readServices("/etc/services")
	}
	if known := r.ports[port+"/"+protocol]; known != "" {
		port = known
	}
	return host + ":" + port
}

func (r *resolver) hostName(a netip.Addr) string {
	if name, ok := r.names[a]; ok {
		return name
	}
	ctx, cancel := context.WithTimeout(r.ctx, resolveTimeout)
	defer cancel()
	name := a.String()
	if found, err := net.DefaultResolver.LookupAddr(ctx, a.String()); err == nil && len(found) > 0 {
		name = strings.TrimSuffix(found[0], ".")
	}
	if a.Is6() {
		name = "[" + name + "]"
	}
	if r.names == nil {
		r.names = map[netip.Addr]string{}
	}
	r.names[a] = name
	return name
}

// readServices maps "80/tcp" to "http" from a file in the format of /etc/services. A missing file yields an empty map.
func readServices(path string) map[string]string {
	ports := map[string]string{}
	f, err := os.Open(path)
	if err != nil {
		return ports
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		text, _, _ := strings.Cut(lines.Text(), "#")
		words := strings.Fields(text)
		if len(words) >= 2 && ports[words[1]] == "" {
			ports[words[1]] = words[0]
		}
	}
	return ports
}
