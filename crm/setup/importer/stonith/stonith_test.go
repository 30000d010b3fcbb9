package stonith

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/setup/importer"
)

func TestTranslate(t *testing.T) {
	const ipmi = "fence_ipmilan pcmk_host_list=b ip=192.0.2.9 username=admin "
	for _, c := range []struct{ plugin, file, want, missing string }{
		{"external/ipmi", "# BMC\nb 192.0.2.9 admin hunter2 lanplus\n", ipmi + "password=hunter2 lanplus=1", ""},
		{"external/ipmi", "hostname b\nipaddr = 192.0.2.9\nuserid=admin\npasswd=hunter2 x\npriv=OPERATOR", ipmi + `password="hunter2 x" lanplus=0 privlvl=operator`, ""},
		{"external/ipmi", "hostname=b ipaddr=192.0.2.9 userid=admin passwd=/etc/pw passwd_method=file pcmk_delay_max=5", ipmi + `password_script="/bin/cat '/etc/pw'" lanplus=0 pcmk_delay_max=5`, ""},
		{"external/ipmi", "ipaddr=192.0.2.9", "fence_ipmilan ip=192.0.2.9 lanplus=0 pcmk_host_check=static-list", "pcmk_host_list"},
		{"ipmilan", "b bmc 623 straight operator u hunter2", "fence_ipmilan pcmk_host_list=b ip=bmc ipport=623 username=u password=hunter2 lanplus=0 auth=password privlvl=operator", ""},
		{"external/riloe", "b ilo u hunter2 1 2.0 button", "fence_ilo pcmk_host_list=b ip=ilo username=u password=hunter2 ribcl_version=2.0", ""},
		{"external/ibmrsa-telnet", "b rsa u hunter2", "fence_rsa pcmk_host_list=b ip=rsa username=u password=hunter2", ""},
		{"external/libvirt", "a:vm1,b qemu+ssh://ops@kvm:2222/system?keyfile=/k", `fence_virsh pcmk_host_map="a:vm1;b:b" ip=kvm username=ops use_sudo=1 ipport=2222 identity_file=/k`, ""},
		{"external/libvirt", "a qemu+tcp://kvm:16509/system", "fence_virsh pcmk_host_map=a:a ip=kvm username=root", "identity_file"},
		{"external/vcenter", "VI_SERVER=vc\nHOSTLIST=a=Web 1;b", `fence_vmware_soap pcmk_host_map="a:Web\\ 1;b:b" ip=vc ssl=1`, "password"},
		{"external/sbd", "/dev/sdb;/dev/sdc", `fence_sbd devices="/dev/sdb,/dev/sdc"`, ""},
		{"external/sbd", "", "fence_sbd ", "devices"},
		{"apcmastersnmp", "pdu 161 hunter2", "fence_apc_snmp ip=pdu ipport=161 community=hunter2", ""},
		{"external/rackpdu", "AUTO pdu hunter2", "fence_apc_snmp ip=pdu community=hunter2", ""},
	} {
		params, err := FromFile(c.plugin, c.file)
		if err != nil {
			t.Fatal(err)
		}
		d, err := Translate(c.plugin, params)
		if got := d.Agent + " " + strings.Join(importer.Words(d.Params), " "); err != nil || got != c.want {
			t.Errorf("%s %q (%v):\n got %s\nwant %s", c.plugin, c.file, err, got, c.want)
		}
		if got := strings.Join(d.Missing, "\n"); !strings.Contains(got, c.missing) || (got == "") != (c.missing == "") {
			t.Errorf("%s %q: want %q missing, got %q", c.plugin, c.file, c.missing, got)
		}
		if output := fmt.Sprint(d.Notes, d.Missing); strings.Contains(output, "hunter2") {
			t.Errorf("%s: the notes have the password: %s", c.plugin, output)
		}
	}
}

func FuzzFromFile(f *testing.F) {
	f.Add("a:b,c qemu+ssh://[::1/\n")
	f.Add("HOSTLIST==;a=\npcmk_host_map x:y")
	f.Fuzz(func(t *testing.T, text string) {
		for kind := range plugins {
			params, _ := FromFile(kind, text)
			d, _ := Translate(kind, params)
			seen := map[string]bool{}
			for _, p := range d.Params {
				if seen[p.Name] || p.Value == "" {
					t.Errorf("%s: %s is empty or there twice", kind, p.Name)
				}
				seen[p.Name] = true
			}
		}
	})
}
