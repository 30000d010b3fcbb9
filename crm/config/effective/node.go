package effective

import (
	"maps"
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// Attributes are a node's attributes, for evaluating rules. With nil, rules are evaluated without any node.
type Attributes = map[string]string

// Node identifies the node whose attributes [View.Describe] reads.
type Node struct {
	ID, Name string
	Kind     string       // for #kind: "cluster", "remote" or "container"
	State    *cib.Element // its entry in the status section, nil without one
}

// Describe returns a node's attributes and utilization. Transient values override configured ones, and built-in attributes
// such as #uname are added. cluster is the property cluster-name.
func (v *View) Describe(n Node, cluster string) (attributes Attributes, utilization map[string]string) {
	attributes = Attributes{"#uname": n.Name, "#id": n.ID, "#kind": n.Kind, "#is_dc": strconv.FormatBool(n.ID != "" && n.ID == v.root.Get("dc-uuid"))}
	custom, utilization := map[string]string{}, map[string]string{}
	transient := n.State.Child("transient_attributes")
	for set := range transient.Each("instance_attributes") {
		v.Pairs(custom, set)
	}
	for set := range transient.Each("utilization") {
		v.Pairs(utilization, set)
	}
	for i := range v.Config.Nodes {
		if c := &v.Config.Nodes[i]; c.Name == n.Name {
			v.Collect(custom, c.Attributes, v.Facts(attributes))
			v.Collect(utilization, c.Utilization, v.Facts(attributes))
			break
		}
	}
	maps.Copy(attributes, custom)
	if cluster != "" {
		attributes["#cluster-name"], attributes["#site-name"] = cluster, cluster
	}
	if site, set := custom["site-name"]; set {
		attributes["#site-name"] = site
	}
	return attributes, utilization
}

// Node returns the attributes of a node by its name. A node that is not configured has only the built-in ones.
func (v *View) Node(name string) Attributes {
	n := Node{Name: name, Kind: "cluster"}
	for _, c := range v.Config.Nodes {
		if c.Name == name {
			n.ID = c.ID
			if c.Type == "remote" {
				n.Kind = c.Type
			}
			break
		}
	}
	for e := range v.root.Child("status").Each("node_state") {
		if n.ID != "" && strings.EqualFold(e.ID(), n.ID) || e.Get("uname") == name {
			n.State = e
			break
		}
	}
	attributes, _ := v.Describe(n, v.Options().All()["cluster-name"])
	return attributes
}

// Nodes returns the attributes of all configured nodes, in document order. The name of each is its "#uname".
func (v *View) Nodes() []Attributes {
	all := make([]Attributes, len(v.Config.Nodes))
	for i, c := range v.Config.Nodes {
		all[i] = v.Node(c.Name)
	}
	return all
}
