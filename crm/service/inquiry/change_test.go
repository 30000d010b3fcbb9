package inquiry

import (
	"slices"
	"testing"

	"systole/integration/scheduler/world"
)

func TestPreviewNamesAPromotionThatTheAgentDecides(t *testing.T) {
	const cluster = "property stonith-enabled=false\nprimitive db ocf:x:y\nclone dbs db meta promotable=true\n"
	for facts, want := range map[string]string{"@attr b rack 1\n": "db", "@attr b master-db 10\n": "db:0"} {
		root, err := world.Parse(cluster + facts)
		if err != nil {
			t.Fatal(err)
		}
		promotions := slices.DeleteFunc(actionsUntilIdle(root, world.Now), func(a Action) bool { return a.Action != "Promote" })
		if len(promotions) != 1 || promotions[0].Resource != want {
			t.Errorf("with %q: %v, want one promotion of %s", facts, promotions, want)
		}
	}
}
