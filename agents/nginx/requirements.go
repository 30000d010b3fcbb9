package nginx

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"systole/agents/internal/daemon"
	"systole/agents/internal/web"
)

// This file follows a configuration through its included files, to find what a start needs of the machine.

// requirements are the files that a start reads and the TCP addresses that it opens, as written.
type requirements struct {
	files, listens []string
	certificates   []string // among the files
	plain          []string // the listens that take plain HTTP
	relayed        []string // the ports of the stream and mail modules

	wasRead, wasIncluded map[string]bool // the configuration files, and the patterns of include directives
}

// fileDirectives name a file that nginx reads at a start.
var fileDirectives = []string{"load_module", "ssl_certificate_key", "ssl_dhparam", "ssl_client_certificate", "ssl_trusted_certificate"}

func (s server) needs() requirements {
	n := requirements{files: []string{s.program}, wasRead: map[string]bool{}, wasIncluded: map[string]bool{}}
	n.read(s.configfile, filepath.Dir(s.configfile), "")
	return n
}

// read adds a configuration file unless it was read before. outer is the outermost block around the include directive. An
// unreadable file is skipped, because nginx itself reports it.
func (n *requirements) read(file, dir, outer string) {
	if n.wasRead[file] {
		return
	}
	n.wasRead[file] = true
	n.files = append(n.files, file)
	text, _ := os.ReadFile(file)
	for block, words := range statements(string(text)) {
		block = cmp.Or(outer, block)
		path := words[1]
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		switch {
		case words[0] == "include" && !n.wasIncluded[path]:
			n.wasIncluded[path] = true
			names, _ := filepath.Glob(path)
			for _, name := range names {
				n.read(name, dir, block)
			}
		case words[0] == "listen" && !slices.Contains(words, "udp") && !slices.Contains(words, "quic"):
			n.listens = append(n.listens, words[1])
			if block != "http" {
				n.relayed = append(n.relayed, words[1][strings.LastIndexByte(words[1], ':')+1:])
			}
			if !slices.Contains(words, "ssl") && !slices.Contains(words, "proxy_protocol") && !strings.HasPrefix(words[1], "unix:") {
				n.plain = append(n.plain, words[1])
			}
		case words[0] == "ssl_certificate":
			n.certificates = append(n.certificates, path)
			n.files = append(n.files, path)
		case slices.Contains(fileDirectives, words[0]):
			n.files = append(n.files, path)
		}
	}
}

// statusAddress returns the address for a status URL that is only a path: the port parameter, or the first plain listen.
func (s server) statusAddress(port string) string {
	s.configfile = cmp.Or(s.configfile, usualFiles[0])
	listen := cmp.Or(port, cmp.Or(s.needs().plain...), "80")
	if _, err := strconv.Atoi(listen); err == nil {
		listen = "*:" + listen
	}
	for wildcard, loopback := range map[string]string{"*": "127.0.0.1", "0.0.0.0": "127.0.0.1", "[::]": "[::1]"} {
		if rest, ok := strings.CutPrefix(listen, wildcard); ok {
			return loopback + rest
		}
	}
	return listen
}

// reading is the set of configuration files being read. It keeps monitors from piling up threads on storage that hangs.
var reading sync.Map

// httpAddress returns an address at which the running server takes HTTP, or "". It avoids stream and mail ports, whose
// connections go to a backend that may count them as failed logins.
func (s server) httpAddress(ctx context.Context, master int) string {
	ctx, cancel := context.WithTimeout(ctx, advisoryTimeout)
	defer cancel()
	read := make(chan requirements, 1)
	if _, stuck := reading.LoadOrStore(s.configfile, true); stuck {
		return ""
	}
	go func() {
		n := s.needs()
		reading.Delete(s.configfile)
		read <- n
	}()
	select {
	case n := <-read:
		return n.httpAddress(daemon.ListenAddresses(master))
	case <-ctx.Done():
		return ""
	}
}

func (n requirements) httpAddress(held []netip.AddrPort) string {
	for _, addr := range held {
		if web.Reachable(addr.Addr()) && !n.relays(int(addr.Port())) {
			return addr.String() // dialing a wildcard address reaches this machine
		}
	}
	return ""
}

func (n requirements) relays(port int) bool {
	return slices.ContainsFunc(n.relayed, func(ports string) bool {
		first, last, _ := strings.Cut(ports, "-")
		from, _ := strconv.Atoi(first)
		to, _ := strconv.Atoi(cmp.Or(last, first))
		return from <= port && port <= to
	})
}

// checkPorts returns an error if another program has one of the ports, which "nginx -t" does not check.
func (n requirements) checkPorts(master int) error {
	for _, addr := range slices.Compact(slices.Sorted(slices.Values(n.listens))) {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			port = addr
		}
		if strings.Trim(host, "*") == "" {
			host = "0.0.0.0"
		}
		if err := daemon.CanListen(master, host, port); err != nil {
			return err
		}
	}
	return nil
}
