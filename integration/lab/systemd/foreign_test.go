package systemd

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
)

// This file follows the recipes whose servers the cluster does not run. nginx on port 80 tells which machine has the
// address.

// newForeignSite boots machines that have Patroni's packages, and forms a cluster of them.
func newForeignSite(t *testing.T, names ...string) *site {
	t.Setenv("SYSTOLE_ROOT", lab.Root("patroni"))
	s := newSite(t, names...)
	s.everywhere(t, "systemctl disable --now etcd postgresql; dpkg -i /root/build/*.deb\n"+slowMachines)
	return s
}

// form makes one cluster of the machines. option returns further options for one of them.
func (s *site) form(t *testing.T, first string, option func(*machine) string) {
	a := s.machines[0]
	run(t, a, "crm cluster init --start "+option(a))
	for _, m := range s.machines[1:] {
		token := labcluster.Token(run(t, a, "crm cluster token"))
		run(t, m, fmt.Sprintf("crm cluster join %s --start %s <<< '%s'", first, option(m), token))
		until(t, a, "crm_mon -1 | grep -E 'Online:.* "+m.name+" '")
	}
}

func noOption(*machine) string { return "" }

// cook types one block of a recipe.
func (s *site) cook(t *testing.T, heading string, block int) {
	t.Helper()
	blocks, err := labcluster.Recipes("../../../docs/virtual-ip.md", heading)
	must(t, err)
	typed := map[string]int{}
	for _, c := range labcluster.Commands(strings.Join(blocks, "\n")) {
		if typed[c.On]++; typed[c.On] > 4 {
			t.Fatalf("%q needs more than four commands on %s", heading, c.On)
		}
	}
	for _, c := range labcluster.Commands(blocks[block]) {
		output := run(t, s.machines[strings.Index("abc", c.On)], "exec 2>&1\n"+c.Command+" --yes")
		t.Logf("%s# %s\n%s", c.On, c.Command, output)
	}
}

// comesToSay waits until a command prints a text, whatever its exit status.
func comesToSay(t *testing.T, m *machine, command, text string) {
	t.Helper()
	await(t, command+" says "+text, func() error {
		output, _ := try(t, m, command+" 2>&1 || true")
		if !strings.Contains(output, text) {
			return fmt.Errorf("it says:\n%s", output)
		}
		t.Logf("%s# %s\n%s", m.name, command, output)
		return nil
	})
}

// besides returns another machine.
func (s *site) besides(m *machine) *machine {
	return s.machines[(slices.Index(s.machines, m)+1)%len(s.machines)]
}

// startPatroni sets up Debian's etcd and Patroni as their documentation says. Patroni's API then listens only on the
// machine's own address.
const startPatroni = `own=$(getent hosts $HOSTNAME | cut -d ' ' -f 1)
cat >/etc/default/etcd <<END
ETCD_LISTEN_PEER_URLS=http://$own:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$own:2380
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$own:2379
ETCD_INITIAL_CLUSTER=a=http://10.77.0.11:2380,b=http://10.77.0.12:2380,c=http://10.77.0.13:2380
ETCD_HEARTBEAT_INTERVAL=300
ETCD_ELECTION_TIMEOUT=3000
END
rm -rf /var/lib/etcd/default; systemctl enable --now etcd
pg_dropcluster --stop 15 main
printf 'etcd3:\n  hosts: a:2379,b:2379,c:2379\n' >/etc/patroni/dcs.yml
sed -i 's/ttl: 30/ttl: 20/; s/loop_wait: 10/loop_wait: 2/; s/retry_timeout: 10/retry_timeout: 8/
	/^ *pg_hba:/a\      - host all postgres 10.77.0.0/24 trust' /etc/patroni/config.yml.in
pg_createconfig_patroni --hostip=$own --network=10.77.0.0/24 --port=5432 15 lab
systemctl enable --now patroni@15-lab`

