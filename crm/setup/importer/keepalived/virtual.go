package keepalived

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file translates virtual_server and real_server blocks into the services of the IPVS director.

// inheritable holds the settings that are inherited by real servers from their virtual server, and by checkers from
// their real server.
type inheritable struct {
	alpha, inhibit            setting // yes or no
	retry, delayRetry         setting
	connectTimeout, delayLoop setting
	warmup, weight            setting
	virtualhost               setting
	method                    importer.Statement
}

// These are keepalived's defaults (keepalived.conf(5)).
const (
	defaultDelayLoop      = "60"
	defaultConnectTimeout = "5"
	defaultPersistence    = "360"
	defaultScheduler      = "wlc"
)

// virtual collects the settings of a virtual_server block.
type virtual struct {
	inheritable
	at          importer.Place
	protocol    setting
	scheduler   setting
	options     importer.Statement // further options for the director's "virtual" statement
	flags       []setting
	family      setting // ip_family
	quorum      setting
	hysteresis  setting
	sorry       *statement // the sorry_server line
	sorryMethod importer.Statement
	reals       []*real
}

// real collects the settings of a real_server block.
type real struct {
	inheritable
	at      importer.Place
	addr    netip.Addr
	port    string
	options importer.Statement
	checks  []*checker
}

// maxEntries is about as many services and real servers as fit into the largest configuration, 10 MiB.
const maxEntries = 200_000

func (t *translator) virtual(s *statement) {
	t.markRead(s)
	v := &virtual{at: s.at, scheduler: setting{text: defaultScheduler},
		inheritable: inheritable{delayLoop: setting{text: defaultDelayLoop}, connectTimeout: setting{text: defaultConnectTimeout}, weight: setting{text: "1"}}}
	t.each(s.block, virtualKeywords(v))
	t.guessProtocol(v)
	keys := t.keys(s, v)
	t.entries += len(keys) * (1 + len(v.reals))
	if t.entries > maxEntries {
		t.unsupported(s, "the import handles at most %d services and real servers per machine. A service with several virtual addresses is counted once per address, and so are its servers. To cover many addresses with one service, use a firewall mark", maxEntries)
		return
	}
	for _, key := range keys {
		t.site.services = append(t.site.services, importer.Service{At: s.at, Addr: key.addr, Lines: t.service(v, key)})
	}
}

// guessProtocol sets a missing protocol from the checkers. The default was TCP in old keepalived, but is UDP in 2.2.
func (t *translator) guessProtocol(v *virtual) {
	v.protocol.text = strings.ToLower(v.protocol.text)
	switch v.protocol.text {
	case "tcp", "udp", "sctp":
		return
	}
	problem := "no protocol is set, and the default differs between keepalived versions"
	if v.protocol.text != "" {
		problem = fmt.Sprintf("%q is not a protocol", v.protocol.text)
	}
	v.protocol.text = "tcp"
	for _, r := range v.reals {
		for _, c := range r.checks {
			if c.kind == "udp" || c.kind == "dns" {
				v.protocol.text = "udp"
			}
		}
	}
	t.report.Changed(cmp.Or(v.protocol.at, v.at), "%s; the import chose %s, based on the service's health checks", problem, v.protocol.text)
}

// key identifies a virtual service for the director, such as "tcp 192.0.2.1:80" or "fwmark 1".
type key struct {
	at   importer.Place // the line with the address or mark
	text string
	addr netip.Addr
	port string
}

// keys returns the addresses or firewall marks of a virtual server. One that uses a virtual_server_group has several.
func (t *translator) keys(s *statement, v *virtual) []key {
	args := s.args()
	switch {
	case len(args) >= 2 && args[0] == "group":
		lines, ok := t.addresses[args[1]]
		if !ok {
			t.unsupported(s, "there is no virtual_server_group %q", args[1])
		}
		var keys []key
		for _, l := range lines {
			keys = append(keys, t.groupLine(l, v)...)
			if t.entries+len(keys) > maxEntries {
				break
			}
		}
		return keys
	case len(args) >= 2 && args[0] == "fwmark":
		return t.mark(s, args[1:], v)
	case len(args) == 0:
		t.unsupported(s, "the virtual server has no address")
		return nil
	}
	addr, err := netip.ParseAddr(args[0])
	if err != nil {
		t.unsupported(s, "%q is not an address", args[0])
		return nil
	}
	return []key{v.key(s.at, addr.Unmap(), s.arg(1))}
}

