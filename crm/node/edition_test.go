package node

import (
	"reflect"
	"testing"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
)

func TestEditionIsRenewedOrDeleted(t *testing.T) {
	doc, err := cib.ParseCIB([]byte(`<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/><resources/><constraints/></configuration>
<status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" incarnation="5" risk-edition="2 5" knows-auxiliaries="5"/>
<node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" incarnation="8" risk-edition="1 7"/></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	a, b := &editions{name: "a", incarnation: 5}, &editions{name: "b", incarnation: 8}
	for i, row := range []struct {
		on    *editions
		after time.Duration
		want  *command.Node
	}{
		{b, 0, command.SetRiskEdition("b", command.RiskEdition{Number: 2, Incarnation: 8, Auxiliaries: true})},
		{a, 0, nil},
		{a, editionTimeout, command.SetRiskEdition("b", command.RiskEdition{})},
	} {
		if got := row.on.correction(doc, time.Unix(1e9, 0).Add(row.after)); !reflect.DeepEqual(got, row.want) {
			t.Errorf("row %d: got %+v, want %+v", i, got, row.want)
		}
	}
}
