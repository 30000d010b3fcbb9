// Package ldirectord imports ldirectord.cf (4.12). Its virtual services become
// one IPVS director; the addresses are no part of that file, so the director is a
// primitive to be put into the group with them.
package ldirectord

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
	"systole/resources/plaintext"
)

type Source struct {
	File importer.File
	// Open gives the files that execute= names; nil gives none.
	Open  importer.Opener
	Names importer.Resolver
}

// Import translates a file to a configuration of one primitive.
func Import(src Source) importer.Result {
	f, report := src.File, &importer.Report{Names: src.Names}
	reader := Reader{Report: report, Open: src.Open}
	d := reader.Director(f)
	r := importer.Result{Report: report}
	if len(d.Services) > 0 {
		d.Define(&r.Config, report, "director")
		r.Config.DefineMails(report, reader.Mails)
	} else {
		r.Err = fmt.Errorf("%s: the file contains no virtual service", f.Name)
	}
	r.Config.DefineUnfenced(importer.TakeAddresses())
	report.Finish()
	return r
}

// Reader translates the files of one site.
type Reader struct {
	Report *importer.Report
	Open   importer.Opener  // as in Source
	Mails  []importer.Mails // output: the email settings of each service that was read

	passwords map[[2]string]string // the path of the password file, by user and password
	seen      map[string]bool      // names of files that were read
}

// Director translates a file, and those that it names with execute=, into one director.
func (r *Reader) Director(f importer.File) importer.Director {
	d := importer.Director{Services: r.services(f)}
	d.DropInvalid(r.Report)
	return d
}

func (r *Reader) services(f importer.File) []importer.Service {
	if r.passwords == nil {
		r.passwords, r.seen = map[[2]string]string{}, map[string]bool{}
	}
	r.seen[f.Name] = true
	t := &translator{Reader: r, report: r.Report, global: section{values: map[string]setting{}}}
	t.read(r.Report.AddFile(f, "#"))
	for _, v := range t.virtuals {
		if s, ok := t.service(v); ok {
			t.found = append(t.found, s)
			t.Mails = append(t.Mails, t.mails(v))
		}
	}
	return t.found
}

// execute reads a file for which ldirectord started another process.
func (t *translator) execute(s setting) {
	if t.Open == nil {
		t.report.Unsupported(s.at, "%s is not read by this import: import it separately and add its services to the same director", s.value)
		return
	}
	files, err := t.Open(s.at.File, s.value)
	if err != nil {
		t.report.Unsupported(s.at, "%v", err)
	}
	for _, f := range files {
		if !t.seen[f.Name] {
			t.report.Changed(s.at, "ldirectord ran a separate process for this file; Systole uses a single director for all services, including those in this file")
			t.report.Opened(s.at, f)
			t.found = append(t.found, t.services(f)...)
		}
	}
}

// setting is the value of a "key = value" line, with its source line.
type setting struct {
	at    importer.Place
	value string
}

// option formats the value as an option of the director.
func (s setting) option(name string) importer.Word {
	return importer.Word{At: s.at, Text: importer.Option(name, s.value)}
}

// silent returns a word that only marks the setting's line as imported.
func (s setting) silent() importer.Word { return importer.Word{At: s.at, Silent: true} }

// section holds the global settings, or those of one virtual service.
type section struct {
	setting      // the virtual= line that begins the section
	ipv6    bool // that line is virtual6=
	values  map[string]setting
	reals   []setting
}

type translator struct {
	*Reader
	report   *importer.Report
	global   section
	virtuals []*section
	found    []importer.Service
}

// scope says where a key may appear.
type scope int

const (
	unknown  scope = iota
	anywhere       // in the global section, or in a virtual service
	globalOnly
	serviceOnly
)

