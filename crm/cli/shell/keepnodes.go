package shell

import (
	"maps"
	"slices"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file keeps the node attributes that record the state of a machine when a file is loaded. A file from version
// control knows nothing of today's work on a machine, nor of the services for which "crm template" has prepared it.

// keepNodeStates copies three kinds of node attribute from the CIB before into a loaded draft: standby, maintenance,
// and those from [templateMarks]. An attribute that the input has set keeps the input's value.
func (sh *Shell) keepNodeStates(e *editSession, before *cib.Element) {
	root := e.root()
	modes := []string{standbyAttribute, "maintenance"}
	names := slices.Concat(modes, templateMarks(status.Unpack(before, sh.Now())))
	for old := range before.Path("configuration", "nodes").Each("node") {
		node := old.Get("uname")
		for _, name := range names {
			setting := change.Attr{Tag: "instance_attributes", Name: name}
			oldValues, loadedNode := change.Find(old, setting), change.Node(root, node)
			isMissingFromInput := len(oldValues) > 0 && loadedNode != nil && len(change.Find(loadedNode, setting)) == 0
			if !isMissingFromInput {
				continue
			}
			switch value := oldValues[0].Value; {
			case !slices.Contains(modes, name):
				sh.Info("%s keeps the template's attribute %s=%s, because the input does not mention it",
					node, name, value)
			case cib.True(value):
				sh.Info("%s stays in %s, because the input does not mention it", node, name)
			default: // a mode that is off need not be kept
				continue
			}
			root = change.SetNodeAttribute(root, loadedNode, name, oldValues[0].Value, sh.Now())
		}
	}
	if conf := root.Child("configuration"); conf != e.draft.Configuration() {
		e.draft.Replace(conf)
	}
}

// templateMarks returns the names of the node attributes that mark a machine as prepared for one of the cluster's
// sites. Only the templates that store data set them.
func templateMarks(s *status.Status) (names []string) {
	sites := slices.Collect(maps.Keys(catalog.StoredSites(s.Source.Child("configuration"))))
	for _, service := range catalog.Read(s) {
		sites = append(sites, service.Site)
	}
	for _, site := range sites {
		if site.Template != catalog.ServiceTemplate && site != catalog.Lamp {
			continue
		}
		for _, mark := range site.Attributes() {
			names = append(names, string(mark))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