func (v *virtual) key(at importer.Place, addr netip.Addr, port string) key {
	port = cmp.Or(port, "0")
	return key{at, v.protocol.text + " " + hostPort(addr, port), addr, port}
}

// mark returns the key of a firewall-mark service. Unless specified, its address family is that of its servers.
func (t *translator) mark(s *statement, words []string, v *virtual) []key {
	if n, err := strconv.ParseUint(words[0], 0, 32); err != nil || n == 0 {
		t.unsupported(s, "%q is not a firewall mark", words[0])
		return nil
	}
	text := "fwmark " + words[0]
	isIPv6 := len(v.reals) > 0 && !slices.ContainsFunc(v.reals, func(r *real) bool { return r.addr.Is4() })
	if family := cmp.Or(strings.Join(words[1:], ""), v.family.text); family != "" {
		isIPv6 = family == "inet6"
	}
	if isIPv6 {
		text += " family=ipv6"
	}
	return []key{{at: s.at, text: text}}
}

// maxRange is how many addresses a line of a group may stand for.
const maxRange = 1 << 10

// groupLine reads ADDR [PORT], a range or a net of addresses, or fwmark N.
func (t *translator) groupLine(s *statement, v *virtual) []key {
	if s.keyword() == "fwmark" && s.arg(0) != "" {
		return t.mark(s, s.args(), v)
	}
	first, last, err := addressRange(s.keyword())
	if err != nil {
		t.unsupported(s, "%v", err)
		return nil
	}
	var keys []key
	for a := first; len(keys) < maxRange; a = a.Next() {
		keys = append(keys, v.key(s.at, a, s.arg(0)))
		if a == last {
			return keys
		}
	}
	t.unsupported(s, "the range has more than %d addresses: use a firewall mark to cover them with one service", maxRange)
	return nil
}

// addressRange reads a.b.c.d, a.b.c.d-e, A-B and NET/LEN, which is all addresses of the net, the first and the last too.
func addressRange(s string) (first, last netip.Addr, err error) {
	if p, err := netip.ParsePrefix(s); err == nil {
		first, last = p.Masked().Addr(), p.Masked().Addr()
		for n := 1; p.Contains(last.Next()) && n <= maxRange; n++ {
			last = last.Next()
		}
		return first, last, nil
	}
	from, to, isRange := strings.Cut(s, "-")
	if first, err = netip.ParseAddr(from); err != nil {
		return first, last, fmt.Errorf("%q is not an address", from)
	}
	first = first.Unmap()
	if !isRange {
		return first, first, nil
	}
	if last, err = netip.ParseAddr(to); err != nil { // "10.0.0.1-9" gives only the last part of the address
		cut := strings.LastIndexAny(from, ".:") + 1
		if last, err = netip.ParseAddr(from[:cut] + to); err != nil {
			return first, last, fmt.Errorf("%q does not end with an address", s)
		}
	}
	if last = last.Unmap(); last.Less(first) {
		return first, last, fmt.Errorf("%q ends before it begins", s)
	}
	return first, last, nil
}

