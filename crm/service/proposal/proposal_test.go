package proposal

import (
	"encoding/json"
	"reflect"
	"testing"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// TestOperation: an operation comes out of the API as it went in, and on the wire it has the words of the first release.
func TestOperation(t *testing.T) {
	for _, tt := range []struct {
		op   cib.Op
		wire string
	}{
		{cib.Op{Kind: cib.OpDeleteAll, XPath: "//x"}, `{"op":"delete","xpath":"//x","all":true}`},
		{cib.Op{Kind: cib.OpModify, Section: "nodes", Data: cib.New("node", "id", "1"), AllowCreate: true}, `{"op":"modify","section":"nodes","xml":"<node id=\"1\"/>","allow_create":true}`},
		{cib.Op{Kind: cib.OpBump}, `{"op":"bump"}`},
	} {
		var wire api.CIBOperation
		text, err := json.Marshal(OperationOf(tt.op))
		if err == nil {
			err = json.Unmarshal(text, &wire)
		}
		var sent, want struct{ V any }
		if err != nil || json.Unmarshal([]byte(`{"V":`+string(text)+`}`), &sent) != nil || json.Unmarshal([]byte(`{"V":`+tt.wire+`}`), &want) != nil || !reflect.DeepEqual(sent, want) {
			t.Errorf("%s: sent as %s, want %s (%v)", tt.op.Kind, text, tt.wire, err)
		}
		got, err := command.ParseOps(Ops(api.Proposal{Operations: []api.CIBOperation{wire}}))
		if err != nil || len(got) != 1 || got[0].Kind != tt.op.Kind || got[0].Section != tt.op.Section || got[0].XPath != tt.op.XPath ||
			got[0].AllowCreate != tt.op.AllowCreate || !cib.Equal(got[0].Data, tt.op.Data) {
			t.Errorf("%s: came out as %+v, %v", tt.op.Kind, got, err)
		}
	}
}
