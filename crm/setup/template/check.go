package template

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/agents/support/check"
	"systole/crm/readiness"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
	"systole/resources/servers"
)

// Check is the value of the variable check: [AutoCheck], or a health check in the syntax of package check.
type Check string

// The checks that templates treat specially.
const (
	AutoCheck  Check = "auto"
	NoCheck    Check = "none"
	AliveCheck Check = "alive"
	TCPCheck   Check = "tcp"
)

// The variables that say where clients connect, and how the server is checked there.
const (
	PortVariable  = "port"
	CheckVariable = "check"
)

const DNSPort = 53

// ParseCheck validates any check except [AutoCheck]. It does not normalize the text, because the machines compare their saved
// answers (the NAME=VALUE settings of a template) as text.
func ParseCheck(text string) (Check, error) {
	// The crm parser turns typographic quotes into plain ones, and a saved answer must fit on one line.
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", fmt.Errorf("%q has a character that is not printable ASCII", text)
	}
	if _, err := check.Parse(text); err != nil {
		return "", fmt.Errorf("%q is not a check such as /health, https:/readyz or tcp: %s", text,
			strings.TrimPrefix(err.Error(), "check: "))
	}
	return Check(text), nil
}

var checkKind = form.Text("a health check, auto or none", func(text string) (Check, error) {
	if Check(text) == AutoCheck {
		return AutoCheck, nil
	}
	return ParseCheck(text)
})

// Variable returns the variable check, bound to c. find detects a value in the cluster, and may be nil.
func (c *Check) Variable(find func() string, update form.Update) form.Variable {
	return form.Variable{
		Name: CheckVariable, Value: form.Bind(c, checkKind),
		Meaning: `a page such as /health or https:/readyz, or any other health check, such as tcp, pgsql or ` +
			`"dns name=example.org"; "alive" tests that the server is not hung; "auto" is alive for nginx, HAProxy ` +
			`and Apache at an HTTP port, and none for other units`,
		Default: string(AutoCheck), Asked: form.Never, Find: find, DependsOn: PortVariable, Update: update,
	}
}

// UsualPort returns the client port that the answer check=... implies, such as 5432 for pgsql, or "". A bare path implies no
// port, since it may be HTTP or HTTPS. A web check with an explicit port implies none either: that is often an admin API's port.
func UsualPort(answers form.Answers) string {
	spec := Check(answers[CheckVariable]).Spec()
	isWeb := spec.Kind == check.HTTP || spec.Kind == check.HTTPS
	usual := spec.UsualPort()
	if usual == 0 || !spec.AsksTarget() || spec.Kind == check.Page || isWeb && spec.Port != 0 {
		return ""
	}
	return fmt.Sprint(cmp.Or(spec.Port, usual))
}

// ForUnit resolves [AutoCheck] for a unit: a well-known web server gets [AliveCheck], and any other unit [NoCheck].
func (c Check) ForUnit(unit string) Check {
	switch {
	case c != AutoCheck:
		return c
	case slices.Contains(servers.Units(servers.Web), UnitName(unit)):
		return AliveCheck
	}
	return NoCheck
}

// CheckOfUnknownPort returns the check that a new site gets in place of [AutoCheck], or "" if that may stay. unit is "" for a
// server that the cluster does not run.
//
// [AliveCheck] opens a real connection, which a proxy passes on, and MariaDB blocks a host after 100 that end without a login.
// So it is the default only at a port whose protocol is known. [TCPCheck] is never seen by the server, and adds nothing to the
// monitor of a unit.
func (c Cluster) CheckOfUnknownPort(unit string, port uint16) Check {
	hasSiteThere := func(m inspect.Machine) bool {
		return slices.ContainsFunc(slices.Concat(slices.Collect(maps.Values(m.Services))...), func(s inspect.Service) bool {
			return s.Name == UnitName(unit) && slices.Contains(s.HTTPPorts, port)
		})
	}
	switch {
	case port == 0, readiness.Port{Number: port}.IsWeb(), unit == "" && port == DNSPort:
		return ""
	case unit == "":
		return TCPCheck
	case !slices.Contains(Proxies(), UnitName(unit)), c.Any(hasSiteThere):
		return ""
	}
	return NoCheck
}

// Proxies returns the units of the web servers that can also pass on a protocol other than HTTP.
func Proxies() []string { return Without(servers.Units(servers.Web), servers.Apache.Units) }

// IsDNSServer reports whether a unit is a well-known DNS server. A new site gives it [AliveCheck], which resolves no
// name: a resolver that has lost its upstream servers would fail any query, on all machines.
func IsDNSServer(unit string) bool {
	server, _ := servers.Lookup(unit)
	return server.Kind == servers.DNS
}

// Spec returns the parsed check. It is zero for [AutoCheck].
func (c Check) Spec() check.Spec {
	spec, _ := check.Parse(string(c)) // ParseCheck has already validated c
	return spec
}

// Escaped is the check as it is written between the double quotes of crm text.
func (c Check) Escaped() string { return strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(string(c)) }

func (c Check) Quoted() string { return `"` + c.Escaped() + `"` }
