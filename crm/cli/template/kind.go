package template

import (
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"systole/agents/ipvs/table"
	"systole/crm/service/cluster"
)

// kind says what a value is and reads it.
type kind struct {
	what  string
	parse func(string) (value, error)
}

// value is what a variable stands for.
type value struct {
	text string // in its usual spelling
	// parts are what forms may name besides the whole.
	parts map[string]string
	// fields of each node of a list: its name, its address, its BMC.
	nodes [][]string
	// addresses no other machine may have; the first of each node is where it is reached.
	addresses []netip.Addr
	network   netip.Prefix
}

// maxNodes bounds a list: the members of a cluster as the project tests it.
const maxNodes = 64

var (
	// An address has the parts next, the one after it, and host, as it is written in a URL.
	anyAddress = kind{"an IP address", func(s string) (value, error) { return parseAddress(s, netip.Addr.IsValid) }}
	ipv4       = kind{"an IPv4 address", func(s string) (value, error) { return parseAddress(s, netip.Addr.Is4) }}
	ipv6       = kind{"an IPv6 address", func(s string) (value, error) { return parseAddress(s, netip.Addr.Is6) }}

	// network4 has the parts base, bits (24) and mask (255.255.255.0).
	network4 = kind{"an IPv4 network, ADDRESS/BITS", parseNetwork}

	port = kind{"a port", func(s string) (value, error) {
		n, err := strconv.ParseUint(s, 10, 16)
		if err != nil || n == 0 {
			return value{}, fmt.Errorf("%q is not a valid port: expected 1 to 65535", s)
		}
		return value{text: strconv.FormatUint(n, 10)}, nil
	}}
	count = kind{"a number", func(s string) (value, error) {
		n, err := strconv.ParseUint(s, 10, 16)
		if err != nil || n == 0 {
			return value{}, fmt.Errorf("%q is not a valid number: expected 1 to 65535", s)
		}
		return value{text: strconv.FormatUint(n, 10)}, nil
	}}
	scheduler = kind{"an IPVS scheduler", func(s string) (value, error) {
		k, err := table.ParseScheduler(s)
		return value{text: string(k)}, err
	}}
	file = kind{"an absolute path", func(s string) (value, error) {
		if !pathPattern.MatchString(s) || path.Clean(s) != s {
			return value{}, fmt.Errorf("%q is not an absolute path such as /srv/site (only letters, digits and ._+- are allowed)", s)
		}
		return value{text: s}, nil
	}}
	pathPattern = regexp.MustCompile(`^(/[A-Za-z0-9._+-]+)+$`)

	subdirectory = matching("a subdirectory", `^(\.|\w[\w.-]*(/\w[\w.-]*)*)$`, "public")

	device  = matching("a network device", `^[A-Za-z0-9][A-Za-z0-9._-]{0,14}$`, "eth0")
	user    = matching("a user", `^[A-Za-z_][A-Za-z0-9_-]{0,31}$`, "www-data")
	size    = matching("a size with its unit", `^[1-9][0-9]{0,5}[KMG]$`, "512M")
	title   = matching("a title", `^[\p{L}\p{N}][\p{L}\p{N} .,:!?-]{0,79}$`, "Our site")
	mail    = matching("a mail address", `^[A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]+$`, "admin@example.org")
	webPath = matching("a URL path", `^/[A-Za-z0-9._~/+-]*$`, "/health")
	webHost = matching("a host name or an address", `^([A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9a-f:]+\])$`, "www.example.org")
	webSite = matching("a URL without a trailing slash", `^https?://[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?(:[1-9][0-9]{0,4})?(/[A-Za-z0-9._~+-]+)*$`, "https://www.example.org")

	unit         = matching("a systemd unit", `^[A-Za-z0-9][A-Za-z0-9._@-]{0,127}$`, "haproxy")
	healthCheck  = matching("a URL path, or tcp", `^(tcp|/[A-Za-z0-9._~/+-]*)$`, "/health")
	serverCheck  = matching("a URL path, tcp, alive, auto or none", `^(auto|none|alive|tcp|/[A-Za-z0-9._~/+-]*)$`, "/health")
	mountOptions = matching("a list of mount options", `^[a-z][a-z0-9_=.,]*$`, "vers=4.2,hard")
	parameters   = matching("a list of NAME=VALUE", `^[a-z_]+=[A-Za-z0-9._-]+( [a-z_]+=[A-Za-z0-9._-]+)*$`, `"lanplus=1 cipher=17"`)
	mailOrNone   = matching("a mail address, or none", `^(none|[A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]+)$`, "admin@example.org")
	mailServer   = matching("a host, or HOST:PORT", `^[A-Za-z0-9][A-Za-z0-9.-]*(:[1-9][0-9]{0,4})?$`, "mail.example.org")
	hostAliases  = listOf(0, "host names", webHost)
	hostnames    = listOf(2, "host names", matching("a host name", `^[A-Za-z0-9][A-Za-z0-9._-]*$`, "a.example.org"))

	// addressOrNone names somebody else's machine, which may also have another part in the site.
	addressOrNone = kind{"an IP address, or none", func(s string) (value, error) {
		if s == "none" {
			return value{text: s}, nil
		}
		a, err := anyAddress.parse(s)
		return value{text: a.text}, err
	}}

	resourceID = matching("a resource", `^[A-Za-z_][\w.-]*$`, "web")
	directory  = kind{file.what, func(s string) (value, error) { return file.parse(strings.TrimSuffix(s, "/")) }}

	// anyStorage also has the kind "shared", with the parts of "disk".
	anyStorage = kind{"DISK, DISK,DISK, shared:DISK or SERVER:/EXPORT", parseAnyStorage}
	// storage has the parts kind and on. With "nfs" it has the part server, and with "disk" the parts 1 and 2.
	storage = kind{"DISK, DISK,DISK or SERVER:/EXPORT", parseStorage}
)

