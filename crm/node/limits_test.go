package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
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

// A large change that is refused, or whose client has left, is never written to the log.
func TestLargeRefusalsAreNotReplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0, noFencing...)
		n := c.nodes["a"].Node
		create := func(children string) api.Proposal {
			return api.Proposal{Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "resources", XML: "<resources>" + children + "</resources>"}}}
		}
		left, leave := context.WithCancel(t.Context())
		leave()
		synctest.Wait()
		before := n.store.Snapshot().Index
		for _, c := range []struct {
			ctx      context.Context
			proposal api.Proposal
			want     string
		}{
			{t.Context(), create(strings.Repeat(`<primitive id="p"/>`, 10_001)), "more than 10000 resources"},
			{t.Context(), create(strings.Repeat("<a/>", 600_000)), "more than 500000 XML elements"},
			{t.Context(), create(strings.Repeat("<a/>", 100_000)), "<a> already exists"},
			{left, api.Proposal{Operations: slices.Repeat([]api.CIBOperation{{Op: api.OpBump}}, 1000)}, "canceled"},
		} {
			reply, err := n.backend().Propose(c.ctx, c.proposal)
			if got := fmt.Sprint(reply.Message, err); !strings.Contains(got, c.want) || n.store.Snapshot().Index != before {
				t.Errorf("got %q at index %d, want %q at index %d", got, n.store.Snapshot().Index, c.want, before)
			}
		}
	})
}

// A change of any size is tried if it could add one resource too many.
func TestSmallChangeAtTheLimit(t *testing.T) {
	full, err := cib.ParseCIB([]byte(`<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><resources>` +
		strings.Repeat("<primitive/>", cib.MaxResources) + "</resources></configuration></cib>"))
	if err != nil {
		t.Fatal(err)
	}
	for data, want := range map[string]bool{`<primitive id="more"/>`: true, `<nvpair id="role" value="Stopped"/>`: false} {
		if got := needsTrial(full, &command.Change{Ops: []command.Op{{Data: data}}}); got != want {
			t.Errorf("%s: %v", data, got)
		}
	}
}
