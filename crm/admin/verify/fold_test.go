package verify

import (
	"fmt"
	"slices"
	"testing"

	"systole/crm/config/cib"
)

func TestFoldHidesNothingWorse(t *testing.T) {
	var found []Finding
	for i := range 9 {
		id := fmt.Sprint("r", i)
		found = append(found, Finding{Severity: cib.Warning, Object: id, Agent: true, Msg: "slow"},
			Finding{Severity: cib.Warning, Object: id, Agent: true, Msg: "only " + id})
	}
	found = append(found, Finding{Severity: cib.Warning, Msg: "odd"}, Finding{Severity: cib.Error, Msg: "wrong"},
		Finding{Severity: cib.Warning, Object: "vm", Foreign: true, Msg: "unsupported"})
	want := []string{"vm: unsupported", "odd", "r0, r1, r2 and 6 more: slow", "r0: only r0"}
	if got, omitted := Fold(found, 4); !slices.Equal(got, want) || omitted != 8 {
		t.Errorf("got %q and %d more, want %q and 8", got, omitted, want)
	}
	if got, _ := Fold(found, 0); !slices.Equal(got, want[:1]) {
		t.Errorf("without room: got %q, want %q", got, want[:1])
	}
}
