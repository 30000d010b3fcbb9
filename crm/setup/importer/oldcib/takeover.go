package oldcib

import (
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/haresources"
)

// This file sets what a node does when its peer is lost. It never allows a takeover where the old cluster waited for fencing.

// Takeover sets the takeover options that match the behaviour of Heartbeat 2 with a default ha.cf.
func Takeover(conf *cib.Element, now time.Time) (*cib.Element, cib.Notes) {
	t := &translator{now: now}
	t.setConf(conf)
	t.takeover(haresources.ReadCluster(haresources.Source{}, &importer.Report{}, t.view().Options().Fencing()).Takeover)
	return t.conf(), t.notes
}

// takeover applies settings to a cluster that has two nodes or lists none, unless it already sets two-node-takeover. It also
// reports fencing that is enabled without a device, and switches it off on two nodes, where nothing would start otherwise.
func (t *translator) takeover(settings []importer.Setting) {
	v := t.view()
	_, configured := v.Options().Lookup("two-node-takeover")
	nodes := len(t.nodes())
	mayBePair := nodes == 2 || nodes == 0
	hasDevice := slices.ContainsFunc(v.Resources(), func(r effective.Resource) bool { return r.Class == "stonith" })
	cannotFence := v.Options().Fencing() && !hasDevice
	switch {
	case cannotFence && nodes == 2:
		t.option("stonith-enabled", "false")
		t.lost(`fencing was on without a usable device, and nothing would start here; a failover now waits for "stonith_admin --confirm" until you run crm cluster fencing setup`)
	case cannotFence:
		t.lost("fencing is on without a usable device, so nothing will start: run crm cluster fencing setup")
	}
	if !mayBePair || configured {
		return
	}
	if v.Options().Text("no-quorum-policy") == "ignore" {
		t.option("no-quorum-policy", "stop")
	}
	for _, s := range settings {
		if _, isSet := v.Options().Lookup(s.Name); !isSet {
			t.option(s.Name, s.Value)
		}
	}
}

func (t *translator) option(name, value string) {
	t.root = change.SetProperty(t.root, name, value, t.now)
	t.changed("%s is set", importer.Set(name, value))
}

func (t *translator) nodes() (names []string) {
	for node := range t.conf().Child("nodes").Each("node") {
		if kind := node.Get("type"); kind != "ping" && kind != "remote" {
			names = append(names, node.Get("uname"))
		}
	}
	return names
}
