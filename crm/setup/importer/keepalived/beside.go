package keepalived

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/vrrp"
	"systole/crm/config/redact"
	"systole/crm/setup/importer"
	"systole/resources"
)

// This file implements --beside, which lets the cluster run next to keepalived or a router. It adds a VRRP resource for
// each instance, and a ban from the machines that still run keepalived. It never copies a password.

// Beside is [Import] for a change-over one machine at a time, or for a site whose peer is a router.
func Beside(sources ...Source) importer.Result {
	return translate(sources, func(p *plan, c *importer.Config) {
		p.assemble(c)
		for _, m := range p.members {
			p.defineVRRP(c, m)
		}
		banFromKeepalived(c)
	})
}

// banFromKeepalived bans everything from a node until its attribute says that keepalived is off. Nothing is probed
// there either: the cluster would take keepalived's addresses and IPVS services for its own, and remove them.
func banFromKeepalived(c *importer.Config) {
	var outermost []string
	for _, o := range c.Objects() {
		if o.Kind == "group" || o.Kind == "clone" {
			outermost = slices.DeleteFunc(outermost, func(id string) bool { return slices.Contains(o.Words, id) })
		}
		if o.Kind == "group" || o.Kind == "clone" || o.Kind == "primitive" {
			outermost = append(outermost, o.ID)
		}
	}
	if len(outermost) > 0 {
		c.Define(importer.Object{Kind: "location", ID: "not-beside-keepalived", Words: slices.Concat(
			[]string{"{"}, outermost, []string{"}", "resource-discovery=never", importer.Break, "rule -inf:", unless("keepalived", "off")})})
	}
}

// unless returns a rule expression that is true unless the node attribute has the given value.
func unless(attribute, value string) string {
	return "not_defined " + attribute + " or " + attribute + " ne " + value
}

// maxBackupPriority is the greatest priority of a router that does not own the addresses.
const maxBackupPriority = maxPriority - 1

// defineVRRP defines the ocf:systole:vrrp clone of a virtual router. The router's group may run only on a node where the clone
// has set its node attribute to "ready".
func (p *plan) defineVRRP(c *importer.Config, m *member) {
	params := map[string]string{}
	byNode := map[string]map[string]string{"nic": {}, "source": {}} // the parameters that may differ between nodes
	var peers []string
	var passwordLines []importer.Place
	for n, i := range m.instances {
		v := p.virtualRouter(i)
		for name, value := range v.common {
			if n == 0 {
				params[name] = value.text
			} else if name != "excluded" && !sameWords(value.text, params[name]) {
				p.report.Unsupported(cmp.Or(value.at, i.at), "%s uses a different %s for VRRP, so the two routers ignore each other: use the same value on both", m.instances[0].at, name)
			}
		}
		if v.common["password"].text != "" {
			passwordLines = append(passwordLines, v.common["password"].at)
		}
		params["excluded"] = union(strings.Fields(params["excluded"] + " " + v.common["excluded"].text))
		byNode["nic"][i.node], byNode["source"][i.node] = i.device.text, v.source.text
		peers = append(peers, v.peers...)
		if v.source.text != "" && !p.hasPerNodeFiles() {
			p.report.Changed(v.source.at, "the source address is left out, because the import cannot tell which node this file came from: pass the files as NODE=FILE")
		}
	}
	params["peers"] = union(peers)
	params["attribute"] = importer.SanitizeID("vrrp-" + m.name)
	params["nic"] = m.instances[0].device.text
	if params["addresses"] == "" {
		p.report.Unsupported(m.instances[0].at, "the cluster cannot run VRRP for an instance without addresses: import without --beside, and change over all at once")
		return
	}
	p.choosePriority(m, params)
	group := groupOfAddress(c, params["addresses"])
	err := vrrp.Check(params)
	if err == nil && group == "" {
		err = errors.New("the instance's first address belongs to another instance")
	}
	if err != nil {
		p.report.Unsupported(m.instances[0].at, "the cluster cannot run VRRP for this instance (%s), so stop keepalived everywhere before starting the cluster's resources", strings.ReplaceAll(err.Error(), "\n", "; "))
		return
	}

	var perNode []string
	for _, name := range []string{"nic", "source"} {
		maps.DeleteFunc(byNode[name], func(_, value string) bool { return value == "" })
		differs := func(value string) bool { return value != params[name] }
		if p.hasPerNodeFiles() && slices.ContainsFunc(slices.Collect(maps.Values(byNode[name])), differs) {
			perNode = append(perNode, importer.PerNode(name, byNode[name])...)
			delete(params, name)
		}
	}
	words := []string{"ocf:systole:vrrp", importer.Break, "params"}
	for _, param := range vrrp.Metadata.Parameters {
		if value := params[param.Name]; value != "" {
			words = append(words, importer.Set(param.Name, value))
		}
	}
	id := c.Define(importer.Object{Kind: "primitive", ID: m.name + "-vrrp", Words: slices.Concat(words, perNode, []string{importer.Break, "op monitor interval=1s timeout=5s"})})
	clone := c.Define(importer.Object{Kind: "clone", ID: id + "-everywhere", Words: []string{id, "meta", retry}})
	p.confine(c, clone, m.nodes())
	c.Define(importer.Object{Kind: "location", ID: m.name + "-by-vrrp", Words: []string{group, "rule -inf:", unless(params["attribute"], "ready")}})
	c.Define(importer.Object{Kind: "order", ID: m.name + "-after-vrrp", Words: []string{"Mandatory:", clone, group}})
	for _, at := range passwordLines {
		p.report.Changed(at, "the password is not copied; after loading, enter it with: crm resource secret set %s password", id)
	}
}

