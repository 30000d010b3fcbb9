package division

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/resources"
)

func TestDeferrable(t *testing.T) {
	const cloned = "\nclone rs r"
	guarded := func(id resources.AgentID) bool { return id.Type == "IPaddr2" }
	for text, want := range map[string]bool{
		"ocf:systole:IPaddr2":                            true,
		"stonith:fence_dummy":                            true,
		"ocf:x:app meta shared-data=false" + cloned:      true,
		"ocf:x:Filesystem params fstype=nfs4" + cloned:   true,
		"ocf:x:IPaddr":                                   false,
		"ocf:x:app meta shared-data=false":               false,
		"ocf:x:app" + cloned:                             false,
		"ocf:x:Filesystem params fstype=gfs2" + cloned:   false,
		"ocf:x:Stateful" + cloned + " meta promotable=1": false,
	} {
		d := clitext.NewDraft(cib.New("configuration"))
		if err := d.Load("node a\nnode b\nprimitive r "+text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		v := effective.Read(cib.New("cib").Append(d.Configuration()), time.Unix(0, 0))
		if got := Deferrable(v, guarded).Has("r"); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
