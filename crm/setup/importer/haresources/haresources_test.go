package haresources_test

import (
	"strings"
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/haresources"
	"systole/crm/setup/importer/importertest"
)

func TestEverything(t *testing.T) {
	src := haresources.Source{Resources: importertest.File(t, "haresources"), Cluster: importertest.File(t, "ha.cf"), Open: importertest.Open(t)}
	r := haresources.Import(src)
	importertest.Check(t, r, src.Resources, src.Cluster, importertest.File(t, "ldirectord.cf"))
	importertest.Golden(t, r, "everything")
	if strings.Contains(r.Report.String(), "hunter2") {
		t.Error("the report shows the password of the fence device")
	}
}

func TestSimple(t *testing.T) {
	f := importertest.File(t, "simple")
	r := haresources.Import(haresources.Source{Resources: f})
	importertest.Check(t, r, f)
	importertest.Golden(t, r, "simple")
}

// Each keeps the meaning it had for Heartbeat, or says what is lost.
func TestMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		resources, cluster string
		want               []string
	}{
		"netmask with dots":      {"a 192.0.2.10/255.255.255.0/eth0/192.0.2.255\n", "", []string{"cidr_netmask=24 nic=eth0 broadcast=192.0.2.255"}},
		"broadcast":              {"a 192.0.2.10/24/192.0.2.255\n", "", []string{"cidr_netmask=24 broadcast=192.0.2.255"}},
		"mark of a byte order":   {"\ufeffa 192.0.2.10\n", "", []string{"#uname eq a$"}},
		"ipfail":                 {"a 192.0.2.10\n", "ping 192.0.2.1\nrespawn hacluster /usr/lib/heartbeat/ipfail\nauto_failback off\n", []string{"rule pingd: defined pingd", "multiplier=20000", "resource-stickiness=200$"}},
		"ipfail, nobody to ping": {"a 192.0.2.10\n", "respawn hacluster /usr/lib/heartbeat/ipfail\nauto_failback off\n", []string{"!pingd:", "resource-stickiness=INFINITY$"}},
		"fence plugin":           {"a 192.0.2.10\n", "stonith_host a external/ipmi b 192.0.2.9 admin hunter2 lan\n", []string{`stonith:fence_ipmilan`, `pcmk_host_list=b ip=192.0.2.9 username=admin password=hunter2 lanplus=0`, "stonith-enabled=true"}},
		"plugin without a twin":  {"a 192.0.2.10\n", "stonith_host * baytech 192.0.2.9 admin hunter2\n", []string{"!hunter2", "stonith-enabled=false", "two-node-takeover=fenced", "not supported +stonith_host", "configure a fence agent"}},
		"no STONITH":             {"a 192.0.2.10\n", "ping 192.0.2.1 gw\nping_group g 192.0.2.2\n", []string{`two-node-takeover=everything .* two-node-tiebreaker="192.0.2.1 192.0.2.2"$`, "the host name gw could not be resolved"}},
		"STONITH in a file":      {"a 192.0.2.10\n", "stonith baytech /etc/ha.d/baytech\n", []string{"two-node-takeover=fenced$"}},
		"deadtime":               {"a 192.0.2.10\n", "deadtime 90\n", []string{"takeover-deadline=90s$"}},
		"deadtime in ms":         {"a 192.0.2.10\n", "deadtime 1500ms\nstonith_host * ssh a\n", []string{"ride-out=1500ms$"}},
		"deadtime in minutes":    {"a 192.0.2.10\n", "deadtime 2m\n", []string{"takeover-deadline=120s$"}},
		"Delay":                  {"a Delay::5 Delay::3::1\n", "", []string{"startdelay=5 stopdelay=5 mondelay=0", "startdelay=3 stopdelay=1 mondelay=0"}},
		"negative deadtime":      {"a 192.0.2.10\n", "deadtime -3\n", []string{"takeover-deadline=30s$", "expected a time"}},
		"nice_failback on":       {"a 192.0.2.10\n", "nice_failback on\n", []string{"resource-stickiness=INFINITY$"}},
		"nice_failback off":      {"a 192.0.2.10\n", "nice_failback off\n", []string{"resource-stickiness=0$", " 0 not supported"}},
		"init scripts":           {"a mysql mariadb pgsql httpd apache2 nginx tomcat drbd\n", "", []string{"service:mysql", "!ocf:"}},
		"the same agents":        {"a LVM::vg Raid1::/etc/raidtab::/dev/md0\n", "", []string{"volgrpname=vg", "heartbeat:Raid1"}},
		"IPv6":                   {"a IPv6addr::2001:db8::1/64/eth0\n", "", []string{"ipv6addr=2001:db8::1 cidr_netmask=64 nic=eth0"}},
		"passwords in comments":  {"a 192.0.2.10\n", "#stonith_host * baytech pdu u hunter2\nnode a # the old password was hunter3\nstonith_hots * wti_nps pdu hunter4\n", []string{"!hunter"}},
		"announcement":           {"a SendArp::192.0.2.10/24/eth0\n", "", []string{"ip=192.0.2.10 nic=eth0"}},
		"comment in Latin-1":     {"a 192.0.2.10\n", "node a # B\xfcro\n", []string{"# B\ufffdro", "0 not supported"}},
	} {
		t.Run(name, func(t *testing.T) {
			src := haresources.Source{Resources: importer.File{Name: "haresources", Text: c.resources}, Cluster: importer.File{Name: "ha.cf", Text: c.cluster}}
			r := haresources.Import(src)
			importertest.Check(t, r, src.Resources)
			importertest.Expect(t, r, c.want...)
		})
	}
}

// Options alone are not a configuration.
func TestNothing(t *testing.T) {
	for _, text := range []string{"", "# lb-a 192.0.2.10\n", "lb-a\n"} {
		r := haresources.Import(haresources.Source{Resources: importer.File{Name: "haresources", Text: text}, Cluster: importer.File{Name: "ha.cf", Text: "ping 192.0.2.1\nstonith_host * ssh a\n"}})
		if r.Err == nil {
			t.Errorf("%q: no error, but\n%s", text, r.Config.Text())
		}
	}
}

func FuzzImport(f *testing.F) {
	f.Add(importertest.File(&testing.T{}, "haresources").Text, importertest.File(&testing.T{}, "ha.cf").Text)
	f.Add("a \\\n\\\n#x\na 1.2.3.4/ 1.2.3.4//x/y :: drbddisk drbddisk::a ldirectord LVSSyncDaemonSwap::master::x #clone:c", "stonith_host\nnode\nping_group\nrespawn\n")
	f.Add("a 1.2.3.4\nb 1.2.3.4 mysql::a::b::c::d::e Raid1 LVM::vg #1", "stonith_host * ssh a b c\nauto_failback\ncrm on")
	f.Fuzz(func(t *testing.T, resources, cluster string) {
		src := haresources.Source{Resources: importer.File{Name: "haresources", Text: resources}, Cluster: importer.File{Name: "ha.cf", Text: cluster}}
		sources := []importer.File{src.Resources}
		if cluster != "" {
			sources = append(sources, src.Cluster)
		}
		importertest.Check(t, haresources.Import(src), sources...)
	})
}
