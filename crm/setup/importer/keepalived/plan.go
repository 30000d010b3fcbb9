package keepalived

import (
	"fmt"
	"net/netip"
	"slices"

	"systole/crm/setup/importer"
)

// This file merges the files of all machines. Example: lb1 and lb2 each define VI_1 and VI_2, in a sync group G. The
// two [instance]s called VI_1 become one [member], and the members VI_1 and VI_2 form the [unit] G.

// site is the parsed keepalived.conf of one machine. node is that machine's name, or "" if the user did not give it.
type site struct {
	node, file string
	statements []*statement
	instances  []*instance
	syncGroups []*syncGroup
	scripts    map[string]*script
	files      map[string]trackFile // track_file by name
	services   []importer.Service
	sync       []syncDaemon
	timeouts   importer.Statement
	mails      importer.Mails
	// checkerMails is smtp_alert_checker, anyMails smtp_alert of global_defs: yes or no.
	checkerMails, anyMails setting
}

func (s *site) has(name string) bool {
	return slices.ContainsFunc(s.instances, func(i *instance) bool { return i.name == name })
}

type syncGroup struct {
	at      importer.Place
	name    string
	members []setting
	weights bool     // sync_group_tracking_weight is set, so the tracking weights of the instances count
	shared  instance // the tracks and notify scripts that are set on the sync group itself
}

// syncDaemon is an lvs_sync_daemon line.
type syncDaemon struct {
	importer.Sync
	instance string // the instance whose state it follows, or ""
	numbered bool   // the line has an ID
}

// plan is the merged content of all files.
type plan struct {
	report     *importer.Report
	sites      []*site
	nodes      []string // the node of each file, in order; nil unless every file was passed as NODE=FILE
	members    []*member
	units      []*unit
	services   []importer.Service
	held       map[scope]importer.Place // the line that first defined each virtual address
	watchers   []*watcher
	equalLines [][2]importer.Place // pairs of equal lines in two files, which get the same outcome
}

// hasPerNodeFiles reports whether every file was passed as NODE=FILE, so that settings can differ between nodes.
func (p *plan) hasPerNodeFiles() bool { return p.nodes != nil }

// member is one virtual router: an instance, with its counterparts in the other files.
type member struct {
	name      string
	instances []*instance // at most one for each file
}

// unit is what becomes one group of resources: an instance, or those of a sync group.
type unit struct {
	name     string
	members  []*member
	groups   []*syncGroup // each file's definition of the sync group; empty for a single instance
	director importer.Director
}

func newPlan(report *importer.Report, sites []*site) *plan {
	p := &plan{report: report, sites: sites, held: map[scope]importer.Place{}}
	for _, s := range sites {
		if s.node == "" {
			p.nodes = nil
			break
		}
		if !slices.Contains(p.nodes, s.node) {
			p.nodes = append(p.nodes, s.node)
		}
	}
	for _, s := range sites {
		for _, i := range s.instances {
			p.join(s, i)
		}
	}
	p.group()
	p.mergeServices()
	return p
}

// join adds an instance to the member that is the same virtual router in the other files, or starts a new member. It matches
// first by a shared address, and then by name and router ID.
func (p *plan) join(s *site, i *instance) {
	find := func(same func(*instance) bool) int {
		return slices.IndexFunc(p.members, func(m *member) bool {
			return m.in(s) == nil && slices.ContainsFunc(m.instances, same)
		})
	}
	k := find(func(j *instance) bool {
		return slices.ContainsFunc(j.addresses, func(a address) bool { return i.ips[a.ip] })
	})
	if k < 0 {
		k = find(func(j *instance) bool { return j.name == i.name && j.routerID == i.routerID })
	}
	// Instances without addresses match by router ID alone. If they became two groups, both would be master at once.
	if k < 0 && len(i.addresses) == 0 && i.routerID != 0 {
		k = find(func(j *instance) bool { return len(j.addresses) == 0 && j.routerID == i.routerID && !s.has(j.name) })
	}
	if k < 0 {
		name := i.name
		if namesake := find(func(j *instance) bool { return j.name == i.name }); namesake >= 0 {
			name = fmt.Sprintf("%s-%d", i.name, i.routerID)
			p.report.Changed(i.at, "a different virtual router at %s has the same name, so this instance is renamed to %s", p.members[namesake].instances[0].at, name)
		}
		p.members = append(p.members, &member{name, []*instance{i}})
		return
	}
	m := p.members[k]
	if first := m.instances[0]; first.name != i.name {
		p.report.Changed(i.at, "this instance is merged with %s at %s, which is the same virtual router", first.name, first.at)
	}
	m.instances = append(m.instances, i)
}