// virtualKeywords returns the keywords of a virtual_server block. Their handlers fill in v.
func virtualKeywords(v *virtual) keywords {
	k := inherited(&v.inheritable)
	option := func(name string) handler {
		return understood(func(_ *translator, s *statement) {
			v.options = v.options.With(importer.Word{At: s.at, Text: importer.Option(name, s.rest())})
		})
	}
	for _, name := range []string{"flag-1", "flag-2", "flag-3", "sh-port", "sh-fallback", "mh-port", "mh-fallback"} {
		k[name] = understood(func(_ *translator, s *statement) { v.flags = append(v.flags, setting{s.at, name}) })
	}
	k.alias(store(&v.scheduler), "lvs_sched", "lb_algo")
	k["protocol"] = store(&v.protocol)
	k["persistence_timeout"] = understood(func(_ *translator, s *statement) {
		v.options = v.options.With(importer.Word{At: s.at, Text: importer.Option("persistent", cmp.Or(s.arg(0), defaultPersistence))})
	})
	k["persistence_granularity"] = option("netmask")
	k["persistence_engine"] = option("engine")
	k["ops"] = understood(func(_ *translator, s *statement) {
		v.options = v.options.With(importer.Word{At: s.at, Text: "ops=yes"})
	})
	k["hashed"] = noteNeedless("the kernel always hashes services")
	k["nat_mask"] = noteNeedless("this setting has had no effect since Linux 2.2")
	k["ip_family"] = store(&v.family)
	k["quorum"] = store(&v.quorum)
	k["hysteresis"] = store(&v.hysteresis)
	k["quorum_up"] = hook(&v.options, "quorum-up")
	k["quorum_down"] = hook(&v.options, "quorum-down")
	k["omega"] = understood(func(_ *translator, s *statement) {
		v.options = v.options.With(importer.Word{At: s.at, Text: "omega=yes"})
	})
	k["ha_suspend"] = noteNeedless("the director and its health checks run only on the node that has the address")
	k["sorry_server"] = understood(func(_ *translator, s *statement) { v.sorry = s })
	k["sorry_server_inhibit"] = noteNeedless("Systole does not keep an idle sorry server at weight 0: the sorry server is in the IPVS table only while it is needed")
	k["sorry_server_lvs_method"] = understood(func(t *translator, s *statement) { v.sorryMethod = t.method(s.args(), s) })
	k["smtp_alert"] = serverAlerts(&v.options)
	k["snmp_name"] = noteNeedless("keepalived uses this name only for SNMP; Systole's metrics identify services by address")
	k["laddr_group_name"] = understood(func(t *translator, s *statement) { t.localAddresses(s, v) })
	k["syn_proxy"] = noteUnsupported("IPVS in mainline kernels has no SYN proxy: use the firewall to protect against SYN floods")
	k["real_server"] = func(t *translator, s *statement) { t.real(s, v) }
	return k
}

// inherited returns the keywords that fill [inheritable].
func inherited(to *inheritable) keywords {
	truth := func(at *setting) handler { return understood(func(t *translator, s *statement) { *at = s.yesNo(t) }) }
	method := understood(func(t *translator, s *statement) { to.method = t.method(s.args(), s) })
	return keywords{
		"alpha": truth(&to.alpha), "inhibit_on_failure": truth(&to.inhibit),
		"retry": store(&to.retry), "nb_get_retry": store(&to.retry), // an old name
		"delay_before_retry": store(&to.delayRetry), "connect_timeout": store(&to.connectTimeout), "delay_loop": store(&to.delayLoop),
		"warmup": store(&to.warmup), "weight": store(&to.weight), "virtualhost": store(&to.virtualhost),
		"lvs_method": method, "lb_kind": method,
		"log_all_failures": noteNeedless("crm lvs status shows each server's last failure and the reason for it"),
	}
}

// method converts "NAT", "DR" or "TUN [type ipip|gue port N|gre] [nocsum|csum|remcsum]" into the director's options.
func (t *translator) method(words []string, s *statement) (out importer.Statement) {
	add := func(name, value string) {
		out = append(out, importer.Word{At: s.at, Text: importer.Option(name, value)})
	}
	if len(words) == 0 {
		t.unsupported(s, "no forwarding method is specified")
		return nil
	}
	forward, ok := map[string]string{"NAT": "masq", "DR": "dr", "TUN": "tun", "FNAT": "fullnat", "FULLNAT": "fullnat"}[strings.ToUpper(words[0])]
	if !ok {
		t.unsupported(s, "the forwarding method must be NAT, DR, TUN or FNAT, not %q", words[0])
		return nil
	}
	add("forward", forward)
	for i := 1; i < len(words); i++ {
		switch w := words[i]; w {
		case "type", "port":
			if i++; i < len(words) {
				add(map[string]string{"type": "tunnel", "port": "tunnel-port"}[w], words[i])
			}
		case "nocsum", "csum", "remcsum":
			add("tunnel-checksum", w)
		default:
			t.report.Unsupported(s.at, "%q is not valid after the forwarding method", w)
		}
	}
	return out
}

