package node

import (
	"strings"
	"testing"
	"testing/synctest"

	"systole/crm/api"
)

// A parameter that is too long for an agent is refused with its name, whatever tool sets it, and
// never reaches the log.
func TestTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0, noFencing...)
		n := c.nodes["a"]
		web := func(length int) api.Proposal {
			return api.Proposal{Operations: []api.CIBOperation{{Op: api.OpReplace, Section: "resources", XML: `<resources><primitive id="web" class="ocf" provider="x" type="Toy">` +
				`<meta_attributes id="m"><nvpair id="off" name="target-role" value="Stopped"/></meta_attributes>` +
				`<instance_attributes id="i"><nvpair id="cert" name="cert" value="` + strings.Repeat("A", length) + `"/></instance_attributes></primitive></resources>`}}}
		}
		if r, err := (n.Node.backend()).Propose(t.Context(), web(120<<10)); err != nil || r.Code != 0 {
			t.Fatalf("what fits: %+v, %v", r, err)
		}
		before := n.CIB().Version().Epoch
		_, err := n.Node.backend().Propose(t.Context(), web(200<<10))
		if api.ExitCode(err) != api.CodeConfig || !strings.Contains(err.Error(), `parameter "cert" of web is 204800 bytes long`) {
			t.Errorf("what does not: %v", err)
		}
		if after := n.CIB().Version().Epoch; after != before {
			t.Errorf("epoch %d became %d", before, after)
		}
	})
}