// group sorts the members into units by their sync groups, in the order of the files.
func (p *plan) group() {
	unitOf := map[*member]*unit{}
	for _, s := range p.sites {
		for _, g := range s.syncGroups {
			g.shared.node, g.shared.name = s.node, g.name
			u := &unit{name: g.name}
			var listed []*member
			for _, name := range g.members {
				m := p.member(s, name.text)
				if m == nil {
					p.report.Unsupported(name.at, "there is no instance %s", name.text)
					continue
				}
				p.report.Taken(name.at)
				listed = append(listed, m)
				if unitOf[m] != nil && len(u.members) == 0 { // an earlier sync group, usually in another file, has this member
					u = unitOf[m]
				}
			}
			for _, m := range listed {
				switch {
				case unitOf[m] == nil:
					unitOf[m] = u
					u.members = append(u.members, m)
				case unitOf[m] != u:
					p.report.Unsupported(g.at, "the instance %s is in two sync groups; it will fail over only with the group %s", m.name, unitOf[m].name)
				}
			}
			u.groups = append(u.groups, g)
			p.report.Changed(g.at, "the instances of this sync group become one resource group")
		}
	}
	for _, m := range p.members {
		if unitOf[m] == nil {
			unitOf[m] = &unit{name: m.name, members: []*member{m}}
		}
		if !slices.Contains(p.units, unitOf[m]) {
			p.units = append(p.units, unitOf[m])
		}
	}
	for _, u := range p.units {
		p.sortMembers(u)
	}
}

// sortMembers puts the member that the most files have first, because a unit runs on the nodes of its first member.
func (p *plan) sortMembers(u *unit) {
	slices.SortStableFunc(u.members, func(a, b *member) int { return len(b.instances) - len(a.instances) })
	for _, m := range u.members[1:] {
		for _, i := range m.instances {
			if p.hasPerNodeFiles() && !slices.Contains(u.nodes(), i.node) {
				p.report.Unsupported(i.at, "this instance fails over together with the instance %s, which is missing from node %s's file. As a result, neither instance can run on that node. Define the same sync group in all files", u.members[0].name, i.node)
			}
		}
	}
}

// member returns the member of a file's instance, or nil.
func (p *plan) member(s *site, name string) *member {
	for _, m := range p.members {
		if i := m.in(s); i != nil && i.name == name {
			return m
		}
	}
	return nil
}

// in returns the member's instance in a file, or nil.
func (m *member) in(s *site) *instance {
	for _, i := range m.instances {
		if i.site == s {
			return i
		}
	}
	return nil
}

// ignoresWeights reports whether a node's file has the unit in a sync group that disables tracking weights.
func (u *unit) ignoresWeights(node string) bool {
	return slices.ContainsFunc(u.groups, func(g *syncGroup) bool { return g.shared.node == node && !g.weights })
}

// nodes returns the nodes that may run the unit.
func (u *unit) nodes() []string { return u.members[0].nodes() }

func (m *member) nodes() (nodes []string) {
	for _, i := range m.instances {
		nodes = append(nodes, i.node)
	}
	return nodes
}

