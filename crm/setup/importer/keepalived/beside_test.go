package keepalived_test

import (
	"fmt"
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/keepalived"
)

func TestBeside(t *testing.T) {
	const auth = "authentication {\nauth_type PASS\nauth_pass hunter2\n}"
	for _, c := range []struct {
		name, global, a, b string // b is "-" if there is no such file
		want               []string
	}{
		{name: "a pair", a: "priority 110\n" + auth, b: auth, want: []string{
			`params addresses=192.0.2.10 nic=eth0 router_id=51 priority=254 version=2 interval=1s password=lrm:// attribute=vrrp-VI `,
			`^location VI-by-vrrp VI rule -inf: not_defined vrrp-VI or vrrp-VI ne ready`, `^order VI-after-vrrp Mandatory: VI-vrrp-everywhere VI$`,
			`^location not-beside-keepalived { .*VI .*VI-vrrp-everywhere } resource-discovery=never`, `!{.*VI-vip.*}`, `^group VI .* failure-timeout=`,
			`crm resource secret set VI-vrrp password`, `!hunter2`, `!do not use VRRP`, `!certificates`,
		}},
		{name: "a router is the peer", a: "priority 90\nnopreempt", b: "-", want: []string{`priority=90 preempt=false`}},
		{name: "unicast", a: "unicast_src_ip 192.0.2.1\nunicast_peer {\n192.0.2.2 min_ttl 1\n}", b: "interface ens3\nunicast_peer {\n192.0.2.1\n192.0.2.3\n}", want: []string{
			`peers="192.0.2.2 192.0.2.1 192.0.2.3"`, `#uname eq a source=192.0.2.1`, `!eq b source`, `#uname eq b nic=ens3`,
		}},
		{name: "global settings", global: "vrrp_version 3\nvrrp_mcast_group4 224.0.0.81", a: auth + "\nadvert_int 0.256", b: "-", want: []string{
			`version=3 interval=0.26s peers=224.0.0.81`, `!password=`,
		}},
		{name: "strict has no password", global: "vrrp_strict", a: auth + "\nadvert_int 0.4", b: "-", want: []string{`interval=1s`, `!password=`}},
		{name: "excluded", a: "virtual_ipaddress_excluded {\n192.0.2.11\n}", b: "virtual_ipaddress_excluded {\n2001:db8::1\n}", want: []string{
			`addresses=192.0.2.10 excluded="192.0.2.11 2001:db8::1"`,
		}},
		{name: "the files disagree", b: "virtual_router_id 52", want: []string{`a:\d+ uses a different router_id`}},
		{name: "an address that is lost", a: "virtual_ipaddress {\n192.0.2.12 peer 192.0.2.13\n}", b: "-", want: []string{`cannot take over while keepalived is still advertising the address`}},
		{name: "AH", a: "authentication {\nauth_type AH\nauth_pass x\n}", b: "-", want: []string{`only auth_type PASS`}},
		{name: "the cluster's priority", a: "priority 254", want: []string{`priorities must be unique`}},
		{name: "no valid id", a: "virtual_router_id 0", b: "-", want: []string{`cannot run VRRP for this instance.*router_id`, `!ocf:systole:vrrp`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var sources []keepalived.Source
			var files []importer.File
			for _, own := range [][2]string{{"a", c.a}, {"b", c.b}} {
				if own[1] != "-" {
					f := importer.File{Name: own[0], Text: fmt.Sprintf(
						"global_defs {\n%s\n}\nvrrp_instance VI {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n192.0.2.10/24\n}\n%s\n}\n", c.global, own[1])}
					sources, files = append(sources, keepalived.Source{File: f, Node: own[0]}), append(files, f)
				}
			}
			r := keepalived.Beside(sources...)
			importertest.Check(t, r, files...)
			importertest.Expect(t, r, c.want...)
		})
	}
}

func TestBesideKeepsDirectorsOffToo(t *testing.T) {
	a, b := importertest.File(t, "director-a.conf"), importertest.File(t, "director-b.conf")
	r := keepalived.Beside(keepalived.Source{File: a, Node: "director-a"}, keepalived.Source{File: b, Node: "director-b"})
	importertest.Check(t, r, a, b)
	importertest.Expect(t, r, `^location not-beside-keepalived {.*director.*}`)
}

func TestBesideWithOnlyAHook(t *testing.T) {
	f := importer.File{Name: "a", Text: "vrrp_instance VI {\ninterface eth0\nvirtual_router_id 51\nnotify_master /bin/true\n}\n"}
	r := keepalived.Beside(keepalived.Source{File: f, Node: "a"}, keepalived.Source{File: f, Node: "b"})
	importertest.Expect(t, r, "import without --beside", "!will take over from keepalived", "taken over +interface eth0")
}

func FuzzBeside(f *testing.F) {
	f.Add(importertest.File(&testing.T{}, "director-a.conf").Text)
	f.Add(importertest.File(&testing.T{}, "everything.conf").Text)
	f.Fuzz(func(t *testing.T, text string) {
		a, b := importer.File{Name: "a", Text: text}, importer.File{Name: "b", Text: text}
		importertest.Check(t, keepalived.Beside(keepalived.Source{File: a, Node: "a"}, keepalived.Source{File: b, Node: "b"}), a, b)
	})
}
