package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
)

// These values are part of a container's parameters. Changing one would change the parameter digest, and restart the container.
const (
	remotePort   = "3121"
	remoteDaemon = "/usr/sbin/pacemaker-remoted"
	remoteKey    = "/etc/pacemaker/authkey"
	bundleLogs   = "/var/log/pacemaker/bundles"
)

// bundle expands a bundle into its implied resources: a clone of the bundled primitive and, for each replica, a container,
// an address (with ip-range-start) and a connection into the container.
func (m *builder) bundle(id ResID) {
	c := m.Resources[id].Config
	spec := c.Bundle
	b := &BundleState{PerHost: max(effective.Limit(spec.ReplicasPerHost, 1), 1), PromotedMax: effective.Limit(spec.PromotedMax, 0), Image: spec.Image, Member: NoRes}
	m.Resources[id].Bundle = b
	replicas := max(effective.Limit(spec.Replicas, b.PromotedMax), 1)
	if replicas > cib.MaxReplicas {
		m.problem("bundle %s: replicas=%d is too large, so %d is used", c.ID, replicas, cib.MaxReplicas)
		replicas = cib.MaxReplicas
	}
	inside := c.Members
	if len(inside) > 0 && spec.IPRangeStart == "" && spec.ControlPort == "" {
		m.problem("bundle %s: cannot control %s without ip-range-start or control-port", c.ID, inside[0].ID)
		inside = nil
	}
	addresses := addressRange(spec.IPRangeStart, replicas)
	if len(inside) > 0 {
		if target := m.meta(inside[0], nil)["container-attribute-target"]; target != "" {
			m.Resources[id].Meta["container-attribute-target"] = target
		}
		b.Member = m.resource(bundledClone(c, replicas, b), id, "")
	}
	var parts []ResID // in the order in which they are started
	for i := range replicas {
		rep := m.replica(id, i, addresses, b.Member != NoRes)
		b.Replicas = append(b.Replicas, rep)
		parts = append(parts, rep.IP, rep.Container, rep.Remote)
	}
	m.Resources[id].Children = slices.DeleteFunc(append(parts, b.Member), func(part ResID) bool { return part == NoRes })
}

// bundledClone returns the implied clone of the bundled primitive. Each container runs one instance of it.
func bundledClone(bundle *model.Resource, replicas int, b *BundleState) *model.Resource {
	name := bundle.ID + "-clone"
	values := []string{"ordered", "true", "clone-max", strconv.Itoa(replicas), "clone-node-max", strconv.Itoa(b.PerHost),
		"globally-unique", strconv.FormatBool(b.PerHost > 1)}
	if b.PromotedMax > 0 {
		name = bundle.ID + "-master"
		values = append(values, "promotable", "true", "promoted-max", strconv.Itoa(b.PromotedMax))
	}
	set := pairs("meta_attributes", name+"-meta", values...)
	return &model.Resource{
		ID: name, Kind: model.Clone, Members: bundle.Members, Source: cib.New("clone", "id", name).Append(set), Meta: []*cib.Element{set},
	}
}

func (m *builder) replica(bundle ResID, i int, addresses []string, hasService bool) Replica {
	c := m.Resources[bundle].Config
	spec, b := c.Bundle, m.Resources[bundle].Bundle
	name := c.ID + "-" + strconv.Itoa(i)
	rep := Replica{Offset: i, IP: NoRes, Remote: NoRes, Member: NoRes, Node: NoNode}
	add := func(r *model.Resource) ResID { return m.resource(r, bundle, "") }
	params := c.ID + "-attributes-" + strconv.Itoa(i)

	container := c.ID + "-" + spec.Engine + "-" + strconv.Itoa(i)
	rep.Container = add(implied(container, "ocf", "heartbeat", spec.Engine,
		pairs("instance_attributes", params, containerParams(spec, c.ID, i, addresses, hasService)...), monitor(container, "60s", "")))
	m.Resources[rep.Container].ReplicaContainer = true

	if len(addresses) > 0 {
		rep.IPAddr = addresses[i]
		values := []string{"ip", rep.IPAddr}
		if spec.HostInterface != "" {
			values = append(values, "nic", spec.HostInterface)
		}
		address := cib.CleanID(c.ID + "-ip-" + rep.IPAddr)
		rep.IP = add(implied(address, "ocf", "heartbeat", "IPaddr2",
			pairs("instance_attributes", params, append(values, "cidr_netmask", cmp.Or(spec.HostNetmask, "32"))...), monitor(address, "60s", "")))
	}
	if !hasService {
		return rep
	}

	_, known := m.names.nodes[name]
	rep.Node = m.remoteNode(name, Guest)
	n := &m.Nodes[rep.Node]
	n.BundleOnly, n.BundleOnlyFrom, n.Score = true, ResID(len(m.Resources)), banned
	if !known {
		n.ConfigScore = banned
	}
	rep.Remote = add(connection(name, container, nil, []string{"addr", cmp.Or(rep.IPAddr, "#uname"), "port", cmp.Or(spec.ControlPort, remotePort)}))

	if members := m.Resources[b.Member].Children; i < len(members) {
		rep.Member = members[i]
		member := &m.Resources[rep.Member]
		member.ExternalIP = rep.IPAddr
		m.Resources[rep.Container].Utilization, member.Utilization = member.Utilization, nil // the container uses the host's capacity
	}
	return rep
}

// implied builds the configuration of a primitive that is not in the CIB.
func implied(id, class, provider, agent string, parts ...*cib.Element) *model.Resource {
	e := cib.New("primitive", "id", id, "class", class, "provider", provider, "type", agent).Append(parts...)
	r := &model.Resource{
		ID: id, Class: class, Provider: provider, Type: agent, Source: e, Meta: model.Sets(e, "meta_attributes"), Params: model.Sets(e, "instance_attributes"),
	}
	for op := range e.Child("operations").Each("op") {
		r.Ops = append(r.Ops, model.Op{ID: op.ID(), Name: op.Get("name"), Interval: op.Get("interval"), Source: op})
	}
	return r
}