func (t *translator) real(s *statement, v *virtual) {
	t.markRead(s)
	addr, err := netip.ParseAddr(s.arg(0))
	if err != nil {
		t.unsupported(s, "%q is not an address", s.arg(0))
		return
	}
	r := &real{at: s.at, addr: addr.Unmap(), port: strings.TrimLeft(s.arg(1), "0")} // port 0 means the service's port
	t.each(s.block, realKeywords(r))
	v.reals = append(v.reals, r)
}

func realKeywords(r *real) keywords {
	k := inherited(&r.inheritable)
	option := func(name string) handler {
		return understood(func(_ *translator, s *statement) { r.options = r.options.With(s.setting().option(name)) })
	}
	k["uthreshold"] = option("upper")
	k["lthreshold"] = option("lower")
	k["notify_up"] = hook(&r.options, "notify-up")
	k["notify_down"] = hook(&r.options, "notify-down")
	k["smtp_alert"] = serverAlerts(&r.options)
	k["snmp_name"] = noteNeedless("keepalived uses this name only for SNMP; Systole's metrics identify servers by address")
	for name := range checkers {
		k[name] = func(t *translator, s *statement) { t.checker(s, r) }
	}
	return k
}

// inherit fills the unset fields from the enclosing block's settings.
func (s *inheritable) inherit(from inheritable) {
	for _, f := range []struct {
		to   *setting
		from setting
	}{
		{&s.alpha, from.alpha}, {&s.inhibit, from.inhibit}, {&s.retry, from.retry}, {&s.delayRetry, from.delayRetry}, {&s.connectTimeout, from.connectTimeout},
		{&s.delayLoop, from.delayLoop}, {&s.warmup, from.warmup}, {&s.weight, from.weight}, {&s.virtualhost, from.virtualhost},
	} {
		*f.to = cmp.Or(*f.to, f.from)
	}
	if s.method == nil {
		s.method = from.method
	}
}

// service returns the director's statements for one key of a virtual server.
func (t *translator) service(v *virtual, k key) []importer.Statement {
	if v.method == nil {
		v.method = importer.Statement{{At: v.at, Text: "forward=masq"}} // NAT, if never set
	}
	head := importer.Statement{{At: v.at, Text: "virtual"}, {At: k.at, Text: k.text}, v.scheduler.option("scheduler"), {At: v.protocol.at, Text: "protocol", Silent: true}}
	head = append(head, v.method...)
	head = append(head, t.schedulerFlags(v)...)
	head = append(head, v.options...)
	head = append(head, t.quorum(v)...)
	// keepalived removes even the last real server when its check fails, so the director's panic mode is switched off.
	lines := []importer.Statement{append(head, importer.Word{At: v.at, Text: "panic=off"})}
	for _, r := range v.reals {
		lines = append(lines, t.realLines(v, *r, k)...)
	}
	if v.sorry != nil {
		if sorry := t.sorryLine(v, k); sorry != nil {
			lines = append(lines, sorry)
		}
	}
	return lines
}

// schedulerFlags returns the option "flags". The sh-* and mh-* flags are the same bits, so they are renamed to fit the
// scheduler. Other schedulers ignore them.
func (t *translator) schedulerFlags(v *virtual) (out importer.Statement) {
	var flags []string
	for _, f := range v.flags {
		name := f.text
		if prefix, suffix, _ := strings.Cut(name, "-"); prefix == "sh" || prefix == "mh" {
			name = v.scheduler.text + "-" + suffix
			if v.scheduler.text != "sh" && v.scheduler.text != "mh" {
				t.report.Changed(f.at, "the scheduler %s has no such flag", v.scheduler.text)
				continue
			}
			if name != f.text {
				t.report.Changed(f.at, "this flag is imported as %s, the equivalent flag of the %s scheduler", name, v.scheduler.text)
			}
		}
		if !slices.Contains(flags, name) {
			flags = append(flags, name)
		}
		out = append(out, importer.Word{At: f.at, Text: name, Silent: true})
	}
	if flags == nil {
		return nil
	}
	return append(importer.Statement{{At: out[0].At, Text: "flags=" + strings.Join(flags, ",")}}, out...)
}

