package cib

import "slices"

// configSections are the sections inside <configuration>, in the order in which a new document has them.
var configSections = []string{
	"crm_config", "nodes", "resources", "constraints", "rsc_defaults", "op_defaults",
	"fencing-topology", "acls", "tags", "alerts",
}

// Sections returns the scope names that [CIB.Section] and [Op] know, without "cib".
func Sections() []string {
	return append([]string{"configuration"}, append(slices.Clone(configSections), "status", "tickets")...)
}

// sectionPath returns the tags that lead from the root to a section, given by its name ("scope") in cibadmin --scope.
func sectionPath(scope string) ([]string, bool) {
	switch {
	case scope == "" || scope == "cib" || scope == "all":
		return nil, true
	case scope == "configuration" || scope == "status":
		return []string{scope}, true
	case scope == "tickets":
		return []string{"status", "tickets"}, true
	case slices.Contains(configSections, scope):
		return []string{"configuration", scope}, true
	}
	return nil, false
}
