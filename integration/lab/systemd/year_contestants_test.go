package systemd

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"systole/integration/lab/labcluster"
)

// This file has the complete configuration of each contestant of the benchmark. What it does not set has its default.

// contestant is a cluster manager with a service.
type contestant struct {
	name    string
	host    string // its machines' names begin with this
	service *service
	install func(*testing.T, *pair)
	manager
}

// manager says how to operate a cluster manager.
type manager struct {
	units, process string
	// Scripts for one machine. ready succeeds if the machine is in the cluster, and nothing is left to do.
	ready, cleanup, upgrade string
}

var contestants = []contestant{
	{"systole-nginx", "web", nginx, installVIPTemplate, systole},
	{"keepalived", "vrrp", nginx, installKeepalived, keepalived},
	{"nginx-alone", "one", nginx, enable("nginx"), noCluster},
	{"systole-mariadb", "db", mariadb, installSystoleDatabase, systole},
	{"pacemaker", "pcmk", mariadb, installPacemaker, pacemaker},
	{"mariadb-alone", "sql", mariadb, enable("mariadb"), noCluster},
}

const (
	bothOnline    = "crm_mon -1 | tee /dev/stderr | grep -c 'Online: . {a} {b} .'; crm_resource --wait --timeout 20"
	cleanFailures = "crm_resource --cleanup; crm_resource --wait --timeout 20"
)

var (
	noCluster = manager{}
	systole   = manager{
		units: "systoled", process: "systoled",
		ready:   bothOnline + "; crm status | tee /dev/stderr | grep -c 'Pair: together'",
		cleanup: cleanFailures,
		upgrade: "dpkg -i /root/systole.deb",
	}
	keepalived = manager{
		units: "keepalived", process: "keepalived",
		ready:   "systemctl is-active keepalived; journalctl -b -u keepalived | grep Entering | tail -n 1 | grep -E 'MASTER|BACKUP'",
		upgrade: "dpkg -i /root/keepalived.deb",
	}
	pacemaker = manager{
		units: "corosync pacemaker", process: "pacemakerd",
		// Pacemaker shuts down for good if its machine has booted before its fencing is confirmed.
		ready:   "systemctl start pacemaker; " + bothOnline,
		cleanup: cleanFailures,
		upgrade: "systemctl stop pacemaker corosync; dpkg -i /root/corosync.deb /root/pacemaker.deb; systemctl start corosync pacemaker",
	}
)

func enable(units string) func(*testing.T, *pair) {
	return func(t *testing.T, p *pair) { p.onBoth(t, "systemctl enable --now "+units) }
}

func installSystole(t *testing.T, p *pair) {
	p.onBoth(t, "dpkg -i /root/systole.deb")
	output := run(t, p.machines[0], "crm cluster init --start")
	run(t, p.machines[1], p.expand("crm cluster join {a} --start <<< ")+labcluster.Token(output))
}

func installVIPTemplate(t *testing.T, p *pair) {
	installSystole(t, p)
	run(t, p.machines[0], "crm template vip --apply --yes service="+p.service.process+" address="+p.address)
	run(t, p.machines[1], "crm template vip --apply --yes")
}

// keepalivedConf has nopreempt, which spares it the outage of a failback. Without vrrp_higher_prio_send_advert, the
// clients would keep the MAC address of the wrong machine after a pause.
const keepalivedConf = `global_defs {
	enable_script_security
	script_user nobody nogroup
	vrrp_higher_prio_send_advert true
}
vrrp_script page {
	script "/usr/bin/curl -sf -o /dev/null http://127.0.0.1/"
}
vrrp_instance site {
	state BACKUP
	nopreempt
	interface eth0
	virtual_router_id 51
	priority %d
	%s
	virtual_ipaddress {
		{vip}/24
	}
	track_script {
		page
	}
}
`

func installKeepalived(t *testing.T, p *pair) { installKeepalivedWith(t, p, "") }

// installTunedKeepalived takes over after 0.36 s of silence, which is near the default of detect-within.
func installTunedKeepalived(t *testing.T, p *pair) {
	installKeepalivedWith(t, p, "version 3\n\tadvert_int 0.1")
}

func installKeepalivedWith(t *testing.T, p *pair, timers string) {
	for i, m := range p.machines {
		must(t, m.write("/etc/keepalived/keepalived.conf", fmt.Sprintf(p.expand(keepalivedConf), 101-i, timers)))
	}
	p.onBoth(t, "repack keepalived; systemctl enable --now keepalived")
}

// databaseSite is for both Systole and Pacemaker. It needs the provider of the agents, and the option that decides a
// fence race. The timeouts are those that the agents advise.
const databaseSite = `primitive db ocf:%[1]s:mysql \
	params datadir=/srv/mysql config=/etc/mysql/my.cnf pid=/run/mysqld/mysqld.pid socket=/run/mysqld/mysqld.sock log=/var/log/mysql/error.log \
	op start timeout=120s interval=0 \
	op stop timeout=120s interval=0 \
	op monitor timeout=30s interval=10s OCF_CHECK_LEVEL=10 \
	meta priority=1
primitive vip ocf:%[1]s:IPaddr2 params ip={vip} cidr_netmask=24 op monitor timeout=20s interval=10s
group site db vip meta resource-stickiness=100
primitive fence-a stonith:fence_ipmilan \
	params pcmk_host_list={a} ip={a.bmc} username=cluster password={password} lanplus=1 cipher=3 op monitor interval=60s
primitive fence-b stonith:fence_ipmilan \
	params pcmk_host_list={b} ip={b.bmc} username=cluster password={password} lanplus=1 cipher=3 op monitor interval=60s
location fence-a-elsewhere fence-a -inf: {a}
location fence-b-elsewhere fence-b -inf: {b}
property stonith-enabled=true %[2]s
`

func configureDatabase(t *testing.T, p *pair, provider, option string) {
	a := p.machines[0]
	poll(t, a, p.expand(bothOnline))
	must(t, a.write("/root/site.crm", fmt.Sprintf(p.expand(databaseSite), provider, option)))
	run(t, a, "crm configure load update /root/site.crm")
}

func installSystoleDatabase(t *testing.T, p *pair) {
	installSystole(t, p)
	configureDatabase(t, p, "systole", "two-node-tiebreaker=10.77.0.1")
	run(t, p.machines[0], "crm resource meta db set max-start-time 1h") // as the templates do
}

const corosyncConf = `totem {
	version: 2
	cluster_name: year
	crypto_cipher: aes256
	crypto_hash: sha256
}
quorum {
	provider: corosync_votequorum
	two_node: 1
}
nodelist {
	node {
		name: {a}
		nodeid: 1
		ring0_addr: {a.ip}
	}
	node {
		name: {b}
		nodeid: 2
		ring0_addr: {b.ip}
	}
}
`

func installPacemaker(t *testing.T, p *pair) {
	key := strings.Repeat(rand.Text(), 10)
	for _, m := range p.machines {
		must(t, m.write("/etc/corosync/corosync.conf", p.expand(corosyncConf)))
		must(t, m.write("/etc/corosync/authkey", key))
	}
	p.onBoth(t, "systemctl enable --now corosync pacemaker; repack corosync; repack pacemaker")
	configureDatabase(t, p, "heartbeat", "priority-fencing-delay=5s")
}
