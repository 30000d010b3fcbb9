// Package ipvsadm imports the output of "ipvsadm -S", or any list of ipvsadm 1.31 commands, one on each line. The table
// that they would leave in an empty kernel becomes one IPVS director. As before, its servers have no health checks.
package ipvsadm

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

func Import(f importer.File, names importer.Resolver) importer.Result {
	t := &translator{report: &importer.Report{Names: names}}
	f = t.report.AddFile(f, "#")
	for i, text := range f.Lines() {
		at := importer.Place{File: f.Name, Line: i + 1}
		words := strings.Fields(importer.Uncommented(text, "#"))
		if len(words) > 0 && strings.HasSuffix(words[0], "ipvsadm") {
			words = words[1:]
		}
		if len(words) == 0 {
			t.report.Comment(at)
			continue
		}
		t.line(at, words)
	}
	r := importer.Result{Report: t.report}
	d := importer.Director{Timeouts: t.timeouts, Sync: t.sync}
	for _, s := range t.services {
		d.Services = append(d.Services, s.imported())
	}
	d.DropInvalid(t.report)
	for _, s := range d.Services {
		t.report.Changed(s.At, "the real servers still have no health checks, because ipvsadm defines none: add a check line to each service, such as \"check tcp\"")
	}
	if len(d.Services) > 0 {
		d.Define(&r.Config, t.report, "director")
	} else {
		r.Err = fmt.Errorf("%s: the file contains no virtual service", f.Name)
	}
	r.Config.DefineUnfenced(importer.TakeAddresses())
	t.report.Finish()
	return r
}

// service is a virtual service as the commands so far have left it.
type service struct {
	at      importer.Place
	key     string
	addr    netip.AddrPort
	options importer.Statement
	servers []server
	local   importer.Statement // the source addresses for FULLNAT forwarding
}

type server struct {
	at      importer.Place
	addr    netip.AddrPort
	options importer.Statement
}

func (s *service) imported() importer.Service {
	key := s.key
	if s.isImplicitIPv6() {
		key += " family=ipv6"
	}
	lines := []importer.Statement{slices.Concat(importer.Statement{{At: s.at, Text: "virtual"}, {At: s.at, Text: key}}, s.options, importer.Statement{{At: s.at, Text: "panic=off"}})}
	if len(s.local) > 0 {
		lines[0] = append(lines[0], importer.Word{At: s.local[0].At, Text: "local=" + strings.ReplaceAll(s.local.String(), " ", ",")})
	}
	for _, w := range s.local {
		lines[0] = append(lines[0], importer.Word{At: w.At, Text: w.Text, Silent: true})
	}
	for _, r := range s.servers {
		lines = append(lines, append(importer.Statement{{At: r.at, Text: "real"}, {At: r.at, Text: r.addr.String()}}, r.options...), importer.Statement{{At: r.at, Text: "check"}, {At: r.at, Text: "none"}})
	}
	return importer.Service{At: s.at, Addr: s.addr.Addr(), Lines: lines}
}

// isImplicitIPv6 reports whether a firewall-mark service lacks -6, but has only IPv6 servers.
func (s *service) isImplicitIPv6() bool {
	return strings.HasPrefix(s.key, "fwmark") && !strings.Contains(s.key, "family") && len(s.servers) > 0 &&
		!slices.ContainsFunc(s.servers, func(r server) bool { return r.addr.Addr().Is4() })
}

type translator struct {
	report   *importer.Report
	services []*service
	timeouts importer.Statement
	sync     importer.Sync
}

type command struct {
	verb string            // the long name of the command, such as "add-service"
	args []string          // the arguments of --set, --start-daemon or --stop-daemon
	opt  map[string]string // the options' values, by long name
}

