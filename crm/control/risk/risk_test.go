package risk

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/resources"
)

func TestFindUnfenced(t *testing.T) {
	const fs = "primitive fs ocf:heartbeat:Filesystem params device=/dev/sdb directory=/srv fstype="
	const two = "node a\nnode b\nproperty stonith-enabled=false\n"
	for _, c := range []struct {
		text          string
		data, unknown string
		accepted      string
	}{
		{"property stonith-enabled=false\n" + fs + "ext4\nprimitive db ocf:systole:mysql", "fs db", "", ""},
		{"property stonith-enabled=false accept-unfenced-data=2026-12-18\n" + fs + "ext4", "fs", "", "2026-12-18"},
		{"property stonith-enabled=off accept-unfenced-data=yes\n" + fs + "ext4", "fs", "", ""},
		{"property stonith-enabled=false\nprimitive db lsb:mysql.server", "db", "", ""},
		{"property stonith-enabled=true\n" + fs + "ext4", "", "", ""},
		{fs + "ext4", "", "", ""},
		{"property stonith-enabled=false\n" + fs + "nfs4", "", "", ""},
		{"property stonith-enabled=false\n" + fs + "ext4\nclone all fs", "", "", ""},
		{two + fs + "ext4\nclone one fs meta clone-max=1", "fs", "", ""},
		{two + fs + "ext4\nclone one fs\nrsc_defaults clone-max=1", "fs", "", ""},
		{two + fs + "ext4\nclone one fs meta clone-max=1\nlocation l one -inf: b", "", "", ""},
		{two + fs + "ext4\nclone all fs meta clone-max=2", "", "", ""},
		{two + fs + "gfs2\nclone all fs", "fs", "", ""},
		{two + "primitive fs ocf:heartbeat:Filesystem params 1: fstype=nfs params 2: rule #uname eq b fstype=ext4", "fs", "", ""},
		{"property stonith-enabled=false\nprimitive d ocf:linbit:drbd\nclone pd d meta promotable=true", "d", "", ""},
		{"property stonith-enabled=false\nrsc_template T systemd:mariadb\nprimitive m @T\nprimitive p systemd:postgresql@15-main", "m p", "", ""},
		{"property stonith-enabled=false\nprimitive a ocf:systole:IPaddr2\nprimitive w systemd:nginx\nprimitive x systemd:ours\nprimitive y ocf:acme:ours", "", "x y", ""},
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load(c.text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		u := FindUnfenced(d.Configuration(), time.Time{})
		if strings.Join(u.Data, " ") != c.data || strings.Join(u.Unknown, " ") != c.unknown || u.Accepted != c.accepted {
			t.Errorf("%s\n%+v", c.text, u)
		}
		if output := u.Sentence(); (output == "") != (c.data == "") || strings.Contains(output, "accepted on") != (c.accepted != "") {
			t.Errorf("%s\nsays %q", c.text, output)
		}
	}
}

// What only goes with an address is not waited for when its node is lost.
func TestCompanionsAreHarmless(t *testing.T) {
	for name, want := range map[string]Kind{
		"ocf:systole:Route": None, "ocf:heartbeat:IPsrcaddr": None, "ocf:heartbeat:MailTo": None, "ocf:pacemaker:ping": None,
		"ocf:systole:notify": None, "ocf:systole:track": None, "ocf:acme:notify": Unknown, "ocf:heartbeat:SendArp": Clients,
	} {
		if id, _ := resources.ParseAgentID(name); Of(id) != want {
			t.Errorf("%s is of the kind %d, want %d", name, Of(id), want)
		}
	}
}

func TestEverythingDoesNotWaitForFencing(t *testing.T) {
	for reach, want := range map[string]string{"addresses": "", "everything": "two-node-takeover=everything lets a node take over without waiting for fencing, so two nodes could write to the data of db"} {
		conf := cib.New("configuration").Append(
			cib.New("crm_config").Append(cib.New("cluster_property_set", "id", "s").Append(cib.New("nvpair", "id", "t", "name", "two-node-takeover", "value", reach))),
			cib.New("resources").Append(cib.New("primitive", "id", "db", "class", "ocf", "provider", "systole", "type", "mysql")))
		if got, _, _ := strings.Cut(FindUnfenced(conf, time.Now()).Sentence(), " at the same time"); got != want {
			t.Errorf("%s with fencing: %q, want %q", reach, got, want)
		}
	}
}

func TestDangerOfDataThatWaits(t *testing.T) {
	for reach, want := range map[string]string{"addresses": "a false confirmation can destroy the data of db", "everything": "two nodes could write"} {
		set := cib.New("cluster_property_set", "id", "s")
		for name, value := range map[string]string{"stonith-enabled": "false", Waiver: "2027-01-02", "unfenced-takeover": "confirm", "two-node-takeover": reach} {
			set = set.Append(cib.New("nvpair", "id", name, "name", name, "value", value))
		}
		conf := cib.New("configuration").Append(cib.New("crm_config").Append(set),
			cib.New("resources").Append(cib.New("primitive", "id", "db", "class", "ocf", "provider", "systole", "type", "mysql")))
		if got := FindUnfenced(conf, time.Now()).Sentence(); !strings.Contains(got, want) {
			t.Errorf("%s: %q lacks %q", reach, got, want)
		}
	}
}

func TestSharedData(t *testing.T) {
	for text, shares := range map[string]bool{
		"primitive r systemd:varnish":                                   true,
		"primitive r systemd:varnish meta shared-data=false":            false,
		"primitive r systemd:varnish meta shared-data=perhaps":          true,
		"primitive r systemd:varnish\ngroup g r meta shared-data=false": false,
		"primitive r systemd:mariadb\ngroup g r meta shared-data=false": true,
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load("property stonith-enabled=false\n"+text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		u := FindUnfenced(d.Configuration(), time.Now())
		if named := len(u.Data)+len(u.Unknown) > 0; named != shares {
			t.Errorf("%s: %+v", text, u)
		}
	}
}
