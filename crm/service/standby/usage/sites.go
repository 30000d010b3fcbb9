package usage

import (
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"systole/crm/readiness/pages"
)

// This file has what the parsers of nginx, Apache and HAProxy share. They collect names and ports, and do no I/O of their own.

// outline is what the checks need of a web server's configuration.
type outline struct {
	// sockets are the paths at which HAProxy takes commands.
	sockets []string
	sites   []pages.Site
	// roots are the document roots outside of any site.
	roots      []string
	limitsRate bool
	// flags are the files whose presence the configuration tests. One may begin with documentRootVariable.
	flags []string
}

// opener returns the files that a pattern matches. It resolves a relative one.
type opener func(pattern string) []file

// These limits end the reading of files that include themselves or each other.
const (
	maxIncludeDepth  = 16
	maxIncludedBytes = 64 << 20
)

// includer follows the includes of one configuration.
type includer struct {
	open         opener
	depth, bytes int
}

// include calls parse for each file that a pattern matches.
func (in *includer) include(pattern string, parse func(text string)) {
	if in.depth >= maxIncludeDepth || in.bytes > maxIncludedBytes {
		return
	}
	in.depth++
	for _, f := range in.open(pattern) {
		in.bytes += len(f.text)
		parse(f.text)
	}
	in.depth--
}

// parseListen reads PORT, HOST:PORT or HOST, which stands for port 80. It returns false for what is no TCP address.
func parseListen(at string, hasTLS bool) (pages.Listen, bool) {
	host, port, err := net.SplitHostPort(at)
	if _, numberErr := strconv.Atoi(at); numberErr == nil { // PORT
		host, port = "*", at
	} else if err != nil { // HOST
		host, port = strings.Trim(at, "[]"), "80"
	}
	number, err := strconv.ParseUint(port, 10, 16)
	l := pages.Listen{Port: uint16(number), TLS: hasTLS}
	if addr, err := netip.ParseAddr(host); err == nil && !addr.IsUnspecified() {
		l.Addr = addr.Unmap()
	} else if host == "localhost" {
		l.Addr = netip.IPv6Loopback()
	}
	return l, err == nil && number != 0
}

// appendNew appends those of some values that a list lacks.
func appendNew[T comparable](list []T, values ...T) []T {
	for _, v := range values {
		if !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

var hostName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9][a-z0-9_.-]{0,252}$`) })

// addName adds a name to a site. What is neither a plain name nor a usual placeholder is taken for a pattern.
func addName(s *pages.Site, name string) {
	switch name = strings.ToLower(name); {
	case slices.Contains([]string{"", "_", "-", "*", "localhost", s.Name}, name):
	case !hostName().MatchString(name):
		s.IsPattern = s.Name == ""
	case s.Name == "":
		s.Name, s.IsPattern = name, false
	default:
		s.Aliases = appendNew(s.Aliases, name)
	}
}

// withoutPort returns the name in NAME or NAME:PORT.
func withoutPort(host string) string {
	name, _, _ := strings.Cut(host, ":")
	return name
}

func appendRoot(roots []string, dir string) []string {
	if !filepath.IsAbs(dir) || strings.Contains(dir, "$") {
		return roots
	}
	return appendNew(roots, filepath.Clean(dir))
}
