package piranha

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/setup/importer"
)

// This file translates the virtual servers into an IPVS director. Director.DropInvalid validates the result.

// maxSeconds is the longest duration that the file may specify.
const maxSeconds = 31 * 24 * 60 * 60

// importLVS imports a file with "service = lvs".
func (t *translator) importLVS() {
	forward, known := t.forward()
	d := importer.Director{Timeouts: t.timeouts(), Sync: t.sync()}
	var all []*virtual
	for _, b := range t.active(t.top, "virtual") {
		if !known {
			b.leaveOut(t.report.Unsupported, "the forwarding method is unknown: correct the \"network\" setting above")
			continue
		}
		v, err := t.virtual(b, forward)
		if err != nil {
			b.leaveOut(t.report.Unsupported, err.Error())
			continue
		}
		all = append(all, v)
		if !t.mergeByMark(&d, v) {
			d.Services = append(d.Services, v.Service)
		}
	}
	d.DropInvalid(t.report)
	if len(d.Services) == 0 {
		return
	}
	id, promotable := d.Define(&t.config, t.report, "director")
	if !promotable {
		t.members = append(t.members, id)
	}
	t.report.Taken(forward.At)
	t.router(forward)
	for _, v := range all {
		if slices.ContainsFunc(d.Services, func(s importer.Service) bool { return s.Name() == v.Name() }) {
			t.addAddress(v.block.name+"-vip", v.vip, v.block.values["address"], v.block.values["vip_nmask"])
		}
	}
	group := t.group(importer.TakeAddresses())
	if promotable {
		t.config.Follow(group, id)
		t.confine(id)
	}
}

// forward returns the forwarding method, which is the same for all services.
func (t *translator) forward() (w importer.Word, known bool) {
	v := t.top.values["network"]
	method, known := map[string]string{"": "masq", "nat": "masq", "direct": "dr", "tunnel": "tun"}[strings.ToLower(v.text)]
	if !known {
		t.report.Unsupported(v.at, "%q is not a network type: use nat, direct or tunnel", v.text)
	}
	return importer.Word{At: v.at, Text: "forward=" + method}, known
}

// router adds nat_router, the real servers' gateway. It starts before the virtual IPs, so that the first reply can be routed.
func (t *translator) router(forward importer.Word) {
	v := t.top.values["nat_router"]
	if !v.isSet() || forward.Text != "forward=masq" {
		t.report.Needless(v.at, "nat_router is used only if it is set to an address and the file contains \"network = nat\"")
		return
	}
	if ip, err := t.address(v); err != nil {
		t.report.Unsupported(v.at, "%v", err)
	} else {
		t.addAddress("nat-router", ip, v, t.top.values["nat_nmask"])
	}
}

func (t *translator) timeouts() importer.Statement {
	var words importer.Statement
	for _, name := range []string{"tcp", "tcpfin", "udp"} {
		v := t.top.values[name+"_timeout"]
		if n := t.number(v, 0, 0, maxSeconds); n > 0 {
			words = append(words, importer.Word{At: v.at, Text: fmt.Sprintf("%s=%ds", name, n)})
		}
	}
	if words == nil {
		return nil
	}
	return append(importer.Statement{{At: words[0].At, Text: "timeouts"}}, words...)
}

func (t *translator) sync() importer.Sync {
	on, device, id := t.top.values["syncdaemon"], t.top.values["syncd_iface"], t.top.values["syncd_id"]
	if !t.on(on) {
		return importer.Sync{}
	}
	s := importer.Sync{At: on.at, Interface: cmp.Or(device.text, "eth0"), ID: t.number(id, 0, 0, 255)}
	t.report.Changed(on.at, "the director runs the IPVS connection sync daemons on interface %s (master on the active node, backup on the others)", s.Interface)
	t.report.Taken(device.at)
	t.report.Taken(id.at)
	return s
}

// virtual is a virtual server as a service of the director.
type virtual struct {
	importer.Service
	block  *block
	vip    netip.Addr
	port   uint16
	marked bool // the service is selected by a firewall mark, so its packets keep their ports
	nat    bool // the forwarding method is NAT
}

// virtual translates a virtual block, with its real servers and its sorry server.
func (t *translator) virtual(b *block, forward importer.Word) (*virtual, error) {
	values := b.values
	v := &virtual{block: b, Service: importer.Service{At: b.at}, nat: forward.Text == "forward=masq"}
	var err error
	if v.vip, err = t.address(values["address"]); err != nil {
		return nil, err
	}
	if v.port, err = importer.Port(cmp.Or(values["port"].text, "80")); err != nil {
		return nil, err
	}
	protocol := strings.ToLower(cmp.Or(values["protocol"].text, "tcp"))
	if protocol != "tcp" && protocol != "udp" {
		return nil, fmt.Errorf("%q is not a protocol: use tcp or udp", protocol)
	}
	key := importer.Word{At: b.at, Text: protocol + " " + netip.AddrPortFrom(v.vip, v.port).String()}
	if mark := t.number(values["fwmark"], 0, 0, math.MaxInt32); mark > 0 {
		v.marked, key = true, importer.Word{At: values["fwmark"].at, Text: fmt.Sprintf("fwmark %d", mark)}
		if v.vip.Is6() {
			key.Text += " family=ipv6"
		}
		t.report.Changed(key.At, "the firewall on each director must continue to set this mark; the firewall rules are not in lvs.cf, so they are not imported")
	} else {
		v.Addr = v.vip
	}
	if forward.At == (importer.Place{}) {
		t.report.Changed(b.at, "the file has no \"network\" setting, so NAT is used")
	}
	head := importer.Statement{{At: b.at, Text: "virtual"}, key, {At: b.at, Text: forward.Text}, silent(values["port"]), silent(values["protocol"])}
	v.Lines = []importer.Statement{append(head, t.options(b)...)}
	for _, s := range t.active(b, "server") {
		if err := t.server(v, s, protocol); err != nil {
			s.leaveOut(t.report.Unsupported, err.Error())
		}
	}
	if sorry := values["sorry_server"]; sorry.isSet() {
		if ip, err := t.address(sorry); err != nil {
			t.report.Unsupported(sorry.at, "%v", err)
		} else {
			v.Lines = append(v.Lines, importer.Statement{{At: sorry.at, Text: "sorry"}, {At: sorry.at, Text: v.target(ip, v.port)}})
		}
	}
	return v, nil
}

