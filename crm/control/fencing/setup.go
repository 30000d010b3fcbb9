package fencing

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/resources"
)

// Setup is what the configuration offers for fencing one target. Get it from [Read], narrow it with [Setup.ByPower] in a pair,
// and pass it to [Fence].
type Setup struct {
	// Devices are those that are not disabled, in document order. A device whose parameters depend on the node that runs it
	// appears once for each set of values.
	Devices []Device
	// Topology says that levels are configured for the target. Otherwise any device that can fence the target will do.
	Topology bool
	// Levels are in the order in which they are tried. One that names a missing or disabled device is left out.
	Levels []Level
	// Nodes is the size of the cluster.
	Nodes int

	// timeout is stonith-timeout.
	timeout time.Duration
	// storage are the devices that cut nodes off from shared disks, as the target itself would run them.
	storage []Device
	// attributes are those of all nodes.
	attributes []effective.Attributes
}

// Level is one level of the topology: all of its devices must succeed.
type Level struct {
	Index   int // 1 to 9
	Devices []string
}

// Read finds the setup for a target. online are the nodes that can run a device now, the preferred one first.
func Read(v *effective.View, target string, online []string) Setup {
	others := slices.DeleteFunc(slices.Clone(online), func(node string) bool { return node == target })
	return readFor(v, target, others)
}

// ReadOwn finds the setup with which a node asks for its own status.
func ReadOwn(v *effective.View, node string) Setup { return readFor(v, node, []string{node}) }

func readFor(v *effective.View, target string, online []string) Setup {
	nodes := v.Nodes()
	s := Setup{timeout: v.Options().Span("stonith-timeout"), Nodes: len(nodes), attributes: nodes}
	exact := caseMatters(v.Config.Nodes)
	var runners []effective.Attributes
	for _, node := range online {
		runners = append(runners, v.Node(node))
	}
	for _, r := range v.Resources() {
		if r.Agent().Class == resources.ClassStonith && effective.TargetRole(v.Meta(r)) != effective.RoleStopped {
			storage := v.Meta(r)["provides"] == "unfencing" || r.Type == "fence_scsi" || r.Type == "fence_mpath"
			d := Device{ID: r.ID, Agent: r.Type, caseSensitive: exact, storage: storage}
			s.Devices = append(s.Devices, deviceVariants(v, r, d, v.Bans(r, nodes), runners)...)
			if storage {
				d.Params, d.Nodes = v.Params(r, v.Node(target)), []string{target}
				s.storage = append(s.storage, d)
			}
		}
	}
	for _, l := range levelsOf(v, target, exact) {
		s.Topology = true
		if len(l.Devices) > 0 && !slices.ContainsFunc(l.Devices, func(id string) bool { return s.variants(id) == nil }) {
			s.Levels = append(s.Levels, Level{l.Index, l.Devices})
		}
	}
	slices.SortStableFunc(s.Levels, func(a, b Level) int { return cmp.Compare(a.Index, b.Index) })
	return s
}

// deviceVariants returns one copy of a device for each set of parameters that it has on the nodes that may run it. If
// no node may, it returns one copy without nodes, whose use fails.
func deviceVariants(v *effective.View, r effective.Resource, d Device, bans []effective.Ban, runners []effective.Attributes) (out []Device) {
	for _, ban := range bans {
		if ban.Alone && !slices.Contains(d.BannedFrom, ban.Node) {
			d.BannedFrom = append(d.BannedFrom, ban.Node)
		}
	}
	for _, on := range runners {
		node := on["#uname"]
		if slices.ContainsFunc(bans, func(b effective.Ban) bool { return b.Node == node }) {
			continue
		}
		d.Params = v.Params(r, on)
		i := slices.IndexFunc(out, func(other Device) bool { return maps.Equal(other.Params, d.Params) })
		if i < 0 {
			i, out = len(out), append(out, d)
		}
		out[i].Nodes = append(out[i].Nodes, node)
	}
	if out == nil {
		d.Params = v.Params(r, nil)
		return []Device{d}
	}
	return out
}

// StartedFirst reorders the variants of each device in Devices, so that the first is one for a node where the device is started.
// Only that variant's parameters have been tested by the device's monitor.
func (s Setup) StartedFirst(started func(device, node string) bool) {
	for rest := s.Devices; len(rest) > 0; {
		ways := rest[:len(s.variants(rest[0].ID))]
		isStarted := func(d Device) bool {
			return slices.ContainsFunc(d.Nodes, func(node string) bool { return started(d.ID, node) })
		}
		if i := slices.IndexFunc(ways, isStarted); i > 0 {
			ways[0], ways[i] = ways[i], ways[0]
		}
		rest = rest[len(ways):]
	}
}

// Storage returns a device that only cuts nodes off from shared disks; "" if there is none.
func (s Setup) Storage() string {
	if len(s.storage) == 0 {
		return ""
	}
	return s.storage[0].ID
}

// ByPower returns the setup without the devices or levels that only cut off disks. A two-node cluster must cut the power.
func (s Setup) ByPower() Setup {
	byPower := func(id string) bool { return !s.variants(id)[0].storage }
	if s.Topology {
		s.Levels = slices.DeleteFunc(slices.Clone(s.Levels), func(l Level) bool { return !slices.ContainsFunc(l.Devices, byPower) })
	} else {
		s.Devices = slices.DeleteFunc(slices.Clone(s.Devices), func(d Device) bool { return d.storage })
	}
	return s
}

// CutsPower reports whether [Setup.ByPower] leaves a way to fence the target.
func (s Setup) CutsPower() bool {
	by := s.ByPower()
	return len(by.Devices) > 0 && (!by.Topology || len(by.Levels) > 0)
}

// variants returns the entries of one device in Devices.
func (s Setup) variants(id string) (out []Device) {
	for _, d := range s.Devices {
		if d.ID == id {
			out = append(out, d)
		}
	}
	return out
}

// levelsOf returns the levels that name the target, else those whose pattern matches it, else those for one of its attributes.
func levelsOf(v *effective.View, target string, exact bool) (levels []model.FencingLevel) {
	attributes := v.Node(target)
	for _, meant := range []func(model.FencingLevel) bool{
		func(l model.FencingLevel) bool { return l.Target != "" && sameNode(l.Target, target, exact) },
		func(l model.FencingLevel) bool { return matches(l.TargetPattern, target) },
		func(l model.FencingLevel) bool {
			return l.TargetAttribute != "" && attributes[l.TargetAttribute] == l.TargetValue
		},
	} {
		for _, l := range v.Config.FencingLevels {
			if meant(l) {
				levels = append(levels, l)
			}
		}
		if levels != nil {
			break
		}
	}
	return levels
}

func matches(pattern, target string) bool {
	if pattern == "" {
		return false
	}
	re, err := regexp.Compile("^(?:" + pattern + ")$")
	return err == nil && re.MatchString(target)
}

// sameNode compares the names of nodes: in any case of letters, as constraints do, unless exact.
func sameNode(a, b string, exact bool) bool { return a == b || !exact && strings.EqualFold(a, b) }

// caseMatters reports whether two nodes differ only in the case of their names. Then a name must not stand for both.
func caseMatters(nodes []model.NodeConfig) bool {
	names := map[string]bool{}
	for _, n := range nodes {
		names[strings.ToLower(n.Name)] = true
	}
	return len(names) < len(nodes)
}
