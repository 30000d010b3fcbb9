package systemd

import (
	"regexp"
	"strings"
	"testing"

	"systole/integration/lab"
)

// everyday are commands of crmsh and pcs, and what each must print.
var everyday = []struct{ do, says string }{
	{"crmsh configure property stonith-enabled=false cluster-recheck-interval=5min", `^$`},
	{"crmsh -w configure primitive one ocf:heartbeat:Dummy op monitor interval=10s timeout=20s meta failure-timeout=60s", ``},
	{"crmsh configure rsc_defaults resource-stickiness=100", `^$`},
	{"crmsh configure show", `(?s)primitive one .*stonith-enabled=false`},
	{"crmsh configure verify", `^$`},
	{"crmsh configure save /root/saved; crmsh -F configure load update /root/saved", ``},
	{"crmsh status", `one.*Started a`},
	{"crmsh resource stop one; settled", `one.*Stopped`},
	{"crmsh resource start one; settled", `one.*Started a`},
	{"crmsh resource ban one a; settled", `one.*Stopped`},
	{"crmsh resource clear one; settled", `one.*Started a`},
	{"crmsh resource cleanup one", `Cleaned up one`},
	{"crmsh resource param one set fake x; crm configure show one", `fake=x`},
	{"crmsh node standby a; settled", `one.*Stopped`},
	{"crmsh node online a; settled", `one.*Started a`},
	{"crmsh maintenance on; settled", `management is DISABLED`},

	{"pcs property set maintenance-mode=false; pcs property config", `maintenance-mode(=|: )false`},
	{"pcs property set no-quorum-policy=freeze stonith-timeout=90s; crm configure show", `stonith-timeout=90s`},
	{"! pcs property set no-quorum-policy=never", `not a valid`},
	{"pcs resource create two ocf:heartbeat:Dummy op monitor interval=10s; settled", `two.*Started a`},
	{"pcs resource create three ocf:systole:Dummy; pcs resource group add both two three; settled", `three.*Started a`},
	{"pcs constraint order one then both; pcs constraint colocation add both with one; pcs constraint", `one.* then start .*both`},
	{"pcs resource disable both --wait=60; settled", `two.*Stopped`},
	{"pcs resource enable both --wait=60; pcs status", `two.*Started a`},
	{"pcs resource update two fake=2 meta priority=3; pcs config", `fake=2`},
	{"pcs resource ban two a; settled", `two.*Stopped`},
	{"pcs resource clear two; settled", `two.*Started a`},
	{"pcs resource restart two", `successfully restarted`},
	{"pcs resource cleanup two", `Cleaned up two`},
	{"pcs node standby a; settled", `one.*Stopped`},
	{"pcs node unstandby a; settled", `one.*Started a`},
	{"pcs stonith create fence fence_dummy pcmk_host_list=a pcmk_delay_max=5s; pcs stonith config", `pcmk_host_list=a`},
	{"crmsh configure primitive other stonith:fence_dummy params pcmk_host_list=a; crm configure show other", `pcmk_host_list=a`},
	{"pcs cluster verify", ``},
	{"pcs resource delete three; crm configure show both", `(?m)group both two[ \\]*$`},
}

// fenceDummy stands in for the fence agents, whose package is too large for what the clients ask of it.
const fenceDummy = `cat > /usr/sbin/fence_dummy <<'END'
#!/bin/sh
echo '<resource-agent name="fence_dummy"><parameters><parameter name="action"><content type="string"/></parameter></parameters>
<actions><action name="off"/><action name="reboot"/><action name="monitor"/></actions></resource-agent>'
END
chmod 755 /usr/sbin/fence_dummy`

// TestClients runs the distribution's crmsh and pcs on a machine that still has Pacemaker's packages.
func TestClients(t *testing.T) {
	a := bootWithClients(t)
	run(t, a, "dpkg -i /root/*.deb\n"+slowMachines+"\n"+fenceDummy+"\ncrm cluster init --bind 10.77.0.11 --start")
	until(t, a, "crm_attribute --query --name dc-version")

	t.Run("commands", func(t *testing.T) { everydayCommands(t, a) })
	t.Run("placeholder", func(t *testing.T) { placeholder(t, a) })
}

func everydayCommands(t *testing.T, a *machine) {
	for _, step := range everyday {
		out, err := try(t, a, "exec 2>&1; settled() { crm_resource --wait; crm_mon -1r; }\n"+step.do)
		if err != nil || strings.Contains(out, "ERROR") || !regexp.MustCompile(step.says).MatchString(out) {
			t.Errorf("%s: want %q, got %v:\n%s", step.do, step.says, err, out)
		}
	}
}

func bootWithClients(t *testing.T) *machine {
	_, deb := material(t)
	network, cgroups := newNetwork(t)
	node, err := network.Add("a", 1)
	must(t, err)
	m, err := newMachine(node, lab.Root("clients"), cgroups)
	must(t, err)
	t.Cleanup(m.switchOff)
	must(t, m.write("/etc/hosts", "127.0.0.1 localhost\n10.77.0.11 a\n"))
	must(t, m.write("/etc/resolv.conf", ""))
	command(t, "systemctl", "--root", m.root, "disable", "pacemaker", "corosync", "pcsd", "pcsd-ruby")
	command(t, "cp", deb, m.root+"/root/")
	must(t, m.switchOn())
	until(t, m, "systemctl is-active multi-user.target")
	return m
}

// placeholder checks that pacemaker.service follows systoled, and never the other way round.
func placeholder(t *testing.T, a *machine) {
	const (
		active   = "systemctl is-active pacemaker"
		inactive = "[ $(systemctl is-active pacemaker) = inactive ]"
		required = "/etc/systemd/system/pacemaker.service.requires"
		daemon   = "systemctl show --value -p MainPID systoled"
	)
	run(t, a, "! systemctl stop pacemaker")
	run(t, a, "kill -KILL $("+daemon+")")
	until(t, a, "crm_attribute --query --name dc-version; "+active)

	run(t, a, "systemctl stop systoled; "+inactive)
	run(t, a, "mkdir "+required+"; ln -s /lib/systemd/system/corosync.service "+required)
	run(t, a, "systemctl daemon-reload; systemctl start systoled; "+inactive)
	run(t, a, "rm -r "+required)
	run(t, a, "dpkg-trigger --by-package crmsh /usr/share/crmsh; dpkg --triggers-only systole; "+active)

	run(t, a, "before=$("+daemon+"); dpkg --purge --force-depends pacemaker; [ $("+daemon+") = $before ]; "+active)
	run(t, a, "dpkg --remove --force-depends systole; "+inactive+"; ! systemctl cat pacemaker")
}
