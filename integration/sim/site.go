package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// kind is a kind of resource. Its value is the type of the agent in the CIB.
type kind string

const (
	address  kind = "IPaddr2"  // the kernel guard can silence it; the product knows by this name that it holds no data
	disk     kind = "Disk"     // a mounted disk; its agent is a script, which may outlive the daemon
	database kind = "Database" // runs on all nodes; one of them is promoted
	guest    kind = "Guest"    // a virtual machine; it can migrate live
	server   kind = "nginx"    // the product knows by this name that it holds no data; each machine has its own
	device   kind = "fence_sim"
)

// param is the name of the parameter that says which address, disk … a resource uses.
var param = map[kind]string{address: "ip", disk: "dev", database: "data", guest: "image", server: "unit"}

// service is a configured resource.
type service struct {
	id             string
	kind           kind
	of             string // the value of its param
	unfenced, tied bool   // see deadlines
}

// thing is what only one resource on one machine may use at a time: an address, a disk, the
// promoted role of a database, or a guest.
type thing struct {
	kind kind
	name string
}

func (t thing) String() string { return strings.ToLower(string(t.kind)) + " " + t.name }

// firstServices returns the resources with which a cluster begins.
func (c *cluster) firstServices() []service {
	out := []service{
		{id: "ip1", kind: address, of: "10.0.0.1", unfenced: c.unfenced},
		{id: "ip2", kind: address, of: "10.0.0.2", unfenced: c.unfenced},
		{id: "ip3", kind: address, of: "10.0.0.3", unfenced: c.unfenced, tied: c.tied},
		{id: "fs1", kind: disk, of: "sda"},
	}
	db := service{id: "db1", kind: database, of: "site"}
	vm := service{id: "vm1", kind: guest, of: "vm1"}
	switch {
	case c.migrates:
		return append(out, vm)
	case c.promotes:
		return append(out, db)
	case c.fencing:
		return append(out, draw(c, []service{{id: "fs2", kind: disk, of: "sdb"}, db, vm}))
	}
	return out
}