// monitor returns the operations section of an implied primitive.
func monitor(id, interval, timeout string, more ...*cib.Element) *cib.Element {
	op := cib.New("op", "id", id+"-monitor-"+interval, "interval", interval, "name", "monitor")
	if timeout != "" {
		op = op.With("timeout", timeout)
	}
	return cib.New("operations").Append(append([]*cib.Element{op}, more...)...)
}

// pairs returns an attribute set of names and values.
func pairs(tag, id string, values ...string) *cib.Element {
	set := cib.New(tag, "id", id)
	for i := 0; i < len(values); i += 2 {
		set = set.Append(cib.New("nvpair", "id", id+"-"+values[i], "name", values[i], "value", values[i+1]))
	}
	return set
}

// containerParams returns the parameters of a replica's container. They must match Pacemaker's byte for byte, for the digest.
func containerParams(spec *model.BundleSpec, bundle string, i int, addresses []string, hasService bool) []string {
	name := bundle + "-" + strconv.Itoa(i)
	port := cmp.Or(spec.ControlPort, remotePort)
	var run strings.Builder
	var folders []string
	option := func(format string, args ...any) { fmt.Fprintf(&run, " "+format, args...) }
	if spec.Engine == "docker" {
		option("--restart=no")
	}
	hostPrefix := ""
	if len(addresses) > 0 {
		option("-h %s", name)
		hostPrefix = addresses[i] + ":"
	}
	option("-e PCMK_stderr=1")
	if spec.Network != "" {
		option("--net=%s", spec.Network)
	}
	option("-e PCMK_remote_port=%s", port)
	for _, s := range spec.Mounts {
		source := s.SourceDir
		if s.SourceDirRoot != "" {
			source = s.SourceDirRoot + "/" + name
			folders = append(folders, source)
		}
		option("-v %s:%s", source, s.TargetDir)
		if s.Options != "" {
			run.WriteString(":" + s.Options)
		}
	}
	if hasService {
		logs := bundleLogs + "/" + name
		option("-v %s:%s", remoteKey, remoteKey)
		option("-v %s:/var/log", logs)
		folders = append(folders, logs)
	}
	if spec.Network != "host" {
		for _, p := range spec.Ports {
			if p.Range != "" {
				option("-p %s%s:%s", hostPrefix, p.Range, p.Range)
			} else {
				option("-p %s%s:%s", hostPrefix, p.Port, cmp.Or(p.InternalPort, p.Port))
			}
		}
		if hasService {
			option("-p %s%s:%s", hostPrefix, port, port)
		}
	}
	if spec.Options != "" {
		option("%s", spec.Options)
	}
	run.WriteString(" ")
	for j, address := range addresses {
		if effective.TruthOr(spec.AddHost, true) {
			option("--add-host=%s-%d:%s", bundle, j, address)
		} else {
			option("--hosts-entry=%s=%s-%d", address, bundle, j)
		}
	}

	params := []string{"image", spec.Image, "allow_pull", "true", "force_kill", "false", "reuse", "false", "run_opts", run.String(),
		"mount_points", strings.Join(folders, ",")}
	if command := spec.RunCommand; command != "" || hasService {
		params = append(params, "run_cmd", cmp.Or(command, remoteDaemon))
	}
	return append(params, "monitor_cmd", "/bin/true")
}

// addressRange returns count consecutive addresses, starting at first. It skips later IPv4 addresses that end in 0 or 255, which
// may be network or broadcast addresses.
func addressRange(first string, count int) []string {
	if first == "" {
		return nil
	}
	at, err := netip.ParseAddr(first)
	if err != nil {
		return slices.Repeat([]string{first}, count)
	}
	out := []string{first}
	for len(out) < count {
		at = at.Next()
		if last := at.AsSlice(); !at.Is4() || last[3] != 0 && last[3] != 255 {
			out = append(out, at.String())
		}
	}
	return out
}

// guestConnection returns the implied connection for a resource with the remote-node meta attribute, or nil.
func (m *builder) guestConnection(r *model.Resource) *model.Resource {
	settings := effective.Guest(r)
	name := settings["remote-node"]
	if name == "" {
		return nil
	}
	if effective.Any(m.Config.Resources, func(r *model.Resource) bool { return r.ID == name }) {
		m.problem("%s: the guest node %s is ignored, because a resource has the same name", r.ID, name)
		return nil
	}
	translate := func(names ...string) (list []string) { // names are pairs: a meta attribute of the guest, and its name in the connection
		for i := 0; i < len(names); i += 2 {
			if v, set := settings[names[i]]; set {
				list = append(list, names[i+1], v)
			}
		}
		return list
	}
	start := cib.New("op", "id", name+"-start-0", "interval", "0", "name", "start", "timeout", cmp.Or(settings["remote-connect-timeout"], "60s"))
	return connection(name, r.ID, translate("remote-allow-migrate", "allow-migrate", "is-managed", "is-managed"),
		translate("remote-addr", "addr", "remote-port", "port"), start)
}

// connection builds the implied connection to the guest node inside container.
func connection(name, container string, meta, params []string, ops ...*cib.Element) *model.Resource {
	return implied(name, "ocf", "pacemaker", "remote", monitor(name, "30s", "30s", ops...),
		pairs("meta_attributes", name+"-meta_attributes", append(meta, "internal", "true", "container", container)...),
		pairs("instance_attributes", name+"-instance_attributes", params...))
}
