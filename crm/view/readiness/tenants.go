package readiness

import (
	"strings"

	"systole/resources"
)

// This file says where to look for what a running resource uses.

// ActiveResource is a primitive that runs on a node. Each text is "" if it does not apply.
type ActiveResource struct {
	Resource string
	Agent    resources.AgentID
	// Modules is a pattern for its kernel modules, and Helper a program that it may need.
	Modules, Helper string
	MountPoint      string
	CertbotDir      string
}

// modules are by the type of the agent. A director loads the module of its scheduler only when it is promoted.
var modules = map[string]string{"drbd": "drbd*", "ipvs": "ip_vs*", "nfsserver": "nfsd", "controld": "dlm"}

// ActiveResources returns those of a node.
func (c *Cluster) ActiveResources(node string) (all []ActiveResource) {
	n, known := c.s.Node(node)
	if !known {
		return nil
	}
	for _, i := range n.Active {
		r := &c.s.Resources[i]
		t := ActiveResource{Resource: r.BaseID, Agent: agentOf(r), Modules: modules[agentOf(r).Type], MountPoint: c.mountPoint(r, n.Index)}
		if webDirs(t.Agent) != nil {
			t.CertbotDir = "/etc/letsencrypt"
		}
		if t.MountPoint != "" {
			fstype := strings.Replace(c.ev.Params(i, n.Index)["fstype"], "nfs4", "nfs", 1)
			t.Modules = fstype
			t.Helper = "mount." + fstype
			t.CertbotDir = t.MountPoint + "/letsencrypt"
		}
		all = append(all, t)
	}
	return all
}

// Fenceable returns the nodes that fence each other, by name. There are none without fencing, or in maintenance.
func (c *Cluster) Fenceable() (nodes []string) {
	if !c.s.Options.Fencing || !c.s.HaveFencing || c.s.Options.Maintenance {
		return nil
	}
	for _, i := range c.s.NodesByName {
		if runsAgents(&c.s.Nodes[i]) && !c.s.Nodes[i].Maintenance {
			nodes = append(nodes, c.s.NameOf(i))
		}
	}
	return nodes
}

// Online says whether a node is known to be running.
func (c *Cluster) Online(node string) bool {
	n, known := c.s.Node(node)
	return known && n.Online && !n.Unclean && !n.Unproven
}
