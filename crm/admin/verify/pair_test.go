package verify

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// Each text of want must begin one finding, in this order, and nothing else may be found.
func TestPair(t *testing.T) {
	const base, off, power = "node a\nnode b\nprimitive vip IPaddr2 params ip=192.0.2.10\n", "property stonith-enabled=false", "primitive s stonith:fence_pdu params pcmk_host_list=a,b\n"
	const noProof = "warning: property: in a two-node cluster, watchdog fencing and storage-only fence devices cannot prove that a node is down"
	for text, want := range map[string][]string{
		power: nil,
		power + "property no-quorum-policy=ignore": nil,
		"node c\n" + off:                     nil,
		off:                                  {`warning: property: if one of the two nodes fails, the other takes over only after "stonith_admin --confirm"`},
		off + " no-quorum-policy=ignore":     {"warning: property: in a two-node cluster, no-quorum-policy=ignore does not make one node take over"},
		off + " two-node-takeover=addresses": {"warning: property: two-node-takeover=addresses: a virtual IP may be active on both nodes"},
		power + "primitive db mysql\nproperty two-node-takeover=everything": {
			"warning: property: two-node-takeover=everything: if all links", "refused warning: db: two-node-takeover=everything"},
		power + "primitive db mysql\nprimitive app systemd:app\nproperty two-node-takeover=everything accept-unfenced-data=2026-12-18": {
			"warning: property: two-node-takeover=everything: if all links", "warning: property: two-node-takeover=everything lets"},
		"primitive s stonith:fence_scsi meta provides=unfencing":                                     {noProof},
		power + "primitive d stonith:fence_scsi meta provides=unfencing\nfencing_topology a: d b: s": {noProof},
		power + "primitive d stonith:fence_scsi meta provides=unfencing\nfencing_topology d s":       nil,
		"property have-watchdog=true stonith-watchdog-timeout=10s":                                   {noProof},
		power + `property ride-out=6000`:                                                             {"warning: property: ride-out delays the failover after a crash by 1h40m0s"},
		power + `property two-node-tiebreaker="192.0.2.1, 2001:db8::1"`:                              nil,
		power + `property two-node-tiebreaker="gateway 192.0.2.1/24 0.0.0.0 127.0.0.1 192.0.2.10"`: {
			`error: property: two-node-tiebreaker: "gateway"`, `error: property: two-node-tiebreaker: "192.0.2.1/24"`, `error: property: two-node-tiebreaker: "0.0.0.0"`,
			"warning: property: two-node-tiebreaker: 127.0.0.1 is a loopback address or one of the cluster's virtual IPs", "warning: property: two-node-tiebreaker: 192.0.2.10 is a loopback address or one of the cluster's virtual IPs"},
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load(base+text+"\n", clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		root := cib.Empty().Root()
		var got []string
		for _, f := range Check(t.Context(), root.WithChildren(d.Configuration(), root.Child("status")), nil) {
			got = append(got, map[bool]string{true: "refused "}[f.Refused]+f.String())
		}
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("%s:\n got %q\nwant %q", text, got, want)
		}
	}
}

func TestAdviceWithoutAFenceDevice(t *testing.T) {
	const base = "node a\nnode b\nprimitive vip IPaddr2 params ip=192.0.2.10\nproperty stonith-enabled=false\n"
	const everything = "primitive db mysql op stop timeout=120s\nproperty two-node-takeover=everything "
	const cache = "property two-node-takeover=addresses\ngroup site cache vip\nprimitive cache systemd:varnish "
	for _, c := range []struct {
		text, advice string
		given        bool
	}{
		{everything, "begins in about 2m8s", true},
		{everything + "takeover-deadline=30s", "begins in 30s", true},
		{everything + "takeover-deadline=30s", "shortens", false},
		{everything + "takeover-deadline=10s ride-out=10s", "shortens ride-out to 5.6s", true},
		{everything + "takeover-deadline=1s", "set at least 4s", true},
		{everything + "takeover-deadline=soon", "error: ", true},
		{everything + "takeover-deadline=-5s", "error: ", true},
		{"property takeover-deadline=10s", "no effect without", true},
		{cache, "crm resource meta cache set shared-data false", true},
		{cache + "meta shared-data=false", "--confirm", false},
		{cache + "meta shared-data=flase", `shared-data="flase" is not valid`, true},
		{cache + "meta shared-data=true", "no effect", false},
		{"primitive web systemd:nginx", "no effect", false},
		{"primitive web systemd:nginx meta shared-data=true", "web: shared-data=true has no effect", true},
		{"property stonith-enabled=true stonith-watchdog-timeout=10", "a device or a witness", true},
		{"primitive db mysql meta shared-data=false", "db: shared-data=false has no effect", true},
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load(base+c.text+"\n", clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		root := cib.Empty().Root()
		found := Check(t.Context(), root.WithChildren(d.Configuration(), root.Child("status")), nil)
		given := slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.String(), c.advice) })
		if given != c.given {
			t.Errorf("%s:\n%q is given: %t, in %v", c.text, c.advice, given, found)
		}
	}
}
