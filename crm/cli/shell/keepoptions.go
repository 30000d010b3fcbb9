package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/verify"
	"systole/crm/cib"
	"systole/crm/options"
)

// keepOptions is a comment line that marks a generated script (an example, a template or an import). The cluster
// options in such a script are meant for a new cluster, and must not override those of a cluster that is in use.
const keepOptions = "# keep-options"

func hasKeepOptions(text string) bool {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, keepOptions) {
			return true
		}
	}
	return false
}

// keepClusterOptions applies [mergeOptions] to the draft, and prints which options were left unchanged.
func (sh *Shell) keepClusterOptions(e *editSession, before *cib.Element) {
	conf, notes := mergeOptions(before, e.draft.Configuration())
	e.draft.Replace(conf)
	sh.infoEach(notes)
}

// mergeOptions returns edited with the properties and defaults of root restored. A new option from edited is accepted
// only if it merely states the default, or if the cluster has no services yet. Even then, a cluster with fence devices
// keeps fencing on, and does not accept a two-node-takeover that would replace fencing. notes has a message for each
// rejected option, with the command that sets it.
func mergeOptions(root, edited *cib.Element) (conf *cib.Element, notes []string) {
	runs, fences := verify.InUse(root)
	before := root.Child("configuration")
	wanted := options.Read(edited, time.Now())
	onlyHastensAddresses := wanted.Fencing() && wanted.Text("two-node-takeover") == "addresses"
	keepsTakeover := fences && !onlyHastensAddresses
	conf = edited
	places := []struct{ statement, section string }{
		{"property", "crm_config"}, {"rsc_defaults", "rsc_defaults"}, {"op_defaults", "op_defaults"},
	}
	for _, place := range places {
		tag := change.OptionSections[place.section].Tag
		old, now := before.Child(place.section), edited.Child(place.section)
		if now == nil || cib.Equal(old, now) {
			continue
		}
		section := cmp.Or(old, cib.New(place.section))
		for set := range now.Each(tag) {
			var accepted []*cib.Element
			for nv := range set.Each("nvpair") {
				name, value := nv.Get("name"), nv.Get("value")
				existing := change.Find(old, change.Attr{Tag: tag, Name: name})
				on, _ := cib.ParseBool(value)
				weakensFencing := fences && !on && options.Name(name) == options.Name("stonith-enabled") ||
					keepsTakeover && name == "two-node-takeover"
				switch p, _ := options.Property(name); {
				case len(existing) == 0 && place.statement == "property" && p.Default == value: // states the default
					accepted = append(accepted, nv)
				case slices.ContainsFunc(existing, func(f change.Found) bool { return f.Value == value }):
				case runs, len(existing) > 0, weakensFencing:
					stays := "unset"
					if len(existing) > 0 {
						stays = existing[0].Value
					}
					notes = append(notes, fmt.Sprintf("%s was not changed and is still %s; to change it, run: crm configure %s %s=%s", name, stays, place.statement, name, value))
				default:
					accepted = append(accepted, nv)
				}
			}
			if len(accepted) > 0 && len(change.Find(old, change.Attr{Tag: tag, Set: set.ID()})) == 0 { // a new set: copy it with its rule
				isRejected := func(e *cib.Element) bool { return e.Name() == "nvpair" && !slices.Contains(accepted, e) }
				rest := slices.DeleteFunc(slices.Clone(set.Children()), isRejected)
				section = section.Append(set.WithChildren(rest...))
				continue
			}
			for _, nv := range accepted {
				section, _, _ = change.Set(section, change.Attr{Tag: tag, Set: set.ID(), ID: nv.ID(), Name: nv.Get("name")}, nv.Get("value"))
			}
		}
		conf = change.With(conf, now, section)
	}
	return conf, notes
}
