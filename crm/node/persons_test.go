package node

import (
	"strings"
	"testing"
	"testing/synctest"

	"systole/crm/api"
	"systole/resources"
)

// What people do on a node that is not the DC is in the history under their names.
func TestHistoryNamesPersons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.until("settled", func() bool {
			return c.nodes["b"].LeaseRemaining() > 0 && c.nodes["c"].LeaseRemaining() > 0 && c.settled()
		})
		b := c.nodes["b"]
		otto := api.WithPeer(t.Context(), api.Peer{User: "otto"})
		reported := func(text string) {
			t.Helper()
			c.until(text, func() bool { return strings.Contains(strings.Join(b.story(t), "\n"), text) })
		}
		yes, delay := "true", api.Millis(2000)
		if err := b.Backend().UpdateAttr(otto, api.AttrUpdate{Node: "c", Name: "late", Value: &yes, Dampen: &delay}); err != nil {
			t.Fatal(err)
		}
		reported(`Attribute late of node c is now "true", by otto`)
		if err := b.Backend().UpdateAttr(otto, api.AttrUpdate{Node: "c", Name: "terminate", Value: &yes}); err != nil {
			t.Fatal(err)
		}
		reported("Node c was fenced (reboot): an administrator asked for it (otto)")
		if _, err := b.Backend().Fence(otto, api.FenceRequest{Target: "c", Action: "off"}); err != nil {
			t.Fatal(err)
		}
		reported("otto asked for node c to be fenced (off)")
		c.nodes["c"].powerOff() // the fence device of these tests leaves the daemon running
		c.until("c is confirmed", func() bool { return b.Backend().ConfirmFence(otto, "c") == nil })
		reported("otto confirmed that node c is off")
	})
}

// A secret that an agent repeats gets neither into the CIB nor into the history, also after it was changed.
func TestSecretsAreNotRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 1, noFencing...)
		c.world.change(func() {
			c.world.meta = `<resource-agent name="Teller"><version>1.1</version><parameters><parameter name="pin" private="1"/></parameters><actions><action name="start"/></actions></resource-agent>`
			c.world.failOn = map[string]resources.Code{"start r2 a": resources.ErrGeneric}
			c.world.reason = "joe cannot log in with hunter2 and 4711"
		})
		a := c.nodes["a"]
		r, err := a.Backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "resources",
			XML: `<primitive id="r2" class="ocf" provider="test" type="Teller"><instance_attributes id="i"><nvpair id="i1" name="user" value="joe"/>
				<nvpair id="i2" name="password" value="hunter2"/><nvpair id="i3" name="pin" value="4711"/></instance_attributes></primitive>`}}})
		if err != nil || r.Code != 0 {
			t.Fatalf("%+v, %v", r, err)
		}
		c.until("the start has failed", func() bool { return strings.Contains(a.CIB().Status().String(), "cannot log in") })
		starts := c.world.count("start r2 a")
		if _, err := a.Backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, XML: `<nvpair id="i2" value="another"/>`}}}); err != nil {
			t.Fatal(err)
		}
		c.until("it has failed with the new password", func() bool { return c.world.count("start r2 a") > starts && c.settled() })
		for _, text := range []string{a.CIB().Status().String(), strings.Join(a.story(t), "\n")} {
			if !strings.Contains(text, "joe cannot log in with (hidden) and (hidden)") || strings.Contains(text, "hunter2") {
				t.Errorf("recorded:\n%s", text)
			}
		}
	})
}
