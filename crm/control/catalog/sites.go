package catalog

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/config/effective"
	"systole/crm/planning/status"
)

// This file recognises the services that a template has set up ("sites"). No release has marked their resources, so
// each is recognised by a combination of names that a hand-written configuration is unlikely to have.

// members names, for each template, one resource from each top-level resource that the template may create.
var members = map[Template][]Resource{
	VIPTemplate:     {VIP, Server, ServerCheck},
	LVSTemplate:     {VIP, Director},
	ServiceTemplate: {Data, VIP, Mirror},
	LampTemplate:    {Database, Data, VIP, Mirror},
}

// farmMembers is the same for a farm: a web site of the template lamp-pair with extra web and PHP machines.
var farmMembers = []Resource{ShareIP, ShareRoute, FarmFiles, FarmGate, FarmPHP, FarmWeb, RealServer, Director}

func membersOf(s *status.Status, site Site) []Resource {
	if isFarm(s, site) {
		return slices.Concat(members[site.Template], farmMembers)
	}
	return members[site.Template]
}

func isFarm(s *status.Status, site Site) bool { return site == Lamp && has(s, site, ShareIP) }

// sitesIn returns the sites of a cluster. The most reliably recognised come first, so they win a resource that two claim.
func sitesIn(s *status.Status) (sites []Site) {
	sites = serviceSites(s)
	if hasLampLayout(s) || hasLampMachines(s) {
		sites = append(sites, Lamp)
	}
	constraints := constraintIDs(s)
	for _, id := range slices.Sorted(maps.Keys(constraints)) {
		prefix, isDirectors := strings.CutSuffix(id, string(SiteWithDirector))
		if site := (Site{LVSTemplate, strings.TrimSuffix(prefix, "-")}); isDirectors && site.Prefix() == prefix {
			sites = append(sites, site)
		}
	}
	return append(sites, vipSites(s, constraints)...)
}

// serviceSites finds the sites of the template service by their node attribute or values, and their storage.
func serviceSites(s *status.Status) (sites []Site) {
	names := map[string]bool{}
	for i := range s.Nodes {
		for attribute := range s.Nodes[i].Attributes {
			if name, ok := strings.CutPrefix(attribute, string(ServiceTemplate)+"-"); ok && name != "" {
				names[name] = true
			}
		}
	}
	for site := range StoredSites(s.Source.Child("configuration")) { // after a restore, no node has the attribute
		if site.Template == ServiceTemplate {
			names[site.Name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if site := (Site{ServiceTemplate, name}); has(s, site, Data) {
			sites = append(sites, site)
		}
	}
	return sites
}

// vipSites finds the sites of the template vip by the constraint that places their address.
func vipSites(s *status.Status, constraints map[string]bool) (sites []Site) {
	for i := range s.Resources {
		r := &s.Resources[i]
		if !IsAddress(r) {
			continue
		}
		site := Site{VIPTemplate, strings.TrimSuffix(strings.TrimSuffix(r.ID, string(VIP)), "-")}
		besideClone := constraints[site.ConstraintID(VIPWithServer)]
		inGroup := constraints[site.Placement()] && has(s, site, Server)
		byItself := constraints[site.ConstraintID(VIPOnNodes)]
		if r.ID == site.ID(VIP) && (besideClone || inGroup || byItself) {
			sites = append(sites, site)
		}
	}
	return sites
}

// hasLampLayout recognises lamp-pair by its data directory and its location constraint.
func hasLampLayout(s *status.Status) bool {
	if !has(s, Lamp, Database) {
		return false
	}
	view := effective.Of(s.Config, s.Now)
	db, found := view.Resource(Lamp.ID(Database))
	return found && view.Params(db, nil)["datadir"] == LampDatabaseDir && constraintIDs(s)[Lamp.Placement()]
}

// hasLampMachines recognises lamp-pair by its node attribute, in case the owner has changed the layout.
func hasLampMachines(s *status.Status) bool {
	return nodesWith(s, Lamp.Attribute()) != nil && (has(s, Lamp, Database) || isFarm(s, Lamp))
}

func has(s *status.Status, site Site, r Resource) bool {
	_, found := s.Resource(site.ID(r))
	return found
}

func constraintIDs(s *status.Status) map[string]bool {
	ids := map[string]bool{}
	section := s.Source.Path("configuration", "constraints")
	if section == nil {
		return ids
	}
	for _, e := range section.Children() {
		ids[e.ID()] = true
	}
	return ids
}

// Outdated reports whether the service was set up by version 1 or 2 of the template lamp-pair, which did not record their version
// yet. A package upgrade does not update the web server of such a site.
func (v Service) Outdated() bool {
	if v.Site != Lamp || !hasLampLayout(v.s) {
		return false
	}
	db, _ := v.s.Resource(Lamp.ID(Database))
	group := &v.s.Resources[v.s.Top(db.Index)] // the owner may have given its name to another group
	return group.ID == Lamp.Group() && group.Meta[EditionMeta] == ""
}

// LacksStandby reports whether the template service has been applied on one machine only.
func (v Service) LacksStandby() bool {
	return v.Site.Template == ServiceTemplate && len(v.Prepared()) == 1
}

// LacksMachines reports whether a template's service with data has no machine that is prepared, as after a restore.
func (v Service) LacksMachines() bool {
	_, isStored := StoredSites(v.s.Source.Child("configuration"))[v.Site]
	hasData := v.Site.Template == ServiceTemplate || v.Site == Lamp && !v.Outdated()
	return isStored && hasData && len(v.Prepared()) == 0
}

// IsFarm reports whether the service is a web site that several machines serve.
func (v Service) IsFarm() bool { return isFarm(v.s, v.Site) }

// CannotShare returns the machines that could take a farm's site over, but are not prepared to share it with the others.
func (v Service) CannotShare() (nodes []string) {
	if !v.IsFarm() {
		return nil
	}
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		if n.Attributes[string(Lamp.Attribute())] != "" && n.Attributes[string(ShareRole)] == "" {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}
