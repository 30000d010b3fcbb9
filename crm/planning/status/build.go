package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/isotime"
	"systole/crm/config/model"
	"systole/crm/config/score"
)

// builder holds the state of [Unpack]. The methods in this file create the nodes and resources from the configuration.
type builder struct {
	*Status
	ev            *Evaluator
	guests        []*model.Resource // the implied connections to guest nodes, which are created after all other resources
	shutdownLocks []shutdownLock    // shutdown locks found in the history
}

// make creates the configured nodes and resources, a node for each remote connection, and a connection for each guest node.
func (m *builder) make() {
	for _, n := range m.Config.Nodes {
		m.configuredNode(n)
	}
	for _, r := range m.Config.Resources {
		m.impliedNodes(r)
	}
	m.Unfencing = effective.Any(m.Config.Resources, func(r *model.Resource) bool { return r.Class == "stonith" && m.meta(r, nil)["provides"] == "unfencing" })
	m.HaveFencing = m.Options.Truth("have-watchdog")
	for _, r := range append(slices.Clone(m.Config.Resources), m.guests...) {
		m.resource(r, NoRes, "")
	}
	for i := range m.Resources {
		m.HaveFencing = m.HaveFencing || m.Resources[i].FenceDevice
		m.contain(&m.Resources[i])
	}
}

var nodeKinds = map[string]NodeKind{"remote": Remote, "ping": Ping}

func (m *builder) configuredNode(c model.NodeConfig) {
	if _, twice := m.names.nodes[c.Name]; twice || c.Name == "" {
		m.problem("node %q is ignored: its name is missing or already in use", c.ID)
		return
	}
	n := m.node(cmp.Or(c.ID, c.Name), c.Name, nodeKinds[c.Type])
	n.Score = int32(score.ParseOr(c.Score, 0))
	n.ConfigScore = n.Score
}

func (m *builder) node(id, name string, kind NodeKind) *Node {
	n := NodeID(len(m.Nodes))
	m.Nodes = append(m.Nodes, Node{Index: n, ID: id, Name: name, Kind: kind, Connection: NoRes})
	m.names.nodes[name] = n
	if _, have := m.names.nodeIDs[strings.ToLower(id)]; !have {
		m.names.nodeIDs[strings.ToLower(id)] = n
	}
	return &m.Nodes[n]
}

// impliedNodes adds a remote node if r is a connection resource, or a guest node if r has the remote-node meta attribute.
func (m *builder) impliedNodes(r *model.Resource) {
	switch {
	case r.Kind == model.Group:
		for _, member := range r.Members {
			m.impliedNodes(member)
		}
	case r.Kind != model.Primitive:
	case isConnection(r):
		m.remoteNode(r.ID, Remote)
	default:
		if guest := m.guestConnection(r); guest != nil {
			m.remoteNode(guest.ID, Guest)
			m.guests = append(m.guests, guest)
		}
	}
}

func isConnection(r *model.Resource) bool {
	return r.Class == "ocf" && r.Provider == "pacemaker" && r.Type == "remote"
}

// remoteNode returns the node of that name and sets its kind. It creates the node if it is not configured.
func (m *builder) remoteNode(name string, kind NodeKind) NodeID {
	id, known := m.names.nodes[name]
	if !known {
		id = m.node(name, name, kind).Index
	}
	m.Nodes[id].Kind = kind
	return id
}

// resource creates a resource and its descendants, or returns NoRes if it is invalid. number is its clone instance, or "".
func (m *builder) resource(c *model.Resource, parent ResID, number string) ResID {
	id := ResID(len(m.Resources))
	var inherited *Resource
	if parent != NoRes {
		inherited = &m.Resources[parent]
	}
	r := Resource{
		Index: id, ID: c.ID, BaseID: c.ID, Kind: c.Kind, Parent: parent, Config: c, Instance: number, Meta: m.meta(c, inherited),
		NodesThen: len(m.Nodes), Role: RoleStopped,
		Locked: NoNode, PendingNode: NoNode, PartialSource: NoNode, PartialTarget: NoNode, Container: NoRes,
	}
	if number != "" {
		r.ID += ":" + number
	}
	m.readProperties(&r, inherited)
	if r.Promotable && unpromotable(c) {
		m.problem("%s is ignored: it is promotable, but only OCF agents support promotion", c.ID)
		return NoRes
	}
	m.Resources = append(m.Resources, r)
	m.names.resources[r.ID] = id
	if parent == NoRes {
		m.Listing = append(m.Listing, id)
	} else {
		m.Resources[parent].Children = append(m.Resources[parent].Children, id)
	}
	switch c.Kind {
	case model.Group:
		for _, member := range c.Members {
			m.resource(member, id, number)
		}
	case model.Clone:
		m.clone(id)
	case model.Bundle:
		m.bundle(id)
	}
	return id
}

// clone creates a clone's instances. Even clone-max=0 gets one, because a probe needs a name.
func (m *builder) clone(id ResID) {
	r := &m.Resources[id]
	if most := max(cib.MaxCloneInstances, len(m.Nodes)); r.Clone.Max > most {
		m.problem("clone %s: clone-max=%d is too large, so %d is used", r.ID, r.Clone.Max, most)
		r.Clone.Max = most
	}
	r.Meta = maps.Clone(r.Meta)
	r.Meta["globally-unique"] = strconv.FormatBool(r.Unique)
	r.Meta["resource-stickiness"] = cmp.Or(r.Meta["resource-stickiness"], "1") // by default, an instance stays where it is
	for i := range max(r.Clone.Max, 1) {
		instance := m.instance(id, i)
		m.Resources[instance].Orphan = i >= m.Resources[id].Clone.Max
	}
}

