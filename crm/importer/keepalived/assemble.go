package keepalived

import (
	"cmp"
	"fmt"
	"slices"

	"systole/crm/importer"
)

// assemble writes the configuration: the director first, so that the address appears when
// the table is ready and a client's packet never meets a host without it.
func (p *plan) assemble(c *importer.Config) {
	rest := p.distribute()
	factor := p.factor()
	for _, u := range p.units {
		p.unit(c, u, factor)
	}
	if len(rest.Services) > 0 {
		rest.Define(c, p.report, "director")
	}
	p.mails(c)
	for _, pair := range p.alike {
		p.report.Like(pair[0], pair[1])
	}
	c.Define(importer.Object{Kind: "property", ID: "cib-bootstrap-options", Words: []string{"stonith-enabled=false", "two-node-takeover=addresses"}})
}

func (p *plan) unit(c *importer.Config, u *unit, factor int) {
	var members []string
	var clone string
	if len(u.director.Services) > 0 {
		id, promotable := u.director.Define(c, p.report, u.name+"-director")
		if promotable {
			clone = id
		} else {
			members = append(members, id)
		}
	}
	for _, m := range u.members {
		members = append(members, p.addresses(c, u, m)...)
	}
	if len(members) == 0 {
		return
	}
	members = append(members, p.notified(c, u)...)
	group := c.Define(importer.Object{Kind: "group", ID: u.name, Words: append(members, "meta", fmt.Sprintf("resource-stickiness=%d", p.stickiness(u)))})
	if clone != "" {
		c.Follow(group, clone)
	}
	tracks := u.allTracks(p.report)
	p.prefer(c, u, group, factor, tracks)
	for _, t := range tracks {
		p.follow(c, group, t, factor)
	}
	var has []string
	for _, i := range u.members[0].of {
		has = append(has, i.node)
	}
	p.confine(c, cmp.Or(clone, group), has)
}

// addresses defines the addresses and routes of an instance, as all files have them.
func (p *plan) addresses(c *importer.Config, u *unit, m *member) (ids []string) {
	type held struct {
		address
		on map[string]string // the device by node
	}
	var all []held
	for n, i := range m.of {
		for _, a := range i.addresses {
			k := slices.IndexFunc(all, func(b held) bool { return a.ip == b.ip })
			if k < 0 {
				if n > 0 {
					p.report.Changed(a.at, "%s does not have it: it moves with the others to every director now", m.of[0].at)
				}
				all = append(all, held{a, map[string]string{}})
				k = len(all) - 1
			}
			b := all[k]
			if _, twice := b.on[i.node]; twice && b.at != a.at && p.nodes != nil {
				p.report.Changed(a.at, "%s is there already (%s): the first one counts", a.ip, b.at)
				continue
			}
			b.on[i.node] = cmp.Or(a.device, i.device.text)
			p.report.Taken(a.at)
			if a.device == "" {
				p.report.Taken(i.device.at)
			}
			if a.bits != b.bits || a.label != b.label || a.broadcast != b.broadcast || a.preferred != b.preferred {
				p.report.Unsupported(a.at, "%s has the address with other options: those are taken", b.at)
			}
		}
	}
	for _, a := range all {
		if at, taken := p.held[a.ip]; taken {
			p.report.Unsupported(a.at, "%s has %s already: an address cannot be in two places", at, a.ip)
			continue
		}
		p.held[a.ip] = a.at
		for _, i := range m.of {
			if _, has := a.on[i.node]; !has {
				a.on[i.node] = cmp.Or(a.device, i.device.text)
			}
		}
		ids = append(ids, c.Define(a.object(u.name+"-vip", p.device(m, a.on))))
	}
	var routes []route
	for _, i := range m.of {
		for _, r := range i.routes {
			own := r
			own.at, own.device = importer.Place{}, cmp.Or(r.device, i.device.text)
			p.report.Taken(r.at)
			if !slices.Contains(routes, own) {
				routes = append(routes, own)
				ids = append(ids, c.Define(own.object(u.name+"-route")))
			}
		}
	}
	return ids
}

// device are the parameters that say where an address is. Where nodes name the device
// differently each has its own; if the nodes are not known, the agent finds it by the address's network.
func (p *plan) device(m *member, on map[string]string) []string {
	first := on[m.of[0].node]
	same := true
	for _, i := range m.of {
		if i.device.text != m.of[0].device.text && p.nodes == nil {
			p.report.Changed(i.device.at, "the device has another name in %s: the address goes to that of its network", m.of[0].at)
			p.report.Changed(m.of[0].device.at, "the device has another name in %s: the address goes to that of its network", i.at)
			return nil
		}
	}
	for _, device := range on {
		same = same && device == first
	}
	switch {
	case !same:
		for _, i := range m.of {
			p.report.Changed(i.device.at, "the directors name it differently: each node has its own")
		}
		return importer.PerNode("nic", on)
	case first == "":
		return nil
	}
	return []string{importer.Set("nic", first)}
}

// A promoted director with a warm table of connections is worth 5 more than the
// other one (agents/ipvs/DESIGN.md). Where priorities differ by less, scores are
// a multiple of them, so that the greater one still wins.
const (
	closeBy     = 5
	closeFactor = 10
)

