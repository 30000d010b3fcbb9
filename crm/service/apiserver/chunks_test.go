package apiserver

import (
	"encoding/json"
	"strings"
	"testing"

	"systole/crm/api"
)

func TestPiecesAreTheSameJSON(t *testing.T) {
	for _, xml := range []string{"", "<cib a=\"\\\"/>\n", strings.Repeat("€", chunkSize), strings.Repeat("<\x80", chunkSize)} {
		r := api.CIBReply{XML: xml, Version: "0.1.2", Index: 3, Linearizable: true}
		var got, want strings.Builder
		json.NewEncoder(&want).Encode(r)
		if err := encodeCIB(&got, r); err != nil || got.String() != want.String() {
			t.Errorf("%.20q: %d bytes that differ from the %d of package json; error %v", xml, got.Len(), want.Len(), err)
		}
	}
}
