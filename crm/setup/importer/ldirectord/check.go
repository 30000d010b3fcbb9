package ldirectord

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file translates ldirectord's checktype, service, request and receive into the director's health checks.

// target is the real server that a check is for, with its virtual service.
type target struct {
	at             importer.Place // of the server's line
	vip            string
	vport          uint16
	protocol       string
	real           netip.AddrPort
	requestReceive []string // the request and receive of the server's own line, which override the service's
}

// services has ldirectord's default for service=, by the port of the virtual service.
var services = map[uint16]string{
	21: "ftp", 25: "smtp", 53: "dns", 80: "http", 110: "pop", 119: "nntp", 143: "imap", 389: "ldap", 443: "https", 587: "submission", 636: "ldaps",
	993: "imaps", 995: "pops", 1521: "oracle", 1812: "radius", 3128: "http_proxy", 3306: "mysql", 5432: "pgsql", 5060: "sip",
}

func newCheck(at importer.Place, kind string) importer.Statement {
	return importer.Statement{{At: at, Text: kind}}
}

// check returns a server's check statement. off is true if the server must never be used (checktype=off).
func (t *translator) check(v *section, server target) (line importer.Statement, off bool) {
	none := importer.Statement{{At: server.at, Text: "check"}, {At: server.at, Text: "none"}}
	kind := t.get(v, "checktype", "negotiate")
	none = append(none, kind.silent())
	timeoutKey := "checktimeout"
	n, numberErr := strconv.Atoi(kind.value)
	var check importer.Statement
	switch {
	case kind.value == "on":
		return none, false
	case kind.value == "off":
		t.report.Changed(server.at, "with checktype=off, ldirectord never used this server; it is imported with weight 0 and no health check. To use the server, raise its weight")
		return none, true
	case kind.value == "connect":
		check = t.connect(v, server)
	case kind.value == "ping":
		check = newCheck(server.at, "ping")
	case kind.value == "external" || kind.value == "external-perl":
		if kind.value == "external-perl" {
			t.report.Changed(kind.at, "the Perl script is run as a separate program for each check")
		}
		check = t.program(v, server)
	case kind.value == "negotiate" || numberErr == nil && n > 0:
		if kind.value != "negotiate" {
			t.report.Changed(kind.at, "because checktype is a number, ldirectord ran several connect checks between negotiate checks; Systole runs the negotiate check every time")
		}
		timeoutKey = "negotiatetimeout"
		check = t.negotiate(v, server)
	default:
		t.report.Unsupported(kind.at, "%q is not a valid checktype, so checktype=connect is used instead", kind.value)
		check = t.connect(v, server)
	}
	if check == nil {
		return none, false
	}
	check = append(append(check, kind.silent()), t.timing(v, timeoutKey, check[0].Text)...)
	if port := t.get(v, "checkport", ""); port.value != "" && check[0].Text != "ping" && check[0].Text != "script" {
		check = check.With(port.option("port"))
	}
	if line, ok := t.report.Check(check); ok {
		return line, false
	}
	t.report.Unsupported(server.at, "this server's health check cannot be imported, so checktype=connect is used instead")
	if line, ok := t.report.Check(append(t.connect(v, server), importer.Word{Text: "initial=down"})); ok {
		return line, false
	}
	return none, false
}

// program returns a script check. As with ldirectord, the script gets the service and the server as arguments.
func (t *translator) program(v *section, server target) importer.Statement {
	command := t.get(v, "checkcommand", "/bin/true")
	fields := strings.Fields(cmp.Or(command.value, "/bin/true"))
	out := append(newCheck(server.at, "script"), importer.Word{At: command.at, Text: importer.Option("path", fields[0])})
	host := server.vip
	if vip, _, err := t.report.AddrPort(v.at, server.vip); err == nil {
		host = vip.Addr().String()
	}
	for _, a := range append(fields[1:], host, fmt.Sprint(server.vport), server.real.Addr().String(), fmt.Sprint(server.real.Port())) {
		out = append(out, importer.Word{At: command.at, Text: importer.Option("arg", a)})
	}
	return out
}

