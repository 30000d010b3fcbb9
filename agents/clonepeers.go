package agents

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"systole/resources"
)

// clonePeers lets the instances of a cloned systemd unit find out, through the CIB, whether another one still answers.
type clonePeers struct{ cibClient }

func cloneName(op resources.Op) string {
	name, _, _ := strings.Cut(cmp.Or(op.Instance, op.Resource), ":")
	return name
}

func silentAttr(op resources.Op) string { return cloneName(op) + "-silent" }

// Silent sets or removes the node attribute RESOURCE-silent, which marks this instance as not answering.
func (c clonePeers) Silent(ctx context.Context, op resources.Op, silent bool) error {
	if silent {
		return c.Set(ctx, op, silentAttr(op), "true")
	}
	return c.Set(ctx, op, silentAttr(op), "")
}

// Inert gives that attribute the value at which a virtual IP prefers another node.
func (c clonePeers) Inert(ctx context.Context, op resources.Op) error {
	return c.Set(ctx, op, silentAttr(op), string(resources.Inert))
}

// Managed reports whether the cluster may restart the instance now.
func (c clonePeers) Managed(op resources.Op) bool {
	leased := c.cfg.Lease == nil || c.cfg.Lease.Remaining() > 0
	return leased && c.cfg.Manages != nil && c.cfg.Manages(instance(op))
}

// Spare reports whether another node has an instance that runs and answers.
func (c clonePeers) Spare(ctx context.Context, op resources.Op) (bool, error) {
	doc, err := c.tool(ctx, op, "crm_mon", "--output-as=xml", "--exclude=all", "--include=nodes,resources")
	if err != nil {
		return false, err
	}
	nodes, err := workingNodes(doc, cloneName(op))
	if err != nil {
		return false, err
	}
	attrs, err := c.Transient(ctx, op)
	if err != nil {
		return false, err
	}
	self := cmp.Or(op.Node, op.Meta["on_node"])
	return slices.ContainsFunc(nodes, func(node string) bool { return node != self && attrs[node][silentAttr(op)] == "" }), nil
}

// workingNodes parses crm_mon's output, and returns the nodes on which a cloned resource runs without a failure. It leaves out
// nodes that are offline, unclean, in standby or in maintenance.
func workingNodes(doc []byte, resource string) (working []string, err error) {
	type node struct {
		Name        string `xml:"name,attr"`
		Online      bool   `xml:"online,attr"`
		Unclean     bool   `xml:"unclean,attr"`
		Standby     bool   `xml:"standby,attr"`
		Maintenance bool   `xml:"maintenance,attr"`
	}
	type instance struct {
		ID     string `xml:"id,attr"`
		Failed bool   `xml:"failed,attr"`
		Node   node   `xml:"node"`
	}
	var status struct {
		Nodes   []node     `xml:"nodes>node"`
		Plain   []instance `xml:"resources>clone>resource"`
		Grouped []instance `xml:"resources>clone>group>resource"`
	}
	if err := xml.Unmarshal(doc, &status); err != nil {
		return nil, fmt.Errorf("cannot parse the output of crm_mon: %w", err)
	}
	for _, i := range slices.Concat(status.Plain, status.Grouped) {
		id, _, _ := strings.Cut(i.ID, ":")
		inService := slices.Contains(status.Nodes, node{Name: i.Node.Name, Online: true})
		if id == resource && !i.Failed && inService {
			working = append(working, i.Node.Name)
		}
	}
	return working, nil
}