// TestPostgreSQLRecipe writes with psql through the address, while Patroni switches over and then loses its leader.
func TestPostgreSQLRecipe(t *testing.T) {
	s := newForeignSite(t, "a", "b", "c")
	s.form(t, "10.77.0.11", noOption)
	s.everywhere(t, startPatroni)
	const patronictl = "patronictl -c /etc/patroni/15-lab.yml "
	replicating := func(m *machine) {
		until(t, m, "[ $("+patronictl+"list | grep -Ec 'Replica.*(running|streaming)') = 2 ]")
	}
	replicating(s.machines[0])
	const patronis = "systemctl is-enabled patroni@15-lab; systemctl show -P MainPID patroni@15-lab"
	before := run(t, s.machines[0], patronis)

	comesToSay(t, s.machines[0], "crm template vip --apply --yes address=10.77.0.10 service=none port=8008 check=/nowhere",
		"nothing was changed")
	s.cook(t, "A PostgreSQL primary", 0)
	s.watch(t)
	first, _ := s.leader(t, nil)
	if holder := s.serving(t); holder != first {
		t.Fatalf("the address is on %s, and the primary on %s", holder.name, first.name)
	}
	until(t, first, "crm health --check")
	comesToSay(t, first, "crm health", "follows the primary")
	comesToSay(t, first, "crm cluster drill --yes", "because it follows a primary")
	comesToSay(t, first, "crm resource move vip "+s.besides(first).name, "is not the primary")
	replicas := s.besides(first).name + "," + s.besides(s.besides(first)).name
	comesToSay(t, s.besides(first), "crm template vip --update --yes nodes="+replicas, "passes on no machine")
	writes := startWriter(t)

	follows := func(what string, old *machine) *machine {
		next, since := s.leader(t, old)
		await(t, "the address", func() error {
			if last, _ := s.client.Last(); last.Body != next.name {
				return fmt.Errorf("it is on %q", last.Body)
			}
			return nil
		})
		took := time.Since(since)
		t.Logf("%s: the address followed from %s to %s within %.2f s", what, old.name, next.name, took.Seconds())
		s.judge.Outage(what, since, took, time.Second)
		writes.await(t)
		writes.excusePromotion(t, next, since)
		return next
	}
	var switching sync.WaitGroup
	switching.Go(func() {
		if _, err := try(t, first, patronictl+"switchover --force --candidate "+s.besides(first).name); err != nil {
			t.Error(err)
		}
	})
	second := follows("switchover", first)
	switching.Wait()
	replicating(second)
	until(t, second, "crm health --check")
	if after := run(t, s.machines[0], patronis); after != before {
		t.Errorf("Patroni was %q, and is %q", before, after)
	}

	second.switchOff()
	comesToSay(t, first, "crm health", "no primary to follow")
	third := follows("power cut", second)
	switchOn(t, second)
	if holder := s.whole(t); holder != third {
		t.Errorf("the address went to %s, away from the primary %s", holder.name, third.name)
	}
	until(t, third, "crm health --check")
	writes.await(t)
	t.Logf("%d writes succeeded", writes.done.Load())
	for _, r := range writes.refused() {
		t.Errorf("the address led to the replica %s at %s", r.server, r.at.Format(time.StampMilli))
	}
	for _, v := range s.wire.Violations() {
		t.Error(v)
	}
}

// leader waits until Patroni calls a machine other than old the primary, and returns when it last had not.
func (s *site) leader(t *testing.T, old *machine) (found *machine, since time.Time) {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	since = time.Now()
	await(t, "a primary", func() error {
		asked := time.Now()
		for _, m := range s.machines {
			if m == old {
				continue
			}
			response, err := client.Get("http://" + m.node.Addr.String() + ":8008/primary")
			if err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
				found = m
				return nil
			}
		}
		since = asked
		return os.ErrNotExist
	})
	return found, since
}

// startAPI stands in for kube-apiserver: it speaks only TLS, and /readyz fails while /run/unready exists.
const startAPI = `cat >/etc/api.conf <<END
pid /run/api.pid; daemon off; master_process off; events {}
http { access_log off; server { listen 6443 ssl; include /etc/nginx/snippets/snakeoil.conf;
	if (-f /run/unready) { return 500; } return 200 $HOSTNAME; } }
END
printf '[Service]\nExecStart=nginx -c /etc/api.conf\n[Install]\nWantedBy=multi-user.target\n' \
	>/etc/systemd/system/api.service
systemctl enable --now api`

// TestKubernetesRecipe starts with the address on one machine, as kubeadm needs it, and then adds two.
func TestKubernetesRecipe(t *testing.T) {
	const heading = "The Kubernetes API on three nodes"
	s := newForeignSite(t, "a", "b", "c")
	s.form(t, "10.77.0.11", noOption)
	a := s.machines[0]
	s.cook(t, heading, 0)
	s.watch(t)
	s.everywhere(t, startAPI)
	comesToSay(t, a, "crm template vip --update --yes nodes=a,b,c port=6443 check=/readyz", "check=https:/readyz")
	s.cook(t, heading, 1)
	answersFrom := func(m *machine) {
		t.Helper()
		until(t, s.besides(m), "[ $(curl -fsk -m 1 https://10.77.0.10:6443/readyz) = "+m.name+" ]")
	}
	answersFrom(a)
	until(t, a, "crm health --check")
	comesToSay(t, a, "crm cluster drill --yes", "passed")

	t.Log("a server that is not ready loses the address, and keeps running")
	pid := run(t, a, "touch /run/unready; cat /run/api.pid")
	second := s.serving(t, a)
	answersFrom(second)
	comesToSay(t, a, "crm health", "status 500")

	t.Log("a frozen server loses it to one that answers, but the last one keeps it")
	const freeze, thaw = "kill -STOP $(cat /run/api.pid)", "kill -CONT $(cat /run/api.pid)"
	run(t, second, freeze)
	last := s.serving(t, a, second)
	run(t, last, freeze)
	comesToSay(t, a, "crm health", "answers its check on no node")
	if holder := s.whole(t); holder != last {
		t.Errorf("the address went from %s to %s", last.name, holder.name)
	}
	s.everywhere(t, thaw+"; rm -f /run/unready")
	until(t, a, "crm health --check")
	run(t, a, "[ $(cat /run/api.pid) = "+pid+" ]; systemctl is-enabled api")

	crashed := s.serving(t)
	crashed.switchOff()
	until(t, s.besides(crashed), "curl -fsk -m 1 https://10.77.0.10:6443/readyz")
}