// timing returns the options that reproduce ldirectord's timing: a server is down until its first success, and after
// failurecount failures in a row. key is checktimeout or negotiatetimeout; each defaults to the other.
func (t *translator) timing(v *section, key, kind string) importer.Statement {
	fallback := map[string]string{"checktimeout": "5", "negotiatetimeout": "30"}[key]
	other := map[string]string{"checktimeout": "negotiatetimeout", "negotiatetimeout": "checktimeout"}[key]
	timeout := t.get(v, key, "")
	if timeout.value == "" {
		timeout = t.get(v, other, fallback)
	}
	interval := t.get(v, "checkinterval", "10")
	setInService := interval.at == v.values["checkinterval"].at
	if setInService && !yes(t.global.values["fork"].value) {
		t.report.Needless(interval.at, "ldirectord ignores a per-service checkinterval unless fork=yes is set; the import follows the same rule and uses the global checkinterval")
		interval = cmp.Or(t.global.values["checkinterval"], setting{value: "10"})
	}
	out := importer.Statement{
		interval.option("interval"), timeout.option("timeout"),
		{Text: "rise=1"}, t.get(v, "failurecount", "1").option("fall"), {Text: "initial=down"},
	}
	count := t.get(v, "checkcount", "1")
	if n, err := strconv.Atoi(count.value); err == nil && n > 1 && kind == "ping" {
		out = append(out, importer.Word{At: count.at, Text: fmt.Sprintf("retry=%d", n-1)})
	}
	return out
}

// connect returns a TCP check, or a ping for UDP and for a server without a port.
func (t *translator) connect(v *section, server target) importer.Statement {
	if server.protocol == "udp" {
		return newCheck(server.at, "ping")
	}
	if server.real.Port() == 0 && t.get(v, "checkport", "").value == "" {
		t.report.Changed(server.at, "no port is given for this server, so the check pings the server instead of connecting to it; consider setting checkport")
		return newCheck(server.at, "ping")
	}
	return newCheck(server.at, "tcp")
}

// negotiate returns a check that speaks the service's protocol, or nil for none. It reports settings that the check ignores.
func (t *translator) negotiate(v *section, server target) importer.Statement {
	request, receive := t.get(v, "request", ""), t.get(v, "receive", "")
	if len(server.requestReceive) > 0 {
		request = setting{server.at, server.requestReceive[0]}
	}
	if len(server.requestReceive) > 1 {
		receive = setting{server.at, server.requestReceive[1]}
	}
	service := t.get(v, "service", cmp.Or(services[server.vport], "none"))
	begin := func(kind string, more ...importer.Word) importer.Statement {
		return slices.Concat(newCheck(server.at, kind), importer.Statement{service.silent()}, more)
	}
	regex := func(name string) importer.Statement {
		if receive.value == "" {
			return nil
		}
		if _, err := regexp.Compile(receive.value); err != nil {
			t.report.Unsupported(receive.at, "the reply will not be checked, because this regular expression is not valid in RE2 syntax (no look-around, no back-references): %v", err)
			return nil
		}
		return importer.Statement{receive.option(name)}
	}
	reportUnused := func(s setting, why string) {
		if s.value != "" {
			t.report.Unsupported(s.at, "%s", why)
		}
	}
	switch service.value {
	case "none":
		return nil
	case "http", "https":
		return slices.Concat(begin(service.value), t.page(v, request), regex("regex"))
	case "dns":
		name := setting{request.at, cmp.Or(request.value, ".")}
		options := importer.Statement{name.option("name")}
		if addr, err := netip.ParseAddr(request.value); err == nil {
			options = importer.Statement{setting{request.at, reverse(addr)}.option("name"), {At: request.at, Text: "type=PTR"}}
		} else if request.value != "" {
			options = append(options, importer.Word{At: request.at, Text: "type=A"})
		}
		return append(begin("dns", options...), regex("regex")...)
	case "smtp", "submission":
		if service.value == "submission" && server.real.Port() == 0 {
			return begin("smtp", importer.Word{At: service.at, Text: "port=587"})
		}
		return begin("smtp")
	case "ftp":
		reportUnused(request, "ldirectord downloaded this file, but Systole's FTP check only logs in. To test the download, use a check script")
		reportUnused(receive, "ldirectord looked for this text in the downloaded file, but Systole's FTP check downloads nothing. To test the file's contents, use a check script")
		return t.login(v, begin("ftp"))
	case "imap", "imaps":
		return t.login(v, begin("imap", tlsOptions("imap", service, server)...))
	case "pop", "pops":
		return t.login(v, begin("pop3", tlsOptions("pop3", service, server)...))
	case "ldap", "ldaps":
		check := begin("ldap", tlsOptions("ldap", service, server)...)
		if request.value != "" {
			check = append(check, request.option("base"))
		}
		reportUnused(receive, "ldirectord looked for this text in the LDAP search result, but Systole's LDAP check tests only that the entry named in \"request\" exists. To test the entry's contents, use a check script")
		return t.login(v, check)
	case "mysql", "pgsql":
		check := begin(service.value)
		before := len(check)
		check = t.login(v, check)
		if len(check) == before { // without a login, the check cannot open a database or run a query
			return check
		}
		if d := t.get(v, "database", ""); d.value != "" {
			check = append(check, d.option("database"))
		}
		if request.value != "" {
			check = append(check, request.option("query"))
		}
		return check
	case "nntp":
		return begin("tcp", importer.Word{At: service.at, Text: importer.Option("expect", "^20[01]")})
	case "simpletcp":
		check := begin("tcp")
		if request.value != "" {
			check = append(check, setting{request.at, fmt.Sprintf("hex:%x", strings.ReplaceAll(request.value, `\n`, "\n"))}.option("send"))
		}
		return append(check, regex("expect")...)
	}
	at := cmp.Or(service.at, server.at)
	t.report.Unsupported(at, "Systole has no health check for the protocol %q, so it only connects to the server (or pings it, for UDP); use a check script to test the protocol itself", service.value)
	return t.connect(v, server)
}

