package conductor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/control/catalog/farmtest"
	"systole/crm/control/drill"
	"systole/crm/service/standby"
)

// farmNetwork has the faults of a farm whose active machine is b.
type farmNetwork struct {
	api.Backend
	Clients
	cutOff, down string
}

func (n farmNetwork) Revisit(_ context.Context, b standby.Baseline, from string) (standby.Regression, error) {
	if from == n.cutOff {
		return standby.Regression{Baseline: b, Text: fmt.Sprint(b.Address, b.Answers, " cannot be reached")}, nil
	}
	return standby.Regression{}, nil
}

func (n farmNetwork) Directors(context.Context) ([]api.NodeDirectors, error) {
	var v director.Virtual
	for _, node := range []string{"a", "b", "c"} {
		s := director.Server{Node: node, State: director.StateUp}
		if node == n.down {
			s.State, s.Reason = director.StateDown, "no answer"
		}
		v.Servers = append(v.Servers, s)
	}
	active := control.Status{Resource: "lvs", Role: control.Active, Services: []director.Virtual{v}}
	return []api.NodeDirectors{{Node: "b", Directors: []control.Status{active}}}, nil
}

func TestDrillChecksTheWholeFarm(t *testing.T) {
	doc := farmtest.Settled(t, farmtest.Roles{Webs: "a b c"})
	for want, network := range map[string]farmNetwork{
		"the share answers a, c; the director sends visitors to a, b, c":                    {},
		"on b, asked from c: 169.254.1.1 [port 2049 port 3307 port 3308] cannot be reached": {cutOff: "c"},
		"the director on b sends no visitors to a: no answer":                               {down: "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := run{Conductor: &Conductor{Backend: network, Clients: network, CIB: func() *cib.CIB { return doc }}}
			found, err := r.checkFarm(t.Context(), drill.Services{{ID: "share", Node: "b", Members: []string{"share-ip"}}})
			got := strings.Join(found, "; ")
			if err != nil {
				got = err.Error()
			}
			if !strings.HasSuffix(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
