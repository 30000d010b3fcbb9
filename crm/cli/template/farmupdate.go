package template

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// This file lets a running site grow into a farm, and shrink again.

// farmAnswers brings up to date what the owner has not given.
func farmAnswers(c Cluster, answers, changes map[string]string) {
	roles := values(maps.Clone(answers))
	for _, name := range []string{"webs", "php", "directors"} {
		roles[name] = strings.ReplaceAll(roles[name], " ", "")
	}
	answers["machines"] = cmp.Or(changes["machines"], findPlaces(c, roles), "none")
	if !roles.isFarm() && changes["share-address"] == "" {
		delete(answers, "share-address")
	}
}

// FurtherMachine says that a node of a farm has no files of its own to update, so that applying the template is all that it needs.
func (t *Template) FurtherMachine(c Cluster, node string) bool {
	return t.Name == lampPair && slices.Contains(values(t.latest(c)).further(), node)
}

// farmWork adds the steps of this machine, and checks the others.
func (u Update) farmWork(c Cluster, w Work) (Work, error) {
	p := u.To.planner(c)
	p.farm()
	u.checkGrowth(p)
	w.Before = slices.Concat(p.plan.Steps[c.Here], w.Before)
	if u.Active {
		waits := u.To.values["after_crash"] == "wait" && !c.Options.Fencing() && !c.takesOverEverything()
		withdrawals := u.withdrawals(c)
		w.Before = slices.Concat(u.To.crashSettings(c, waits), w.Before, u.handToFarm(c), withdrawals.Before)
		w.Undo = slices.Concat(withdrawals.Undo, w.Undo)
		if list := strings.Join(u.retired(c), " "); list != "" {
			w.Before = append(w.Before, Step{What: "stop " + list + "; the site may be down until the new configuration is loaded", Script: "crm -w resource stop " + list})
			w.Undo = append(w.Undo, Step{What: "start " + list + " again", Script: "crm -w resource start " + list})
		}
	}
	if u.From.values.isFarm() && !u.To.values.isFarm() {
		w.After = append(w.After, u.endOfFarm()...)
	}
	return w, p.err()
}

func (u Update) checkGrowth(p *planner) {
	c := p.cluster
	if !u.Active || !u.To.values.isFarm() {
		return
	}
	if u.LeavesPackage() {
		p.refuse("convert the site before it grows: run %s on both machines first", u.To.template.Command("--update app=upstream"))
	}
	if !slices.Contains(c.Resources, "share-ip") {
		for _, id := range without(u.To.Named("primitive", "group", "clone"), u.From.Named("primitive", "group", "clone")) {
			if slices.Contains(c.Resources, id) {
				p.refuse("a farm needs the resource name %s, which is already in use; rename the existing resource with crm configure rename", id)
			}
		}
	}
	here, _ := c.machine(c.Here)
	share := u.To.values["share"]
	inUse := hasAddress(here, share) || slices.Contains(here.Taken, netip.MustParseAddr(share))
	if inUse && c.VirtualIPs["share-ip"] != share {
		p.refuse("%s is already in use; specify a free share-address", share)
	}
}

// handToFarm gives changed files to the machines that are serving.
func (u Update) handToFarm(c Cluster) (steps []Step) {
	for _, f := range slices.Concat(webFiles[u.To.values["web"]], []siteFile{apacheTLSFile}) {
		r := webRole
		if f.name == "php-fpm.conf" {
			r = phpRole
		}
		for _, m := range c.Machines {
			serves := m.Node != c.Here && m.Error == "" && c.has(m.Node, r) && u.To.values.has(m.Node, r)
			if serves && u.From.text(f) != u.To.text(f) {
				steps = append(steps, Step{What: "copy " + f.path + " to " + m.Node, Script: "crm cluster copy --yes --from " + c.Here + " --to " + m.Node + " " + f.path})
			}
		}
	}
	return steps
}

// withdrawals drain and stop what a machine is to give up, while the export still admits it. The active machine comes last.
func (u Update) withdrawals(c Cluster) (w Work) {
	others := without(slices.Sorted(maps.Keys(c.Attributes)), []string{c.Here})
	for _, node := range append(others, c.Here) {
		for _, r := range roles {
			if c.has(node, r) && !u.To.values.has(node, r) {
				w.Before = append(w.Before, Step{What: "stop using " + node + " " + r.String(), Script: "crm -w node attribute " + node + " delete " + string(r)})
				w.Undo = slices.Insert(w.Undo, 0, r.giveTo(node))
			}
		}
	}
	return w
}

// retired are the resources that go away or change their kind, and that no withdrawal stops.
func (u Update) retired(c Cluster) (ids []string) {
	wereApart, areApart := u.From.values["directors"] != "none", u.To.values["directors"] != "none"
	committed := slices.Contains(c.Resources, "directors") == areApart
	switch {
	case wereApart == areApart, committed:
	case areApart:
		ids = []string{"lvs"}
	case u.To.values.isFarm():
		ids = []string{"directors"}
	default:
		ids = []string{"directors", "reals", "share-routes"}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !slices.Contains(c.Resources, id) })
}

func (u Update) endOfFarm() (steps []Step) {
	if u.From.values["storage_kind"] == "disk" {
		steps = append(steps, Step{What: "unmask nfs-server, and leave it disabled", Script: u.From.values.render("releasenfs.sh")})
	}
	if u.Active {
		steps = append(steps, Step{What: "remove the farm's plugin", Script: u.From.values.render("unshare.sh")})
	}
	return steps
}

// Newcomers are the further machines on which the template has yet to be applied.
func (u Update) Newcomers(c Cluster) []string {
	return slices.DeleteFunc(u.To.values.further(), func(node string) bool {
		return !slices.ContainsFunc(roles, func(r role) bool { return u.To.values.has(node, r) && !c.has(node, r) })
	})
}

func (u Update) farmWarnings(c Cluster) (all []string) {
	if !u.Active {
		return nil
	}
	if u.To.values.isFarm() && !u.From.values.isFarm() {
		all = append(all, "/srv/site will be mounted on every web machine; a cron job that must run only once has to test for /run/systole-website/app instead")
	}
	if u.To.values.further() != nil && c.takesOverEverything() && !c.Options.Fencing() {
		all = append(all, "takeover-deadline has no effect with more than two machines, so a takeover waits for minutes; to shorten that, run crm cluster fencing setup witness")
	}
	for _, node := range without(u.From.Members(), u.To.Members()) {
		if _, member := c.machine(node); member {
			all = append(all, node+" keeps its vote; before you switch it off, run crm cluster leave there")
		}
	}
	return all
}