func parse(words []string) (command, error) {
	c := command{opt: map[string]string{}}
	for len(words) > 0 {
		word, value, attached := cutValue(words[0])
		words = words[1:]
		if word == "-b" && strings.HasSuffix(c.verb, "-server") { // for a server, -b cannot mean --sched-flags
			word = "--fullnat"
		}
		o, ok := find(word)
		if !ok && !strings.HasPrefix(word, "-") {
			return c, fmt.Errorf("%q is not an ipvsadm option: if a script builds the table, import the output of ipvsadm -S -n instead", word)
		}
		if !ok {
			return c, fmt.Errorf("%q is not an ipvsadm option", word)
		}
		var values []string
		if attached {
			values = []string{value}
		}
		for len(values) < o.values && len(words) > 0 && (!strings.HasPrefix(words[0], "-") || isNumber(words[0])) {
			values, words = append(values, words[0]), words[1:]
		}
		if len(values) < o.values && o.fallback == "" {
			return c, fmt.Errorf("%s takes %d values, not %d", word, o.values, len(values))
		}
		switch {
		case o.verb && c.verb != "":
			return c, fmt.Errorf("the line contains two commands, %s and %s; only one is allowed", c.verb, o.long)
		case o.verb:
			c.verb, c.args = o.long, values
		default:
			c.opt[o.long] = cmp.Or(strings.Join(values, " "), o.fallback)
		}
	}
	if c.verb == "" {
		return c, fmt.Errorf("the line has no command: expected -A, -a or similar")
	}
	return c, nil
}

func cutValue(word string) (option, value string, has bool) {
	if !strings.HasPrefix(word, "--") {
		return word, "", false
	}
	return strings.Cut(word, "=")
}

func isNumber(s string) bool { _, err := strconv.Atoi(s); return err == nil }

func (t *translator) line(at importer.Place, words []string) {
	c, err := parse(words)
	if err == nil {
		t.report.Needless(at, "")
		err = t.do(at, c)
	}
	if err != nil {
		t.report.Unsupported(at, "%v", err)
	}
}

// do applies a command to the services, as the kernel would.
func (t *translator) do(at importer.Place, c command) error {
	switch c.verb {
	case "clear":
		t.services = nil
		return nil
	case "set":
		t.timeouts = importer.Statement{{At: at, Text: "timeouts tcp=" + c.args[0] + " tcpfin=" + c.args[1] + " udp=" + c.args[2]}}
		return nil
	case "start-daemon":
		return t.daemon(at, c)
	case "zero", "list", "save", "restore", "help", "stop-daemon":
		t.report.Needless(at, "this command adds no IPVS rules")
		return nil
	}
	key, addr, err := t.serviceKey(at, c)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(t.services, func(s *service) bool { return s.key == key })
	switch {
	case i < 0 && c.verb != "add-service":
		return fmt.Errorf("no earlier line adds the service %s", key)
	case i >= 0 && c.verb == "add-service":
		return fmt.Errorf("service %s is added twice; the first one, at %s, is used", key, t.services[i].at)
	}
	switch c.verb {
	case "add-service":
		t.services = append(t.services, &service{at: at, key: key, addr: addr, options: serviceOptions(at, c)})
	case "edit-service":
		t.services[i].options = serviceOptions(at, c)
	case "delete-service":
		t.services = slices.Delete(t.services, i, i+1)
	case "add-laddr", "del-laddr":
		return t.local(t.services[i], at, c)
	default:
		return t.changeServer(t.services[i], at, c)
	}
	return nil
}

func (t *translator) serviceKey(at importer.Place, c command) (key string, addr netip.AddrPort, err error) {
	for _, protocol := range []string{"tcp", "udp", "sctp"} {
		if text, ok := c.opt[protocol+"-service"]; ok {
			addr, _, err = t.report.AddrPort(at, text)
			return protocol + " " + addr.String(), addr, err
		}
	}
	mark, ok := c.opt["fwmark-service"]
	if n, err := strconv.ParseUint(mark, 0, 32); !ok || err != nil || n == 0 {
		return "", addr, fmt.Errorf("this line does not specify a service: expected -t, -u, --sctp-service or -f")
	}
	key = "fwmark " + mark
	if _, isIPv6 := c.opt["ipv6"]; isIPv6 {
		key += " family=ipv6"
	}
	return key, addr, nil
}

// serviceOptions translates a service's options from ipvsadm's names to the director's.
func serviceOptions(at importer.Place, c command) importer.Statement {
	out := importer.Statement{{At: at, Text: importer.Option("scheduler", cmp.Or(c.opt["scheduler"], "wlc"))}}
	for _, o := range []struct{ from, to string }{{"sched-flags", "flags"}, {"persistent", "persistent"}, {"netmask", "netmask"}, {"pe", "engine"}} {
		if v, ok := c.opt[o.from]; ok {
			out = append(out, importer.Word{At: at, Text: importer.Option(o.to, v)})
		}
	}
	if _, ok := c.opt["ops"]; ok {
		out = append(out, importer.Word{At: at, Text: "ops=yes"})
	}
	return out
}

