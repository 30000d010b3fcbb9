package nginx

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"systole/agents/internal/daemon"
)

// This file follows a configuration through its included files, to find what a start needs of the machine.

// needs are the files that a start reads and the TCP addresses that it opens, as written.
type needs struct {
	files, listens []string
	certificates   []string // among the files
	plain          []string // the listens that take plain HTTP
}

// fileDirectives name a file that nginx reads at a start.
var fileDirectives = []string{"load_module", "ssl_certificate_key", "ssl_dhparam", "ssl_client_certificate", "ssl_trusted_certificate"}

func (s server) needs() needs {
	n := needs{files: []string{s.program}}
	n.read(s.configfile, filepath.Dir(s.configfile))
	return n
}

// read adds a configuration file, once. What cannot be read is for nginx to report.
func (n *needs) read(file, dir string) {
	if slices.Contains(n.files, file) {
		return
	}
	n.files = append(n.files, file)
	text, _ := os.ReadFile(file)
	for _, words := range statements(string(text)) {
		path := words[1]
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		switch {
		case words[0] == "include":
			names, _ := filepath.Glob(path)
			for _, name := range names {
				n.read(name, dir)
			}
		case words[0] == "listen" && !slices.Contains(words, "udp") && !slices.Contains(words, "quic"):
			n.listens = append(n.listens, words[1])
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

// statusAddress is where a status page is requested of which only the path is given: at the port parameter, or at the first listen.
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

// portsFree is an error if another program has one of the ports, which "nginx -t" does not mind.
func (n needs) portsFree(master int) error {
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
