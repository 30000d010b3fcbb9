package change

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/restart"
)

func TestStopDuringARestartLasts(t *testing.T) {
	for _, meta := range []string{"", `<meta_attributes id="m"><nvpair id="r" name="target-role" value="Started"/></meta_attributes>`} {
		root, err := cib.Parse([]byte(`<cib><configuration><resources><primitive id="web">` + meta + `</primitive></resources></configuration></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		web, _ := Resource(root, "web")
		root = With(root, web, restart.WithStop(web))
		web, _ = Resource(root, "web")
		after := restart.Finished(SetResource(root, web, "meta_attributes", "target-role", "Stopped", time.Time{})).String()
		if !strings.Contains(after, "Stopped") || strings.Contains(after, "Started") {
			t.Error(after)
		}
	}
}
