package readiness

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/readiness/accounts"
	"systole/resources"
)

// This file lists the checks that one node has to run: comparisons of files, and validations of resources.

// Task is one check of one resource, which a node has to run.
type Task struct {
	Key
	// Op is the validate-all of a check of the kind [Validation].
	Op resources.Op
	// Peer is the node with which a [Files] check compares the Patterns. In a validation, Peer is the resource's active node.
	Peer     string
	Patterns []string
	Units    []string // as in [FileList]
	Accounts []accounts.Storage
	// Runs is true if the resource already runs on this node. Peer is then the node with its primary or its virtual IP, or "".
	Runs bool
	// Targets is set only for a fence device. The check then asks the device for the power state of these nodes.
	Targets []string

	node status.NodeID
}

// Tasks returns the checks of a node. A node in standby has them too, as it is expected back; one in maintenance has none.
func (c *Cluster) Tasks(node string) []Task {
	n, known := c.s.Node(node)
	if !known || !runsAgents(n) || n.Maintenance || c.s.Options.Maintenance {
		return nil
	}
	return slices.Concat(c.comparisons(n), c.validations(n), c.restartValidations(n))
}

// ComparesUsage reports whether the task must also compare the files and programs of a server with those on its active node.
func (task Task) ComparesUsage() bool {
	return task.Check == Validation && task.Peer != "" && IsServer(task.Op.Agent)
}

// WithVersions adds a [Versions] check for each validation of a server or web site that is active on another node.
func WithVersions(tasks []Task) []Task {
	for _, task := range tasks {
		siteElsewhere := task.Check == Validation && task.Peer != "" && IsSite(task.Op.Agent)
		if task.ComparesUsage() || siteElsewhere {
			task.Check = Versions
			tasks = append(tasks, task)
		}
	}
	return tasks
}

// Validation returns the validation task for a workload, whether or not one is due.
func (c *Cluster) Validation(w Workload) Task {
	n, _ := c.s.Node(w.Node)
	return Task{Key: Key{Validation, w.Resource}, Op: w.Op, Runs: w.Runs, node: n.Index}
}

// comparisons returns a [Files] check for each file list that applies to the node here. It compares with the first node that
// precedes here in the list, preferring an online one, so that a failover does not change which nodes are compared.
func (c *Cluster) comparisons(here *status.Node) (tasks []Task) {
	for _, l := range c.FileLists() {
		position := slices.Index(l.Nodes, here.Name)
		if position < 0 || !c.s.Resources[l.index].Managed {
			continue
		}
		var peer *status.Node
		for _, name := range l.Nodes[:position] {
			n, _ := c.s.Node(name)
			better := peer == nil || n.Online && !peer.Online
			if better && !n.Maintenance {
				peer = n
			}
		}
		// Storage that is mounted nowhere has no owners to find. The check returns, and runs at once, when it is mounted.
		mounted := slices.DeleteFunc(l.Accounts, func(s accounts.Storage) bool { return s.Holder == "" })
		if peer != nil && len(l.Patterns)+len(l.Units)+len(mounted) > 0 {
			tasks = append(tasks, Task{Key: Key{Files, l.Resource}, Peer: peer.Name, Patterns: l.Patterns, Units: l.Units,
				Accounts: mounted})
		}
	}
	return tasks
}

// validations returns a check for each primitive that runs elsewhere and may run here. One that runs nowhere was
// stopped on purpose, is about to start, or is a problem already.
func (c *Cluster) validations(here *status.Node) (tasks []Task) {
	covered := map[string]bool{}
	for _, r := range here.Active {
		covered[c.s.Resources[r].BaseID] = true
	}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		service := r.Kind == model.Primitive && !r.FenceDevice && !r.Orphan && !r.Internal
		if !service || !r.Managed || !r.IsActive() || covered[r.BaseID] || !c.eligible.Allows(r.Index, here.Index) {
			continue
		}
		covered[r.BaseID] = true
		tasks = append(tasks, Task{Key: Key{Validation, r.BaseID}, Op: c.validateAll(r, here), Peer: c.s.NameOf(r.Active[0]), node: here.Index})
	}
	return tasks
}

