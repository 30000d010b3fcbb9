package status

import (
	"testing"

	"systole/crm/config/cib"
)

// A node without a DC plans with demotions that it has inferred. They must not look like changed parameters.
func TestOnlyARecordedDemotionShowsParameters(t *testing.T) {
	for text, want := range map[string]bool{`<lrm_rsc_op/>`: false, `<lrm_rsc_op op-digest="1"/>`: true} {
		op, err := cib.Parse([]byte(text))
		if err != nil || ShowsParameters("demote", op) != want {
			t.Errorf("%s: want %v (%v)", text, want, err)
		}
	}
}