// factor makes scores of priorities and weights.
func (p *plan) factor() int {
	for _, m := range p.members {
		var scores []int
		for _, i := range m.of {
			scores = append(scores, i.score)
		}
		slices.Sort(scores)
		scores = slices.Compact(scores)
		for k := 1; k < len(scores); k++ {
			if scores[k]-scores[k-1] <= closeBy {
				return closeFactor
			}
		}
	}
	return 1
}

// stickiness is that of nopreempt, which means something on the node that would take the addresses back.
func (p *plan) stickiness(u *unit) int {
	first := slices.MaxFunc(u.members[0].of, func(a, b *instance) int { return cmp.Compare(a.score, b.score) })
	for _, m := range u.members {
		for _, i := range m.of {
			if i.noPreempt != (said{}) && i.node == first.node {
				p.report.Changed(i.noPreempt.at, "stickiness %d: more than any priority, so a node that returns takes nothing back", sticky)
			}
		}
	}
	if first.noPreempt != (said{}) {
		return sticky
	}
	return 0
}

// prefer writes the priorities as scores of the nodes. Weights that are subtracted must
// not make one negative, which would forbid the node: then all scores are greater by the same.
func (p *plan) prefer(c *importer.Config, u *unit, group string, factor int, tracks []tracked) {
	of := u.members[0].of
	lowest := factor * slices.MinFunc(of, func(a, b *instance) int { return cmp.Compare(a.score, b.score) }).score
	if p.nodes == nil {
		lowest = 0
	}
	for _, t := range tracks {
		lowest += min(0, factor*t.weight)
	}
	lift := 0
	if lowest < 1 && slices.ContainsFunc(tracks, func(t tracked) bool { return t.weight < 0 }) {
		lift = 1 - lowest
	}
	if p.nodes == nil && lift > 0 {
		c.Define(importer.Object{Kind: "location", ID: group + "-anywhere", Words: []string{group, "rule", fmt.Sprintf("%d:", lift), "defined", "#uname"}})
	}
	for _, m := range u.members {
		for _, i := range m.of {
			p.report.Needless(i.state.at, "which node is active follows from the priorities")
			if i.node == "" {
				p.report.Changed(i.at, "no node is preferred, since it is not known whose file this is; give the files as NODE=FILE")
				continue
			}
			p.report.Changed(i.at, "%s prefers node %s by a location constraint", group, i.node)
			if len(p.sites) == 1 {
				p.report.Changed(i.at, "every node of the cluster may become active; with the files of all directors only those may")
			}
			first := slices.IndexFunc(of, func(f *instance) bool { return f.node == i.node })
			switch {
			case first >= 0 && of[first] == i:
				c.Define(importer.Object{Kind: "location", ID: group + "-on-" + i.node, Words: []string{group, fmt.Sprintf("%d:", lift+factor*i.score), importer.Quote(i.node)}})
				fallthrough
			case first >= 0 && of[first].score == i.score:
				p.report.Changed(i.priority.at, "it is the score of a location constraint%s", times(factor))
			default:
				p.report.Changed(i.priority.at, "the group has the priority of %s", u.members[0].name)
			}
		}
	}
}

func times(factor int) string {
	if factor == 1 {
		return ""
	}
	return fmt.Sprintf(", times %d since priorities are close", factor)
}

// confine keeps a resource on the directors that have it, where the files of more than one are known.
func (p *plan) confine(c *importer.Config, rsc string, nodes []string) {
	if len(p.nodes) < 2 {
		return
	}
	var outside []string
	for _, node := range p.nodes {
		if !slices.Contains(nodes, node) {
			continue
		}
		if outside != nil {
			outside = append(outside, "and")
		}
		outside = append(outside, "#uname", "ne", importer.Quote(node))
	}
	c.Define(importer.Object{Kind: "location", ID: rsc + "-place", Words: append([]string{rsc, "rule", "-inf:"}, outside...)})
}

func (a address) object(id string, device []string) importer.Object {
	words := []string{"ocf:systole:IPaddr2", importer.Break, "params", importer.Set("ip", a.ip.String())}
	words = append(words, fmt.Sprintf("cidr_netmask=%d", a.bits))
	if a.broadcast != "" && a.broadcast != "+" {
		words = append(words, importer.Set("broadcast", a.broadcast))
	}
	if a.label != "" {
		words = append(words, importer.Set("iflabel", a.label))
	}
	if a.preferred != "" {
		words = append(words, importer.Set("preferred_lft", a.preferred))
	}
	words = append(append(words, device...), importer.Break, "op monitor", "interval=5s", "timeout=20s")
	return importer.Object{Kind: "primitive", ID: id, Words: words}
}

func (r route) object(id string) importer.Object {
	words := []string{"ocf:systole:Route", importer.Break, "params", importer.Set("destination", r.destination)}
	for _, p := range []struct{ name, value string }{{"gateway", r.gateway}, {"device", r.device}, {"source", r.source}, {"table", r.table}} {
		if p.value != "" {
			words = append(words, importer.Set(p.name, p.value))
		}
	}
	return importer.Object{Kind: "primitive", ID: id, Words: append(words, importer.Break, "op monitor", "interval=10s", "timeout=20s")}
}
