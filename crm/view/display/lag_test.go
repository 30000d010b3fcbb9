package display

import (
	"testing"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

func TestOnlyReplicasHaveALag(t *testing.T) {
	for _, c := range []struct {
		role            status.Role
		published, want string
	}{
		{status.RoleUnpromoted, "74", "74 s behind"},
		{status.RoleUnpromoted, "unknown", "not replicating"},
		{status.RolePromoted, "0", ""},
	} {
		s := &status.Status{
			Resources:   []status.Resource{{BaseID: "db", Kind: model.Primitive, Promotable: true, Role: c.role}},
			Nodes:       []status.Node{{Name: "b", Online: true, Active: []status.ResID{0}, Attributes: map[string]string{"db-lag": c.published}}},
			NodesByName: []status.NodeID{0},
		}
		got := ""
		for _, lag := range Lags(s) {
			got += lag.String()
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