// choosePriority sets the cluster's VRRP priority. If the cluster replaces all routers, it outranks them, so that it
// starts every move itself. If it replaces only one, it takes that router's priority.
func (p *plan) choosePriority(m *member, params map[string]string) {
	priority := maxBackupPriority
	if len(m.instances) == 1 {
		priority = min(m.instances[0].score, maxBackupPriority)
		if m.instances[0].noPreempt != (setting{}) {
			params["preempt"] = "false"
		}
	}
	params["priority"] = strconv.Itoa(priority)
	for _, i := range m.instances {
		at := cmp.Or(i.priority.at, i.at)
		switch {
		case len(m.instances) == 1:
			p.report.Changed(at, "the cluster always advertises priority %d, without adding tracking weights; no other router may use the same priority", priority)
		case i.score == maxBackupPriority:
			p.report.Unsupported(at, "the cluster will advertise the same priority as this keepalived instance, but VRRP priorities must be unique: first lower the priority of this instance")
		case i.score == maxPriority:
			p.report.Unsupported(at, "with this priority, keepalived takes over the addresses whenever it starts, without waiting for the cluster: set keepalived's priority below %d first", maxBackupPriority)
		default:
			p.report.Changed(at, "the cluster advertises priority %d, so it will take over from keepalived", priority)
		}
	}
}

// groupOfAddress returns the ID of the group that contains the first address, or that the address is colocated with, or "".
func groupOfAddress(c *importer.Config, addresses string) string {
	first, _, _ := strings.Cut(addresses, " ")
	primitive := ""
	for _, o := range c.Objects() {
		switch {
		case o.Kind == "primitive" && slices.Contains(o.Words, importer.Set("ip", first)):
			primitive = o.ID
		case o.Kind == "group" && slices.Contains(o.Words, primitive):
			return o.ID
		case o.Kind == "colocation" && o.Words[1] == primitive:
			return o.Words[2]
		}
	}
	return ""
}

// virtualRouter holds one file's settings for an instance's advertisements.
type virtualRouter struct {
	common map[string]setting // parameters of the agent on which all routers must agree
	source setting
	peers  []string
}