func (m *builder) instance(clone ResID, number int) ResID {
	return m.resource(m.Resources[clone].Clone.Member, clone, strconv.Itoa(number))
}

// meta returns the effective meta attributes of c, including those inherited from parent, which may be nil.
func (m *builder) meta(c *model.Resource, parent *Resource) map[string]string {
	if parent == nil {
		return m.ev.Inherit(c, nil, nil)
	}
	return m.ev.Inherit(c, parent.Config, parent.Meta)
}

// readProperties reads a resource's properties out of its meta attributes.
func (m *builder) readProperties(r *Resource, parent *Resource) {
	meta, c := r.Meta, r.Config
	r.Priority = int32(score.ParseOr(meta["priority"], 0))
	r.Stickiness = int32(score.ParseOr(meta["resource-stickiness"], 0))
	r.MigrationThreshold = int32(score.ParseOr(meta["migration-threshold"], score.Infinity))
	if r.MigrationThreshold < 0 {
		r.MigrationThreshold = int32(score.Infinity)
	}
	r.FailureTimeout, _ = isotime.ParseInterval(meta["failure-timeout"])
	r.FailureRetry, _ = isotime.ParseInterval(meta["failure-retry"])
	r.MultipleActive = multipleActive[strings.ToLower(meta["multiple-active"])]
	r.Managed = effective.Managed(meta, m.Options.All)
	if m.Options.Maintenance || effective.InMaintenance(meta) {
		r.Maintenance, r.Managed = true, false
	}
	r.Critical = effective.TruthOr(meta["critical"], true)
	r.Notify = cib.True(meta["notify"])
	r.Internal = cib.True(meta["internal"]) && r.Kind == model.Primitive
	if r.Kind == model.Clone {
		r.Clone = &CloneOptions{effective.ReadClone(c, meta, len(m.Nodes)), c.Members[0]}
		r.Promotable = r.Clone.Promotable
	} else if parent != nil {
		r.Promotable = parent.Promotable && effective.TruthOr(meta["promotable"], true)
	}
	r.FenceDevice = c.Class == "stonith"
	r.RemoteConnection = r.Kind == model.Primitive && isConnection(c)
	r.AllowMigrate = effective.TruthOr(meta["allow-migrate"], r.RemoteConnection && meta["container"] == "")
	r.Unique = true
	switch {
	case r.Kind == model.Clone:
		r.Unique = r.Clone.Unique
	case r.Kind == model.Bundle:
		r.Unique = effective.Number(c.Bundle.ReplicasPerHost) > 1
	case parent != nil && parent.Kind != model.Bundle:
		r.Unique = parent.Unique
	}
	m.requirements(r)
	if r.RemoteConnection {
		if text := m.ev.View.Params(effective.Resource{Resource: c}, nil)["reconnect_interval"]; text != "" {
			r.ReconnectInterval, _ = isotime.ParseInterval(text)
			r.FailureTimeout = r.ReconnectInterval
		}
	}
	r.Utilization = amounts(m.ev.Utilization(c))
	r.NextRole = r.roleLimit()
	if r.NextRole != RoleUnknown {
		r.NextRoleReason = "target-role"
	}
}

// unpromotable reports whether a primitive, or the primitive in a clone, has a non-OCF agent, which cannot be promoted.
func unpromotable(c *model.Resource) bool {
	return c.Kind == model.Primitive && c.Class != "ocf" || c.Kind == model.Clone && unpromotable(c.Members[0])
}

// roleLimit returns the role that target-role keeps a resource from exceeding, RoleUnknown for no cap.
func (r *Resource) roleLimit() Role {
	switch role := effective.TargetRole(r.Meta); {
	case role == RoleStopped, role == RoleUnpromoted && r.Promotable:
		return role
	}
	return RoleUnknown
}

// requirements sets NeedsQuorum, NeedsFencing and NeedsUnfencing from the "requires" meta attribute, or from its default.
func (m *builder) requirements(r *Resource) {
	switch needs := strings.ToLower(r.Meta["requires"]); {
	case needs == "nothing":
	case needs == "quorum", needs == "unfencing" && (r.FenceDevice || !m.Options.Fencing):
		r.NeedsQuorum = true
	case needs == "fencing", needs == "unfencing":
		r.NeedsFencing, r.NeedsUnfencing = true, needs == "unfencing"
	case r.FenceDevice, r.RemoteConnection:
		r.NeedsQuorum = true
	case m.Options.Fencing:
		r.NeedsFencing, r.NeedsUnfencing = true, m.Unfencing
	default:
		r.NeedsQuorum = m.Options.NoQuorum != NoQuorumIgnore
	}
}

// contain links a primitive to the resource named by its "container" meta attribute, and a connection to its remote node.
func (m *builder) contain(r *Resource) {
	if container, ok := m.names.resources[r.Meta["container"]]; ok && container != r.Index && r.Kind == model.Primitive {
		r.Container = container
		m.Resources[container].Fillers = append(m.Resources[container].Fillers, r.Index)
	}
	if n, ok := m.names.nodes[r.ID]; ok && r.RemoteConnection {
		m.Nodes[n].Connection = r.Index
	}
}

func (m *builder) problem(format string, args ...any) {
	m.Problems = append(m.Problems, fmt.Sprintf(format, args...))
}