func parseStorage(s string) (v value, err error) {
	if server, export, nfs := strings.Cut(s, ":/"); nfs && !strings.HasPrefix(s, "/") {
		if _, err = webHost.parse(server); err == nil && export != "" {
			_, err = file.parse("/" + export)
		}
		return value{text: s, parts: map[string]string{"kind": "nfs", "on": "nfs", "server": server}}, err
	}
	if !strings.HasPrefix(s, "/") {
		return value{}, fmt.Errorf("%q is neither a disk such as /dev/sdb nor an export such as nas:/srv/site", s)
	}
	if !strings.Contains(s, ",") {
		s += "," + s
	}
	if v, err = listOf(2, "disks", file).parse(s); err == nil {
		v.parts["kind"] = "disk"
		v.parts["on"] = "disks"
	}
	return v, err
}

func parseAnyStorage(s string) (value, error) {
	disks, shared := strings.CutPrefix(s, "shared:/")
	if !shared {
		return parseStorage(s)
	}
	v, err := parseStorage("/" + disks)
	if err == nil {
		v.text = s
		v.parts["kind"] = "shared"
	}
	return v, err
}

// orNone adds the part any, which is "yes" or "no".
func orNone(k kind) kind {
	return kind{k.what + ", or none", func(s string) (value, error) {
		if s == "none" {
			return value{text: s, parts: map[string]string{"any": "no"}}, nil
		}
		v, err := k.parse(s)
		return value{text: v.text, parts: map[string]string{"any": "yes"}}, err
	}}
}

func oneOf(words ...string) kind {
	what := strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
	return kind{what, func(s string) (value, error) {
		if !slices.Contains(words, s) {
			return value{}, fmt.Errorf("%q is not valid: expected %s", s, what)
		}
		return value{text: s}, nil
	}}
}

func addresses(many int) kind { return listOf(many, "addresses", anyAddress) }

