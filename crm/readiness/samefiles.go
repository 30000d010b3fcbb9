package readiness

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/crm/readiness/accounts"
	"systole/crm/view/lists"
	"systole/resources"
	"systole/resources/servers"
)

// This file works out which files must be identical on all nodes that may run a resource: the files in its meta attribute
// same-files, and the configuration files of well-known agents. It also matches the shell patterns in such lists.

// SameFiles is the meta attribute that lists the files which must be alike on all nodes of a resource.
const SameFiles = "same-files"

// Setting is a value of [SameFiles].
type Setting struct {
	// Paths must be identical on all nodes. The paths in Except may differ, even if another resource lists them.
	Paths, Except []string
	// Only restricts the comparison to Paths, leaving out the files that are derived from the agent or the systemd unit.
	Only bool
}

// ReadSetting reads "[only] PATH… [except PATH…]".
func ReadSetting(value string) (s Setting) {
	list := &s.Paths
	for word := range strings.FieldsSeq(value) {
		switch word {
		case "only":
			s.Only, list = true, &s.Paths
		case "except":
			list = &s.Except
		default:
			*list = append(*list, word)
		}
	}
	return s
}

// Exceptions returns the patterns of the files that may differ.
func (c *Cluster) Exceptions() (patterns []string) {
	for i := range c.s.Resources {
		for _, text := range ReadSetting(c.s.Resources[i].Meta[SameFiles]).Except {
			if pattern, err := ParsePattern(text); err == nil && !slices.Contains(patterns, pattern) { // skip invalid patterns
				patterns = append(patterns, pattern)
			}
		}
	}
	return patterns
}

// FileList is the set of files to compare for one primitive, group or clone: same-files plus the agent's configuration files.
type FileList struct {
	Resource string
	Patterns []string
	// Units has the resource's ID if it is a systemd unit or a web server, whose definition or configuration names further files.
	Units []string
	// Accounts is set if the resource is a file system. The owners of its files are compared too.
	Accounts []accounts.Storage
	// Nodes may run the resource. They are in the order of their names.
	Nodes []string
	index status.ResID
}

// FileLists returns the lists of all resources. The list of a member adds to that of its group or clone.
func (c *Cluster) FileLists() (lists []FileList) {
	listed, services := map[string]bool{}, c.Catalog()
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		if r.Orphan || listed[r.BaseID] {
			continue
		}
		listed[r.BaseID] = true
		patterns := c.agentConfigFiles(r)
		inherited := r.Parent != status.NoRes && c.s.Resources[r.Parent].Meta[SameFiles] == r.Meta[SameFiles]
		if !inherited {
			patterns = append(ReadSetting(r.Meta[SameFiles]).Paths, patterns...)
		}
		var units []string
		namesFiles := IsUnit(agentOf(r)) || webDirs(agentOf(r)) != nil
		if namesFiles && c.hasOneConfiguration(r) && !c.mergedSetting(r).Only {
			units = []string{r.BaseID}
		}
		if owners := c.storageOf(r, services); len(patterns)+len(units)+len(owners) > 0 {
			lists = append(lists, FileList{Resource: r.BaseID, Patterns: patterns, Units: units, Accounts: owners,
				Nodes: c.nodesToCompare(r), index: r.Index})
		}
	}
	return lists
}

// FileListsOf returns the lists of a resource and of all that it contains; false if there is no such resource.
func (c *Cluster) FileListsOf(id string) (_ []FileList, exists bool) {
	isIt := func(r status.Resource) bool { return r.BaseID == id && !r.Orphan }
	return lists.Filter(c.FileLists(), func(l FileList) bool {
		outer := l.index
		for outer != status.NoRes && !isIt(c.s.Resources[outer]) {
			outer = c.s.Resources[outer].Parent
		}
		return outer != status.NoRes
	}), slices.ContainsFunc(c.s.Resources, isIt)
}

// nodesToCompare returns the nodes that may run r. If r has the parameter [resources.InPlaceOf], it adds the named resource's nodes.
func (c *Cluster) nodesToCompare(r *status.Resource) []string {
	nodes := c.nodesFor(r)
	original := c.ev.Params(r.Index, status.NoNode)[resources.InPlaceOf]
	if i := slices.IndexFunc(c.s.Resources, func(o status.Resource) bool { return o.ID == original }); i >= 0 {
		nodes = lists.SortedSet(append(nodes, c.nodesFor(&c.s.Resources[i])...))
	}
	return nodes
}

// webDirs has the configuration of a well-known web server or proxy; nil for any other agent.
func webDirs(agent resources.AgentID) []string {
	if server := risk.Server(agent); server.Kind == servers.Web {
		return server.Config
	}
	return nil
}