// keys lists all valid keys. A key with a note is not imported: it is reported as unsupported if lost is set, else as not needed.
var keys = map[string]struct {
	kind scope
	lost bool
	note string
}{
	"checktimeout": {kind: anywhere}, "negotiatetimeout": {kind: anywhere}, "checkinterval": {kind: anywhere}, "failurecount": {kind: anywhere},
	"checkcount": {kind: anywhere},
	"fallback":   {kind: anywhere}, "fallback6": {kind: anywhere}, "fallbackcommand": {kind: anywhere}, "quiescent": {kind: anywhere},
	"cleanstop":      {kind: anywhere, note: "a Systole director always removes its services when it stops; restarting systoled does not stop the director"},
	"readdquiescent": {kind: anywhere, note: "Systole always keeps the IPVS table in line with the configuration; to take a server out for maintenance, use crm lvs drain"},
	"connecttimeout": {kind: globalOnly, note: "connecttimeout is obsolete: checktimeout is used instead, as in ldirectord 1.5 and later"},
	"autoreload":     {kind: globalOnly, note: "the configuration is in the CIB: a committed change takes effect immediately on all directors"},
	"callback":       {kind: globalOnly, note: "the configuration is in the CIB, so you do not need to copy it to other machines"},
	"logfile":        {kind: globalOnly, note: "Systole logs to the systemd journal"},
	"supervised":     {kind: globalOnly, note: "the cluster supervises the director"},
	"fork":           {kind: globalOnly, note: "Systole always runs health checks in parallel, without forking"},
	"maintenancedir": {kind: globalOnly, note: "Systole does not read maintenance files: take a server out of service with crm lvs drain NODE, and bring it back with crm lvs undrain NODE"},
	"execute":        {kind: globalOnly},
	"emailalert":     {kind: anywhere}, "emailalertfrom": {kind: anywhere}, "emailalertstatus": {kind: anywhere}, "smtp": {kind: anywhere},
	"emailalertfreq": {kind: anywhere, note: "Systole sends one email for each event and does not repeat it; crm status shows what is still failing"},
	"checktype":      {kind: serviceOnly}, "service": {kind: serviceOnly}, "checkcommand": {kind: serviceOnly}, "checkport": {kind: serviceOnly},
	"request": {kind: serviceOnly}, "receive": {kind: serviceOnly}, "httpmethod": {kind: serviceOnly}, "virtualhost": {kind: serviceOnly},
	"login": {kind: serviceOnly}, "passwd": {kind: serviceOnly}, "database": {kind: serviceOnly}, "scheduler": {kind: serviceOnly},
	"schedflags": {kind: serviceOnly}, "persistent": {kind: serviceOnly}, "netmask": {kind: serviceOnly}, "protocol": {kind: serviceOnly}, "ops": {kind: serviceOnly},
	"secret":      {kind: serviceOnly, lost: true, note: "Systole has no RADIUS health check, so this secret is not used"},
	"load":        {kind: serviceOnly, lost: true, note: "Systole does not measure a server's load: to adjust weights to the load, use \"check script dynamic=yes\" with a program that reports the weight"},
	"monitorfile": {kind: serviceOnly, note: "Systole writes no monitor file: crm lvs status and the journal show each server's last failure and the reason for it"},
	"servicename": {kind: serviceOnly, note: "Systole identifies services by address, not by name"},
	"comment":     {kind: serviceOnly, note: "the comment is not imported: you can put it in the description of the director resource"},
}

// read sorts the lines into the global section and those of virtual services.
func (t *translator) read(f importer.File) {
	current := &t.global
	for i, text := range f.Lines() {
		at := importer.Place{File: f.Name, Line: i + 1}
		line := strings.TrimRight(importer.Uncommented(text, "#"), " \t")
		if strings.TrimSpace(line) == "" {
			t.report.Comment(at)
			continue
		}
		margin := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		indented := strings.Contains(margin, "\t") || len(margin) >= 4 // a smaller indent is accepted below, with a note
		key, value, ok := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		k := keys[key].kind
		fitsService := k == serviceOnly || k == anywhere || strings.HasPrefix(key, "real")
		if !indented && margin != "" && current != &t.global && fitsService {
			t.report.Changed(at, "this line is treated as part of the service above, because it is indented")
			indented = true
		}
		if !indented {
			current = &t.global
		}
		switch {
		case !ok || value == "":
			t.report.Unsupported(at, "expected KEY = VALUE")
		case indented && current == &t.global:
			t.report.Unsupported(at, "an indented line must follow a virtual service, but there is none above")
		case key == "virtual" || key == "virtual6":
			t.report.Needless(at, "")
			current = &section{setting: setting{at, value}, ipv6: key == "virtual6", values: map[string]setting{}}
			t.virtuals = append(t.virtuals, current)
		case key == "real" || key == "real6":
			t.report.Needless(at, "")
			current.reals = append(current.reals, setting{at, value})
			if current == &t.global {
				t.report.Unsupported(at, "this real server is outside any virtual service; indent the line")
			}
		default:
			t.key(current, key, setting{at, unquote(value)})
		}
	}
}

