package templatecmd

import (
	"strings"
	"testing"

	"systole/crm/setup/template"
)

func TestSilentMachineIsNotUpToDate(t *testing.T) {
	const upToDate = "is up to date"
	if said := outcome("site", nil, nil); !strings.Contains(said, upToDate) {
		t.Errorf("with nothing to do: %s", said)
	}
	if said := outcome("site", nil, []template.Skipped{{Node: "a", Reason: "timed out"}}); strings.Contains(said, upToDate) {
		t.Errorf("with a machine that has not answered: %s", said)
	}
}
