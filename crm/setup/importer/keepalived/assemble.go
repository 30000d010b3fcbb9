package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/setup/importer"
)

// This file writes the merged files ([plan]) as cluster objects. Each unit (a VRRP instance, or a sync group of them) becomes
// a resource group with its IPVS director and its addresses, and the VRRP priorities become location scores. Settings
// can differ between nodes only if the user has said which node each file is from; see [plan.hasPerNodeFiles].

// assemble writes the whole configuration. A group's director starts before its addresses, so that no client's packet
// arrives before the IPVS table is ready.
func (p *plan) assemble(c *importer.Config) {
	rest := p.distributeServices()
	factor := p.factor()
	for _, u := range p.units {
		p.defineUnit(c, u, factor)
	}
	p.placeWatchers(c)
	if len(rest.Services) > 0 {
		p.defineStandaloneDirector(c, rest)
	}
	p.mails(c)
	for _, pair := range p.equalLines {
		p.report.Like(pair[0], pair[1])
	}
	c.DefineUnfenced(importer.TakeAddresses())
}

// retry makes failures expire, because keepalived never gives up on a node for good.
const retry = "failure-timeout=30s"

// defineStandaloneDirector defines a director for the services whose address no instance has. It runs on every node
// that had one of them.
func (p *plan) defineStandaloneDirector(c *importer.Config, d importer.Director) {
	id, _ := d.Define(c, p.report, "director")
	c.Extend(id, importer.Break, "meta", retry)
	where := "the director runs on only one node of the cluster; to run a director on each node that a file came from, pass the files as NODE=FILE"
	if p.hasPerNodeFiles() {
		names := map[string]bool{}
		for _, v := range d.Services {
			names[v.Name()] = true
		}
		var nodes []string
		for _, s := range p.sites {
			if slices.ContainsFunc(s.services, func(v importer.Service) bool { return names[v.Name()] }) {
				nodes = append(nodes, s.node)
			}
		}
		p.restrict(c, c.Define(importer.Object{Kind: "clone", ID: id + "s", Words: []string{id}}), nodes)
		where = "the director runs on " + strings.Join(nodes, " and ")
	}
	for _, v := range d.Services {
		p.report.Changed(v.At, "this service's address is not in any vrrp_instance, so the cluster will not manage the address. Make sure that traffic for this address reaches the director. Note that %s", where)
	}
}

// defineUnit defines a unit's group, with its constraints, routes, tracking and notify scripts. factor scales priorities.
func (p *plan) defineUnit(c *importer.Config, u *unit, factor int) {
	var members []string
	var clone string
	if len(u.director.Services) > 0 {
		id, promotable := u.director.Define(c, p.report, u.name+"-director")
		if promotable {
			clone = id
			c.Extend(clone, retry)
		} else {
			members = append(members, id)
		}
	}
	var followers []string // resources that run with the group, but are not members: their failure must not stop it
	for _, m := range u.members {
		shared, partial := p.addresses(c, u, m)
		members, followers = append(members, shared...), append(followers, partial...)
	}
	for _, m := range u.members {
		followers = append(followers, p.defineRoutes(c, u, m)...)
	}
	if len(members)+len(followers) == 0 && !p.neededForScripts(u) {
		return
	}
	tracks := p.tracksOf(u)
	preempt := p.preemption(u, tracks)
	// The marker sets a node attribute where the group runs. It comes first, so that it stays while other members restart.
	if preempt.needsMarker() || members == nil {
		members = slices.Insert(members, 0, c.Define(marker(u).primitive(u.name+"-here")))
	}
	group := c.Define(importer.Object{Kind: "group", ID: u.name, Words: append(members, "meta", fmt.Sprintf("resource-stickiness=%d", preempt.stickiness()), retry)})
	if clone != "" {
		c.Follow(group, clone)
	}
	p.definePriorities(c, u, group, factor, tracks)
	var h health
	for _, t := range tracks {
		h = h.and(p.defineTracking(c, u, group, t, factor, preempt))
	}
	p.definePreemption(c, u, group, preempt, h)
	p.confine(c, cmp.Or(clone, group), u.nodes())
	attach(c, group, followers)
	p.notifications(c, u, group, followers, h)
}

