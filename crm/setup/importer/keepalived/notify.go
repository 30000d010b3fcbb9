package keepalived

import (
	"slices"
	"strconv"

	"systole/crm/setup/importer"
)

// This file translates the notify scripts. Each instance or sync group with scripts gets a promotable clone of
// ocf:systole:notify, which is promoted where the resource group runs. The group must never depend on the clone, or wait for it.

// notifications defines a unit's notify clones and their constraints. A node is master while it runs the group, even if
// a route fails.
func (p *plan) notifications(c *importer.Config, u *unit, group string, routes []string, h health) {
	var clones []string
	for _, m := range u.members {
		clones = append(clones, p.notifier(c, u, "INSTANCE", m.instances, h)...)
	}
	var shared []*instance
	for _, g := range u.groups {
		shared = append(shared, &g.shared)
	}
	for _, clone := range append(clones, p.notifier(c, u, "GROUP", shared, h)...) {
		order := func(id, kind, first, then string) {
			c.Define(importer.Object{Kind: "order", ID: clone + id, Words: []string{kind + ":", first, clone + ":" + then, "symmetrical=false"}})
		}
		c.Define(importer.Object{Kind: "location", ID: clone + "-promoted", Words: []string{clone, "rule", "$role=Promoted", "1:", "defined", "#uname"}})
		c.Define(importer.Object{Kind: "colocation", ID: clone + "-with-" + group, Words: []string{"inf:", clone + ":Promoted", group}})
		order("-after-start", "Mandatory", group+":start", "promote")
		if routes != nil {
			order("-after-routes", "Optional", routes[len(routes)-1]+":start", "promote")
		}
		order("-after-stop", "Optional", group+":stop", "demote")
		p.confine(c, clone, u.nodes())
	}
}

// neededForScripts reports whether a unit without addresses is still needed for its notify scripts, such as one that claims a
// hosting provider's floating IP. It also records the answer in the report.
func (p *plan) neededForScripts(u *unit) bool {
	var all []*instance
	for _, m := range u.members {
		all = append(all, m.instances...)
	}
	instanceScripts := slices.ContainsFunc(all, func(i *instance) bool { return len(i.calls) > 0 })
	groupScripts := slices.ContainsFunc(u.groups, func(g *syncGroup) bool { return len(g.shared.calls) > 0 })
	for _, i := range all {
		if instanceScripts || groupScripts {
			p.report.Changed(i.at, "this instance has no addresses, so its group only chooses the master, which runs the notify scripts")
		} else {
			p.report.Unsupported(i.at, "this instance is left out, because it has neither addresses nor notify scripts")
		}
	}
	return instanceScripts || groupScripts
}

// events pairs each of keepalived's notify keywords with the agent's parameter.
var events = []struct{ keyword, param string }{{"notify_master", "master"}, {"notify_backup", "backup"}, {"notify_fault", "fault"}, {"notify_stop", "stop"}, {"notify", "any"}}

// notifier defines the clone for one instance or sync group, if any node's file has a script, and returns its ID.
func (p *plan) notifier(c *importer.Config, u *unit, kind string, instances []*instance, h health) []string {
	var params []string
	priorities := map[string]string{}
	for _, event := range events {
		commands := map[string]string{}
		for _, i := range instances {
			for _, call := range i.calls {
				if call.event != event.keyword {
					continue
				}
				if event.param == "any" { // the general script gets the kind, the name and the priority as arguments
					call.command += " " + kind + " " + quoted(i.name)
					priorities[i.node] = strconv.Itoa(i.score)
					if kind == "INSTANCE" && slices.ContainsFunc(i.tracks, func(t track) bool { return t.weight != 0 }) {
						p.report.Changed(call.at, "Systole always passes %d as the script's last argument (the priority), without adding any tracking weights", i.score)
					}
				}
				if first, twice := commands[i.node]; twice && first != call.command {
					p.report.Changed(call.at, "this script will not be run, because %s is already set for the same event; if the two scripts belong to different machines, pass each machine's file as NODE=FILE", first)
					continue
				}
				p.report.Taken(call.at)
				commands[i.node] = call.command
			}
		}
		params = append(params, p.param(event.param, commands, u.nodes())...)
	}
	if params == nil {
		return nil
	}
	params = mergeParams(slices.Concat([]string{"unpromoted=unknown"}, params, p.param("priority", priorities, u.nodes())))
	// "unpromoted" is the state that the scripts see on a node that is not master: BACKUP, FAULT or unknown. It is set on the
	// operations, because a demoted instance keeps the resource parameters that it started with.
	state := append([]string{"op_params", "unpromoted=BACKUP"}, h.sets("op_params", "unpromoted", "unknown", "FAULT")...)
	ops := slices.Concat(
		[]string{importer.Break, "op monitor", "role=Promoted", "interval=60s", "timeout=20s"},
		[]string{importer.Break, "op monitor", "role=Unpromoted", "interval=61s", "timeout=20s"}, state,
		[]string{importer.Break, "op demote", "interval=0s", "timeout=20s"}, state)
	id := c.Define(importer.Object{Kind: "primitive", ID: instances[0].name + "-notify", Words: slices.Concat([]string{"ocf:systole:notify"}, params, ops)})
	return []string{c.Define(importer.Object{Kind: "clone", ID: id + "-everywhere", Words: []string{id, "meta", "promotable=true", "notify=true", "critical=false", retry}})}
}
