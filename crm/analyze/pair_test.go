package analyze

import (
	"strings"
	"testing"
)

func TestPairGoesByItsOptions(t *testing.T) {
	const site = `primitive vip IPaddr2
primitive db mysql
primitive dbip IPaddr2
primitive own mysql
group data db dbip
location l1 vip 100: a
location l2 data 100: a
location l3 own 100: b
`
	for options, want := range map[string]string{
		"":                                      "vip db dbip",
		"property two-node-takeover=addresses":  "db dbip",
		"property two-node-takeover=everything": "",
		"primitive s stonith:fence_x\nproperty stonith-enabled=true": "",
	} {
		_, r := study(t, cluster(t, []string{"a", "b"}, site+options), Options{Depth: 2})
		if o := r.of(t, "loss of a"); !o.Quorum || strings.Join(o.Stops, " ") != want || r.of(t, "loss of a, b").Quorum {
			t.Errorf("%q: want quorum, and %q stopped:\n%s", options, want, r)
		}
		if !strings.Contains(r.String(), "The two nodes are a pair. If one fails") {
			t.Errorf("%q:\n%s", options, r)
		}
	}
}