// addresses defines a virtual router's addresses, and returns the IDs of those in all files (shared) or only some (partial).
func (p *plan) addresses(c *importer.Config, u *unit, m *member) (shared, partial []string) {
	type merged struct {
		address
		on map[string]string // the device by node
		by *member           // the instances that list the address
	}
	var all []merged
	index := map[addressKey]int{} // in all
	for _, i := range m.instances {
		for _, a := range i.addresses {
			key := i.keyOf(a)
			k, known := index[key]
			if !known {
				k, index[key] = len(all), len(all)
				all = append(all, merged{a, map[string]string{}, &member{}})
			}
			first := all[k]
			if _, twice := first.on[i.node]; twice && first.at != a.at && p.hasPerNodeFiles() {
				p.report.Changed(a.at, "%s is already defined (%s): the first definition is used", a.ip, first.at)
				continue
			}
			first.on[i.node] = cmp.Or(a.device, i.device.text)
			first.by.instances = append(first.by.instances, i)
			p.report.Taken(a.at)
			if a.device == "" {
				p.report.Taken(i.device.at)
			}
			if a.bits != first.bits || a.label != first.label || a.broadcast != first.broadcast || a.preferred != first.preferred {
				p.report.Unsupported(a.at, "this address also appears at %s with different options; the options given there are used", first.at)
			}
		}
	}
	for _, a := range all {
		if at, taken := p.claim(a.address, a.on); taken {
			p.report.Unsupported(a.at, "%s is left out here, because it is already defined at %s", a.ip, at)
			continue
		}
		untracked := map[string]string{}
		for _, i := range a.by.instances {
			if !i.needs(a.on[i.node]) {
				untracked[i.node] = "false"
			}
		}
		linkParams := slices.Concat(p.device(a.by, a.on), p.param("link_check", untracked, a.by.nodes()))
		id := c.Define(a.object(u.name+"-vip", linkParams))
		if p.onAllMachines(a.by, u) {
			shared = append(shared, id)
			continue
		}
		partial = append(partial, id)
		p.restrictAddress(c, id, a.at, a.by.nodes())
	}
	return shared, partial
}

// onAllMachines reports whether every machine of a unit has one of the instances in m.
func (p *plan) onAllMachines(m *member, u *unit) bool {
	return !slices.ContainsFunc(u.members[0].instances, func(i *instance) bool {
		return m.in(i.site) == nil && (!p.hasPerNodeFiles() || !slices.Contains(m.nodes(), i.node))
	})
}

// restrictAddress keeps an address on the nodes whose files list it. Other nodes may lack its device, so they do not probe it.
func (p *plan) restrictAddress(c *importer.Config, id string, at importer.Place, nodes []string) {
	c.Extend(id, importer.Break, "meta", "critical=false", retry)
	if !p.hasPerNodeFiles() {
		p.report.Changed(at, "this address appears in only some of the files, but it will now follow the other addresses to any node. To keep it on its original node, pass the files as NODE=FILE")
		return
	}
	p.restrict(c, id, nodes, "resource-discovery=never")
	p.report.Changed(at, "this address appears in only some of the files, so its resource %s runs only while the group is on %s; the group prefers to start there", id, strings.Join(nodes, " and "))
}

// device returns the nic parameter of an address, given its device by node. If the names differ, each node gets its
// own; if the nodes are not known either, the parameter is left out, and the agent finds the device by subnet.
func (p *plan) device(m *member, on map[string]string) []string {
	first := on[m.instances[0].node]
	same := true
	for _, i := range m.instances {
		if i.device.text != m.instances[0].device.text && !p.hasPerNodeFiles() {
			p.report.Changed(i.device.at, "%s names a different interface, so the import uses neither of the two interface names. The agent will add each address to the interface that is on that address's subnet", m.instances[0].at)
			p.report.Changed(m.instances[0].device.at, "%s names a different interface, so the import uses neither of the two interface names. The agent will add each address to the interface that is on that address's subnet", i.at)
			return nil
		}
	}
	for _, device := range on {
		same = same && device == first
	}
	switch {
	case !same:
		for _, i := range m.instances {
			p.report.Changed(i.device.at, "the interface name differs between the directors, so each node uses the name from its own file")
		}
		return importer.PerNode("nic", on)
	case first == "":
		return nil
	}
	return []string{importer.Set("nic", first)}
}