// silent returns a word that only marks a value's line as imported.
func silent(v value) importer.Word { return importer.Word{At: v.at, Text: "-", Silent: true} }

func (t *translator) options(b *block) (words importer.Statement) {
	values := b.values
	add := func(from value, name, text string) {
		words = append(words, importer.Word{At: from.at, Text: importer.Option(name, text)})
	}
	add(values["scheduler"], "scheduler", cmp.Or(values["scheduler"].text, "wlc"))
	if n := t.number(values["persistent"], 0, 0, maxSeconds); n > 0 {
		add(values["persistent"], "persistent", fmt.Sprint(n))
	}
	if mask := values["pmask"]; mask.isSet() {
		add(mask, "netmask", mask.text)
	}
	if quiesce := values["quiesce_server"]; t.on(quiesce) {
		add(quiesce, "on-failure", "inhibit")
		t.report.Changed(quiesce.at, "a failed server stays in the table with weight 0; add slow-start=30s to the check if a recovered server gets flooded with connections")
	}
	if load := values["load_monitor"]; load.isSet() && load.text != "none" {
		t.report.Unsupported(load.at, "Systole does not measure a server's load: to adjust weights to the load, use \"check script dynamic=yes\" with a program that reports the weight")
	}
	// Piranha removes even the last real server when its check fails, so the director's panic mode is switched off.
	return append(words, importer.Word{At: b.at, Text: "panic=off"})
}

// target formats a server's address for the director. A firewall-mark service has no port.
func (v *virtual) target(ip netip.Addr, port uint16) string {
	if v.marked {
		return ip.String()
	}
	return netip.AddrPortFrom(ip, port).String()
}

// server adds a real server with its check.
func (t *translator) server(v *virtual, b *block, protocol string) error {
	values := b.values
	ip, err := t.address(values["address"])
	if err != nil {
		return err
	}
	checkPort, err := importer.Port(cmp.Or(values["port"].text, "0"))
	if err != nil {
		return err
	}
	checkPort = cmp.Or(checkPort, v.port)
	port := checkPort
	if port != v.port && (v.marked || !v.nat) {
		port = v.port
		t.report.Changed(values["port"].at, "connections are forwarded to their original port, because only a NAT service that has no firewall mark can change the port. Health checks go to port %d", checkPort)
	}
	weight := t.number(values["weight"], 1, 0, math.MaxUint16)
	v.Lines = append(v.Lines, importer.Statement{
		{At: b.at, Text: "real"}, {At: values["address"].at, Text: v.target(ip, port)}, silent(values["port"]),
		{At: values["weight"].at, Text: fmt.Sprintf("weight=%d", weight), Silent: weight == 1},
	}, t.check(v.block, protocol, checkPort, v.marked || checkPort != port))
	return nil
}

// mergeByMark merges v into an earlier service with the same firewall mark, if there is one. That is how Piranha kept a
// client's HTTP and HTTPS on one machine. A real server that is in both services must pass both checks.
func (t *translator) mergeByMark(d *importer.Director, v *virtual) bool {
	i := slices.IndexFunc(d.Services, func(s importer.Service) bool { return s.Name() == v.Name() })
	if i < 0 || !v.marked {
		return false
	}
	first := &d.Services[i]
	t.report.Changed(v.At, "this virtual server has the same firewall mark as the one at %s, so the two become one service; each real server must pass the health checks of both virtual servers", first.At)
	reportDifferences := func(l, kept importer.Statement) {
		for _, w := range l {
			if w.Silent || slices.ContainsFunc(kept, func(k importer.Word) bool { return k.Text == w.Text }) {
				t.report.Taken(w.At)
			} else {
				t.report.Changed(w.At, "%s is left out; the setting from the virtual server at %s is used instead", w.Text, kept[0].At)
			}
		}
	}
	reportDifferences(v.Lines[0], first.Lines[0])
	for n := 1; n < len(v.Lines); n++ {
		l := v.Lines[n]
		lines := []importer.Statement{l}
		if l[0].Text == "real" { // the next statement is this server's check
			n++
			lines = append(lines, v.Lines[n])
		}
		j := slices.IndexFunc(first.Lines, func(k importer.Statement) bool {
			return k[0].Text == l[0].Text && (k[1].Text == l[1].Text || l[0].Text == "sorry")
		})
		if j < 0 {
			first.Lines = append(first.Lines, lines...)
			continue
		}
		reportDifferences(l, first.Lines[j])
		first.Lines = slices.Insert(first.Lines, j+1, lines[1:]...)
	}
	return true
}
