package shell

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/verify"
	"systole/crm/options"
)

// keepOptions begins a comment line of scripts that bring options for a new cluster: those
// of a cluster that has something to lose stay as they are. Examples, templates and
// imports have it; what people write themselves says what they want.
const keepOptions = "# keep-options"

// hasKeepOptions tells whether a script has the line.
func hasKeepOptions(text string) bool {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, keepOptions) {
			return true
		}
	}
	return false
}

// keepClusterOptions gives the draft the options of the CIB before, and says which.
func (sh *Shell) keepClusterOptions(e *editSession, before *cib.Element) {
	conf, notes := mergeOptions(before, e.draft.Configuration())
	e.draft.Replace(conf)
	for _, n := range notes {
		sh.Info("%s", n)
	}
}

// mergeOptions gives an edited configuration the options of the CIB before. notes name what the edited
// one would have set, with the command that does. A cluster without resources takes
// what it has no value for; but where there are fence devices, fencing stays on, and a takeover that was meant to replace it is left out.
func mergeOptions(root, edited *cib.Element) (conf *cib.Element, notes []string) {
	runs, fences := verify.InUse(root)
	before := root.Child("configuration")
	wanted := options.Read(edited, time.Now())
	onlyHastensAddresses := wanted.Fencing() && wanted.Text("two-node-takeover") == "addresses"
	keepsTakeover := fences && !onlyHastensAddresses
	conf = edited
	for _, place := range []struct{ statement, section string }{{"property", "crm_config"}, {"rsc_defaults", "rsc_defaults"}, {"op_defaults", "op_defaults"}} {
		tag := change.OptionSections[place.section].Tag
		old, now := before.Child(place.section), edited.Child(place.section)
		if now == nil || cib.Equal(old, now) {
			continue
		}
		section := old
		if section == nil {
			section = cib.New(place.section)
		}
		for set := range now.Each(tag) {
			var taken []*cib.Element
			for nv := range set.Each("nvpair") {
				name, value := nv.Get("name"), nv.Get("value")
				has := change.Find(old, change.Attr{Tag: tag, Name: name})
				on, _ := cib.ParseBool(value)
				switch p, _ := options.Property(name); {
				case len(has) == 0 && place.statement == "property" && p.Default == value: // says what is so anyway
					taken = append(taken, nv)
				case slices.ContainsFunc(has, func(f change.Found) bool { return f.Value == value }):
				case runs, len(has) > 0, fences && !on && options.Name(name) == options.Name("stonith-enabled"), keepsTakeover && name == "two-node-takeover":
					stays := "unset"
					if len(has) > 0 {
						stays = has[0].Value
					}
					notes = append(notes, fmt.Sprintf("%s was not changed and is still %s; to change it, run: crm configure %s %s=%s", name, stays, place.statement, name, value))
				default:
					taken = append(taken, nv)
				}
			}
			if len(taken) > 0 && len(change.Find(old, change.Attr{Tag: tag, Set: set.ID()})) == 0 { // with its rule, if any
				rest := slices.DeleteFunc(slices.Clone(set.Children()), func(e *cib.Element) bool { return e.Name() == "nvpair" && !slices.Contains(taken, e) })
				section = section.Append(set.WithChildren(rest...))
				continue
			}
			for _, nv := range taken {
				section, _, _ = change.Set(section, change.Attr{Tag: tag, Set: set.ID(), ID: nv.ID(), Name: nv.Get("name")}, nv.Get("value"))
			}
		}
		conf = change.With(conf, now, section)
	}
	return conf, notes
}