// param returns the words that set a parameter to the given value on each node: a plain parameter if the values are all equal,
// and otherwise one rule for each node. If the nodes are not known, there is at most one value.
func (p *plan) param(name string, values map[string]string, nodes []string) []string {
	switch {
	case len(values) == 0 || len(nodes) == 0:
		return nil
	case !p.hasPerNodeFiles() || !slices.ContainsFunc(nodes, func(n string) bool { return values[n] != values[nodes[0]] }):
		value := cmp.Or(values[nodes[0]], slices.Min(slices.Collect(maps.Values(values))))
		return []string{importer.Break, "params", importer.Set(name, value)}
	}
	return importer.PerNode(name, values)
}

// A promoted director with a synchronised connection table scores 5 more than the other (agents/ipvs/DESIGN.md). If two
// priorities are that close, all are multiplied by closeFactor, so that the higher one still wins.
const (
	promotedBonus = 5
	closeFactor   = 10
)

// factor returns the number by which priorities and weights are multiplied to get scores.
func (p *plan) factor() int {
	for _, m := range p.members {
		var scores []int
		for _, i := range m.instances {
			scores = append(scores, i.score)
		}
		slices.Sort(scores)
		scores = slices.Compact(scores)
		for k := 1; k < len(scores); k++ {
			if scores[k]-scores[k-1] <= promotedBonus {
				return closeFactor
			}
		}
	}
	return 1
}

// definePriorities turns the priorities into location scores. A negative score would ban the node, so if tracking
// weights could cause one, all scores are raised by the same amount (lift).
func (p *plan) definePriorities(c *importer.Config, u *unit, group string, factor int, tracks []tracked) {
	leading := u.members[0].instances // the whole group uses the priorities of its first virtual router
	lowest := factor * slices.MinFunc(leading, func(a, b *instance) int { return cmp.Compare(a.score, b.score) }).score
	if !p.hasPerNodeFiles() {
		lowest = 0
	}
	for _, t := range tracks {
		lowest -= factor * t.cost()
	}
	lift := 0
	if lowest < 1 && slices.ContainsFunc(tracks, func(t tracked) bool { return t.cost() > 0 }) {
		lift = 1 - lowest
	}
	if !p.hasPerNodeFiles() && lift > 0 {
		c.Define(importer.Object{Kind: "location", ID: group + "-anywhere", Words: []string{group, "rule", fmt.Sprintf("%d:", lift), "defined", "#uname"}})
	}
	for _, m := range u.members {
		for _, i := range m.instances {
			p.report.Needless(i.state.at, "the initial state is ignored: the priorities alone determine which node is active")
			if i.node == "" {
				p.report.Changed(i.at, "no node is preferred, because it is not known which node this file is from; pass the files as NODE=FILE")
				continue
			}
			p.report.Changed(i.at, "a location constraint sets how strongly the group %s prefers node %s", group, i.node)
			if len(p.sites) == 1 {
				p.report.Changed(i.at, "only one director's file was imported, so any node of the cluster can become active; to allow only the directors to become active, import all of their files together")
			}
			first := slices.IndexFunc(leading, func(f *instance) bool { return f.node == i.node })
			switch {
			case first >= 0 && leading[first] == i:
				c.Define(importer.Object{Kind: "location", ID: group + "-on-" + i.node, Words: []string{group, fmt.Sprintf("%d:", lift+factor*i.score), importer.Quote(i.node)}})
				fallthrough
			case first >= 0 && leading[first].score == i.score:
				p.report.Changed(i.priority.at, "the priority becomes the score of a location constraint%s", factorNote(factor))
			default:
				p.report.Changed(i.priority.at, "this priority is not used: the whole group uses the priority of instance %s", u.members[0].name)
			}
		}
	}
}

func factorNote(factor int) string {
	if factor == 1 {
		return ""
	}
	return fmt.Sprintf("; the priority is multiplied by %d, so that small differences between the nodes still decide the placement", factor)
}

// confine calls restrict, unless only one node's file is known: then the resource may run on any node of the cluster.
func (p *plan) confine(c *importer.Config, rsc string, nodes []string) {
	if len(p.nodes) > 1 {
		p.restrict(c, rsc, nodes)
	}
}

// restrict bans a resource from every node that is not in nodes. options are added to the constraint.
func (p *plan) restrict(c *importer.Config, rsc string, nodes []string, options ...string) {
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
	c.Define(importer.Object{Kind: "location", ID: rsc + "-place", Words: slices.Concat([]string{rsc}, options, []string{"rule", "-inf:"}, outside)})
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
