package clustercmd

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

func TestThirdNodeEndsFailoverUnderIgnore(t *testing.T) {
	const site = "node 1: a\nnode 2: b\nprimitive vip IPaddr2\nproperty stonith-enabled=false two-node-takeover=addresses no-quorum-policy="
	for policy, want := range map[string]int{"stop": 0, "ignore": 1} {
		d := clitext.NewDraft(nil)
		if err := d.Load(site+policy, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		doc, err := cib.FromRoot(cib.Empty().Root().WithChildren(d.Configuration(), cib.New("status")))
		if err != nil {
			t.Fatal(err)
		}
		if got := thirdNodeFindings(doc); len(got) != want {
			t.Errorf("%s: got %v, want %d warnings", policy, got, want)
		}
	}
}

func TestThirdVoteIsAnnounced(t *testing.T) {
	for option, want := range map[string]string{
		`name="ride-out" value="6s"`:                  "unfenced-takeover=confirm",
		`name="two-node-takeover" value="everything"`: "takeover-deadline",
		`name="unfenced-takeover" value="confirm"`:    "",
	} {
		doc, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o">
			<nvpair id="f" name="stonith-enabled" value="false"/><nvpair id="x" ` + option + `/></cluster_property_set></crm_config>
			<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
			<resources><primitive id="db" class="ocf" provider="systole" type="mysql"/></resources><constraints/></configuration><status/></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		if got := dataWithThirdVote(doc, time.Time{}); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", option, got, want)
		}
	}
}
