package oldcib_test

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/oldcib"
)

// heartbeat2 is the CIB of a pair.
func heartbeat2(options, resources, constraints string) string {
	return `<cib admin_epoch="0" epoch="1" num_updates="0" have_quorum="true"><configuration><crm_config>` + options + `</crm_config>
		<nodes><node id="6f1c" uname="a" type="normal"/><node id="0b7e" uname="b" type="normal"/></nodes>
		<resources>` + resources + `</resources><constraints>` + constraints + `</constraints></configuration><status/></cib>`
}

func primitive(id, class, kind string, params ...string) string {
	e := cib.New("primitive", "id", id, "class", class, "type", kind)
	for _, p := range params {
		name, value, _ := strings.Cut(p, "=")
		pair := cib.New("nvpair", "id", id+"-"+name, "name", name, "value", value)
		e = e.Append(cib.New("instance_attributes", "id", id+"-set-"+name).Append(cib.New("attributes").Append(pair)))
	}
	return e.String()
}

const (
	fencingOn  = `<nvpair id="f" name="stonith_enabled" value="true"/>`
	needsPingd = "location l app rule -inf: not_defined pingd\n"
	textPair   = "node 1: a\nnode 2: b\nprimitive app ocf:heartbeat:Dummy\n"
)

var (
	disk  = primitive("disk", "heartbeat", "drbddisk", "1=r0")
	mount = primitive("fs", "heartbeat", "Filesystem", "2=/srv", "1=/dev/drbd0", "3=ext4")
	db    = primitive("db", "lsb", "mysql")
	ipmi  = primitive("bmc", "stonith", "external/ipmi", "hostname=b", "ipaddr=192.0.2.9", "userid=admin", "passwd=hunter2")
)

var cases = map[string]struct {
	file, cluster string
	want          []string
}{
	"LAMP": {heartbeat2("", `<group id="site">`+disk+mount+db+primitive("web", "heartbeat", "apache2")+`</group>`, ""), "crm yes\ndeadtime 10\n", []string{
		"^group site fs db web", "site ms_disk:Promoted", "ms_disk:promote site:start", `device="?/dev/drbd0"? directory="?/srv`, "service:mysql", "service:apache2",
		"two-node-takeover=everything", "takeover-deadline=10s", "!^node", " 0 not supported"}},
	"drbddisk by itself": {heartbeat2("", disk+mount, `<rsc_order id="o" from="fs" to="disk"/><rsc_colocation id="c" from="fs" to="disk" score="INFINITY"/>
		<rsc_location id="l" rsc="disk" node="a" score="100"/>`), "", []string{"ms_disk:promote fs:start", "fs ms_disk:Promoted", "^location l ms_disk role=Promoted"}},
	"fencing without a device": {heartbeat2(fencingOn, db, ""), "", []string{"stonith-enabled=false", "two-node-takeover=fenced", "!everything", "not supported +fencing was on"}},
	"no counterpart": {heartbeat2(fencingOn, db+`<clone id="c">`+primitive("s", "stonith", "ssh", "hostlist=a b")+`</clone>`, ""), "", []string{
		"!stonith:ssh", "!everything", "ssh has no counterpart"}},
	"plugin": {heartbeat2(fencingOn, db+ipmi, ""), "", []string{"stonith:fence_ipmilan", "password=hunter2", "stonith-enabled=true", "!everything", " 0 not supported"}},
	"pingd": {heartbeat2("", db, ""), "ping 192.0.2.1\nrespawn root /usr/lib/heartbeat/pingd -m 200 -d 5s -a net\n", []string{
		"multiplier=200 name=net dampen=5s", "two-node-tiebreaker=192.0.2.1"}},
	"pingd without ha.cf": {textPair + needsPingd, "", []string{"not supported +l: nothing sets"}},
	"pingd from ha.cf":    {textPair + needsPingd, "ping 192.0.2.1\nrespawn root /usr/lib/heartbeat/pingd\n", []string{"!nothing sets"}},
	"pingd from ping":     {textPair + needsPingd + "primitive p ocf:pacemaker:ping", "", []string{"!nothing sets"}},
	"init script":         {textPair + "primitive db heartbeat:mysql", "", []string{"mysql must not start at boot"}},
	"pingd as a resource": {textPair + "primitive p ocf:heartbeat:pingd", "", []string{"not supported +p: the daemon pingd"}},
	"text": {textPair + "primitive s stonith:external/sbd params sbd_device=/dev/sdb op monitor interval=15 timeout=15 op start timeout=300", "", []string{
		"stonith:fence_sbd", "interval=15s? timeout=60s", "timeout=300"}},
	"template": {textPair + "rsc_template t stonith:external/ipmi params userid=u passwd=hunter2\nprimitive s @t params hostname=a ipaddr=bmc", "", []string{
		"t stonith:fence_ipmilan", "ip=bmc username=u password=hunter2", "!userid"}},
	"unfenced Pacemaker": {textPair + "property stonith-enabled=false no-quorum-policy=ignore", "", []string{"two-node-takeover=everything", "!=ignore"}},
	"own choice":         {textPair + "property stonith-enabled=false two-node-takeover=addresses", "", []string{"!everything"}},
	"three nodes":        {textPair + "node 3: c\n", "", []string{"!two-node", "!stonith-enabled=false", "nothing will start"}},
}

func imported(file, cluster string) importer.Result {
	return oldcib.Import(oldcib.Source{File: importer.File{Name: "cib", Text: file}, Cluster: importer.File{Name: "ha.cf", Text: cluster}})
}

func TestMeaning(t *testing.T) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r := imported(c.file, c.cluster)
			if r.Err != nil {
				t.Fatal(r.Err)
			}
			importertest.Expect(t, r, c.want...)
			for _, p := range cib.Validate(cib.Empty().Root().WithChildren(importertest.Load(t, r), cib.New("status"))) {
				t.Errorf("%s: %s", p.Path, p.Msg)
			}
			if strings.Contains(r.Report.String(), "hunter2") {
				t.Errorf("the report has the password:\n%s", r.Report)
			}
		})
	}
}

func TestGapInArguments(t *testing.T) {
	r := imported(textPair+"primitive fs heartbeat:Filesystem params 1=/dev/sdb 2=/srv 4=ro", "")
	importertest.Expect(t, r, "not supported +fs: the script's argument 3 is missing")
}

func FuzzImport(f *testing.F) {
	for _, c := range cases {
		f.Add(c.file, c.cluster)
	}
	f.Add("<cib/>", "")
	f.Add(`<configuration><resources>`+disk+disk+`</resources></configuration>`, "respawn a pingd -h")
	f.Fuzz(func(t *testing.T, file, cluster string) {
		if r := imported(file, cluster); r.Err == nil && r.Config.Empty() && len(r.Report.Lost()) == 0 {
			t.Error("nothing is imported, and nothing says why")
		}
	})
}
