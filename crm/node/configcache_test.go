package node

import (
	"slices"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/resources"
)

// The node's answers about an operation do not depend on how the configuration spells them.
func TestOperationsInAllSpellings(t *testing.T) {
	const r, monitor = "primitive r ocf:test:Toy params ip=1", " op monitor interval=0 depth=1"
	var k configCache // one for all: it must notice each change
	for _, c := range []struct {
		text string
		stop time.Duration
	}{
		{r + monitor, 20 * time.Second},
		{r + monitor + " op stop timeout=120s", 2 * time.Minute},
		{r + monitor + "\nop_defaults timeout=120s", 2 * time.Minute},
		{r + monitor + "\nclone c r\nop_defaults timeout=60s", time.Minute},
		{"rsc_template t ocf:test:Toy params ip=1" + monitor + " op stop timeout=120s\nprimitive r @t", 2 * time.Minute},
		{"primitive r ocf:test:Toy params 1: ip=0 params 2: rule #uname eq a ip=1" + monitor, 20 * time.Second},
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load("node a\n"+c.text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		doc, err := cib.FromRoot(cib.New("cib").Append(d.Configuration()))
		if err != nil {
			t.Fatal(err)
		}
		op, ok := k.operation(doc, resources.Op{Instance: "r:0", Action: resources.ActionMonitor, Node: "a"})
		if !ok || op.Agent.Type != "Toy" || op.Params["ip"] != "1" || !slices.Equal(k.opParamNames(doc, op), []string{"depth"}) {
			t.Errorf("%s\n%+v, its own parameters %q", c.text, op, k.opParamNames(doc, op))
		}
		if got := k.stopTimeout(doc, op); got != c.stop {
			t.Errorf("%s\nthe stop has %v, want %v", c.text, got, c.stop)
		}
	}
}
