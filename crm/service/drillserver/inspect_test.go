package drillserver

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/support/client"
	"systole/crm/config/cib"
	"systole/crm/control/catalog/farmtest"
	"systole/crm/control/drill"
	"systole/crm/service/apiserver"
	"systole/crm/service/lvs/directorstate"
)

// farmNetwork has the faults of a farm whose active machine is b.
type farmNetwork struct {
	apiserver.Backend
	cutOff, down string
}

func (n farmNetwork) Visit(_ context.Context, from, _ string, questions []client.Question) (answers []client.Answer, _ error) {
	for _, q := range questions {
		a := client.Answer{Port: q.Port}
		if from == n.cutOff && q.Port == 3307 {
			a.Refusal = "no answer"
		}
		answers = append(answers, a)
	}
	return answers, nil
}

func (n farmNetwork) Directors(context.Context) ([]directorstate.Node, error) {
	var v director.Virtual
	for _, node := range []string{"a", "b", "c"} {
		s := director.Server{Node: node, State: director.StateUp}
		if node == n.down {
			s.State, s.Reason = director.StateDown, "no answer"
		}
		v.Servers = append(v.Servers, s)
	}
	active := control.Status{Resource: "lvs", Role: control.Active, Services: []director.Virtual{v}}
	return []directorstate.Node{{Node: "b", Directors: []control.Status{active}}}, nil
}

func TestDrillChecksTheWholeFarm(t *testing.T) {
	doc := farmtest.Settled(t, farmtest.Roles{Webs: "a b c"})
	for want, network := range map[string]farmNetwork{
		"the share answers a, c; the director sends visitors to a, b, c":          {},
		"on b, asked from c: port 3307 of share-ip cannot be reached (no answer)": {cutOff: "c"},
		"the director on b sends no visitors to a: no answer":                     {down: "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			current := func() *cib.CIB { return doc }
			r := Server{Backend: network, Visit: network.Visit, CIB: current}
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