func (u *unit) holds(a netip.Addr) bool {
	return slices.ContainsFunc(u.members, func(m *member) bool {
		return slices.ContainsFunc(m.instances, func(i *instance) bool { return i.ips[a] })
	})
}

// distributeServices gives each unit the IPVS services on its addresses, and returns the services that no unit got.
// If there is only one unit, it gets all services. A firewall mark has no address, so it goes to the first unit.
func (p *plan) distributeServices() (rest importer.Director) {
	all := importer.Director{Services: p.services}
	all.DropInvalid(p.report)
	for _, v := range all.Services {
		i := slices.IndexFunc(p.units, func(u *unit) bool { return v.Addr.IsValid() && u.holds(v.Addr) })
		switch {
		case i < 0 && len(p.units) == 1:
			i = 0
		case i < 0 && len(p.units) > 1 && !v.Addr.IsValid():
			p.report.Changed(v.At, "the import cannot tell which addresses carry this firewall mark, so the service will run wherever %s is active. If the mark is for another group's addresses, move the service to that group's director", p.units[0].name)
			i = 0
		case i < 0:
			rest.Services = append(rest.Services, v)
			continue
		}
		p.units[i].director.Services = append(p.units[i].director.Services, v)
	}
	for _, u := range p.units {
		u.director.Timeouts = p.timeouts()
		u.director.Sync = p.sync(u)
	}
	rest.Timeouts = p.timeouts()
	return rest
}

// timeouts returns the lvs_timeouts of the first file that has some, and reports differences.
func (p *plan) timeouts() (found importer.Statement) {
	for _, s := range p.sites {
		switch {
		case found == nil:
			found = s.timeouts
		case s.timeouts != nil && s.timeouts.String() != found.String():
			p.report.Unsupported(s.timeouts[0].At, "this setting differs from the one at %s, which is used instead", found[0].At)
		case s.timeouts != nil:
			p.report.Taken(s.timeouts[0].At)
		}
	}
	for _, s := range p.sites {
		if found != nil && s.timeouts == nil {
			p.report.Changed(found[0].At, missingLineNote, s.file)
		}
	}
	return found
}

// sync merges the files' sync daemons for a unit, and keeps each node's interface.
func (p *plan) sync(u *unit) importer.Sync {
	var found importer.Sync
	devices := map[string]string{}
	for _, s := range p.sites {
		d, ok := p.daemon(s, u)
		if !ok {
			continue
		}
		if found.Interface == "" {
			found = d
		}
		devices[s.node] = d.Interface
		same := d.ID == found.ID && d.Group == found.Group && d.MaxLen == found.MaxLen
		switch {
		case !same:
			p.report.Unsupported(d.At, "this setting differs from the one at %s, which is used instead", found.At)
		case !p.hasPerNodeFiles() && d.Interface != found.Interface:
			p.report.Unsupported(d.At, "this line's interface is not used, because the line at %s names a different one (%s); pass the files as NODE=FILE to keep both", found.At, found.Interface)
		default:
			p.report.Changed(d.At, "the director runs the IPVS connection sync daemons: master on the active node, backup on the others")
		}
	}
	for _, device := range devices {
		if device != found.Interface && p.hasPerNodeFiles() {
			found.NodeInterfaces = devices
		}
	}
	return found
}

// daemon returns the sync daemon that a file sets for a unit. A daemon that names no instance belongs to the first unit.
func (p *plan) daemon(s *site, u *unit) (importer.Sync, bool) {
	for _, d := range s.sync {
		m := p.member(s, d.instance)
		if d.instance == "" && u == p.units[0] || m != nil && slices.Contains(u.members, m) {
			if !d.numbered && m != nil {
				d.ID = m.instances[0].routerID
			}
			return d.Sync, true
		}
	}
	for _, m := range u.members {
		if i := m.in(s); i != nil && i.syncOn.text != "" {
			return importer.Sync{At: i.syncOn.at, Interface: i.syncOn.text, ID: i.routerID}, true
		}
	}
	return importer.Sync{}, false
}