// listOf is exactly so many items with commas between them, or any number for 0. Its parts are 1, 2 and so on.
func listOf(many int, items string, item kind) kind {
	what := items + ", separated by commas"
	if many > 0 {
		what = strconv.Itoa(many) + " " + what
	}
	return kind{what, func(s string) (value, error) {
		list := strings.Split(s, ",")
		if many != 0 && len(list) != many || len(list) > maxNodes {
			return value{}, fmt.Errorf("%q has the wrong number of items (%d): expected %s", s, len(list), what)
		}
		v := value{parts: map[string]string{}}
		for i := range list {
			one, err := item.parse(strings.TrimSpace(list[i]))
			if err != nil {
				return value{}, err
			}
			list[i], v.parts[strconv.Itoa(i+1)] = one.text, one.text
			v.addresses, v.nodes = append(v.addresses, one.addresses...), append(v.nodes, one.nodes...)
		}
		v.text = strings.Join(list, ",")
		return v, nil
	}}
}

// matching is a kind that a pattern says everything about. It is compiled when it is
// asked: every tool starts with this package in it.
func matching(what, pattern, example string) kind {
	re := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
	return kind{what, func(s string) (value, error) {
		if !re().MatchString(s) {
			return value{}, fmt.Errorf("%q is not %s, such as %s", s, what, example)
		}
		return value{text: s}, nil
	}}
}

func parseAddress(s string, family func(netip.Addr) bool) (value, error) {
	a, err := netip.ParseAddr(s)
	switch {
	case err != nil && strings.Contains(s, "/"):
		return value{}, fmt.Errorf("%q is not a valid address: omit the prefix length", s)
	case err != nil || a.Zone() != "" || a.Is4In6():
		return value{}, fmt.Errorf("%q is not a valid address", s)
	case !family(a):
		return value{}, fmt.Errorf("%s is in the wrong address family (IPv4 or IPv6) for this variable", a)
	case !a.IsGlobalUnicast():
		return value{}, fmt.Errorf("%s cannot be used as a host address", a)
	}
	return value{text: a.String(), addresses: []netip.Addr{a}, parts: map[string]string{"next": a.Next().String(), "host": host(a.String())}}, nil
}

func parseNetwork(s string) (value, error) {
	p, err := netip.ParsePrefix(s)
	switch {
	case err != nil || !p.Addr().Is4():
		return value{}, fmt.Errorf("%q is not an IPv4 network; expected a value such as 192.0.2.0/24", s)
	case p != p.Masked():
		return value{}, fmt.Errorf("%s is a host address, not a network: the network is %s", p, p.Masked())
	case p.Bits() < 8 || p.Bits() > 30:
		return value{}, fmt.Errorf("a /%d network cannot be used for a site: use a prefix length from /8 to /30", p.Bits())
	}
	mask := ^uint32(0) << (32 - p.Bits())
	return value{text: p.String(), network: p, parts: map[string]string{
		"base": p.Addr().String(), "bits": strconv.Itoa(p.Bits()),
		"mask": fmt.Sprintf("%d.%d.%d.%d", mask>>24, mask>>16&255, mask>>8&255, mask&255),
	}}, nil
}

// nodes is a list of machines, each NODE, NODE/ADDRESS or NODE/ADDRESS/BMC.
func nodes(many int, shape string, address kind) kind {
	return listOf(many, strings.TrimSuffix("nodes, each "+shape, ", each NODE"), kind{shape, func(s string) (value, error) {
		node := strings.Split(s, "/")
		if len(node) != strings.Count(shape, "/")+1 {
			return value{}, fmt.Errorf("%q is not %s", s, shape)
		}
		if err := cluster.CheckName(node[0]); err != nil {
			return value{}, err
		}
		v := value{text: s, nodes: [][]string{node}}
		for j := range node[1:] {
			a, err := address.parse(node[1+j])
			if err != nil {
				return value{}, fmt.Errorf("%s: %w", node[0], err)
			}
			node[1+j] = a.text
			v.addresses = append(v.addresses, a.addresses...)
		}
		return v, nil
	}})
}