// key validates a setting, and stores it in the current section.
func (t *translator) key(current *section, key string, s setting) {
	k, known := keys[key]
	isGlobal := current == &t.global
	switch {
	case !known:
		t.report.Unsupported(s.at, "%q is not a valid keyword%s", key, importer.Hint(key, slices.Sorted(maps.Keys(keys))))
		return
	case isGlobal && k.kind == serviceOnly:
		t.report.Unsupported(s.at, "%s is valid only inside a virtual service: indent the line", key)
		return
	case !isGlobal && k.kind == globalOnly:
		t.report.Unsupported(s.at, "%s must appear before the virtual services, not inside one", key)
		return
	case k.lost:
		t.report.Unsupported(s.at, "%s", k.note)
	default:
		t.report.Needless(s.at, "%s", k.note)
	}
	switch key {
	case "passwd", "secret":
		t.report.Hide(s.at, s.value)
	case "execute":
		t.execute(s)
	}
	current.values[key] = s
}

func unquote(s string) string {
	if len(s) >= 2 && (s[0] == '"' || s[0] == '\'') && s[len(s)-1] == s[0] {
		return s[1 : len(s)-1]
	}
	return plaintext.Value(s)
}

// get returns a setting of the service, else the global one, else the fallback.
func (t *translator) get(v *section, key, fallback string) setting {
	if s, ok := v.values[key]; ok {
		return s
	}
	if s, ok := t.global.values[key]; ok && keys[key].kind != serviceOnly {
		return s
	}
	return setting{value: fallback}
}

// service translates a virtual service. It returns false if its address is invalid.
func (t *translator) service(v *section) (importer.Service, bool) {
	s := importer.Service{At: v.at}
	protocol := t.get(v, "protocol", "")
	key, port := "", uint16(0)
	if mark, err := strconv.ParseUint(v.value, 10, 32); err == nil && mark > 0 {
		protocol.value = "fwm"
		key = fmt.Sprintf("fwmark %d", mark)
		if v.isIPv6() {
			key += " family=ipv6"
		}
	} else {
		ap, _, err := t.report.AddrPort(v.at, v.value)
		if err != nil {
			t.report.Unsupported(v.at, "the service is left out: %v", err)
			return s, false
		}
		s.Addr, port = ap.Addr(), ap.Port()
		if protocol.value != "tcp" && protocol.value != "udp" {
			if protocol.value != "" {
				t.report.Changed(protocol.at, "a service with an address must use tcp or udp, so the default is used: udp for port 53, otherwise tcp")
			}
			protocol.value = "tcp"
			if port == 53 {
				protocol.value = "udp"
			}
		}
		key = protocol.value + " " + ap.String()
	}
	options := importer.Statement{{At: v.at, Text: "virtual"}, {At: v.at, Text: key}, protocol.silent(), t.get(v, "scheduler", "wrr").option("scheduler")}
	for _, o := range []struct{ key, option string }{{"schedflags", "flags"}, {"persistent", "persistent"}, {"netmask", "netmask"}} {
		if value := t.get(v, o.key, ""); value.value != "" {
			options = append(options, value.option(o.option))
		}
	}
	if ops := t.get(v, "ops", "no"); yes(ops.value) {
		options = append(options, importer.Word{At: ops.at, Text: "ops=yes"})
	}
	quiescent := t.get(v, "quiescent", "")
	if quiescent.value == "" {
		t.report.Changed(v.at, "quiescent is not set, so Systole removes failed servers from the IPVS table. ldirectord does the same, although the ldirectord manual says that their weight is set to 0")
	}
	options = append(options, importer.Word{At: quiescent.at, Text: "on-failure=inhibit", Silent: !yes(quiescent.value)})
	if status := t.get(v, "emailalertstatus", ""); status.value == "none" && t.get(v, "emailalert", "").value != "" {
		options = append(options, importer.Word{At: status.at, Text: "alerts=no"})
	}
	options = append(options, t.hooks(v, protocol.value)...)
	s.Lines = append(s.Lines, append(options, importer.Word{At: v.at, Text: "panic=off"}))
	for _, r := range v.reals {
		s.Lines = append(s.Lines, t.real(v, r, protocol.value, port)...)
	}
	if sorry := t.sorry(v, port); sorry != nil {
		s.Lines = append(s.Lines, sorry)
	}
	return s, true
}

