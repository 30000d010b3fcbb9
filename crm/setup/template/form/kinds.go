package form

import (
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"strconv"
	"strings"

	"systole/agents/ipvs/table"
	"systole/crm/service/cluster"
)

// This file has the kinds of values that several templates use.

var (
	Address = address("an IP address", netip.Addr.IsValid)
	IPv4    = address("an IPv4 address", netip.Addr.Is4)
	IPv6    = address("an IPv6 address", netip.Addr.Is6)
)

// Numbers from 1 to 65535.
var (
	Port  = number("port")
	Count = number("number")
)

// Names and paths.
var (
	Node      = Text("NODE", parseNode)
	File      = Text("an absolute path", parseFile)
	Directory = Text(File.What, func(s string) (string, error) { return parseFile(strings.TrimSuffix(s, "/")) })
	Scheduler = Text("an IPVS scheduler", table.ParseScheduler)

	Device = Matching[string]("a network device", `^[A-Za-z0-9][A-Za-z0-9._-]{0,14}$`, "eth0")
	User   = Matching[string]("a user", `^[A-Za-z_][A-Za-z0-9_-]{0,31}$`, "www-data")
	Unit   = Matching[string]("a systemd unit", `^[A-Za-z0-9][A-Za-z0-9._@-]{0,127}$`, "haproxy")
	Mail   = Matching[string]("a mail address", `^[A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]+$`, "admin@example.org")
	Host   = Matching[string]("a host name or an address",
		`^([A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9a-f:]+\])$`, "www.example.org")
	MountOptions = Matching[string]("a list of mount options", `^[a-z][a-z0-9_=.,]*$`, "vers=4.2,hard")
)

// Line is a kind of free text, such as a title. A saved answer is one line, and loses the spaces at its ends.
var Line = Matching[string]("one line of text", `^[^\p{Cc}\pZ]([^\p{Cc}]*[^\p{Cc}\pZ])?$`, "Our site")

// Quoted formats free text as one word of a crm script.
func Quoted(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

var YesOrNo = Kind[bool]{
	What: "yes or no",
	Parse: func(s string) (bool, error) {
		word, err := OneOf("yes", "no").Parse(s)
		return word == "yes", err
	},
	Format: func(on bool) string { return map[bool]string{true: "yes", false: "no"}[on] },
}

// AsHost formats an address for a URL or HOST:PORT, with brackets around IPv6.
func AsHost(a netip.Addr) string {
	if a.Is6() {
		return "[" + a.String() + "]"
	}
	return a.String()
}

func address(what string, family func(netip.Addr) bool) Kind[netip.Addr] {
	parse := func(s string) (netip.Addr, error) {
		a, err := netip.ParseAddr(s)
		switch {
		case err != nil && strings.Contains(s, "/"):
			return a, fmt.Errorf("%q is not a valid address: omit the prefix length", s)
		case err != nil || a.Zone() != "" || a.Is4In6():
			return a, fmt.Errorf("%q is not a valid address", s)
		case !family(a):
			return a, fmt.Errorf("%s is in the wrong address family (IPv4 or IPv6) for this variable", a)
		case !a.IsGlobalUnicast():
			return a, fmt.Errorf("%s cannot be used as a host address", a)
		}
		return a, nil
	}
	format := func(a netip.Addr) string { return string(a.AppendTo(nil)) }
	return Kind[netip.Addr]{What: what, Parse: parse, Format: format}
}

func number(noun string) Kind[uint16] {
	parse := func(s string) (uint16, error) {
		n, err := strconv.ParseUint(s, 10, 16)
		if err != nil || n == 0 {
			return 0, fmt.Errorf("%q is not a valid %s: expected 1 to 65535", s, noun)
		}
		return uint16(n), nil
	}
	format := func(n uint16) string {
		if n == 0 {
			return ""
		}
		return strconv.Itoa(int(n))
	}
	return Kind[uint16]{What: "a " + noun, Parse: parse, Format: format}
}

func parseNode(s string) (string, error) {
	if strings.Contains(s, "/") {
		return "", fmt.Errorf("%q is not NODE", s)
	}
	return s, cluster.CheckName(s)
}

var pathPattern = regexp.MustCompile(`^(/[A-Za-z0-9._+-]+)+$`)

func parseFile(s string) (string, error) {
	if !pathPattern.MatchString(s) || path.Clean(s) != s {
		const wrong = "%q is not an absolute path such as /srv/site (only letters, digits and ._+- are allowed)"
		return "", fmt.Errorf(wrong, s)
	}
	return s, nil
}
