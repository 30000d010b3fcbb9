package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/verify"
	"systole/crm/config/cib"
	"systole/crm/config/options"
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

// mergeOptions decides which cluster properties and defaults of a generated script take effect. root is the cluster's CIB, and
// edited is its configuration with the script applied. An option that root already sets keeps its value. A new option is accepted
// if it only states the default, or if the cluster has no services yet; but it must not turn off or bypass fencing in a cluster
// that has fence devices. notes has a message for each rejected option, with the command that sets it.
func mergeOptions(root, edited *cib.Element) (conf *cib.Element, notes []string) {
	hasServices, hasDevices := verify.InUse(root)
	before := root.Child("configuration")
	wanted := options.Read(edited, time.Now())
	keepsFencingForData := wanted.Fencing() && wanted.Text("two-node-takeover") == "addresses"
	keepsTakeover := hasDevices && !keepsFencingForData
	conf = edited
	kinds := []struct{ statement, section string }{
		{"property", "crm_config"}, {"rsc_defaults", "rsc_defaults"}, {"op_defaults", "op_defaults"},
	}
	for _, kind := range kinds {
		tag := change.OptionSections[kind.section].Tag
		old, editedSection := before.Child(kind.section), edited.Child(kind.section)
		if editedSection == nil || cib.Equal(old, editedSection) {
			continue
		}
		section := cmp.Or(old, cib.New(kind.section))
		for set := range editedSection.Each(tag) {
			var accepted []*cib.Element
			for nv := range set.Each("nvpair") {
				name, value := nv.Get("name"), nv.Get("value")
				existing := change.Find(old, change.Attr{Tag: tag, Name: name})
				on, _ := cib.ParseBool(value)
				disablesFencing := hasDevices && !on && options.Name(name) == options.Name("stonith-enabled")
				weakensFencing := disablesFencing || keepsTakeover && name == "two-node-takeover"
				switch p, _ := options.Property(name); {
				case len(existing) == 0 && kind.statement == "property" && p.Default == value: // states the default
					accepted = append(accepted, nv)
				case slices.ContainsFunc(existing, func(f change.Found) bool { return f.Value == value }): // unchanged
				case hasServices, len(existing) > 0, weakensFencing:
					current := "unset"
					if len(existing) > 0 {
						current = existing[0].Value
					}
					notes = append(notes, fmt.Sprintf("%s was not changed and is still %s; to change it, run: crm configure %s %s=%s", name, current, kind.statement, name, value))
				default:
					accepted = append(accepted, nv)
				}
			}
			if len(accepted) > 0 && len(change.Find(old, change.Attr{Tag: tag, Set: set.ID()})) == 0 { // a new set: copy it with its rule
				isRejected := func(e *cib.Element) bool { return e.Name() == "nvpair" && !slices.Contains(accepted, e) }
				children := slices.DeleteFunc(slices.Clone(set.Children()), isRejected)
				section = section.Append(set.WithChildren(children...))
				continue
			}
			for _, nv := range accepted {
				section, _, _ = change.Set(section, change.Attr{Tag: tag, Set: set.ID(), ID: nv.ID(), Name: nv.Get("name")}, nv.Get("value"))
			}
		}
		conf = change.With(conf, editedSection, section)
	}
	return conf, notes
}