// mails returns the email settings of a service.
func (t *translator) mails(v *section) importer.Mails {
	word := func(key string) importer.Word { s := t.get(v, key, ""); return importer.Word{At: s.at, Text: s.value} }
	wanted := word("emailalertstatus")
	switch wanted.Text {
	case "none":
		wanted.Text = "no"
	default:
		t.report.Changed(wanted.At, "email cannot be limited to certain states of the director (such as starting or running), so this setting is ignored")
		fallthrough
	case "", "all":
		wanted.Text = "yes"
	}
	m := importer.Mails{From: word("emailalertfrom"), Server: word("smtp"), Wanted: []importer.Word{wanted}}
	if to := word("emailalert"); to.Text != "" {
		m.To = []importer.Word{to}
	}
	return m
}

// isIPv6 reports whether a firewall-mark service is for IPv6: it is a virtual6, or all its servers have IPv6 addresses.
func (v *section) isIPv6() bool {
	return v.ipv6 || len(v.reals) > 0 && !slices.ContainsFunc(v.reals, func(r setting) bool { return !strings.HasPrefix(r.value, "[") })
}

func yes(s string) bool { return s == "yes" || s == "on" || s == "true" }

// hooks translates fallbackcommand, which is run with "start" when all servers are down, and "stop" when one is back.
func (t *translator) hooks(v *section, protocol string) importer.Statement {
	command := t.get(v, "fallbackcommand", "")
	if command.value == "" {
		return nil
	}
	args := " " + v.value + " " + protocol
	return importer.Statement{setting{command.at, command.value + " start" + args}.option("quorum-down"), setting{command.at, command.value + " stop" + args}.option("quorum-up")}
}

// sorry translates the fallback server, or returns nil.
func (t *translator) sorry(v *section, port uint16) importer.Statement {
	key := "fallback"
	if v.isIPv6() || strings.HasPrefix(v.value, "[") {
		key = "fallback6"
	}
	fallback := t.get(v, key, "")
	words := strings.Fields(fallback.value)
	if len(words) == 0 {
		return nil
	}
	ap, hasPort, err := t.report.AddrPort(fallback.at, words[0])
	if err != nil {
		t.report.Unsupported(fallback.at, "%v", err)
		return nil
	}
	forward := "gate"
	if len(words) > 1 {
		forward = words[1]
	}
	if !hasPort || forward != "masq" {
		if hasPort && port != 0 && ap.Port() != port {
			t.report.Changed(fallback.at, "only masq can forward to a different port, so the fallback server uses the port of its virtual service, not the one given here")
		}
		ap = netip.AddrPortFrom(ap.Addr(), port)
	}
	server := ap.String()
	if forward != "masq" && port == 0 {
		server = ap.Addr().String()
	}
	return importer.Statement{{At: fallback.at, Text: "sorry"}, {At: fallback.at, Text: server}, setting{fallback.at, forward}.option("forward")}
}

// maxRange is how many servers one line may stand for.
const maxRange = 1 << 10

// doubleColon matches ADDRESS::PORT, a typo that ldirectord's own examples have.
var doubleColon = regexp.MustCompile(`^([0-9.]+)::([0-9a-z-]+)$`)