// xml is the resource as it stands in the CIB.
func (s service) xml() string {
	ops := [][3]string{{"start", "0", "5s"}, {"stop", "0", "5s"}, {"monitor", "3s", "5s"}}
	meta := ""
	if s.unfenced {
		meta = fmt.Sprintf(`<meta_attributes id="%[1]s-meta"><nvpair id="%[1]s-requires" name="requires" value="quorum"/></meta_attributes>`, s.id)
	}
	switch s.kind {
	case database:
		ops = append(ops, [3]string{"monitor", "4s", "5s"}, [3]string{"promote", "0", "5s"}, [3]string{"demote", "0", "5s"})
	case guest:
		ops = append(ops, [3]string{"migrate_to", "0", "5s"}, [3]string{"migrate_from", "0", "5s"})
		meta = fmt.Sprintf(`<meta_attributes id="%[1]s-meta"><nvpair id="%[1]s-live" name="allow-migrate" value="true"/></meta_attributes>`, s.id)
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<primitive id="%[1]s" class="ocf" provider="sim" type="%[2]s">%[3]s<instance_attributes id="%[1]s-instance_attributes"><nvpair id="%[1]s-instance_attributes-%[4]s" name="%[4]s" value="%[5]s"/></instance_attributes><operations>`,
		s.id, s.kind, meta, param[s.kind], s.of)
	for i, op := range ops {
		role := ""
		if op[1] == "4s" {
			role = ` role="Promoted"`
		}
		fmt.Fprintf(&b, `<op id="%s-op%d" name="%s" interval="%s" timeout="%s"%s/>`, s.id, i, op[0], op[1], op[2], role)
	}
	b.WriteString(`</operations></primitive>`)
	if s.kind == database {
		return fmt.Sprintf(`<clone id="%[1]s-clone"><meta_attributes id="%[1]s-clone-meta"><nvpair id="%[1]s-promotable" name="promotable" value="true"/></meta_attributes>%[2]s</clone>`, s.id, b.String())
	}
	return b.String()
}

// constraints returns the constraints that the services need: a database is promoted only where
// a rule gives it a score.
func (c *cluster) constraints() string {
	var b strings.Builder
	b.WriteString(`<constraints>`)
	if c.isFarm() {
		b.WriteString(farmConstraints)
	}
	for _, s := range c.services {
		if s.tied {
			b.WriteString(tie.String())
		}
		if s.kind == database {
			fmt.Fprintf(&b, `<rsc_location id="%[1]s-anywhere" rsc="%[1]s-clone"><rule id="%[1]s-rule" role="Promoted" score="10"><expression id="%[1]s-all" attribute="#uname" operation="defined"/></rule></rsc_location>`, s.id)
		}
	}
	b.WriteString(`</constraints>`)
	return b.String()
}

// resources returns the CIB section with all services, and with the fencing device if there is one.
func (c *cluster) resources() string {
	var b strings.Builder
	b.WriteString(`<resources>`)
	if c.fencing {
		b.WriteString(c.deviceXML())
	}
	for _, s := range c.services {
		b.WriteString(s.xml())
	}
	if c.isFarm() {
		lb := director
		lb.unfenced = c.fencing
		b.WriteString(lb.xml())
	}
	b.WriteString(`</resources>`)
	return b.String()
}

func (c *cluster) deviceXML() string {
	return `<primitive id="pdu" class="stonith" type="` + string(c.device()) + `"><instance_attributes id="pdu-ia"><nvpair id="pdu-hl" name="pcmk_host_list" value="` + strings.Join(slices.Sorted(maps.Keys(c.machines)), " ") + `"/></instance_attributes></primitive>`
}

// options returns the CIB section with the cluster options as they are at the beginning.
func (c *cluster) options() string {
	var b strings.Builder
	b.WriteString(`<crm_config><cluster_property_set id="o">`)
	for i, nv := range append([][2]string{{"stonith-enabled", fmt.Sprint(c.fencing)}, {"no-quorum-policy", "stop"}, {"start-failure-is-fatal", "false"}, {"dc-deadtime", "2s"}, {"stonith-timeout", "5s"}}, c.mode.options()...) {
		fmt.Fprintf(&b, `<nvpair id="o-%d" name="%s" value="%s"/>`, i, nv[0], nv[1])
	}
	if c.isFarm() {
		fmt.Fprintf(&b, votingNodes, "data")
	}
	if c.takenAt > 0 {
		fmt.Fprintf(&b, `<nvpair id="o-takeover-deadline" name="takeover-deadline" value="%v"/>`, c.takenAt)
	}
	if c.rideOut != defaultRideOut {
		fmt.Fprintf(&b, `<nvpair id="o-ride-out" name="ride-out" value="%v"/>`, c.rideOut)
	}
	b.WriteString(`</cluster_property_set></crm_config>`)
	return b.String()
}

// firstCIB returns the CIB with which the cluster begins.
func (c *cluster) firstCIB() *cib.CIB {
	var b strings.Builder
	b.WriteString(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration>` + c.options() + `<nodes>`)
	for i, n := range c.names() {
		fmt.Fprintf(&b, `<node id="%d" uname="%s"/>`, i+1, n)
	}
	for i, n := range c.auxiliaries {
		fmt.Fprintf(&b, auxiliaryNode, 100+i, n)
	}
	b.WriteString(`</nodes>` + c.resources() + c.constraints() + `</configuration><status/></cib>`)
	first, err := cib.ParseCIB([]byte(b.String()))
	if err != nil {
		panic(err)
	}
	return first
}

// configured returns the services that a CIB has, without fencing devices.
func configured(c *cib.CIB) []service {
	var out []service
	for e := range cib.All(c.Section("resources")) {
		k := kind(e.Get("type"))
		if e.Name() != "primitive" || param[k] == "" {
			continue
		}
		s := service{id: e.ID(), kind: k}
		for nv := range cib.Pairs(e, "instance_attributes") {
			if nv.Get("name") == param[k] {
				s.of = nv.Get("value")
			}
		}
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b service) int { return strings.Compare(a.id, b.id) })
	return out
}
