package display

import (
	"strconv"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// Lag is how far a database replica is behind its primary. The agent's monitor publishes it in the node attribute RESOURCE-lag.
type Lag struct {
	Resource, Node string
	Seconds        *int // nil if the replica is not replicating
}

// String returns a phrase such as "3 s behind".
func (l Lag) String() string {
	if l.Seconds == nil {
		return "not replicating"
	}
	return strconv.Itoa(*l.Seconds) + " s behind"
}

// Lags returns the lags of all running replicas, by node.
func Lags(s *status.Status) (all []Lag) {
	for _, id := range s.NodesByName {
		n := &s.Nodes[id]
		for _, r := range n.Active {
			if lag, is := lagOf(&s.Resources[r], n); is {
				all = append(all, lag)
			}
		}
	}
	return all
}

func lagOf(r *status.Resource, n *status.Node) (lag Lag, isReplica bool) {
	if r.Kind != model.Primitive || !r.Promotable || r.Role == status.RolePromoted || !n.Online {
		return lag, false
	}
	text, published := n.Attributes[r.BaseID+"-lag"]
	lag = Lag{Resource: r.BaseID, Node: n.Name}
	if seconds, err := strconv.Atoi(text); err == nil {
		lag.Seconds = &seconds
	}
	return lag, published
}