// real writes the servers of a line: IP[->IP][:port] METHOD [weight] ["request", "receive"] [l:N] [u:N].
func (t *translator) real(v *section, r setting, protocol string, vport uint16) []importer.Statement {
	words := fields(r.value)
	reject := func(format string, args ...any) []importer.Statement {
		t.report.Unsupported(r.at, format, args...)
		return nil
	}
	if len(words) == 0 {
		return reject("expected ADDRESS:PORT followed by gate, masq or ipip")
	}
	if len(words) == 1 {
		t.report.Changed(r.at, "no forwarding method is given: gate is used")
		words = append(words, "gate")
	}
	from, to, isRange := strings.Cut(doubleColon.ReplaceAllString(words[0], "$1:$2"), "->")
	first, hasPort, err := t.report.AddrPort(r.at, from)
	last := first.Addr()
	if isRange && err == nil {
		var end netip.AddrPort
		end, hasPort, err = t.report.AddrPort(r.at, to)
		first, last = netip.AddrPortFrom(first.Addr(), end.Port()), end.Addr()
	}
	if err != nil {
		return reject("%v", err)
	}
	port := first.Port()
	if forward := words[1]; forward != "masq" && port != vport {
		if hasPort && vport != 0 {
			t.report.Changed(r.at, "only masq can forward to a different port, so this real server uses the service's port, %d", vport)
		}
		port = vport
	} else if !hasPort {
		port = vport
	}
	options, requestReceive := t.serverOptions(r, words[1:])
	var lines []importer.Statement
	for a := first.Addr(); ; a = a.Next() {
		real := netip.AddrPortFrom(a, port)
		check, off := t.check(v, target{at: r.at, vip: v.value, protocol: protocol, vport: vport, real: real, requestReceive: requestReceive})
		serverOptions := options
		if off {
			serverOptions = serverOptions.With(importer.Word{At: r.at, Text: "weight=0"})
		}
		lines = append(lines, append(importer.Statement{{At: r.at, Text: "real"}, {At: r.at, Text: real.String()}}, serverOptions...), check)
		if a == last || !a.Less(last) {
			return lines
		}
		if len(lines) > 2*maxRange {
			return reject("this line defines more than %d servers, which is too many", maxRange)
		}
	}
}

// serverOptions reads what follows a server's address: the method, weight and thresholds, and a request with its answer.
func (t *translator) serverOptions(r setting, words []string) (options importer.Statement, requestReceive []string) {
	set := func(name, value string) {
		options = options.With(importer.Word{At: r.at, Text: importer.Option(name, value)})
	}
	set("forward", words[0])
	for i := 1; i < len(words); i++ {
		w := words[i]
		_, numberErr := strconv.ParseUint(w, 10, 32)
		flag := map[string]string{"-w": "weight", "-x": "upper", "-y": "lower"}[w]
		switch {
		case flag != "" && i+1 < len(words):
			i++
			set(flag, words[i])
		case numberErr == nil && len(requestReceive) == 0 && options.Option("weight") < 0:
			set("weight", w)
		case threshold(w, "l:") != "":
			set("lower", threshold(w, "l:"))
		case threshold(w, "u:") != "":
			set("upper", threshold(w, "u:"))
		case len(requestReceive) < 2:
			requestReceive = append(requestReceive, w)
		default:
			t.report.Unsupported(r.at, "%q is not valid after the server's address", w)
		}
	}
	return options, requestReceive
}

func threshold(w, prefix string) string {
	n, ok := strings.CutPrefix(w, prefix)
	if _, err := strconv.ParseUint(n, 10, 32); !ok || err != nil {
		return ""
	}
	return n
}

// fields splits at blanks and commas; quotation marks group.
func fields(s string) []string {
	var out []string
	for s = strings.TrimLeft(s, " \t,"); s != ""; s = strings.TrimLeft(s, " \t,") {
		if s[0] == '"' || s[0] == '\'' {
			inner, rest, _ := strings.Cut(s[1:], s[:1])
			out, s = append(out, inner), rest
			continue
		}
		end := strings.IndexAny(s, " \t,")
		if end < 0 {
			end = len(s)
		}
		out, s = append(out, s[:end]), s[end:]
	}
	return out
}
