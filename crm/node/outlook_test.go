package node

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/pair"
)

func TestPairSaysWhatAFailureWouldDo(t *testing.T) {
	const power, addresses = "primitive power stonith:fence_ipmilan\n", "property two-node-takeover=addresses\n"
	const off, disk = "property stonith-enabled=false\n", "primitive disk stonith:fence_scsi\n"
	for text, want := range map[string]string{
		"":                "No fence device is configured, so nothing starts or fails over until you add one. To run without fencing, set stonith-enabled=false and choose a value for two-node-takeover.",
		addresses:         "No fence device is configured, so nothing starts or fails over until you add one or set stonith-enabled=false.",
		off:               "If one fails, the other keeps its own resources running",
		off + power:       "If one fails, the other keeps its own resources running",
		off + addresses:   "If one fails, the other takes over the virtual IPs",
		power:             "If one fails, the other fences it and takes over.",
		power + addresses: "If one fails, the other fences it, and meanwhile takes over the virtual IPs",
		disk:              "At least one node has no fence device that can cut its power. If such a node fails, the other keeps its own",
		disk + addresses:  "At least one node has no fence device that can cut its power. If such a node fails, the other takes over the virtual IPs",

		"primitive power stonith:fence_ipmilan params pcmk_host_list=a": "At least one node has no fence device",
		"property have-watchdog=true":                                   "At least one node has no fence device",
		power + "location l power -inf: a":                              "At least one node has no fence device",
		power + "property maintenance-mode=true":                        "The cluster is in maintenance mode, so nothing fails over.",
	} {
		root := cib.Empty().Root()
		d := clitext.NewDraft(root.Child("configuration"))
		if err := d.Load("node 1: a\nnode 2: b\n"+text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		c, err := cib.FromRoot(root.WithChildren(d.Configuration(), root.Child("status")))
		if err != nil {
			t.Fatal(err)
		}
		s := pair.Read(optionsOf(c))
		r := pair.Report{Node: "a", Peer: "b", State: pair.Together, Facts: pair.Facts{Fencing: s.Fencing, Takeover: s.Takeover}}
		if got := withOutlook(r, c).Sentence(); !strings.HasPrefix(got, "a and b are in contact with each other. "+want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