// page returns the options of an HTTP check. A request that is a full URL can name another host and port.
func (t *translator) page(v *section, request setting) importer.Statement {
	out := importer.Statement{{Text: "follow=7"}}
	host := t.get(v, "virtualhost", "")
	path := "/" + strings.TrimPrefix(request.value, "/")
	if u, err := url.Parse(request.value); err == nil && u.Host != "" {
		path = "/" + strings.TrimPrefix(u.RequestURI(), "/")
		if host.value == "" {
			host = setting{request.at, u.Host}
		}
		if addr, err := netip.ParseAddr(u.Hostname()); err == nil {
			out = append(out, setting{request.at, addr.String()}.option("connect-to"))
		} else {
			t.report.Changed(request.at, "Systole does not connect to the host in this URL: it requests the page from the real server, with %s as the Host header", u.Host)
		}
		if u.Port() != "" {
			out = append(out, setting{request.at, u.Port()}.option("port"))
		}
	}
	out = append(out, setting{request.at, path}.option("path"))
	if host.value != "" {
		out = append(out, host.option("host"))
	}
	if m := t.get(v, "httpmethod", ""); m.value != "" {
		out = append(out, m.option("method"))
	}
	return out
}

// tlsOptions returns the TLS options for a service whose name ends in "s", such as imaps.
func tlsOptions(kind string, service setting, server target) (out importer.Statement) {
	if strings.HasSuffix(service.value, "s") {
		out = append(out, importer.Word{At: service.at, Text: "tls=yes"})
		if server.real.Port() == 0 {
			out = append(out, importer.Word{At: service.at, Text: fmt.Sprintf("port=%d", map[string]int{"imap": 993, "pop3": 995, "ldap": 636}[kind])})
		}
	}
	return out
}

// login adds the user to a check. A password must stay out of the CIB, so the check gets the name of a file for it.
func (t *translator) login(v *section, check importer.Statement) importer.Statement {
	user, password := t.get(v, "login", ""), t.get(v, "passwd", "")
	if user.value == "" {
		t.report.Needless(password.at, "this password is not used, because the service has no \"login\" setting")
		return check
	}
	check = append(check, user.option("user"))
	if password.value == "" {
		return check
	}
	key := [2]string{user.value, password.value}
	file, known := t.passwords[key]
	if !known {
		file = "/etc/systole/check-" + importer.SanitizeID(user.value)
		sameName := 0 // one user may have several passwords, and each needs its own file
		for k := range t.passwords {
			if importer.SanitizeID(k[0]) == importer.SanitizeID(user.value) {
				sameName++
			}
		}
		if sameName > 0 {
			file += fmt.Sprintf("-%d", sameName+1)
		}
		t.passwords[key] = file
	}
	t.report.Changed(password.at, "secrets are not kept in the CIB: put the password in %s on each director, and make that file readable only by root", file)
	return append(check, setting{password.at, file}.option("password-file"))
}

// reverse returns the DNS name of an address's PTR record.
func reverse(a netip.Addr) string {
	a = a.Unmap()
	var b strings.Builder
	if a.Is4() {
		bytes := a.As4()
		for i := 3; i >= 0; i-- {
			fmt.Fprintf(&b, "%d.", bytes[i])
		}
		return b.String() + "in-addr.arpa."
	}
	bytes := a.As16()
	for i := 15; i >= 0; i-- {
		fmt.Fprintf(&b, "%x.%x.", bytes[i]&15, bytes[i]>>4)
	}
	return b.String() + "ip6.arpa."
}
