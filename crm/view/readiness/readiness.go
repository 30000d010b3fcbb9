// Package readiness decides what must be checked to know that a node could take over a resource, and what the results mean.
//
// It does no I/O: crm/service/standby runs the checks, and crm/service/samefiles reads the files. See DESIGN.md.
package readiness

import (
	"path"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/control/catalog"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/scheduler/placement"
	"systole/crm/status"
	"systole/crm/view/lists"
	"systole/resources"
)

// Cluster is one version of the CIB, read for its checks. Get it from [Read], run the checks that [Cluster.Tasks] lists
// for a node, and pass the result of each validate-all to [Cluster.Judge]. It never runs a check itself. It caches its
// answers, and so is not safe for concurrent use.
type Cluster struct {
	s               *status.Status
	ev              *status.Evaluator
	eligible        placement.Eligibility
	needs           graph                      // see prerequisites.go; nil until it is needed
	prerequisitesOf map[string]map[string]bool // caches Cluster.prerequisites
	virtualIPs      []VirtualIP                // nil until they are needed
}

// Read reads a cib element.
func Read(root *cib.Element, now time.Time) *Cluster {
	s := status.Unpack(root, now)
	return &Cluster{s: s, ev: s.Evaluator(), eligible: placement.Eligible(s)}
}

// SameFiles is the meta attribute that lists the files which must be alike on all nodes of a resource.
const SameFiles = "same-files"

// Setting is a value of [SameFiles].
type Setting struct {
	// Paths must be alike. Except may differ, whichever resource names them.
	Paths, Except []string
	// Only switches off the comparison of the files that agents and units name.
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
			if pattern, err := ParsePattern(text); err == nil && !slices.Contains(patterns, pattern) { // the commit has warned of an error
				patterns = append(patterns, pattern)
			}
		}
	}
	return patterns
}

// FileList is the same-files attribute of one primitive, group or clone, and the files that a primitive's agent names.
type FileList struct {
	Resource string
	Patterns []string
	// Units has the resource's ID if it is a systemd unit, whose definition names further files.
	Units []string
	// Nodes may run the resource. They are in the order of their names.
	Nodes []string
	index status.ResID
}

// FileLists returns the lists of all resources. The list of a member adds to that of its group or clone.
func (c *Cluster) FileLists() (lists []FileList) {
	listed := map[string]bool{}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		if r.Orphan || listed[r.BaseID] {
			continue
		}
		listed[r.BaseID] = true
		patterns := c.namedFiles(r)
		inherited := r.Parent != status.NoRes && c.s.Resources[r.Parent].Meta[SameFiles] == r.Meta[SameFiles]
		if !inherited {
			patterns = append(ReadSetting(r.Meta[SameFiles]).Paths, patterns...)
		}
		var units []string
		if IsUnit(agentOf(r)) && c.hasOneConfiguration(r) && !c.listsAround(r).Only {
			units = []string{r.BaseID}
		}
		if len(patterns)+len(units) > 0 {
			lists = append(lists, FileList{Resource: r.BaseID, Patterns: patterns, Units: units, Nodes: c.nodesAlike(r), index: r.Index})
		}
	}
	return lists
}

// nodesAlike returns the nodes that may run r and, if r stands in for another resource, the nodes of that one too.
func (c *Cluster) nodesAlike(r *status.Resource) []string {
	nodes := c.nodesFor(r)
	original := c.ev.Params(r.Index, status.NoNode)[resources.InPlaceOf]
	if i := slices.IndexFunc(c.s.Resources, func(o status.Resource) bool { return o.ID == original }); i >= 0 {
		nodes = lists.SortedSet(append(nodes, c.nodesFor(&c.s.Resources[i])...))
	}
	return nodes
}

func (c *Cluster) nodesFor(r *status.Resource) (nodes []string) {
	for _, n := range catalog.Candidates(c.s, c.eligible, r.Index) {
		if runsAgents(n) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// runsAgents reports whether a node has a daemon that runs agents. Remote nodes and witnesses do not.
func runsAgents(n *status.Node) bool { return !n.IsRemote() && !n.DiscoveryOff }

// MountPoints returns the directories on which the cluster mounts a file system, on any node.
func (c *Cluster) MountPoints() (dirs []string) {
	for i := range c.s.Resources {
		for _, n := range c.s.NodesByName {
			r := &c.s.Resources[i]
			if !Mounts(agentOf(r)) {
				break
			}
			dir := MountPoint(agentOf(r), c.ev.Params(r.Index, n))
			if dir != "" && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// mountPoint is where a resource mounts a file system; "" if it does something else.
func (c *Cluster) mountPoint(r *status.Resource, n status.NodeID) string {
	if agentOf(r).Type != "Filesystem" {
		return ""
	}
	return MountPoint(agentOf(r), c.ev.Params(r.Index, n))
}

// Mounts says whether an agent mounts a file system.
func Mounts(agent resources.AgentID) bool {
	return agent.Type == "Filesystem" || IsUnit(agent) && path.Ext(agent.Type) == ".mount"
}

// MountPoint is where such an agent mounts it; "" if that is no absolute path.
func MountPoint(agent resources.AgentID, params map[string]string) string {
	dir := params["directory"]
	if IsUnit(agent) {
		dir = unitPath(agent.Type)
	}
	if !path.IsAbs(dir) {
		return ""
	}
	return path.Clean(dir)
}

// agentOf is the agent of a primitive, and zero for any other resource.
func agentOf(r *status.Resource) resources.AgentID {
	if r.Kind != model.Primitive || r.Config == nil {
		return resources.AgentID{}
	}
	return effective.Resource{Resource: r.Config}.Agent()
}

// Within says whether a clean path is one of the directories, or is below one.
func Within(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") })
}
