package readiness

import (
	"path"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/status"
	"systole/resources"
	"systole/resources/servers"
)

// This file knows the configuration files of common agents, which are compared between nodes even without same-files.

// webDirs has the configuration of a well-known web server or proxy; nil for any other agent.
func webDirs(agent resources.AgentID) []string {
	if server := risk.Server(agent); server.Kind == servers.Web {
		return server.Config
	}
	return nil
}

// namedFiles returns the configuration files of a primitive, if they are the same on all its nodes and same-files omits them.
func (c *Cluster) namedFiles(r *status.Resource) (paths []string) {
	listed := c.listsAround(r)
	if listed.Only || c.s.Bundled(r.Index) {
		return nil
	}
	for i, name := range c.nodesFor(r) {
		n, _ := c.s.Node(name)
		there := c.filesOn(r, n.Index)
		if there == nil || i > 0 && !slices.Equal(there, paths) {
			return nil
		}
		paths = there
	}
	return slices.DeleteFunc(slices.Clone(paths), func(name string) bool {
		_, err := ParsePattern(name)
		return err != nil || Within(name, listed.Paths...)
	})
}

// listsAround merges the same-files settings of a resource, its group and its clone.
func (c *Cluster) listsAround(r *status.Resource) (all Setting) {
	for outer := r.Index; outer != status.NoRes; outer = c.s.Resources[outer].Parent {
		s := ReadSetting(c.s.Resources[outer].Meta[SameFiles])
		all.Paths = append(all.Paths, s.Paths...)
		all.Only = all.Only || s.Only
	}
	return all
}

// hasOneConfiguration reports whether all nodes should have the same configuration. Clones often differ, as in a server ID.
func (c *Cluster) hasOneConfiguration(r *status.Resource) bool {
	return !c.cloned(r) || c.servedFrom(r) != ""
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

// fileOr returns a server's usual configuration, unless its resource names a file elsewhere.
func fileOr(file string, usual ...string) []string {
	if file == "" || Within(path.Clean(file), usual...) {
		return usual
	}
	return []string{file}
}

// IsUnit says whether an agent is, or may be, a systemd unit.
func IsUnit(agent resources.AgentID) bool {
	return agent.Class == resources.ClassSystemd || agent.Class == resources.ClassService
}