// restartValidations returns checks for resources that already run here but might fail their next start or promotion, for example
// after a bad edit of their configuration. It covers systemd units, and LVS directors that are not promoted.
func (c *Cluster) restartValidations(here *status.Node) (tasks []Task) {
	covered := map[string]bool{}
	for _, i := range here.Active {
		r := &c.s.Resources[i]
		backup := agentOf(r).Type == "ipvs" && r.Promotable && r.Role != status.RolePromoted
		due := backup || IsUnit(agentOf(r))
		if !due || !r.Managed || r.Orphan || r.Failed || covered[r.BaseID] {
			continue
		}
		covered[r.BaseID] = true
		peer := c.promotedOn(r.BaseID)
		if active := c.activeNodeOfClone(r); active != "" && active != here.Name {
			peer = active
		}
		tasks = append(tasks, Task{Key: Key{Validation, r.BaseID}, Op: c.validateAll(r, here), Peer: peer, Runs: true, node: here.Index})
	}
	return tasks
}

func (c *Cluster) promotedOn(id string) string {
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		if r.BaseID == id && r.Role == status.RolePromoted && r.IsActive() {
			return c.s.NameOf(r.Active[0])
		}
	}
	return ""
}

// ControlValidation returns the validate-all of a primitive for its active node, whose result is compared with a
// standby's. It returns false if the primitive is not running or not managed there.
func (c *Cluster) ControlValidation(resource, node string) (resources.Op, bool) {
	n, known := c.s.Node(node)
	if !known || n.Maintenance {
		return resources.Op{}, false
	}
	for _, i := range n.Active {
		r := &c.s.Resources[i]
		if r.BaseID == resource && r.Managed {
			return c.validateAll(r, n), true
		}
	}
	return resources.Op{}, false
}

// validateAll builds the validate-all operation of a primitive on a node, with the meta attributes that agents expect.
func (c *Cluster) validateAll(r *status.Resource, n *status.Node) resources.Op {
	meta := map[string]string{"on_node": n.Name}
	for name, value := range r.Meta {
		meta[strings.ReplaceAll(name, "-", "_")] = value
	}
	top := &c.s.Resources[c.s.Top(r.Index)]
	clone := top.Clone
	if clone != nil {
		meta["clone"] = r.Instance
		meta["clone_max"] = strconv.Itoa(clone.Max)
		meta["clone_node_max"] = strconv.Itoa(clone.NodeMax)
		meta["globally_unique"] = strconv.FormatBool(top.Unique)
		meta["notify"] = strconv.FormatBool(top.Notify)
		if top.Promotable {
			for _, role := range []string{"promoted", "master"} {
				meta[role+"_max"] = strconv.Itoa(clone.PromotedMax)
				meta[role+"_node_max"] = strconv.Itoa(clone.PromotedNodeMax)
			}
		}
	}
	return resources.Op{
		Resource: r.BaseID, Instance: r.BaseID, Agent: agentOf(r), Action: resources.ActionValidateAll, CheckLevel: resources.HostLevel,
		Timeout: c.validationTimeout(r), Params: c.ev.Params(r.Index, n.Index), Meta: meta, Node: n.Name,
	}
}

// validationTimeout is longer than the default only if the resource itself asks for that. Defaults for all operations
// are meant for starts and stops, and a validation that hangs delays the node's other checks.
func (c *Cluster) validationTimeout(r *status.Resource) time.Duration {
	op := c.ev.OpMeta(r.Index, string(resources.ActionValidateAll), 0, false)
	if op.Config == nil {
		return resources.DefaultTimeout
	}
	return max(op.Timeout(), resources.DefaultTimeout)
}
