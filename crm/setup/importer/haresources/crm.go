package haresources

import (
	"errors"
	"strings"

	"systole/crm/setup/importer"
)

// This file lets package oldcib reuse this importer, because Heartbeat 2 had the same ha.cf and the same scripts.

// Cluster is what ha.cf adds to a CIB.
type Cluster struct {
	// Config has the resources that replace pingd.
	Config importer.Config
	// Takeover has the options that say what a node of a two-node cluster does when it loses its peer.
	Takeover []importer.Setting
}

// ReadCluster imports the ha.cf in src.Cluster, which may be empty. fenced is true if the CIB enables fencing.
func ReadCluster(src Source, report *importer.Report, fenced bool) Cluster {
	t := &translator{src: src, report: report, withCIB: true, hadStonith: fenced}
	if src.Cluster.Text != "" {
		t.readHaCf(report.AddFile(src.Cluster, "#"))
	}
	if t.pingd.name != "" { // ha.cf starts pingd
		t.definePings()
	}
	return Cluster{Config: t.config, Takeover: t.takeover()}
}

// Script translates one resource of the class heartbeat into a primitive with this ID, inside a promotable clone for drbddisk.
func Script(id, kind string, args []string) (c importer.Config, err error) {
	if kind == "drbddisk" && len(args) == 1 {
		defineDRBD(&c, id, args[0])
		return c, nil
	}
	if kind == "drbddisk" {
		return c, errors.New(noDRBDName)
	}
	if kind == "ldirectord" {
		return c, errors.New("run crm import ldirectord on " + strings.Join(args, " ") + ", and put the director in this resource's place")
	}
	r, err := translate(kind, args)
	if err != nil {
		return c, err
	}
	r.id = id
	c.Define(r.object())
	return c, nil
}
