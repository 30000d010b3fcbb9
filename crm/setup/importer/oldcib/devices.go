package oldcib

import (
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/setup/importer/stonith"
)

// This file replaces old STONITH plugins with fence agents. A device keeps its ID, so constraints and fencing levels stay valid.

// deviceTimeout is long enough for a fence agent to log in.
const deviceTimeout = time.Minute

func isPlugin(r effective.Resource) bool { return r.Class == "stonith" && stonith.IsPlugin(r.Type) }

// device replaces one plugin with its fence agent. If that is impossible, it reports why, and leaves the plugin.
func (t *translator) device(v *effective.View, r effective.Resource) {
	d, err := stonith.Translate(r.Type, v.Params(r, nil))
	if err != nil {
		t.lost("%s: %v", r.ID, err)
		return
	}
	if v.Varies(r) {
		t.lost("%s: rules choose the parameters of the plugin %s: configure one %s for each node instead", r.ID, r.Type, d.Agent)
		return
	}
	params := cib.New("instance_attributes", "id", r.ID+"-params")
	for _, p := range d.Params {
		params = params.Append(cib.New("nvpair", "id", change.SanitizeID(params.ID()+"-"+p.Name), "name", p.Name, "value", p.Value))
	}
	switchAgent := func(e *cib.Element) *cib.Element {
		if e.Get("type") != "" {
			e = e.With("type", d.Agent).Without("provider")
		}
		return without(e, "instance_attributes")
	}
	t.edit(r.Template, switchAgent)
	if len(r.Within) > 0 && len(r.Within[0].Members) == 1 { // the device would inherit the old parameters of its clone
		t.edit(r.Within[0].ID, switchAgent)
	}
	t.edit(r.ID, func(e *cib.Element) *cib.Element {
		return switchAgent(e).InsertChild(0, change.WithFreeIDs(params, t.root))
	})
	t.changed("%s: the plugin %s becomes the fence agent %s", r.ID, r.Type, d.Agent)
	t.raiseTimeouts(v, r, deviceTimeout)
	for _, note := range d.Notes {
		t.changed("%s: %s", r.ID, note)
	}
	if len(d.Missing) > 0 {
		t.unfinished = append(t.unfinished, r.ID)
	}
	for _, missing := range d.Missing {
		t.lost("%s: %s", r.ID, missing)
	}
}

// dropPlugins deletes the devices that could not be translated.
func (t *translator) dropPlugins() {
	draft := clitext.NewDraft(t.conf())
	for _, r := range t.view().Resources() {
		if !isPlugin(r) {
			continue
		}
		notes, err := draft.Delete(r.ID)
		if err != nil {
			t.lost("%s: %v", r.ID, err)
		}
		t.notes.Changed = append(t.notes.Changed, notes...)
	}
	t.setConf(draft.Configuration())
}