// virtualRouter reads an instance's VRRP protocol settings. The normal import has reported their lines as not needed, so this
// function reports them as imported instead.
func (p *plan) virtualRouter(i *instance) virtualRouter {
	var global, own section
	for _, s := range i.site.statements {
		if s.keyword() == "global_defs" {
			global = append(global, s.block...)
		} else if s.at == i.at && s.arg(0) == i.name {
			own = s.block
		}
	}
	take := func(s *statement) setting {
		if s == nil {
			return setting{}
		}
		p.report.Forget(s.at)
		p.report.Taken(s.at)
		return s.setting()
	}

	var advertised, excluded []string
	v6 := false // VRRP advertises only the addresses of the first address's family
	for _, a := range i.addresses {
		if own.blocks("virtual_ipaddress").has(a.at) && (advertised == nil || a.ip.Is6() == v6) {
			v6 = a.ip.Is6()
			advertised = append(advertised, a.ip.String())
		} else {
			excluded = append(excluded, a.ip.String())
		}
	}
	for _, line := range own.blocks("virtual_ipaddress") {
		if !slices.ContainsFunc(i.addresses, func(a address) bool { return a.at == line.at }) {
			p.report.Unsupported(line.at, "this address is not imported, and the cluster cannot take over while keepalived is still advertising the address; first remove it from the keepalived configuration on all routers")
		}
	}
	version, group := setting{text: "3"}, "vrrp_mcast_group6"
	if !v6 {
		configured := take(cmp.Or(own.last("version"), global.last("vrrp_version")))
		version, group = cmp.Or(configured, setting{text: "2"}), "vrrp_mcast_group4"
	}
	interval := take(own.last("advert_int"))
	interval.text = rounded(cmp.Or(interval.text, "1"), version.text)
	v := virtualRouter{source: take(own.last("unicast_src_ip", "mcast_src_ip")), common: map[string]setting{
		"addresses": {text: union(advertised)}, "excluded": {text: union(excluded)}, "router_id": take(own.last("virtual_router_id")),
		"version": version, "interval": interval, "password": {},
	}}

	if peers := own.blocks("unicast_peer"); len(peers) > 0 {
		take(own.last("unicast_peer"))
		for _, line := range peers {
			take(line)
			v.peers = append(v.peers, line.keyword())
		}
		v.peers = append(v.peers, v.source.text)
	} else {
		v.peers = []string{take(cmp.Or(own.last("mcast_dst_ip"), global.last(group))).text}
	}
	if s := own.last("old_unicast_checksum"); s != nil && s.arg(0) != "never" {
		p.report.Unsupported(s.at, "the cluster does not support this checksum variant: remove this line on all routers before you migrate")
	}
	if s := own.last("vrf"); s != nil {
		p.report.Unsupported(s.at, "the VRF setting is not imported: the cluster sends its advertisements on the instance's interface, using that interface's routes")
	}

	auth := own.blocks("authentication")
	kind, pass := auth.last("auth_type"), auth.last("auth_pass")
	switch {
	case kind == nil || pass == nil || version.text != "2" || strict(own, global): // keepalived sends no password in these cases
	case kind.arg(0) == "PASS":
		take(own.last("authentication"))
		take(kind)
		v.common["password"] = setting{take(pass).at, redact.Reference}
	case kind.arg(0) == "AH":
		p.report.Unsupported(kind.at, "the cluster supports only auth_type PASS, so it could not take over from this instance: first change auth_type on all routers")
	}
	return v
}

// rounded returns the interval that keepalived really advertises for an advert_int.
func rounded(text, version string) string {
	interval, err := resources.ParseTime(text)
	if err != nil {
		return text
	}
	step := 10 * time.Millisecond
	if version == "2" {
		step = time.Second
	}
	return fmt.Sprintf("%gs", max(interval.Round(step), step).Seconds())
}

// strict reports whether keepalived keeps to the RFCs for an instance.
func strict(own, global section) bool {
	s := cmp.Or(own.last("strict_mode"), global.last("vrrp_strict"))
	return s != nil && !slices.Contains([]string{"off", "false", "no"}, strings.ToLower(s.arg(0)))
}

// section is the statements of a block.
type section []*statement

// last returns the last statement with one of these keywords, which is the one in effect, or nil.
func (b section) last(keywords ...string) (found *statement) {
	for _, s := range b {
		if slices.Contains(keywords, s.keyword()) {
			found = s
		}
	}
	return found
}

// blocks returns the lines inside all blocks that have this keyword.
func (b section) blocks(keyword string) (lines section) {
	for _, s := range b {
		if s.keyword() == keyword {
			lines = append(lines, s.block...)
		}
	}
	return lines
}

func (b section) has(at importer.Place) bool {
	return slices.ContainsFunc(b, func(s *statement) bool { return s.at == at })
}

// union joins words with blanks, without duplicates, in the order of their first appearance.
func union(words []string) string {
	var once []string
	for _, w := range words {
		if w != "" && !slices.Contains(once, w) {
			once = append(once, w)
		}
	}
	return strings.Join(once, " ")
}

func sameWords(a, b string) bool {
	return slices.Equal(slices.Sorted(strings.FieldsSeq(a)), slices.Sorted(strings.FieldsSeq(b)))
}