// quorum returns the options quorum and hysteresis. As in keepalived, hysteresis < quorum <= the sum of all weights.
func (t *translator) quorum(v *virtual) (out importer.Statement) {
	number := func(s setting, minimum int) int {
		if s.text == "" {
			return minimum
		}
		n, err := strconv.Atoi(s.text)
		if err != nil || n < minimum {
			t.report.Unsupported(s.at, "%q is not valid (expected a number, %d or higher); %d is used instead", s.text, minimum, minimum)
			return minimum
		}
		return n
	}
	quorum, hysteresis := number(v.quorum, 1), number(v.hysteresis, 0)
	total, seen := 0, map[string]bool{}
	for _, r := range v.reals {
		if where := hostPort(r.addr, r.port); !seen[where] {
			seen[where] = true
			n, _ := strconv.Atoi(cmp.Or(r.weight, v.weight).text)
			total += n
		}
	}
	total = max(total, 1)
	if quorum > total {
		t.report.Changed(v.quorum.at, "the weights of all servers add up to only %d, so the quorum is lowered to that number", total)
		quorum = total
	}
	if hysteresis >= quorum {
		t.report.Changed(v.hysteresis.at, "the hysteresis must be below the quorum, so it is lowered to %d", quorum-1)
		hysteresis = quorum - 1
	}
	return importer.Statement{
		{At: v.quorum.at, Text: fmt.Sprintf("quorum=%d", quorum), Silent: quorum == 1},
		{At: v.hysteresis.at, Text: fmt.Sprintf("hysteresis=%d", hysteresis), Silent: hysteresis == 0},
	}
}

// sorryLine returns the statement for the sorry server, which serves when no real server does.
func (t *translator) sorryLine(v *virtual, k key) importer.Statement {
	addr, err := netip.ParseAddr(v.sorry.arg(0))
	if err != nil {
		t.unsupported(v.sorry, "%q is not an address", v.sorry.arg(0))
		return nil
	}
	port := cmp.Or(v.sorry.arg(1), k.port, "0")
	method := v.method
	if v.sorryMethod != nil {
		method = v.sorryMethod
	}
	if servicePort := cmp.Or(k.port, "0"); !changesPort(method) && port != servicePort {
		t.report.Changed(v.sorry.at, "only NAT can forward to a different port, so the sorry server uses the service's port, %s", servicePort)
		port = servicePort
	}
	return append(importer.Statement{{At: v.sorry.at, Text: "sorry"}, {At: v.sorry.at, Text: hostPort(addr.Unmap(), port)}}, v.sorryMethod...)
}

// realLines returns the statements for a real server and its checks, in the service k.
func (t *translator) realLines(v *virtual, r real, k key) []importer.Statement {
	ownMethod := r.method
	r.inherit(v.inheritable)
	port := cmp.Or(r.port, k.port, "0")
	configuredPort := port
	if !changesPort(r.method) && port != cmp.Or(k.port, "0") {
		port = cmp.Or(k.port, "0")
		if port != "0" {
			t.report.Changed(r.at, "only NAT can forward to a different port, so connections go to the service's port, %s; health checks go to port %s", port, configuredPort)
		}
	}
	weight := r.weight.option("weight")
	weight.Silent = r.weight.text == "1"
	words := append(importer.Statement{{At: r.at, Text: "real"}, {At: r.at, Text: hostPort(r.addr, port)}, weight}, ownMethod...)
	words = append(words, r.options...)
	words = append(words, importer.Word{At: r.inhibit.at, Text: "on-failure=inhibit", Silent: r.inhibit.text != "yes"})
	lines := []importer.Statement{words}
	checkPort := "" // set only if the checks go to another port than the connections
	if configuredPort != port {
		checkPort = configuredPort
	}
	for _, c := range r.checks {
		lines = append(lines, t.checkLines(c, r.inheritable, checkPort)...)
	}
	if len(lines) == 1 {
		return append(lines, importer.Statement{{At: r.at, Text: "check"}, {At: r.at, Text: "none"}})
	}
	return lines
}

func hostPort(addr netip.Addr, port string) string {
	return net.JoinHostPort(addr.String(), cmp.Or(port, "0"))
}
