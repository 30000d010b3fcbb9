package metrics

import (
	"systole/crm/planning/status"
	"systole/crm/view/display"
)

var replicaLag = gauge("systole_replica_lag_seconds", "How far a database replica is behind its primary; absent while it does not replicate.", "resource", "node")

func replicas(out *series, s *status.Status) {
	for _, lag := range display.Lags(s) {
		if lag.Seconds != nil {
			out.add(replicaLag, float64(*lag.Seconds), lag.Resource, lag.Node)
		}
	}
}
