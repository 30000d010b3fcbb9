package readiness

import (
	"fmt"
	"slices"

	"systole/crm/model"
	"systole/crm/status"
	"systole/resources"
)

// Database is a replicated MySQL or MariaDB database. The checks before a switch of its primary use it.
type Database struct {
	// Op is its validate-all operation, with the parameters for one node.
	Op resources.Op
	// Primary is the node with the promoted instance; "" if there is none.
	Primary string
	// Replicas are the nodes with the other instances.
	Replicas []string
}

// Database finds one by the id of its primitive or of its clone.
func (c *Cluster) Database(id, node string) (d Database, found bool) {
	n, known := c.s.Node(node)
	if !known {
		return d, false
	}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		top := &c.s.Resources[c.s.Top(r.Index)]
		named := r.BaseID == id || top.ID == id
		if !named || r.Kind != model.Primitive || !top.Promotable || agentOf(r).Type != "mysql" {
			continue
		}
		d.Op, found = c.validateAll(r, n), true
		switch {
		case !r.IsActive():
		case r.Role == status.RolePromoted:
			d.Primary = c.s.NameOf(r.Active[0])
		default:
			d.Replicas = append(d.Replicas, c.s.NameOf(r.Active[0]))
		}
	}
	return d, found
}

// LosesPrimary tells whether a move stops the primary, and leaves replicas running of which none would be promoted.
func (d Database) LosesPrimary(m Move) bool {
	stays := func(node string) bool { return !slices.Contains(m.Stops[node], d.Op.Resource) }
	promoted := func(node string) bool { return slices.Contains(m.Starts[node], d.Op.Resource) }
	return !stays(d.Primary) && slices.ContainsFunc(d.Replicas, stays) && !slices.ContainsFunc(d.Replicas, promoted)
}

// Destination is the node to which a command sends a resource.
type Destination struct{ Resource, Node string }

// AddSwitch adds the promotion of a database on its destination to a move, so that it is checked: [PredictMove] misses
// a promotion that the scheduler would postpone. It returns a blocker if the database does not run there.
func (c *Cluster) AddSwitch(m *Move, to Destination) []Obstacle {
	d, _ := c.Database(to.Resource, to.Node)
	id := d.Op.Resource
	switch {
	case d.Primary == "", d.Primary == to.Node, slices.Contains(m.Starts[to.Node], id):
	case slices.Contains(d.Replicas, to.Node):
		m.Starts[to.Node] = append(m.Starts[to.Node], id)
	default:
		return []Obstacle{{Fatal, fmt.Sprintf(`%s is not ready to be promoted on %s: it is not running there (see "crm health")`, id, to.Node)}}
	}
	return nil
}