// publish stands in for docker run -p 8080:80: a server in a network namespace, DNAT for other machines, and a proxy
// for this one.
const publish = `ip netns add box; ip link add docker0 up type veth peer name eth0 netns box
ip address add 172.17.0.1/16 dev docker0; echo 1 >/proc/sys/net/ipv4/ip_forward
printf 'link set eth0 up\naddress add 172.17.0.2/16 dev eth0\nroute add default via 172.17.0.1\n' | ip -n box -b -
echo "pid /run/box.pid; daemon off; events {} http { access_log off; server { return 200 $HOSTNAME; } }" >/etc/box.conf
systemd-run --unit box nsenter --net=/run/netns/box nginx -c /etc/box.conf
systemd-run --unit proxy --socket-property=ListenStream=0.0.0.0:8080 /lib/systemd/systemd-socket-proxyd 172.17.0.2:80
nft 'table ip nat { chain in { type nat hook prerouting priority -100;
	fib daddr type local tcp dport 8080 dnat to 172.17.0.2:80; }; }'`

func TestDockerRecipe(t *testing.T) {
	s := newForeignSite(t, "a", "b")
	s.form(t, "10.77.0.11", noOption)
	s.everywhere(t, publish)
	s.cook(t, "A port that Docker publishes", 0)
	s.client = netlab.NewClient(netip.AddrPortFrom(vip, 8080))
	s.watch(t)
	first := s.serving(t)
	until(t, first, "crm health --check")

	const wall = "nft 'table ip wall { chain in { type filter hook prerouting priority -200; %s tcp dport 8080 drop; }; }'"
	run(t, first, fmt.Sprintf(wall, "iif eth0")) // port 80 still answers
	comesToSay(t, first, "crm health --check", "does not answer clients")
	run(t, first, "nft delete table ip wall; "+fmt.Sprintf(wall, "ip saddr "+s.besides(first).node.Addr.String()))
	comesToSay(t, first, "crm health --check", "takes other clients")
	run(t, first, "crm health --check; nft delete table ip wall")

	run(t, first, "kill $(cat /run/box.pid)") // the proxy still accepts connections
	second := s.serving(t, first)
	run(t, first, "systemd-run --unit box2 nsenter --net=/run/netns/box nginx -c /etc/box.conf")
	until(t, first, "crm health --check")
	run(t, first, "crm -w resource move vip "+first.name+"; crm resource clear vip")
	s.serving(t, second)
	first.switchOff()
	s.serving(t, first)
}

// TestAddressWithOnlyIPv6 has a unit on two machines, and then on a third.
func TestAddressWithOnlyIPv6(t *testing.T) {
	s := newForeignSite(t, "a", "b", "c")
	own := func(m *machine) string { return "2001:db8::" + m.name }
	for _, m := range s.machines {
		run(t, m, "ip -4 address flush dev eth0; echo 0 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6\n"+
			"ip address add "+own(m)+"/64 dev eth0 nodad")
	}
	a, b, c := s.machines[0], s.machines[1], s.machines[2]
	s.form(t, own(a), func(m *machine) string { return "--bind " + own(m) })
	const apply = "crm template vip --yes "
	comesToSay(t, c, apply+"--apply address=2001:db8::10 nodes=a,b", "nginx answers at 2001:db8::10")
	comesToSay(t, b, apply+"--update nodes=a,b,c", "was changed on a, b and c")
	run(t, c, "! systemctl is-enabled nginx")
	run(t, a, apply+"--apply name=loose address=2001:db8::20 service=none check=/")
	until(t, a, "crm health --check")

	t.Log("a firewall keeps out the node that asks, while c is a client")
	run(t, a, "crm -w resource ban vip c")
	run(t, c, "systemd-run --unit client sh -c 'while sleep .3; do curl -sg -m 1 http://[2001:db8::10]/; done'")
	s.everywhere(t, "nft 'table ip6 wall { chain in { type filter hook input priority 0; "+
		"iif eth0 ip6 saddr != 2001:db8::c ip6 daddr 2001:db8::10 tcp dport 80 drop; }; }'")
	comesToSay(t, a, "crm health --check", "takes other clients")
	s.everywhere(t, "nft delete table ip6 wall")
	run(t, a, "crm -w resource clear vip")

	run(t, a, "crm -w node standby a; crm -w node standby b")
	for _, address := range []string{"2001:db8::10", "2001:db8::20"} {
		until(t, a, "[ $(curl -fsg -m 1 http://["+address+"]/) = c ]")
	}
}
