package restart

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

func TestMarkStopsAndLeavesNoTrace(t *testing.T) {
	const started = `<nvpair id="role" name="target-role" value="Started"/></meta_attributes>`
	for _, meta := range []string{"", `<meta_attributes id="m">` + started, `<meta_attributes id="m" score="9">` + started} {
		web, err := cib.Parse([]byte(`<primitive id="web" class="systemd" type="nginx">` + meta + `</primitive>`))
		if err != nil {
			t.Fatal(err)
		}
		within := func(resource *cib.Element, bans ...*cib.Element) *cib.Element {
			return cib.New("cib").Append(cib.New("configuration").Append(cib.New("resources").Append(resource), cib.New("constraints").Append(bans...)))
		}
		marked := WithStop(WithStop(web))
		root := within(marked, Ban("cli-ban-webs-on-a", "webs", "a"))
		if role := effective.Read(root, time.Time{}).Values(marked, "meta_attributes")["target-role"]; role != "Stopped" || len(Marks(root)) != 2 {
			t.Errorf("target-role %q, and the marks %v in %s", role, Marks(root), root)
		}
		if !cib.Equal(Finished(root), within(web)) {
			t.Errorf("left behind: %s", Finished(root))
		}
	}
}