// local adds or deletes a source address of fullnat.
func (t *translator) local(s *service, at importer.Place, c command) error {
	addr, _, err := t.report.AddrPort(at, c.opt["laddr"])
	if err != nil {
		return err
	}
	s.local = slices.DeleteFunc(s.local, func(w importer.Word) bool { return w.Text == addr.Addr().String() })
	if c.verb == "add-laddr" {
		s.local = append(s.local, importer.Word{At: at, Text: addr.Addr().String()})
		t.report.Changed(at, "this address is added to the service's local= option. Each director uses only the addresses on its own interfaces, so add the other director's local addresses to that option too")
	}
	return nil
}

func (t *translator) changeServer(s *service, at importer.Place, c command) error {
	addr, hasPort, err := t.report.AddrPort(at, c.opt["real-server"])
	if err != nil {
		return err
	}
	if !hasPort {
		addr = netip.AddrPortFrom(addr.Addr(), s.addr.Port())
	}
	i := slices.IndexFunc(s.servers, func(r server) bool { return r.addr == addr })
	switch {
	case i < 0 && c.verb != "add-server":
		return fmt.Errorf("no earlier line adds the server %s to the service %s", addr, s.key)
	case i >= 0 && c.verb == "add-server":
		return fmt.Errorf("server %s is added to %s twice; the first definition is used", addr, s.key)
	}
	switch c.verb {
	case "add-server":
		s.servers = append(s.servers, server{at, addr, serverOptions(at, c)})
	case "edit-server":
		s.servers[i].options = serverOptions(at, c)
	case "delete-server":
		s.servers = slices.Delete(s.servers, i, i+1)
	}
	return nil
}

func serverOptions(at importer.Place, c command) importer.Statement {
	forward := "dr"
	if _, ok := c.opt["masquerading"]; ok {
		forward = "masq"
	}
	if _, ok := c.opt["fullnat"]; ok {
		forward = "fullnat"
	}
	if _, ok := c.opt["ipip"]; ok {
		forward = "tun"
	}
	out := importer.Statement{{At: at, Text: "forward=" + forward}}
	for _, o := range []struct{ from, to string }{{"weight", "weight"}, {"u-threshold", "upper"}, {"l-threshold", "lower"}, {"tun-type", "tunnel"}, {"tun-port", "tunnel-port"}} {
		if v, ok := c.opt[o.from]; ok && !(o.from == "weight" && v == "1") {
			out = append(out, importer.Word{At: at, Text: importer.Option(o.to, v)})
		}
	}
	for _, sum := range checksums {
		if _, ok := c.opt[sum]; ok {
			out = append(out, importer.Word{At: at, Text: "tunnel-checksum=" + strings.TrimPrefix(sum, "tun-")})
		}
	}
	return out
}

// daemon imports --start-daemon. Its argument is ignored, because the director decides which node is the sync master.
func (t *translator) daemon(at importer.Place, c command) error {
	t.report.Changed(at, "the director runs the IPVS connection sync daemons: master on the active node, backup on the others")
	t.sync.At, t.sync.Interface = at, cmp.Or(c.opt["mcast-interface"], "eth0") // ipvsadm's default
	for _, n := range []struct {
		name string
		to   *int
	}{{"syncid", &t.sync.ID}, {"sync-maxlen", &t.sync.MaxLen}} {
		if v, ok := c.opt[n.name]; ok {
			i, err := strconv.Atoi(v)
			if err != nil || i < 0 {
				return fmt.Errorf("--%s: %q is not a number", n.name, v)
			}
			*n.to = i
		}
	}
	if v, ok := c.opt["mcast-group"]; ok {
		group, err := netip.ParseAddr(v)
		if err != nil {
			return fmt.Errorf("--mcast-group: %q is not an address", v)
		}
		t.sync.Group = group
	}
	for name, fallback := range map[string]string{"mcast-port": "8848", "mcast-ttl": "1"} {
		if v, ok := c.opt[name]; ok && v != fallback {
			return fmt.Errorf("--%s cannot be set; the kernel's default (%s) is used", name, fallback)
		}
	}
	return nil
}