// agentConfigFiles returns the configuration files that r's agent reads, without those that same-files lists already. It returns nil if
// the paths depend on the node, as they can with per-node parameters.
func (c *Cluster) agentConfigFiles(r *status.Resource) (paths []string) {
	listed := c.mergedSetting(r)
	if listed.Only || c.s.Bundled(r.Index) {
		return nil
	}
	for i, name := range c.nodesFor(r) {
		n, _ := c.s.Node(name)
		onNode := c.filesOn(r, n.Index)
		if onNode == nil || i > 0 && !slices.Equal(onNode, paths) {
			return nil
		}
		paths = onNode
	}
	return slices.DeleteFunc(slices.Clone(paths), func(name string) bool {
		_, err := ParsePattern(name)
		return err != nil || Within(name, listed.Paths...)
	})
}

// mergedSetting merges the same-files settings of a resource, its group and its clone.
func (c *Cluster) mergedSetting(r *status.Resource) (all Setting) {
	for outer := r.Index; outer != status.NoRes; outer = c.s.Resources[outer].Parent {
		s := ReadSetting(c.s.Resources[outer].Meta[SameFiles])
		all.Paths = append(all.Paths, s.Paths...)
		all.Only = all.Only || s.Only
	}
	return all
}

// hasOneConfiguration reports whether r's configuration should be identical on all nodes. The instances of a clone often differ,
// for example in a server ID, so a clone counts only if it is a unit behind a virtual IP.
func (c *Cluster) hasOneConfiguration(r *status.Resource) bool {
	return !c.cloned(r) || c.activeNodeOfClone(r) != ""
}

// filesOn returns the configuration files that a primitive's agent reads on a node.
func (c *Cluster) filesOn(r *status.Resource, n status.NodeID) []string {
	agent := agentOf(r)
	param := func(name string) string { return c.ev.Params(r.Index, n)[name] }
	switch {
	case IsUnit(agent) && c.hasOneConfiguration(r):
		unit := "/etc/systemd/system/" + strings.TrimSuffix(agent.Type, ".service") + ".service"
		return slices.Concat(risk.Server(agent).Config, []string{unit, unit + ".d"})
	case agent.Class != resources.ClassOCF && c.hasOneConfiguration(r):
		return risk.Server(agent).Config
	case agent.Class != resources.ClassOCF:
		return webDirs(agent)
	case agent.Type == "ipvs":
		return []string{param("config")}
	case agent.Type == "drbd":
		return []string{"/etc/drbd.d/" + param("drbd_resource") + ".res", "/etc/drbd.d/global_common.conf"}
	case c.cloned(r):
		return nil
	case agent.Type == "mysql", agent.Type == "php-fpm":
		return fileOr(param("config"), risk.Server(agent).Config...)
	case webDirs(agent) != nil:
		return fileOr(param("configfile"), webDirs(agent)...)
	}
	return catalog.UnitFiles(agent)
}

// fileOr returns file if it is set and lies outside the usual configuration paths, and otherwise the usual paths.
func fileOr(file string, usual ...string) []string {
	if file == "" || Within(path.Clean(file), usual...) {
		return usual
	}
	return []string{file}
}

// IsUnit reports whether an agent is, or may be, a systemd unit.
func IsUnit(agent resources.AgentID) bool {
	return agent.Class == resources.ClassSystemd || agent.Class == resources.ClassService
}

// ParsePattern checks an absolute path or shell pattern, and returns it as [path.Match] takes it.
func ParsePattern(text string) (string, error) {
	pattern := path.Clean(strings.ReplaceAll(text, "[!", "[^"))
	switch {
	case !path.IsAbs(pattern):
		return "", fmt.Errorf("%q is not an absolute path; begin it with /", text)
	case pattern == "/":
		return "", fmt.Errorf("%q is the whole machine; name configuration files or their directories", text)
	case strings.Contains(pattern, "{"), strings.Contains(pattern, ",/"), strings.HasSuffix(pattern, ","):
		return "", fmt.Errorf("%q is a list with braces or commas; write out each path, separated by spaces", text)
	}
	for part := range strings.SplitSeq(pattern, "/") {
		if _, err := path.Match(part, ""); err != nil {
			return "", fmt.Errorf("%q is not a valid pattern; check its brackets and backslashes", text)
		}
	}
	return pattern, nil
}

// Touches reports whether a path is in the list, is below something in it, or contains something in it.
func (l FileList) Touches(name string) bool {
	for _, text := range l.Patterns {
		if pattern, err := ParsePattern(text); err == nil && overlap(strings.Split(pattern, "/"), strings.Split(name, "/")) {
			return true
		}
	}
	return false
}

// Covers reports whether a path matches one of some patterns, or is below something that does.
func Covers(patterns []string, name string) bool {
	parts := strings.Split(name, "/")
	return slices.ContainsFunc(patterns, func(text string) bool {
		pattern, err := ParsePattern(text)
		return err == nil && strings.Count(pattern, "/") < len(parts) && overlap(strings.Split(pattern, "/"), parts)
	})
}

// overlap reports whether one split path is a prefix of the other. The components of both may be shell patterns.
func overlap(a, b []string) bool {
	for i := range min(len(a), len(b)) {
		forward, _ := path.Match(a[i], b[i])
		backward, _ := path.Match(b[i], a[i])
		if a[i] != b[i] && !forward && !backward {
			return false
		}
	}
	return true
}
