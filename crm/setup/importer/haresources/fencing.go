package haresources

import (
	"fmt"

	"systole/crm/config/redact"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/stonith"
)

// This file translates the stonith and stonith_host lines of ha.cf into fence devices.

const anyHost = "*"

// stonithHost imports "stonith_host HOST TYPE PARAMETERS…", a device that HOST uses to fence other nodes.
func (t *translator) stonithHost(at importer.Place, args []string) error {
	if len(args) < 2 {
		return fmt.Errorf("expected stonith_host HOST TYPE PARAMETERS")
	}
	params, err := stonith.FromWords(args[1], args[2:])
	if err != nil {
		t.report.HideInComments(args[2:]...) // any of the values may be the password
		return err
	}
	return t.device(at, args[0], args[1], params)
}

// stonithFile imports "stonith TYPE FILE". The file holds a password, so the report does not show it.
func (t *translator) stonithFile(at importer.Place, args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("expected stonith TYPE FILE")
	}
	f, err := t.open(at.File, args[1])
	if err != nil {
		return fmt.Errorf("the fence device's parameters cannot be read: %w", err)
	}
	t.report.Opened(at, f)
	params, err := stonith.FromFile(args[0], f.Text)
	if err != nil {
		return err
	}
	t.report.Changed(at, "each node has its own %s; if the other node's differs, add its values to ha.cf as a stonith_host line", args[1])
	return t.device(at, anyHost, args[0], params)
}

// device defines the fence device for a plugin: a clone for anyHost, and otherwise a primitive that prefers host.
func (t *translator) device(at importer.Place, host, plugin string, params map[string]string) error {
	d, err := stonith.Translate(plugin, params)
	if err != nil {
		return err
	}
	for _, p := range d.Params {
		if redact.Named(p.Name) {
			t.report.HideInComments(p.Value)
		}
	}
	t.fences++
	r := resource{id: fmt.Sprintf("stonith_%d", t.fences), agent: "stonith:" + d.Agent, params: d.Params, times: fenceDevice}
	id := t.config.Define(r.object())
	if host == anyHost {
		t.config.Define(importer.Object{Kind: "clone", ID: "fencing_" + id, Words: []string{id}})
	} else {
		t.prefer(id, host)
	}
	t.report.Changed(at, "this becomes the fence device %s, with the agent %s; stonith-enabled is now true", id, d.Agent)
	for _, note := range d.Notes {
		t.report.Changed(at, "%s", note)
	}
	if len(d.Missing) > 0 {
		t.report.Unfinished = append(t.report.Unfinished, id)
	}
	for _, missing := range d.Missing {
		t.report.Unsupported(at, "%s", missing)
	}
	return nil
}
