package events

import (
	"strings"
	"testing"

	"systole/crm/consensus/command"
)

func TestActsHaveTheirPersons(t *testing.T) {
	set := func(user, client string, changes ...command.AttrChange) []command.Entry {
		return []command.Entry{{Kind: command.KindAttrs, Time: at, User: user, Client: client, Origin: "b", Attrs: &command.Attrs{Node: "a", Changes: changes}}}
	}
	fenced := func(by string) []command.Entry {
		u := command.NodeUpdate{Node: "a", NodeID: "1", Clear: true, Fenced: command.Fencing{At: at, Cause: "why", By: by}}
		return u.Entries(command.OwnEntry("", "b", at))
	}
	terminate := set("otto", "attrd", command.AttrChange{Name: "terminate", Value: "true"}, command.AttrChange{Name: command.AttrTerminateBy, Value: "otto"})
	for _, tt := range []struct {
		entries    []command.Entry
		text, user string
	}{
		{terminate, `Attribute terminate of node a is now "true", by otto (attrd on b)`, "otto"},
		{append(terminate, fenced("reboot systoled b")...), "Node a was fenced (reboot): why (otto)", "otto"},
		{fenced("off alice b"), "Node a was fenced (off): why (alice)", "alice"},
		{fenced("reboot systoled b"), "Node a was fenced (reboot): why", ""},
		{set("hacluster", "systoled", command.AttrChange{Name: "pingd", Value: "1"}), `Attribute pingd of node a is now "1"`, ""},
		{set("otto", "attrd", command.AttrChange{Name: "master-db", Value: "9"}), `Attribute master-db of node a is now "9", by otto (attrd on b)`, "otto"},
		{set("hacluster", "attrd for alert w1", command.AttrChange{Name: "x", Value: "1"}), `Attribute x of node a is now "1", by hacluster (attrd for alert w1 on b)`, "hacluster"},
	} {
		c, reported := start(t), ""
		for _, e := range tt.entries {
			next, _ := command.Apply(c, e)
			for _, h := range Of(Applied{Entry: e, Before: c, After: next}) {
				reported += h.Text + "|" + h.User + "\n"
			}
			c = next
		}
		if !strings.Contains(reported, tt.text+"|"+tt.user+"\n") || strings.Contains(reported, command.AttrTerminateBy) {
			t.Errorf("reported\n%swant %s|%s", reported, tt.text, tt.user)
		}
	}
}
